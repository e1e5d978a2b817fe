/** The sort order of names on the map. It does not depend on the locale, so it is the same on every host. */
import { compareText } from '../../crdt/codec.ts';

/** Compares names in natural order, so that h2 sorts before h10. */
export function compareNames(a: string, b: string): number {
  return compareText(sortKey(a), sortKey(b)) || compareText(a, b);
}

/** Puts its length in front of each number, so that numbers sort as text, and ends each part with the lowest character. */
function sortKey(name: string): string {
  return name.replaceAll(/0*(\d+)|\D+/g, (part, digits?: string) =>
    digits === undefined ? `${part}\0` : `${String(digits.length).padStart(4, '0')}${digits}\0`,
  );
}

export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return compareNames(a.name, b.name);
}

/** The sort order of names on the map. It does not depend on the locale, so it is the same on every host. */
import { compareText } from '../../crdt/codec.ts';

/** Compares names in natural order, so that h2 sorts before h10. */
export function compareNames(a: string, b: string): number {
  const ours = partsOf(a);
  const others = partsOf(b);
  for (const [place, part] of ours.entries()) {
    const other = others[place];
    if (other === undefined) return 1;
    const order = compareParts(part, other);
    if (order !== 0) return order;
  }
  return ours.length - others.length || compareText(a, b);
}

export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return compareNames(a.name, b.name);
}

function partsOf(name: string): readonly string[] {
  return name.match(/[0-9]+|[^0-9]+/g) ?? [];
}

function compareParts(a: string, b: string): number {
  if (!/^[0-9]/.test(a) || !/^[0-9]/.test(b)) return compareText(a, b);
  const [left, right] = [a.replace(/^0+/, ''), b.replace(/^0+/, '')];
  return left.length - right.length || compareText(left, right);
}

/**
 * Structural sharing for plans. A newly decoded plan is usually almost identical to the previous one, so its items are
 * replaced with the existing objects. This saves memory and makes comparison and encoding fast.
 */
import { isSameValue } from './same-value.ts';

/**
 * Remembers which existing object each newly decoded object was found to equal, so that the comparison is not repeated.
 * Both are treated as immutable.
 */
const twins = new WeakMap<object, object>();

/** Returns `value` with each list item replaced by the equal item from `known`, if there is one. */
export function withPartsOf<T extends object>(value: T, known: object | null | undefined): T {
  if (known === null || known === undefined) return value;
  const fields = Object.entries(value).map(([name, part]: [string, unknown]) => {
    const before = (known as Readonly<Record<string, unknown>>)[name];
    const areLists = Array.isArray(part) && Array.isArray(before);
    return [name, areLists ? sharedList(part, before) : part] as const;
  });
  return Object.fromEntries(fields) as T;
}

/**
 * Replaces list items with equal known ones. Both lists are in the same order, so the next position is tried first,
 * with a lookup by ID as the fallback.
 */
function sharedList(items: readonly unknown[], known: readonly unknown[]): readonly unknown[] {
  let byId: ReadonlyMap<unknown, unknown> | null = null;
  let next = 0;
  const shared = items.map((item) => {
    if (typeof item !== 'object' || item === null) return item;
    if (idOf(known[next]) !== idOf(item)) {
      byId ??= new Map(known.map((one, index) => [idOf(one), index]));
      next = (byId.get(idOf(item)) as number | undefined) ?? known.length;
    }
    const twin = known[next++];
    if (typeof twin !== 'object' || twin === null) return item;
    if (twins.get(item) === twin) return twin;
    if (!isSameValue(item, twin)) return item;
    if (item !== twin) twins.set(item, twin);
    return twin;
  });
  return shared.length === known.length && shared.every((item, index) => item === known[index])
    ? known
    : shared;
}

/**
 * Returns the key that identifies an item in one of a plan's lists: an object's ID, a placement's service and slot, or
 * the '<service>/<port>' of a cluster port.
 */
function idOf(item: unknown): unknown {
  if (typeof item !== 'object' || item === null) return item;
  if (Array.isArray(item)) return item[0];
  const { id, service, slot, reference } = item as Readonly<Record<string, unknown>>;
  return (
    id ?? (slot === undefined ? (reference ?? service) : `${service as string}/${slot as string}`)
  );
}

/** Compares an object's leaves with its file to find the differences that matter. */
import { compareText } from '../codec.ts';
import type { LeafValue } from '../document/leaves.ts';
import { equalLeaves } from '../document/pointer.ts';
import type { ObjectId } from '../ids.ts';
import type { ObjectKind } from '../kinds/kinds.ts';
import { isFileLeaf, objectFromLeaves, areEquivalent } from '../kinds/object.ts';

/** Returns an object's leaves with all file-controlled fields replaced by those in `file`. */
export function inFile(
  kind: ObjectKind,
  now: ReadonlyMap<string, LeafValue>,
  file: ReadonlyMap<string, LeafValue>,
): ReadonlyMap<string, LeafValue> {
  const others = [...now].filter(([pointer]) => !isFileLeaf(kind, pointer));
  return new Map([...others, ...file]);
}

/**
 * Whether an object would be equivalent after the edit, so that adding or omitting a default value does not count as a
 * change.
 */
export function isEquivalentAfterEdit(
  kind: ObjectKind,
  now: ReadonlyMap<string, LeafValue>,
  file: { readonly wanted: ReadonlyMap<string, LeafValue>; readonly isWhole: boolean },
): boolean {
  const after = new Map(now);
  if (file.isWhole)
    for (const pointer of now.keys()) if (isFileLeaf(kind, pointer)) after.delete(pointer);
  for (const [pointer, value] of file.wanted) after.set(pointer, value);
  return areEquivalent(kind, now, after);
}

/**
 * Returns a test for whether a field changed since the last apply. If there was no previous apply, no field counts as
 * changed.
 */
export function changedSince(
  kind: ObjectKind,
  applied: ReadonlyMap<string, LeafValue> | null,
  now: ReadonlyMap<string, LeafValue>,
): (pointer: string) => boolean {
  if (applied === null) return () => false;
  const isOther = (pointer: string): boolean =>
    !equalLeaves(now.get(pointer) ?? null, applied.get(pointer) ?? null);
  let isSame: boolean | undefined;
  return (pointer) => {
    if (!isOther(pointer)) return false;
    isSame ??= areEquivalent(kind, applied, now);
    if (isSame) return false;
    // Test this field in isolation, because it may only have been made explicit while another field changed.
    const alone = new Map(applied).set(pointer, now.get(pointer) ?? null);
    return !areEquivalent(kind, applied, alone);
  };
}

/**
 * Whether a leaf is a service's instance count. Scaling is routine, so it does not prevent the service from being
 * pruned.
 */
export function isNumberOfInstances(kind: ObjectKind, pointer: string): boolean {
  return kind === 'service' && pointer.startsWith('/count/');
}

/** Whether a leaf has its default value, so that removing it would change nothing. */
export function isDefault(
  kind: ObjectKind,
  now: ReadonlyMap<string, LeafValue>,
  pointer: string,
): boolean {
  const without = new Map(now);
  without.delete(pointer);
  const read = (leaves: ReadonlyMap<string, LeafValue>): string =>
    JSON.stringify(objectFromLeaves(kind, '' as ObjectId, leaves));
  return read(now) === read(without);
}

/**
 * Returns the sorted fields to compare: those in the file and, if `now` is given because the file owns the object, the
 * omitted ones that revert to defaults.
 */
export function pointersToCompare(
  kind: ObjectKind,
  wanted: ReadonlyMap<string, LeafValue>,
  now: ReadonlyMap<string, LeafValue> | null,
): string[] {
  const pointers = new Set(wanted.keys());
  for (const pointer of now?.keys() ?? []) if (isFileLeaf(kind, pointer)) pointers.add(pointer);
  return [...pointers].toSorted(compareText);
}

/** Compares an object's stored fields with its definition in a file, ignoring differences that have no effect. */
import { compareText } from '../codec.ts';
import type { LeafMap } from '../document/leaves.ts';
import { equalLeaves } from '../document/pointer.ts';
import type { ObjectId } from '../ids.ts';
import type { ObjectKind } from '../kinds/kinds.ts';
import { isFileLeaf, objectFromLeaves, areEquivalent } from '../kinds/object.ts';

/** Returns an object's stored fields, with every field that a file can set replaced by its value in `file`. */
export function inFile(kind: ObjectKind, now: LeafMap, file: LeafMap): LeafMap {
  const others = [...now].filter(([pointer]) => !isFileLeaf(kind, pointer));
  return new Map([...others, ...file]);
}

/**
 * Returns a function that checks whether a field changed since the last apply. If there was no previous apply, no field
 * counts as changed.
 */
export function changedSince(
  kind: ObjectKind,
  applied: LeafMap | null,
  now: LeafMap,
): (pointer: string) => boolean {
  if (applied === null) return () => false;
  const isOther = (pointer: string): boolean =>
    !equalLeaves(now.get(pointer) ?? null, applied.get(pointer) ?? null);
  let isSame: boolean | undefined;
  return (pointer) => {
    if (!isOther(pointer)) return false;
    isSame ??= areEquivalent(kind, applied, now);
    if (isSame) return false;
    // Check the effect of this field alone. The object may differ because of another field, while this one was only set
    // explicitly to its default.
    const alone = new Map(applied).set(pointer, now.get(pointer) ?? null);
    return !areEquivalent(kind, applied, alone);
  };
}

/**
 * Whether a field is a service's instance count. Scaling is routine, so `--prune` may remove a service even if someone
 * has changed its count.
 */
export function isNumberOfInstances(kind: ObjectKind, pointer: string): boolean {
  return kind === 'service' && pointer.startsWith('/count/');
}

/** Whether a stored field has its default value, so that removing it would change nothing. */
export function isDefault(kind: ObjectKind, now: LeafMap, pointer: string): boolean {
  const without = new Map(now);
  without.delete(pointer);
  const read = (leaves: LeafMap): string =>
    JSON.stringify(objectFromLeaves(kind, '' as ObjectId, leaves));
  return read(now) === read(without);
}

/**
 * Returns the sorted paths of the fields to compare with a file: those that the file sets and, if `now` is given, all
 * other stored fields that a file can set. Pass `now` if the file owns the object, because omitted fields then revert
 * to their defaults.
 */
export function pointersToCompare(
  kind: ObjectKind,
  wanted: LeafMap,
  now: LeafMap | null,
): string[] {
  const pointers = new Set(wanted.keys());
  for (const pointer of now?.keys() ?? []) if (isFileLeaf(kind, pointer)) pointers.add(pointer);
  return [...pointers].toSorted(compareText);
}

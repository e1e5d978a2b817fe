/** Finds promoted fields that a rollback or another edit has set back. Unlike `change revert`, those leave no record. */
import { equalLeaves } from '../../../crdt/document/leaves.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { snapshotOf } from './fields.ts';
import { hasChange, ledgerOf } from './ledger.ts';
import { isCovered, ownerOf, travels, isImagePath } from './paths.ts';
import { localFields } from './images.ts';

/** Maps the IDs of promoted changes to those of their fields that have a value from before the change again. */
export const undoneOf = memoized((view: EnvView): ReadonlyMap<string, ReadonlySet<string>> => {
  const { active, sites, stays } = ledgerOf(view);
  const current = snapshotOf(view);
  // For each field, the change that replaced its current value, and all later changes of the field.
  const writers = new Map<string, string[]>();
  for (const { change, action, before, kept } of active) {
    const fields = localFields(view, change.fields, sites);
    const skipped = stays.union(new Set(kept));
    for (const [path, [from, to]] of fields) {
      const [owner, value] = [ownerOf(path), current.get(path) ?? null];
      const isNew = fields.get(owner)?.[0] === null && !(owner in before);
      const canReturn = current.has(owner) ? travels(path) && !isNew : !isImagePath(path);
      const isEarlier =
        equalLeaves(value, from) || (path in before && equalLeaves(value, before[path]!));
      if (action === 'published' || equalLeaves(value, to) || isCovered(path, skipped))
        writers.delete(path);
      else if (writers.has(path) || (canReturn && isEarlier))
        writers.set(path, [...(writers.get(path) ?? []), change.id]);
    }
  }
  const undone = new Map<string, Set<string>>();
  for (const [path, ids] of writers)
    // The fields of a missing object can only be promoted again together with its creation.
    if (current.has(ownerOf(path)) || writers.has(ownerOf(path)))
      for (const id of ids) undone.set(id, (undone.get(id) ?? new Set<string>()).add(path));
  return undone;
});

/** Whether the environment has received a change, and has neither reverted it nor set a part of it back. */
export function isInEffect(view: EnvView, id: string): boolean {
  return hasChange(ledgerOf(view), id) && !undoneOf(view).has(id);
}

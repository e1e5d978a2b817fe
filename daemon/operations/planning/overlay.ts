/**
 * A view of the configuration as it would be after a change, without writing anything. Used by `--dry-run` and `plan
 * -f`.
 */
import type { ObjectId } from '../../../crdt/ids.ts';
import { objectKinds, objectsOf } from '../../../crdt/kinds/kinds.ts';
import type { LeafOwner, LeafSource } from '../../../crdt/document/leaf-source.ts';
import type { LeafPut, LeafReader, LeafValue } from '../../../crdt/document/leaves.ts';
import type { EnvView } from '../../../crdt/model.ts';

/**
 * Returns a reader that sees the configuration `base` with the field writes in `puts` applied. `view` provides the list
 * of existing objects.
 */
export function overlay(base: LeafReader, view: EnvView, puts: readonly LeafPut[]): LeafSource {
  const changed = new Map<LeafOwner, Map<string, LeafValue>>();
  for (const put of puts) {
    const leaves = changed.get(put.object) ?? new Map<string, LeafValue>();
    changed.set(put.object, leaves.set(put.pointer, put.value));
  }
  const ids = new Set<ObjectId>();
  for (const kind of objectKinds) for (const { id } of objectsOf(view, kind).values()) ids.add(id);
  for (const { object } of view.problems) if (object !== null) ids.add(object);
  for (const owner of changed.keys()) if (owner !== 'names' && owner !== 'settings') ids.add(owner);
  return {
    objectIds: () => ids,
    leaf: (object, pointer) => {
      const put = changed.get(object);
      return put?.has(pointer) === true ? (put.get(pointer) ?? null) : base.leaf(object, pointer);
    },
    leaves: (object) => {
      const merged = new Map(base.leaves(object));
      for (const [pointer, value] of changed.get(object) ?? []) {
        if (value === null) merged.delete(pointer);
        else merged.set(pointer, value);
      }
      return merged;
    },
  };
}

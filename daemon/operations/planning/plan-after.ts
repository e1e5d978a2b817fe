/** Computes the configuration and the planner's inputs that a change would produce, before anything is written. */
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import { type LeafPut, type LeafReader, withPuts } from '../../../crdt/document/leaves.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { changedView } from '../../../crdt/view.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import { objectKinds, objectsOf } from '../../../crdt/kinds/kinds.ts';
import type { LeafOwner, LeafSource } from '../../../crdt/document/leaf-source.ts';

export function viewAfter(node: NodeApi, puts: readonly LeafPut[]): EnvView {
  const before = node.envView();
  if (puts.length === 0) return before;
  const known = views.get(puts);
  if (known?.before === before) return known.after;
  const after = changedView(
    before,
    overlay(node.reader(envDoc(node)), before, puts),
    new Set(puts.map(({ object }) => object)),
  );
  views.set(puts, { before, after });
  return after;
}

export function newProblems(node: NodeApi, puts: readonly LeafPut[]): EnvView['problems'] {
  const before = new Set(node.envView().problems.map(({ detail }) => detail));
  return viewAfter(node, puts).problems.filter(({ detail }) => !before.has(detail));
}

/** Caches the configuration that results from a list of writes, because one apply requests it several times. */
const views = new WeakMap<readonly LeafPut[], { before: EnvView; after: EnvView }>();

/**
 * Returns the planner's inputs after the field writes in `puts`. `without` is a host that is removed as part of the
 * same change. For `keepsConfiguration`, see `HypotheticalCluster`.
 */
export function inputsAfter(
  node: NodeApi,
  puts: readonly LeafPut[],
  without: HostId | null = null,
  keepsConfiguration = false,
): PlanInputs {
  return node.planInputs({ view: viewAfter(node, puts), without, keepsConfiguration });
}

/**
 * Returns a reader that sees the configuration `base` with the field writes in `puts` applied. `view` provides the list
 * of existing objects.
 */
export function overlay(base: LeafReader, view: EnvView, puts: readonly LeafPut[]): LeafSource {
  const changed = new Map<LeafOwner, Map<string, LeafPut>>();
  for (const put of puts) {
    const leaves = changed.get(put.object) ?? new Map<string, LeafPut>();
    changed.set(put.object, leaves.set(put.pointer, put));
  }
  const ids = new Set<ObjectId>();
  for (const kind of objectKinds) for (const { id } of objectsOf(view, kind).values()) ids.add(id);
  for (const { object } of view.problems) if (object !== null) ids.add(object);
  for (const owner of changed.keys()) if (owner !== 'names' && owner !== 'settings') ids.add(owner);
  return {
    objectIds: () => ids,
    leaf: (object, pointer) => {
      const put = changed.get(object)?.get(pointer);
      return put === undefined ? base.leaf(object, pointer) : put.value;
    },
    leaves: (object) => withPuts(base.leaves(object), changed.get(object)?.values() ?? []),
  };
}

/** Reconstructs projects that `trellis down` has removed. Their data stays, and the next deployment uses it again. */
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import { newestRemoved } from '../data/earlier-copies.ts';
import { allPartsOf } from '../history/past-edits.ts';
import { viewAfter } from '../planning/plan-after.ts';

/** Returns the current configuration, with the removed predecessors of these storages and their services. */
export function viewWithRemoved(
  node: NodeApi,
  storages: readonly Pick<Storage, 'name' | 'path'>[],
): EnvView {
  const missing = storages.filter(({ name }) => !node.envView().storage.has(name));
  return viewAfter(
    node,
    missing.flatMap((storage) => undoOfRemoval(node, storage)),
  );
}

function undoOfRemoval(node: NodeApi, storage: Pick<Storage, 'name' | 'path'>): readonly LeafPut[] {
  const id = newestRemoved(node, node.reader(envDoc(node)), storage, 'name');
  if (id === null) return [];
  const isRemoval = ({ object, pointer }: LeafPut): boolean =>
    object === id && pointer === '/deleted';
  const removal = node.past
    .edits()
    .find((edit) => edit.doc === envDoc(node) && node.past.writes(edit).some(isRemoval));
  return (removal ? allPartsOf(node, removal) : [])
    .flatMap((part) => node.past.changes(part))
    .map(({ object, pointer, before = null }) => ({ object, pointer, value: before }));
}

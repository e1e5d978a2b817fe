/** Refuses a change of mounts that hosts would refuse halfway through its rollout; see `docker/containers/nested-mounts.ts`. */
import { segmentsOf, withPuts, type LeafPut } from '../../crdt/document/leaves.ts';
import type { ObjectId } from '../../crdt/ids.ts';
import { nestedPaths, pathLeaves } from '../../crdt/privileges/nested-mounts.ts';
import { refuse } from '../../daemon/base/errors.ts';
import { envDoc, type NodeApi } from '../../daemon/node-api.ts';

/** Services are replaced one at a time, so each new version meets the previous versions of the others. */
export function refuseNestingInRollout(node: NodeApi, puts: readonly LeafPut[]): void {
  const ofPaths = puts.filter(({ pointer }) => pathLeaves.has(segmentsOf(pointer)[0] ?? ''));
  const edits = Map.groupBy(ofPaths, ({ object }) => object as ObjectId);
  if (edits.size < 2) return;
  const document = node.reader(envDoc(node));
  const after = (id: ObjectId) => withPuts(document.leaves(id), edits.get(id) ?? []);
  // A service that is removed stops before the others start.
  const running = [...document.objectIds()].filter(
    (id) => after(id).get('/deleted') !== true && document.leaf(id, '/isEnabled') !== false,
  );
  const all = [...new Set([...running, ...edits.keys()])];
  const before = nestedPaths(
    running.map((id) => document.leaves(id)),
    true,
  );
  const final = nestedPaths(all.map(after), true);
  for (const changed of edits.keys()) {
    const others = running.flatMap((id) => (id === changed ? [] : [document.leaves(id)]));
    for (const [paths, sentence] of nestedPaths([...others, after(changed)], true))
      if (!before.has(paths) && !final.has(paths))
        refuse(
          `during the rollout, ${sentence}`,
          'stop the project first, or remove the old mounts in a deployment of their own',
        );
  }
}

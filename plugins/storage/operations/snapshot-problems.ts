/** Reports a nearly full disk that has snapshots which only an operator may delete. */
import { firstOf, listed } from '../../../crdt/listed.ts';
import { objectRefs, type Symptom } from '../../../daemon/health/problem.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { reportsOn } from '../../../daemon/operations/data/replicas.ts';

const namedMax = 3;

export function snapshotSpaceProblems(node: NodeApi): readonly Symptom[] {
  return [...node.envView().storage.values()].flatMap((storage) => {
    const { name } = storage;
    const reports = reportsOn(node, storage).filter(
      ({ host, row }) => host.liveness !== 'dead' && row?.snapshotsFillingDisk !== undefined,
    );
    const ids = [...new Set(reports.flatMap(({ row }) => row?.snapshotsFillingDisk ?? []))];
    if (ids.length === 0) return [];
    const hosts = listed(reports.map(({ host }) => host.name));
    return {
      subject: name,
      objects: objectRefs('storage', [name]),
      text: `the disk of ${name} on ${hosts} is nearly full, and has manual or before-rollback snapshots, which are never deleted automatically: ${firstOf(ids, namedMax)}`,
      todo: `free other disk space, or review the snapshots with \`trellis storage snapshots ${name}\` and permanently delete the oldest with \`trellis storage snapshot ${name} --rm ${ids[0]}\``,
    };
  });
}

/** Reports storage with `dataDisk: recommended` that is not on a data disk. */
import { objectRefs, type Symptom } from '../../../daemon/health/problem.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { reportsOn } from '../../../daemon/operations/data/replicas.ts';

const namedMax = 3;

export function dataDiskProblems(node: NodeApi): readonly Symptom[] {
  return [...node.envView().storage.values()].flatMap((storage) => {
    const { name, path, dataDisk } = storage;
    if (dataDisk !== 'recommended') return [];
    const found = reportsOn(node, storage).flatMap(({ host, row }) =>
      row?.diskProblem === undefined || row.hasFiles !== true
        ? []
        : `on ${host.name} ${row.diskProblem}`,
    );
    if (found.length === 0) return [];
    return {
      subject: name,
      objects: objectRefs('storage', [name]),
      text: `storage ${name} should be on a data disk, but ${path} ${firstOf(found, namedMax)}`,
      todo: `run \`trellis storage move ${name} --to DIRECTORY\`, or remove \`dataDisk\` from its definition`,
    };
  });
}

/** Tells `plan` and `apply` which hosts lack the data disk that a storage requires or recommends. */
import type { Storage } from '../../../crdt/objects.ts';
import type { NodeApi } from '../../node-api.ts';
import type { OperationContext } from '../operation.ts';
import { inspectPathOn } from './inspect-path.ts';
import { aliveHosts } from '../../exclusive/members.ts';

/** Asks the online hosts of each storage's role, because only they can resolve links and bind mounts. */
export async function dataDiskWarnings(
  context: OperationContext,
  node: NodeApi,
  storage: readonly Storage[],
): Promise<readonly string[]> {
  const warnings: string[] = [];
  for (const { name, role, path, dataDisk } of storage) {
    if (dataDisk === undefined) continue;
    const found = aliveHosts(node, role).map(async (host): Promise<readonly string[]> => {
      const { diskProblem } = (await inspectPathOn(context, host, path)) ?? {};
      if (diskProblem === undefined) return [];
      const where = `${path} on ${host.name} ${diskProblem}`;
      return [
        dataDisk === 'required'
          ? `storage ${name} requires a data disk, but ${where}; its services cannot start there until you mount one`
          : `storage ${name} should be on a data disk, but ${where}`,
      ];
    });
    warnings.push(...(await Promise.all(found)).flat());
  }
  return warnings;
}

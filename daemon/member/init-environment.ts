import { firstLevel, knownLevel, levelPut } from '../../crdt/levels.ts';
import { ClusterError } from '../errors.ts';
import type { EditSession, NodeApi } from '../node-api.ts';

/**
 * Sets a new environment's feature level to the highest that this release supports, since it has no hosts with older
 * releases. Throws DISK_FULL.
 */
export async function initEnvironment(node: NodeApi, session: EditSession): Promise<void> {
  if (knownLevel === firstLevel) return;
  const { env } = node;
  const edit = {
    message: `environment ${env}: level ${knownLevel}`,
    puts: [levelPut(knownLevel)],
  };
  const edited = Promise.withResolvers<void>();
  node.edit(session, `env/${env}`, edit, (result) => {
    if (result instanceof ClusterError) edited.reject(result);
    else edited.resolve();
  });
  await edited.promise;
}

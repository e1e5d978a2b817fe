/**
 * Rejects remote calls from hosts that may not act in this host's environment. The connection proves which host is
 * calling, whereas the host in a session record is only a claim. See ADR 31.
 */
import { isBefore } from '../../crdt/environments.ts';
import type { NodeId } from '../../crdt/ids.ts';
import { ClusterError } from '../base/errors.ts';
import type { NodeApi } from '../node-api.ts';
import type { Call } from '../commands/call.ts';
import type { Caller } from './caller.ts';

/** Logins and the witnesses of audit logs belong to the whole cluster. */
const clusterWide: ReadonlySet<string> = new Set([
  'operator/logins',
  'operator/logout',
  'audit/seen',
]);

export type OriginCheck = (from: NodeId, call: Call, caller: Caller) => void;

/** Returns a check that throws WRONG_ENVIRONMENT, and raises one alarm for each host and operator. */
export function originCheck(
  node: Pick<NodeApi, 'allHosts' | 'chain' | 'homeEnv' | 'emit'>,
): OriginCheck {
  const reported = new Set<string>();
  return (from, { group, command }, { session }) => {
    const env = node.homeEnv;
    const peer = node.allHosts().find((host) => host.node === from);
    const home = peer?.env ?? 'no environment';
    if (home === env || isBefore(node.chain(), env, home) || clusterWide.has(`${group}/${command}`))
      return;
    const text = `rejected a command of ${session?.operator} from host ${peer?.name ?? from.slice(0, 8)} in ${home}, which may not act in ${env}`;
    if (!reported.has(text)) node.emit({ kind: 'call.wrong-environment', severity: 'alarm', text });
    reported.add(text);
    const reason = `${env} does not come before it in the chain`;
    throw new ClusterError('WRONG_ENVIRONMENT', { home, action: `act in ${env}`, reason, env });
  };
}

/** Lists the hosts that take part in an environment's leases and storage. */
import type { HostView } from '../../crdt/model.ts';
import type { NodeApi } from '../node-api.ts';
import { isWitness } from '../../crdt/witness-hosts.ts';

/** Returns the hosts of the environment, including offline ones but not those that have left. */
export function envMembers(node: Pick<NodeApi, 'hosts'>): HostView[] {
  return node.hosts().filter(({ liveness }) => liveness !== 'left');
}

export function regularMembers(node: Pick<NodeApi, 'hosts'>): HostView[] {
  return envMembers(node).filter((host) => !isWitness(host));
}

/** Returns the hosts that are responding, optionally only those with a role. */
export function aliveHosts(node: NodeApi, role?: string): readonly HostView[] {
  const alive = node.hosts().filter(({ liveness }) => liveness === 'alive');
  return role === undefined ? alive : alive.filter(({ roles }) => roles.includes(role));
}

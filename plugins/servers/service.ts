/** Tells other plugins which servers the hosts use. All functions in this module are pure. */
import type { HostView } from '../../crdt/model.ts';
import type { Role } from '../../crdt/objects.ts';
import type { ServerSettings } from './schema.ts';
import { isAddress } from '../../crdt/facts/fact-fields.ts';
import type { NodeApi } from '../../daemon/sdk/cluster.ts';

/** Returns the addresses that clients use: the `local` setting, or else the role's address, or else those of its hosts. */
export function serverAddresses(
  { role, local }: ServerSettings,
  roles: readonly Role[],
  hosts: readonly HostView[],
): readonly string[] {
  if (local.length > 0 || role === null) return local;
  const own = hosts.filter((host) => host.liveness !== 'left' && host.roles.includes(role));
  const floating = roles.find(({ name }) => name === role)?.address;
  if (floating !== undefined && own.length > 0) return [floating];
  return own.flatMap(({ address }) => (isAddress(address) ? [address] : [])).toSorted();
}

/** Returns the IP addresses that accept this environment's mail on port 25. Try them in order. */
export function mailRelays(
  node: Pick<NodeApi, 'envView' | 'hosts' | 'committedPlan'>,
): readonly string[] {
  const mail = node.envView().servers?.find(({ kind }) => kind === 'mail');
  const roles = node.committedPlan()?.inputs.roles ?? [];
  return mail === undefined ? [] : serverAddresses(mail, roles, node.hosts());
}

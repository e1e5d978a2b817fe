/** Between the firewall plugin and the rest of the daemon. */
import type { ContainerRuntime } from '../../plugins/api.ts';
import type { FirewallPorts } from '../../plugins/firewall/plugin.ts';
import type { OwnMember } from './own-member.ts';

export function firewallPorts(
  _member: OwnMember,
  _runtime: () => ContainerRuntime | null,
): FirewallPorts {
  return {};
}

/** Operations about firewall. */
import type { Operation } from '../operation.ts';
import type { HostTools } from '../tools.ts';

export function firewallOperations(_tools: HostTools): readonly Operation[] {
  return [];
}

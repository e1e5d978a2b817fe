/** What other plugins may ask of this host's firewall. */
import { ClusterError } from '../../daemon/base/errors.ts';
import { PluginError } from '../api.ts';
import { firewallName, type RunningFirewall } from './host/plugin.ts';
import type { HostTools } from '../../daemon/operations/tools.ts';

type FirewallService = Pick<RunningFirewall, 'neverClosed' | 'openings'>;

/**
 * Runs a firewall query, and returns an empty list if the firewall is disabled or failing. Firewall failures are
 * reported by a separate alert.
 */
export async function queryFirewall<T>(
  tools: HostTools,
  ask: (firewall: FirewallService) => readonly T[] | Promise<readonly T[]>,
): Promise<readonly T[]> {
  try {
    return await ask(tools.plugin(firewallName));
  } catch (error) {
    if (error instanceof ClusterError || error instanceof PluginError) return [];
    throw error;
  }
}

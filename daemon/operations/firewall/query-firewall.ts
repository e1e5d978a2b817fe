/** Queries this host's firewall on behalf of commands that must also work without it. */
import { PluginError } from '../../../plugins/api.ts';
import { firewallName } from '../../../plugins/firewall/plugin.ts';
import type { RunningFirewall } from '../../../plugins/firewall/plugin.ts';
import { ClusterError } from '../../errors.ts';
import type { HostTools } from '../tools.ts';

/** Returns an empty list if the firewall is disabled or failing. A failure raises its own alert. */
export async function queryFirewall<T>(
  tools: HostTools,
  ask: (firewall: RunningFirewall) => readonly T[] | Promise<readonly T[]>,
): Promise<readonly T[]> {
  try {
    return await ask(tools.plugin(firewallName) as RunningFirewall);
  } catch (error) {
    if (error instanceof ClusterError || error instanceof PluginError) return [];
    throw error;
  }
}

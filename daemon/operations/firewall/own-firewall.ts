/** Questions to the firewall of this host, for commands that have to work without it. */
import { PluginError } from '../../../plugins/api.ts';
import { firewallName } from '../../../plugins/firewall/plugin.ts';
import type { RunningFirewall } from '../../../plugins/firewall/plugin.ts';
import { ClusterError } from '../../errors.ts';
import type { HostTools } from '../tools.ts';

/** Empty where the firewall is off or fails, which has an alert of its own. */
export async function askFirewall<T>(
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

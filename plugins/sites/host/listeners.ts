/**
 * Detects other processes that listen on the ports of sites. A second haproxy could bind the same port without an
 * error, and connections would then be split between the two at random.
 */
import { listenerOn } from '../../shared/port-owner.ts';
import { isStartedWith } from './adopted-haproxy.ts';
import type { BalancerFact } from '../schema/balancer-fact.ts';

export interface ManagedHaproxy {
  /** The ports on which the Trellis haproxy reports that it listens. */
  readonly ports: readonly number[];
  /** The run directory, which identifies the Trellis haproxy by its command line. */
  readonly runDir: string;
  /**
   * The administrator's configuration file that Trellis is taking over. A haproxy started with it is about to be
   * stopped, so its ports do not count as conflicts.
   */
  readonly adopted: string | null;
}

/** Returns the name of the process that occupies each conflicting port. */
export async function takenPorts(
  wanted: readonly number[],
  { ports, runDir, adopted }: ManagedHaproxy,
): Promise<BalancerFact['taken']> {
  const taken: { port: number; by: string }[] = [];
  for (const port of new Set(wanted).difference(new Set(ports))) {
    const listener = await listenerOn(port);
    if (listener === null || listener.words.some((word) => word.startsWith(`${runDir}/`))) continue;
    if (adopted === null || !isStartedWith(listener.words, adopted))
      taken.push({ port, by: listener.name });
  }
  return taken;
}

export function describePortConflict(
  port: number,
  by: string,
  host: string,
): { readonly reason: string; readonly todo: string } {
  const reason = `port ${port} is in use by ${by}, so sites cannot be served on it`;
  if (by.startsWith('haproxy'))
    return {
      reason,
      todo: `serve both configurations from one haproxy with \`trellis lb adopt --host ${host}\``,
    };
  const role = 'or run the load balancer on another host with `trellis role add lb --host HOST`';
  return { reason, todo: `stop that process, ${role}` };
}

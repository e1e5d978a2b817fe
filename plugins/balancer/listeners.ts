/** Other programs on the ports of sites. A second haproxy would not be refused, and connections would go to either by chance. */
import { listenerOn } from '../shared/port-owner.ts';
import { isStartedWith } from './administrator.ts';

export interface Ours {
  /** On which our haproxy says that it listens. */
  readonly ports: readonly number[];
  /** In its command line. */
  readonly runDir: string;
  /** A haproxy that was started with this file makes way. */
  readonly adopted: string | null;
}

/** By port, the program as people know it. */
export async function takenPorts(
  wanted: readonly number[],
  { ports, runDir, adopted }: Ours,
): Promise<ReadonlyMap<number, string>> {
  const taken = new Map<number, string>();
  for (const port of wanted.filter((one) => !ports.includes(one))) {
    const listener = await listenerOn(port);
    if (listener === null || listener.words.some((word) => word.startsWith(`${runDir}/`))) continue;
    if (adopted === null || !isStartedWith(listener.words, adopted)) taken.set(port, listener.name);
  }
  return taken;
}

export function takenWords(
  port: number,
  by: string,
  host: string,
): { readonly reason: string; readonly todo: string } {
  const reason = `port ${port} is in use by ${by}, so no site is served there`;
  if (by.startsWith('haproxy'))
    return { reason, todo: `let one haproxy carry both: \`trellis lb adopt --host ${host}\`` };
  const role = 'or give role lb to other hosts: `trellis role add lb --host HOST`';
  return { reason, todo: `stop that program, ${role}` };
}

/** Puts hosts into sites with a delay between them. Hosts without a site, and the gateway, are a site of their own. */
import { spawn, type ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import { port } from '../../bootstrap/local-cluster/lan-switch.ts';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import type { Testbed } from './testbed.ts';

export class SiteLinks {
  readonly #namespace: readonly string[];
  #delayLine: ChildProcess | null = null;

  private constructor(bed: Testbed) {
    this.#namespace = ['-t', String(bed.switch.pid), '-n', '--'];
  }

  static async create(
    bed: Testbed,
    sites: readonly string[],
    roundTripMs: number,
  ): Promise<SiteLinks> {
    const links = new SiteLinks(bed);
    const program = join(bed.dir, 'delay-line');
    await mustRun('gcc', ['-O2', '-o', program, join(import.meta.dirname, 'delay-line.c')]);
    for (const site of sites) await links.#run(`ip link add br${site} up type bridge`);
    const taps = ['0', ...sites].map((site) => ({ tap: `to${site}`, bridge: `br${site}` }));
    for (const { tap, bridge } of taps)
      await links.#run(
        `ip tuntap add ${tap} mode tap; ip link set ${tap} master ${bridge} txqueuelen 10000 up`,
      );
    const command = [
      'setpriv',
      '--pdeathsig',
      'KILL',
      program,
      String(roundTripMs / 2),
      ...taps.map(({ tap }) => tap),
    ];
    links.#delayLine = spawn('nsenter', [...links.#namespace, ...command], { stdio: 'inherit' });
    return links;
  }

  /** A host that boots again is outside the sites. */
  async place(host: number, site: string): Promise<void> {
    await this.#run(`ip link set ${port(host)} master br${site}`);
  }

  /** The hosts of a site that is cut off still reach each other. */
  async setConnected(site: string, isConnected: boolean): Promise<void> {
    await this.#run(`ip link set to${site} ${isConnected ? 'up' : 'down'}`);
  }

  stop(): void {
    this.#delayLine?.kill();
  }

  #run(script: string): Promise<string> {
    return mustRun('nsenter', [...this.#namespace, 'sh', '-ec', script]);
  }
}

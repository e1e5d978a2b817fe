/**
 * Looks every few seconds whether something has happened that nobody reports: a firewall that was loaded anew took rules away, ours
 * or the engine's, the engine has made its own again, a program has let go of a port, or the host asks other name servers.
 */
import { readFile } from 'node:fs/promises';
import { hasEngineJump } from './engine-rules.ts';
import type { Chains } from './rules.ts';
import { runTool } from '../shared/tools.ts';

const lookEveryMs = 3_000;
/** Without its rules a host is cut off: on a busy one, where each look takes its time, that must not last. */
const lookEveryMsMax = 10_000;
/** Somebody may be waiting for a port to be free; to try costs next to nothing. */
const portsEveryMs = 1_000;
/** Of all time is spent looking, also where the tables are long and read as a whole. */
const shareMax = 0.01;

export class Watch {
  readonly #program: string;
  readonly #chains: Chains;
  readonly #isAnyFreed: () => Promise<boolean>;
  readonly #onChange: (what: string) => void;
  #timer: NodeJS.Timeout | null = null;
  #portsTimer: NodeJS.Timeout | undefined = undefined;
  #isFilterNext = false;
  #resolver: string | null = null;
  /** By table. */
  readonly #hasEngineJump = new Map<string, boolean>();

  constructor(parts: {
    program: string;
    chains: Chains;
    isAnyFreed: () => Promise<boolean>;
    onChange: (what: string) => void;
  }) {
    this.#program = parts.program;
    this.#chains = parts.chains;
    this.#isAnyFreed = parts.isAnyFreed;
    this.#onChange = parts.onChange;
  }

  /** From the first rules on; fine to repeat. */
  start(): void {
    if (this.#timer !== null) return;
    this.#wait(lookEveryMs);
    this.#portsTimer = setInterval(() => void this.#lookAtPorts(), portsEveryMs).unref();
  }

  stop(): void {
    clearInterval(this.#portsTimer);
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
  }

  #wait(forMs: number): void {
    this.#timer = setTimeout(() => {
      const startMs = performance.now();
      void this.#look().then(() => {
        // Stopped meanwhile.
        if (this.#timer === null) return;
        const restMs = (performance.now() - startMs) / shareMax;
        this.#wait(Math.min(lookEveryMsMax, Math.max(lookEveryMs, restMs)));
      });
    }, forMs);
    this.#timer.unref();
  }

  async #lookAtPorts(): Promise<void> {
    if (await this.#isAnyFreed()) this.#onChange('a port is free again');
  }

  /** One table at a time: whoever flushes takes both. */
  async #look(): Promise<void> {
    const [table, from, to] = this.#isFilterNext
      ? ['filter', 'FORWARD', this.#chains.forward]
      : ['nat', 'PREROUTING', this.#chains.nat];
    this.#isFilterNext = !this.#isFilterNext;
    const { code, stdout } = await runTool(this.#program, ['-w', '5', '-t', table, '-S', from]);
    if (code === 0) {
      if (!stdout.includes(` -j ${to}\n`)) this.#onChange('rules of ours are gone');
      const hasJump = hasEngineJump(stdout);
      if ((this.#hasEngineJump.get(table) ?? hasJump) !== hasJump)
        this.#onChange(`the engine has ${hasJump ? 'made' : 'lost'} its rules`);
      this.#hasEngineJump.set(table, hasJump);
    }
    const resolver = await readFile('/etc/resolv.conf', 'utf8').catch(() => '');
    if (this.#resolver !== null && this.#resolver !== resolver)
      this.#onChange('the host has other name servers');
    this.#resolver = resolver;
  }
}

/** Waits until nobody needs a container any more: no rule of this host leads to it, and those who were connected are gone. */
import type { PluginContext, PortForwarding } from '../api.ts';
import type { Observed } from './diff.ts';
import { type Engine, pause } from './engine.ts';
import { inspected } from './inspected.ts';
import { label } from './labels.ts';
import { hasClients } from './tcp-list.ts';

const lookMs = 250;
const procDir = '/proc';

export interface Limits {
  /** At least so long after the last rule has gone: others learn of it later, and a packet may have been on its way. */
  readonly leastMs: number;
  /** Rules that still lead there after so long will not change. */
  readonly rulesMsMax: number;
  /** Connections may last so long after that. */
  readonly drainMs: number;
}

export interface TrafficOptions {
  readonly engine: Engine;
  readonly context: Pick<PluginContext, 'clock'>;
  /** Null: nobody knows what leads where. */
  readonly forwarding: () => Pick<PortForwarding, 'leadsTo' | 'forgetClosed'> | null;
}

export class Traffic {
  readonly #options: TrafficOptions;

  constructor(options: TrafficOptions) {
    this.#options = options;
  }

  /** Resolves when the container may end. Rejects with the signal, and as the engine does. */
  async isGone(container: Observed, limits: Limits, signal: AbortSignal): Promise<void> {
    await this.untilNobodyIsSent(container, limits, signal);
    await this.#untilAlone(container.id, limits.drainMs, signal);
    const address = addressOf(container);
    if (address !== '') await this.#options.forwarding()?.forgetClosed(address, signal);
    signal.throwIfAborted();
  }

  /** Resolves when no rule of this host leads to the container any more. Rejects with the signal. */
  async untilNobodyIsSent(
    container: Observed,
    { leastMs, rulesMsMax }: Omit<Limits, 'drainMs'>,
    signal: AbortSignal,
  ): Promise<void> {
    const address = addressOf(container);
    const beganMs = this.#nowMs();
    let freeMs: number | null = null;
    for (;;) {
      const nowMs = this.#nowMs();
      const isLed = this.#options.forwarding()?.leadsTo(address) === true;
      freeMs = isLed ? null : (freeMs ?? nowMs);
      if (freeMs !== null && nowMs - freeMs >= leastMs) return;
      if (nowMs - beganMs >= Math.max(rulesMsMax, leastMs)) return;
      await rest(signal);
    }
  }

  async #untilAlone(id: string, drainMs: number, signal: AbortSignal): Promise<void> {
    const untilMs = this.#nowMs() + drainMs;
    while (this.#nowMs() < untilMs) {
      const { Pid: pid = 0 } = (await inspected(this.#options.engine, id))?.State ?? {};
      // Without a process it does not run.
      if (pid === 0 || (await hasClients(procDir, pid, id)) === false) return;
      await rest(signal);
    }
  }

  #nowMs(): number {
    return this.#options.context.clock.monotonicMs();
  }
}

function addressOf({ labels }: Observed): string {
  return labels[label.bind]?.split(' ')[0] ?? '';
}

async function rest(signal: AbortSignal): Promise<void> {
  await pause(lookMs, signal);
  signal.throwIfAborted();
}

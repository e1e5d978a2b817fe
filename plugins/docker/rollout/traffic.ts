/** Waits until a container has drained: no forwarding rule on this host points to it, and its clients have disconnected. */
import type { Observed } from '../containers/diff.ts';
import { hasClients } from '../status/tcp-list.ts';
import { inspectContainer } from '../engine/calls.ts';
import { addressIn } from '../labels.ts';
import type { BaseParts } from '../parts.ts';

const pollMs = 250;
const procDir = '/proc';

export interface Limits {
  /**
   * The minimum wait after the last rule is removed, because other hosts learn of it later and packets may be in
   * flight.
   */
  readonly leastMs: number;
  /** The longest wait for the forwarding rules to stop pointing to the container. After that, draining continues anyway. */
  readonly rulesMsMax: number;
  /** How long existing connections may continue after the rules have changed. */
  readonly drainMs: number;
}

type Parts = Pick<BaseParts, 'engine' | 'context' | 'forwarding'>;

export class Traffic {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Resolves when the container has drained and may be stopped. Rejects if the signal aborts or an engine call fails. */
  async isGone(container: Observed, limits: Limits, signal: AbortSignal): Promise<void> {
    await this.waitUntilUnrouted(container, limits, signal);
    const { engine, context } = this.#parts;
    const isIdle = async (): Promise<boolean> => {
      const { Pid: pid = 0 } = (await inspectContainer(engine, container.id))?.State ?? {};
      // A PID of 0 means that the container is not running.
      return pid === 0 || (await hasClients(procDir, pid, container.id)) === false;
    };
    if (limits.drainMs !== 0)
      await context.timers.poll({ everyMs: pollMs, timeoutMs: limits.drainMs, signal }, isIdle);
    const address = addressIn(container.labels);
    if (address !== '') await this.#parts.forwarding()?.forgetClosed(address, signal);
    signal.throwIfAborted();
  }

  /** Resolves when no forwarding rule on this host points to the container. Rejects if the signal aborts. */
  async waitUntilUnrouted(
    container: Observed,
    { leastMs, rulesMsMax }: Omit<Limits, 'drainMs'>,
    signal: AbortSignal,
  ): Promise<void> {
    const address = addressIn(container.labels);
    const { clock, timers } = this.#parts.context;
    const timeoutMs = Math.max(rulesMsMax, leastMs);
    let freeMs: number | null = null;
    await timers.poll({ everyMs: pollMs, timeoutMs, signal }, () => {
      const isLed = this.#parts.forwarding()?.leadsTo(address) === true;
      freeMs = isLed ? null : (freeMs ?? clock.monotonicMs());
      return freeMs !== null && clock.monotonicMs() - freeMs >= leastMs;
    });
  }
}

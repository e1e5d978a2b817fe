/**
 * Tracks the pending disk writes for voter changes, and the messages or callbacks that follow once each write is
 * durable.
 */
import type { CoreEffect, DurableRecord } from '../core-api.ts';
import type { Instant } from '../model.ts';

/** Maximum number of pending callbacks. The oldest are dropped first. */
const pendingMax = 64;

type Step = (now: Instant) => CoreEffect[];

export class ChainWrites {
  readonly #newToken: () => number;
  readonly #pending = new Map<number, Step>();

  constructor(newToken: () => number) {
    this.#newToken = newToken;
  }

  /**
   * Writes the records to disk, and then runs the actions in `then` and the callback `step`. If there are no records,
   * neither runs.
   */
  store(
    records: readonly DurableRecord[],
    then: readonly CoreEffect[] = [],
    step: Step | null = null,
  ): CoreEffect[] {
    if (records.length === 0) return [];
    const token = this.#newToken();
    if (step !== null) {
      this.#pending.set(token, step);
      const [oldest] = this.#pending.keys();
      if (this.#pending.size > pendingMax) this.#pending.delete(oldest!);
    }
    return [{ kind: 'persist', token, records, then }];
  }

  /** Runs the callback of a completed disk write. Ignores writes that other components started. */
  persisted(token: number, now: Instant): CoreEffect[] {
    const step = this.#pending.get(token);
    this.#pending.delete(token);
    return step?.(now) ?? [];
  }
}

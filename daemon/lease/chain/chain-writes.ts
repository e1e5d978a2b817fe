/**
 * Tracks the voter chain's pending disk writes and the messages or callbacks that follow once each write is durable.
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

  /** Persists the records and then runs `then` and `step`. If there are no records, neither runs. */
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

  /** Runs the callback of a completed write. Ignores tokens that belong to other components. */
  persisted(token: number, now: Instant): CoreEffect[] {
    const step = this.#pending.get(token);
    this.#pending.delete(token);
    return step?.(now) ?? [];
  }
}

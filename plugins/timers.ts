/** Waiting, timeouts and periodic work on an injected clock, so that tests can run them in virtual time. */
import { isCode } from './shared/system-calls.ts';

interface Timer {
  cancel(): void;
  unref?(): void;
}

interface TimerClock {
  monotonicMs(): number;
  setTimer(delayMs: number, fire: () => void): Timer;
}

export interface Polling {
  readonly everyMs: number;
  /** Unlimited by default. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

export interface Deadline {
  readonly signal: AbortSignal;
  readonly isExpired: boolean;
  /** Frees the timer. The signal is no longer aborted after this. */
  end(): void;
}

/** Returns the delay before the next attempt: `minMs` after the first failure, doubling up to `maxMs`. */
export function backoff(failures: number, minMs: number, maxMs: number): number {
  return Math.min(maxMs, minMs * 2 ** Math.max(0, failures - 1));
}

/**
 * Scheduled work (`after`, `every` and `loop`) ends when its owner stops, and does not keep the process alive. Waits and
 * timeouts continue, because cleanup needs them; pass `stopped` to end one early.
 */
export class Timers {
  readonly #clock: TimerClock;
  readonly #scheduled = new Set<Timer>();
  readonly #stopping = new AbortController();
  readonly #blocked: Map<object, unknown> | undefined;

  /** With `blocked`, a periodic task survives a refused state file. The map holds its error until a run succeeds. */
  constructor(clock: TimerClock, blocked?: Map<object, unknown>) {
    this.#clock = clock;
    this.#blocked = blocked;
  }

  get stopped(): AbortSignal {
    return this.#stopping.signal;
  }

  stop(): void {
    this.#stopping.abort();
    for (const timer of this.#scheduled) timer.cancel();
    this.#scheduled.clear();
  }

  /** Calls `act` once, and returns a function that cancels the call. */
  after(ms: number, act: () => void): () => void {
    if (this.stopped.aborted) return () => {};
    const timer = this.#clock.setTimer(ms, () => {
      this.#scheduled.delete(timer);
      act();
    });
    timer.unref?.();
    this.#scheduled.add(timer);
    return () => {
      this.#scheduled.delete(timer);
      timer.cancel();
    };
  }

  /**
   * Adjusts the delay of periodic work by at most half, and by at most half a second, so that different tasks become due
   * together. Waking up costs an idle process more than most of them do.
   */
  aligned(ms: number): number {
    const [stepMs, nowMs] = [Math.min(ms, 1_000), this.#clock.monotonicMs()];
    return ms === 0 ? 0 : Math.round((nowMs + ms) / stepMs) * stepMs - nowMs;
  }

  /** Calls `act` at a fixed interval, and returns a function that stops the calls. */
  every(ms: number, act: () => void, firstMs = ms): () => void {
    const fire = (): void => {
      cancel = this.after(this.aligned(ms), fire);
      try {
        act();
        this.#blocked?.delete(act);
      } catch (error) {
        this.#block(act, error);
      }
    };
    let cancel = this.after(firstMs, fire);
    return () => cancel();
  }

  /** Like `every`, but waits about `ms` after each step has ended, so that steps never overlap. */
  loop(ms: number, step: (stopped: AbortSignal) => Promise<unknown>, firstMs = ms): () => void {
    let isCanceled = false;
    const fire = (): void =>
      void step(this.stopped)
        .then(
          () => this.#blocked?.delete(step),
          (error: unknown) => this.#block(step, error),
        )
        .then(() => {
          if (!isCanceled) cancel = this.after(this.aligned(ms), fire);
        });
    let cancel = this.after(firstMs, fire);
    return () => {
      isCanceled = true;
      cancel();
    };
  }

  #block(task: object, error: unknown): void {
    if (this.#blocked === undefined || !isCode(error, 'STATE_DAMAGED')) throw error;
    this.#blocked.set(task, error);
  }

  /** Resolves after `ms`, or as soon as the signal is aborted. */
  pause(ms: number, signal?: AbortSignal): Promise<void> {
    if (signal?.aborted === true) return Promise.resolve();
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel();
        signal?.removeEventListener('abort', end);
        resolve();
      };
      const timer = this.#clock.setTimer(ms, end);
      signal?.addEventListener('abort', end);
    });
  }

  /** Like `pause`, but rejects with the signal's reason if it is aborted. */
  async sleep(ms: number, signal?: AbortSignal): Promise<void> {
    await this.pause(ms, signal);
    signal?.throwIfAborted();
  }

  /** Returns a signal that is aborted with a TimeoutError after `ms`, or earlier if `signal` is. */
  timeout(ms: number, signal?: AbortSignal): AbortSignal {
    return this.deadline(ms, [signal]).signal;
  }

  /** Like `timeout`, but can be ended early, which frequent calls should do. */
  deadline(ms: number, signals: readonly (AbortSignal | undefined)[]): Deadline {
    const limit = new AbortController();
    const follow = (): void => limit.abort(signals.find((one) => one?.aborted)?.reason);
    const timer = this.#clock.setTimer(ms, () => {
      deadline.isExpired = true;
      deadline.end();
      limit.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'));
    });
    const end = (): void => {
      timer.cancel();
      for (const one of signals) one?.removeEventListener('abort', follow);
    };
    const deadline = { signal: limit.signal, isExpired: false, end };
    timer.unref?.();
    for (const one of signals) one?.addEventListener('abort', follow);
    if (signals.some((one) => one?.aborted)) follow();
    return deadline;
  }

  /** Waits at most `ms` for `work`, and otherwise returns or throws what `late` does. The work is not canceled. */
  async within<T, Late>(ms: number, work: Promise<T>, late: () => Late): Promise<T | Late> {
    const expired = Promise.withResolvers<void>();
    const timer = this.#clock.setTimer(ms, expired.resolve);
    try {
      return await Promise.race([work, expired.promise.then(late)]);
    } finally {
      timer.cancel();
    }
  }

  /** Returns the first result of `check` that is neither null nor false, or null on timeout. Rejects if aborted. */
  async poll<T>(
    { everyMs, timeoutMs = Infinity, signal }: Polling,
    check: () => T | null | false | Promise<T | null | false>,
  ): Promise<T | null> {
    const deadlineMs = this.#clock.monotonicMs() + timeoutMs;
    for (;;) {
      const found = await check();
      if (found !== null && found !== false) return found;
      if (this.#clock.monotonicMs() >= deadlineMs) return null;
      await this.sleep(everyMs, signal);
    }
  }
}

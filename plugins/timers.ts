/** Waiting, timeouts and periodic work on an injected clock, so that tests can run them in virtual time. */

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

/** Receives the errors of scheduled work. An error applies until its task is cleared. */
interface TaskErrors {
  report(task: object, error: unknown): void;
  clear(task: object): void;
}

interface Task {
  /** The next run, which is a retry after a failure. */
  timer?: Timer;
  failures: number;
  isCanceled: boolean;
  readonly firstRetryMs: number;
}

const firstRetryMsMax = 1_000;
const retryMsMax = 30_000;

function newTask(intervalMs = firstRetryMsMax): Task {
  return { failures: 0, isCanceled: false, firstRetryMs: Math.min(intervalMs, firstRetryMsMax) };
}

/**
 * Scheduled work (`after`, `every` and `loop`) ends when its owner stops, and does not keep the process alive. Waits and
 * timeouts continue, because cleanup needs them; pass `stopped` to end one early.
 */
export class Timers {
  readonly #clock: TimerClock;
  readonly #scheduled = new Set<Task>();
  readonly #stopping = new AbortController();
  readonly #errors: TaskErrors | undefined;

  /**
   * With `errors`, as in a plugin, work that throws or rejects is reported and retried with backoff. Without it, as in
   * the core, the error ends the process.
   */
  constructor(clock: TimerClock, errors?: TaskErrors) {
    this.#clock = clock;
    this.#errors = errors;
  }

  get stopped(): AbortSignal {
    return this.#stopping.signal;
  }

  stop(): void {
    this.#stopping.abort();
    for (const task of this.#scheduled) this.#cancel(task);
  }

  /** Calls `act` now. Use it to start work that nothing awaits. */
  run(act: () => unknown): void {
    const task = newTask();
    const fire = (): void => this.#attempt(task, act, fire);
    fire();
  }

  /** Like `run`, for work that must not be repeated. A failure is only reported. */
  once(act: () => unknown): void {
    this.#attempt({ ...newTask(), isCanceled: true }, act, () => {});
  }

  /** Wraps an event listener. After a failure, `catchUp` is retried until it or the listener succeeds. */
  listener<Args extends unknown[]>(
    act: (...args: Args) => unknown,
    catchUp = act,
  ): (...args: Args) => void {
    const task = newTask();
    return (...args) => {
      const retry = (): void => {
        if (task.failures > 0) this.#attempt(task, () => catchUp(...args), retry);
      };
      this.#attempt(task, () => act(...args), retry);
    };
  }

  /** Calls `act` once, and returns a function that cancels the call. */
  after(ms: number, act: () => unknown): () => void {
    const task = newTask();
    const fire = (): void => this.#attempt(task, act, fire);
    this.#schedule(task, ms, fire);
    return () => this.#cancel(task);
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
  every(ms: number, act: () => unknown, firstMs = ms): () => void {
    const task = newTask(ms);
    const fire = (): void => {
      this.#schedule(task, this.aligned(ms), fire);
      this.#attempt(task, act, fire);
    };
    this.#schedule(task, firstMs, fire);
    return () => this.#cancel(task);
  }

  /** Like `every`, but waits about `ms` after each step has ended, so that steps never overlap. */
  loop(ms: number, step: (stopped: AbortSignal) => Promise<unknown>, firstMs = ms): () => void {
    const task = newTask(ms);
    const act = async (): Promise<void> => {
      await step(this.stopped);
      this.#schedule(task, this.aligned(ms), fire);
    };
    const fire = (): void => this.#attempt(task, act, fire);
    this.#schedule(task, firstMs, fire);
    return () => this.#cancel(task);
  }

  #schedule(task: Task, ms: number, fire: () => void): void {
    if (task.isCanceled || this.stopped.aborted) return;
    task.timer?.cancel();
    task.timer = this.#clock.setTimer(ms, () => {
      this.#scheduled.delete(task);
      fire();
    });
    task.timer.unref?.();
    this.#scheduled.add(task);
  }

  #cancel(task: Task): void {
    task.isCanceled = true;
    task.timer?.cancel();
    this.#scheduled.delete(task);
    this.#errors?.clear(task);
  }

  #attempt(task: Task, act: () => unknown, retry: () => void): void {
    const succeed = (): void => {
      if (task.failures > 0) this.#errors?.clear(task);
      task.failures = 0;
    };
    try {
      const result = act();
      if (result instanceof Promise)
        void result.then(succeed, (error: unknown) => this.#fail(task, error, retry));
      else succeed();
    } catch (error) {
      this.#fail(task, error, retry);
    }
  }

  #fail(task: Task, error: unknown, retry: () => void): void {
    const errors = this.#errors;
    if (errors === undefined) throw error;
    // No success can clear the error of a task that is not retried, so it is reported for a while.
    const failed = task.isCanceled ? newTask() : task;
    errors.report(failed, error);
    if (this.stopped.aborted) errors.clear(failed);
    else if (task.isCanceled) this.#schedule(failed, retryMsMax, () => errors.clear(failed));
    else this.#schedule(task, backoff(++task.failures, task.firstRetryMs, retryMsMax), retry);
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

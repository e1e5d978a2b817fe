/** Queues that limit or order asynchronous work. */
import type { PluginContext } from '../api.ts';

/** Runs at most `max` tasks at a time, in order of arrival. */
export class Limiter {
  readonly #max: number;
  #running = 0;
  readonly #waiting: (() => void)[] = [];

  constructor(max: number) {
    this.#max = max;
  }

  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#running >= this.#max)
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else this.#running++;
    try {
      return await task();
    } finally {
      const next = this.#waiting.shift();
      // Start the next waiting task without decrementing the count, so that a new task cannot jump the queue.
      if (next === undefined) this.#running--;
      else next();
    }
  }
}

/** Runs the tasks that have the same key one at a time, in order of arrival. */
export class KeyedQueue {
  readonly #last = new Map<string, Promise<unknown>>();

  run<T>(key: string, task: () => Promise<T>): Promise<T> {
    const done = (this.#last.get(key) ?? Promise.resolve()).then(task, task);
    const forget = (): void => {
      if (this.#last.get(key) === done) this.#last.delete(key);
    };
    this.#last.set(key, done);
    done.then(forget, forget);
    return done;
  }

  /** Like `run`, but joins the task in progress if there is one. */
  async share(key: string, task: () => Promise<void>): Promise<void> {
    await (this.#last.get(key) ?? this.run(key, task));
  }

  isBusy(key: string): boolean {
    return this.#last.has(key);
  }

  async settled(): Promise<void> {
    await Promise.allSettled(this.#last.values());
  }
}

/** Runs file writes in order, so that the newest state wins. A failed write is only logged, as `event`. */
export class WriteQueue {
  readonly #onError: (error: unknown) => void;
  /** Resolves when all queued writes have finished or failed. */
  written = Promise.resolve();

  constructor(log: PluginContext['log'], event: string) {
    this.#onError = (error) => log.warn(event, { error: String(error) });
  }

  add(write: () => Promise<void>): Promise<void> {
    this.written = this.written.then(write).catch(this.#onError);
    return this.written;
  }
}

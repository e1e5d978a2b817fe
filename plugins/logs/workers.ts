/** Keeps a set of long-running activities going, restarts those that fail, and reports lasting failures. */
import { reasonOf } from '../../daemon/base/errors.ts';
import type { Symptom } from '../../daemon/base/problem.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';

/** `text` and `todo` describe a failure. A change of `text` restarts the worker. */
export interface Worker extends Pick<Symptom, 'subject' | 'text' | 'todo'> {
  /** Runs until it fails or the signal aborts. */
  run(signal: AbortSignal): Promise<void>;
}

const retryMs = 3_000;
/** Longer than any timeout of an attempt, so a worker that has not failed for this long has recovered. */
const recoveredMs = 20_000;
const failuresMin = 3;

export class Workers {
  readonly #running = new Map<string, AbortController>();
  readonly #loops = new Set<Promise<void>>();
  readonly #failures = new Map<Worker, { reason: string; atMs: number; count: number }>();
  readonly #context;

  constructor(context: Pick<HostContext, 'clock' | 'timers'>) {
    this.#context = context;
  }

  set(wanted: readonly Worker[]): void {
    for (const [text, stop] of this.#running) {
      if (wanted.some((one) => one.text === text)) continue;
      stop.abort();
      this.#running.delete(text);
    }
    for (const worker of wanted.filter(({ text }) => !this.#running.has(text))) {
      const stop = new AbortController();
      this.#running.set(worker.text, stop);
      const loop = this.#keepRunning(worker, stop.signal).finally(() => this.#loops.delete(loop));
      this.#loops.add(loop);
    }
  }

  async stop(): Promise<void> {
    this.set([]);
    await Promise.all(this.#loops);
  }

  faults(): readonly Symptom[] {
    return [...this.#failures]
      .filter(([, { atMs, count }]) => count >= failuresMin && this.#isRecent(atMs))
      .map(([{ subject, text, todo }, { reason }]) => ({
        subject,
        text: `${text}: ${reason}`,
        todo,
      }));
  }

  async #keepRunning(worker: Worker, signal: AbortSignal): Promise<void> {
    const { clock, timers } = this.#context;
    while (!signal.aborted) {
      await worker.run(signal).catch((error: unknown) => {
        const last = this.#failures.get(worker);
        const count = last !== undefined && this.#isRecent(last.atMs) ? last.count + 1 : 1;
        this.#failures.set(worker, { reason: reasonOf(error), atMs: clock.monotonicMs(), count });
      });
      await timers.pause(retryMs, signal);
    }
    this.#failures.delete(worker);
  }

  #isRecent(atMs: number): boolean {
    return this.#context.clock.monotonicMs() - atMs < recoveredMs;
  }
}

/** Lets workers sleep until something has happened. */
export class Trigger {
  count = 0;
  readonly #waiting = new Set<() => void>();

  fire(): void {
    this.count++;
    for (const wake of this.#waiting) wake();
  }

  /** Resolves when `count` exceeds `seen`, or the signal aborts. */
  async after(seen: number, signal: AbortSignal): Promise<void> {
    if (this.count > seen || signal.aborted) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const wake = (): void => resolve();
    this.#waiting.add(wake);
    signal.addEventListener('abort', wake);
    await promise;
    this.#waiting.delete(wake);
    signal.removeEventListener('abort', wake);
  }
}

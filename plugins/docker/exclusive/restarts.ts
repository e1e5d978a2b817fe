/**
 * Schedules the restarts of containers that run under a lease. Docker's restart policy is off for them, because Docker
 * does not know whether this host holds the lease, so the plugin restarts them with backoff while it does. Many
 * processes exit until their database is available, so a container only counts as failing on this host if it does not
 * come up for about 30 seconds or the engine refuses to start it. The current time is always passed in.
 */
import type { Reason } from '../../../crdt/reason.ts';
import { backoff } from '../../timers.ts';

/**
 * Identifies the lease acquisition (epoch) and configuration that a container is started with. A change of either
 * resets its restart history.
 */
export interface Attempt {
  readonly epoch: number;
  readonly spec: string;
  /** A container that exits within this many milliseconds of its start has failed to come up. */
  readonly startPeriodMs: number;
}

interface History {
  readonly key: string;
  startedMs: number | null;
  shortRuns: number;
  dueMs: number;
  /** Why the container counts as failing on this host. Cleared once a run lasts long enough. */
  failure: Reason | null;
}

export const restartPauseMsMin = 500;
export const restartPauseMsMax = 30_000;
/** A container counts as failing after this many consecutive short runs, which takes about 30 seconds with the backoff. */
export const shortRunsMax = 7;

export class Restarts {
  readonly #histories = new Map<string, History>();

  started(instance: string, attempt: Attempt, nowMs: number): void {
    this.#of(instance, attempt).startedMs = nowMs;
  }

  /**
   * Call this when an instance should be running but is not. Returns when it may be started, on the same clock as
   * `nowMs`. A time that is not in the future means immediately.
   */
  dueMs(instance: string, attempt: Attempt, nowMs: number): number {
    const history = this.#of(instance, attempt);
    if (history.startedMs !== null) this.#end(history, attempt, nowMs);
    return history.dueMs;
  }

  /** Whether the instance was started with its current lease and configuration, and has not been seen to exit since. */
  hasBegun(instance: string, attempt: Attempt): boolean {
    const history = this.#histories.get(instance);
    return history?.key === keyOf(attempt) && history.startedMs !== null;
  }

  /**
   * Records that Docker refused to start the container. Such an error is rarely temporary, so the next attempt waits
   * for the maximum backoff delay.
   */
  refused(instance: string, attempt: Attempt, now: { why: Reason; nowMs: number }): void {
    const history = this.#of(instance, attempt);
    history.startedMs = null;
    history.failure = now.why;
    history.dueMs = now.nowMs + restartPauseMsMax;
  }

  /**
   * Returns why the instance keeps failing to start on this host. Null if it is not failing, or if its current run has
   * outlasted the start period.
   */
  failureOf(instance: string, attempt: Attempt, nowMs: number): Reason | null {
    const history = this.#histories.get(instance);
    if (history?.key !== keyOf(attempt)) return null;
    const ranMs = history.startedMs === null ? 0 : nowMs - history.startedMs;
    return ranMs >= attempt.startPeriodMs ? null : history.failure;
  }

  /** Clears the history of an instance that was stopped on purpose or is no longer desired. */
  forget(instance: string): void {
    this.#histories.delete(instance);
  }

  #end(history: History, { startPeriodMs }: Attempt, nowMs: number): void {
    const livedMs = nowMs - (history.startedMs ?? nowMs);
    history.startedMs = null;
    if (livedMs >= startPeriodMs) {
      history.shortRuns = 0;
      history.failure = null;
      history.dueMs = nowMs;
      return;
    }
    history.shortRuns++;
    history.dueMs = nowMs + backoff(history.shortRuns, restartPauseMsMin, restartPauseMsMax);
    if (history.shortRuns >= shortRunsMax)
      history.failure = {
        code: 'exited',
        text: `it ended ${history.shortRuns} times, each within ${startPeriodMs / 1_000} s of its start`,
      };
  }

  #of(instance: string, attempt: Attempt): History {
    const key = keyOf(attempt);
    const known = this.#histories.get(instance);
    if (known?.key === key) return known;
    const made: History = { key, startedMs: null, shortRuns: 0, dueMs: 0, failure: null };
    this.#histories.set(instance, made);
    return made;
  }
}

function keyOf({ epoch, spec }: Attempt): string {
  return `${epoch} ${spec}`;
}

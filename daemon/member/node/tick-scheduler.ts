/**
 * Schedules timed work and change notifications for a node's components. A single timer fires at the earliest deadline
 * of any component. Changes made in the same event loop iteration result in one notification.
 */
import type { Clock, Timer } from '../../base/ports.ts';

export interface TickSchedulerOptions {
  readonly clock: Clock;
  readonly run: (nowMs: number) => void;
  readonly nextDeadlineMs: () => number;
  /** The minimum time between two notifications. */
  readonly batchMs: () => number;
  /**
   * Recomputes derived state. It is called after changes and before the listeners are notified, so that they see
   * up-to-date values.
   */
  readonly settle: (nowMs: number) => void;
}

export class TickScheduler {
  readonly #options: TickSchedulerOptions;
  readonly #listeners = new Set<(isOnlyReports: boolean) => void>();
  #timer: Timer | null = null;
  #timerAtMs = Number.POSITIVE_INFINITY;
  #notifyTimer: Timer | null = null;
  #notifiedMs = Number.NEGATIVE_INFINITY;
  #isOnlyReports = true;
  #isStopped = false;

  constructor(options: TickSchedulerOptions) {
    this.#options = options;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  run(): void {
    if (this.#isStopped) return;
    this.#timerAtMs = Number.POSITIVE_INFINITY;
    this.#options.run(this.#options.clock.monotonicMs());
    this.reschedule();
  }

  /** Re-arms the timer. Call it after anything that may have moved a deadline earlier. */
  reschedule(): void {
    if (this.#isStopped) return;
    const { clock, nextDeadlineMs } = this.#options;
    const nowMs = clock.monotonicMs();
    const dueMs = nextDeadlineMs();
    if (this.#timer !== null && this.#timerAtMs <= dueMs) return;
    this.#timer?.cancel();
    this.#timerAtMs = dueMs;
    this.#timer = clock.setTimer(Math.max(0, dueMs - nowMs), () => this.run());
  }

  /** Marks the state as changed. Listeners are notified asynchronously, once for all changes made until then. */
  changed(isOnlyReports = false): void {
    this.#isOnlyReports &&= isOnlyReports;
    if (this.#notifyTimer !== null || this.#isStopped) return;
    const { clock, settle, batchMs } = this.#options;
    const delayMs = Math.max(0, this.#notifiedMs + batchMs() - clock.monotonicMs());
    this.#notifyTimer = clock.setTimer(delayMs, () => {
      this.#notifyTimer = null;
      this.#notifiedMs = clock.monotonicMs();
      const wasOnlyReports = this.#isOnlyReports;
      this.#isOnlyReports = true;
      if (!wasOnlyReports) settle(this.#notifiedMs);
      for (const listener of this.#listeners) listener(wasOnlyReports);
      this.reschedule();
    });
  }

  onChange(handle: (isOnlyReports: boolean) => void): () => void {
    this.#listeners.add(handle);
    return () => this.#listeners.delete(handle);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#notifyTimer?.cancel();
  }
}

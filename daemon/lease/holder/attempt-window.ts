/**
 * Limits how many leases a guard process tries to acquire concurrently.
 *
 * Each attempt sends several messages to every voter and is repeated if the responses are late. Guards that try
 * hundreds of leases at once overload each other and the voters, so that attempts and even renewals keep timing out,
 * and the system never recovers. Additional leases therefore wait in a FIFO queue. As in TCP congestion control, the
 * limit (the window) is halved when an attempt needed retransmissions, and grows by one when it did not.
 *
 * This does not affect safety, because a queued lease has not contacted any voter yet. Only automatic acquisitions are
 * queued, never renewals, client requests, handovers or forced takeovers.
 */
import type { LeaseName } from '../model.ts';

export const windowLimits = Object.freeze({
  /** The bounds on the number of concurrent acquisition attempts. */
  windowMin: 4,
  windowMax: 32,
  /**
   * The limit on concurrent acquisition attempts is halved at most once in this interval, because concurrent attempts
   * tend to be late together.
   */
  halvedMsMin: 300,
});

export class AttemptWindow {
  readonly #windowMax: number;
  #window: number;
  #halvedMs = -Infinity;
  /** The leases that this host has started trying to acquire, and whose attempt is not known to have finished. */
  readonly #trying = new Set<LeaseName>();
  /** The queued leases in FIFO order, each at most once. */
  readonly #waiting = new Set<LeaseName>();
  readonly #called = new Set<LeaseName>();

  constructor(windowMax: number = windowLimits.windowMax) {
    this.#windowMax = windowMax;
    this.#window = windowMax;
  }

  get window(): number {
    return this.#window;
  }

  isWaiting(name: LeaseName): boolean {
    return this.#waiting.has(name);
  }

  /**
   * Requests permission to try to acquire a lease. Returns false and queues the lease if too many attempts are in
   * progress; `call` returns the lease once its turn has come.
   */
  enter(name: LeaseName, isUrgent: boolean): boolean {
    const hasRoom = this.#waiting.size === 0 && this.#trying.size < this.#window;
    if (!isUrgent && !hasRoom && !this.#called.has(name)) {
      this.#waiting.add(name);
      return false;
    }
    this.leave(name);
    this.#trying.add(name);
    return true;
  }

  leave(name: LeaseName): void {
    this.#trying.delete(name);
    this.#waiting.delete(name);
    this.#called.delete(name);
  }

  /**
   * Returns the queued leases whose acquisition attempts may start now. A lease loses its turn unless `enter` is called
   * for it before this method runs again.
   */
  call(isTrying: (name: LeaseName) => boolean): readonly LeaseName[] {
    this.#called.clear();
    if (this.#waiting.size === 0) return none;
    for (const name of this.#trying) if (!isTrying(name)) this.#trying.delete(name);
    for (const name of this.#waiting) {
      if (this.#trying.size + this.#called.size >= this.#window) break;
      this.#waiting.delete(name);
      this.#called.add(name);
    }
    return this.#called.size === 0 ? none : [...this.#called];
  }

  /**
   * Adjusts the limit on concurrent acquisition attempts after one has finished. `isLate` means that its messages had
   * to be retransmitted.
   */
  onEnd(name: LeaseName, isLate: boolean, nowMs: number): void {
    this.#trying.delete(name);
    if (!isLate) {
      this.#window = Math.min(this.#window + 1, this.#windowMax);
      return;
    }
    if (nowMs - this.#halvedMs < windowLimits.halvedMsMin) return;
    this.#halvedMs = nowMs;
    const windowMin = Math.min(windowLimits.windowMin, this.#windowMax);
    this.#window = Math.max(Math.floor(this.#window / 2), windowMin);
  }
}

const none: readonly LeaseName[] = Object.freeze([]);

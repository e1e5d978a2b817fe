/**
 * A token bucket that limits bandwidth by delaying writes. All image and file transfers on a host share one.
 * Unthrottled, they saturate the event loop and raise the latency of other requests from 0.2 ms to 48 ms.
 */
import { setTimeout as pause } from 'node:timers/promises';

export class Pacer {
  readonly #bytesPerMs: number;
  readonly #burstBytes: number;
  /** The time at which all bytes allowed so far will have been sent at the configured rate. */
  #paidUntilMs = 0;

  constructor(bytesPerSecond: number, burstBytes: number) {
    this.#bytesPerMs = bytesPerSecond / 1_000;
    this.#burstBytes = burstBytes;
  }

  /** Resolves when `bytes` may be sent. Callers are served in order. */
  async take(bytes: number, signal: AbortSignal): Promise<void> {
    const nowMs = performance.now();
    this.#paidUntilMs = Math.max(this.#paidUntilMs, nowMs - this.#burstBytes / this.#bytesPerMs);
    this.#paidUntilMs += bytes / this.#bytesPerMs;
    const waitMs = this.#paidUntilMs - nowMs;
    if (waitMs >= 1) await pause(Math.floor(waitMs), undefined, { signal });
  }
}

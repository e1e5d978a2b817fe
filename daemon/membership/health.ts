/**
 * The upper bound of Lifeguard's local health multiplier, which measures how likely it is that this node itself is the
 * problem. A node that misses responses, is suspected by others or sees its timers fire late probes more slowly and
 * waits longer before suspecting other members.
 */
export const healthScoreMax = 8;

export class LocalHealth {
  #score = 0;

  /** The local health score. 0 means healthy, and higher is worse. */
  get score(): number {
    return this.#score;
  }

  worsen(by: number): void {
    this.#score = Math.min(healthScoreMax, this.#score + by);
  }

  improve(): void {
    this.#score = Math.max(0, this.#score - 1);
  }

  /** Scales a probe interval or probe timeout by the local health multiplier. */
  scaled(durationMs: number): number {
    return durationMs * (this.#score + 1);
  }
}

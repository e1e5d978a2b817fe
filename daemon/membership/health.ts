/**
 * The maximum local health score (from the Lifeguard extensions to SWIM). The score estimates how likely it is that
 * this node, rather than its peers, is the problem. It rises when the node misses responses, is suspected by others or
 * runs its timers late. With a higher score, the node probes less often and waits longer before suspecting other
 * members.
 */
const healthScoreMax = 8;

/**
 * Whether a stall of this node took so much of a timeout that the other member must get more time. After a shorter
 * stall it must not: an overloaded node, whose timers are always a little late, would never notice a failure.
 */
export function isLongStall(lateMs: number, timeoutMs: number): boolean {
  return lateMs >= timeoutMs / 4;
}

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

  /** Lengthens a probe interval or probe timeout in proportion to how unhealthy this node is. */
  scaled(durationMs: number): number {
    return durationMs * (this.#score + 1);
  }
}

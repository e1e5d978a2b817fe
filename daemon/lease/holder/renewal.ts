/**
 * Schedules the renewals of a held lease. Leases that are due at about the same time are renewed together and share
 * network frames.
 */
import type { Proposer } from './proposer.ts';
import type { Shared } from '../shared.ts';
import type { EventContext } from '../event-context.ts';

/** The fraction of the renewal period by which a lease may be renewed early to join another lease's renewal. */
const earlyShare = 0.15;

export class Renewal {
  readonly #shared: Shared;
  readonly #proposer: Proposer;
  /** The time of the next lease renewal, or 0 to renew immediately. */
  dueMs = 0;

  constructor(shared: Shared, proposer: Proposer) {
    this.#shared = shared;
    this.#proposer = proposer;
  }

  /**
   * Schedules the next renewal. Leases that are renewed together share one random jitter, so that they stay
   * synchronized.
   */
  next(turn: EventContext): void {
    const shared = this.#shared;
    if (shared.renewedAtMs !== turn.authorityMs) {
      shared.renewedAtMs = turn.authorityMs;
      shared.renewFactor = 0.9 + 0.2 * shared.random.next();
    }
    this.dueMs = turn.authorityMs + this.#periodMs * shared.renewFactor;
  }

  /**
   * Schedules the first renewal of a newly acquired lease. It is sent early if acquiring the lease used up much of its
   * duration, but never while the current event is being handled.
   */
  first(turn: EventContext): void {
    this.next(turn);
    const { tenure, granted } = this.#proposer;
    const soonMs = turn.authorityMs + earlyShare * this.#periodMs + 1;
    this.dueMs = Math.min(this.dueMs, Math.max(tenure.untilMs - granted.lastChanceMs, soonMs));
  }

  /**
   * Whether a renewal is due. A lease that is almost due is renewed along with another lease, so that their renewals
   * share network frames from then on.
   */
  isDue(turn: EventContext): boolean {
    const isShared = this.#shared.renewedAtMs === turn.authorityMs;
    const earlyMs = isShared ? earlyShare * this.#periodMs : 0;
    return turn.authorityMs >= this.dueMs - earlyMs;
  }

  /**
   * The renewal interval of the configured timing profile or of the one that the lease was granted with, whichever is
   * shorter. Otherwise a lease granted with a short profile could expire before its next renewal.
   */
  get #periodMs(): number {
    const { profile, granted } = this.#proposer;
    return Math.min(profile.renewMs, granted.renewMs);
  }
}

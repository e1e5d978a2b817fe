/**
 * Schedules this host's attempts to acquire a lease.
 *
 * Voters notify the eligible hosts when a lease expires or is released, so failover waits for neither gossip nor a
 * timer. Each host then waits 60 ms for every host ahead of it in the order of preference, plus jitter, so the
 * preferred host usually meets no competition. Without a notification, a host tries shortly after the reported expiry
 * time, which also covers lost messages. Competing attempts and unresponsive voters cause exponential backoff.
 */
import type { Random } from '../../base/ports.ts';
import type { Epoch } from '../model.ts';
import type { Outcome } from './outcome.ts';

export const candidacyLimits = Object.freeze({
  rankStepMs: 60,
  rankChanceMs: 40,
  /** An extra one-time delay for all but the preferred candidate when a guard first learns of a lease. */
  startMs: 250,
  duelMsMin: 20,
  duelMsMax: 150,
  duelDoublingsMax: 4,
  /**
   * How long past another host's reported lease expiry to wait for a voter's notification before trying to acquire the
   * lease anyway. Doubles while the holder keeps renewing.
   */
  pushGraceMs: 300,
  pushGraceMsMax: 2_000,
  /**
   * Every voter sends a notification when a lease ends. Those for the same epoch that arrive within this time are
   * treated as duplicates.
   */
  pushesMs: 500,
  /**
   * Voters see a lease expire at slightly different times. If the remaining ones will do so within this time, this host
   * retries right then, without first giving preferred hosts a head start.
   */
  lagMs: 500,
  lagChanceMs: 10,
  parkRetryMs: 5_000,
});

/** Decides when this host next tries to acquire a lease. All times are on the clock that includes time spent suspended. */
export class Candidacy {
  readonly #random: Random;
  readonly #rank: () => number;
  /** The earliest time of the next attempt. */
  dueMs = 0;
  #startMs = 0;
  #turnMs = 0;
  #turnEpoch: Epoch = -1;
  #tries = 0;
  #graceMs: number = candidacyLimits.pushGraceMs;
  #wasAllowed = false;
  #isUrgent = false;

  /** `rank` returns this host's zero-based position in the list of candidates. */
  constructor(random: Random, rank: () => number) {
    this.#random = random;
    this.#rank = rank;
  }

  /** Whether the lease was requested by a command or handed over to this host, and no attempt has finished since. */
  get isUrgent(): boolean {
    return this.#isUrgent;
  }

  /**
   * Schedules the first attempt for a new lease. If all hosts start together, the preferred one should win even if its
   * guard starts slightly later.
   */
  start(nowMs: number): void {
    this.#startMs = nowMs + (this.#rank() === 0 ? 0 : candidacyLimits.startMs);
    this.dueMs = this.#startMs + this.#stagger();
  }

  /**
   * Sets whether this host may try to acquire the lease. When that becomes allowed, for example after an operator
   * unfreezes the lease, preferred hosts get a head start.
   */
  allow(isAllowed: boolean, nowMs: number): void {
    if (isAllowed && !this.#wasAllowed) this.deferByRank(nowMs);
    this.#wasAllowed = isAllowed;
  }

  /** Allows an attempt immediately, because the lease was requested by a command or handed over to this host. */
  now(nowMs: number): void {
    this.#wasAllowed = true;
    this.#isUrgent = true;
    this.dueMs = nowMs;
    this.#tries = 0;
  }

  /** Postpones the next acquisition attempt, if necessary, so that preferred hosts can try first. */
  deferByRank(nowMs: number): void {
    this.dueMs = Math.max(this.dueMs, nowMs + this.#stagger());
  }

  /**
   * Restarts the wait before the next acquisition attempt, because the reason for waiting has changed. The new delay
   * depends only on how many hosts are preferred over this one.
   */
  turn(nowMs: number): void {
    this.#tries = 0;
    this.dueMs = nowMs + this.#stagger();
  }

  /**
   * Brings the next acquisition attempt forward, so that it waits no longer than the head start that preferred hosts
   * get.
   */
  turnAtLatest(nowMs: number): void {
    this.dueMs = Math.min(this.dueMs, nowMs + this.#stagger());
  }

  won(): void {
    this.#isUrgent = false;
    this.#tries = 0;
    this.#graceMs = candidacyLimits.pushGraceMs;
  }

  /** Handles a voter's notification that the lease held in `epoch` has expired or was released. */
  opened(epoch: Epoch, nowMs: number): void {
    this.#graceMs = candidacyLimits.pushGraceMs;
    if (epoch === this.#turnEpoch && nowMs - this.#turnMs < candidacyLimits.pushesMs) return;
    this.#turnEpoch = epoch;
    this.#turnMs = Math.max(nowMs, this.#startMs) + this.#stagger();
    if (this.#turnMs < this.dueMs) this.dueMs = this.#turnMs;
    this.#tries = 0;
  }

  /** Postpones the next attempt because another host holds the lease for `remainMs` more. */
  held(remainMs: number, nowMs: number): void {
    this.dueMs = Math.max(this.dueMs, nowMs + remainMs + this.#stagger() + this.#graceMs);
  }

  failed(outcome: Extract<Outcome, { kind: 'failed' }>, nowMs: number): void {
    this.#tries++;
    this.#isUrgent = false;
    const { why, waitMs } = outcome;
    if (why === 'ballot' && this.#tries === 1) this.dueMs = nowMs;
    else if (why === 'busy') this.#waitForEnd(waitMs, nowMs);
    else if (why === 'parked' || why === 'stale') this.dueMs = nowMs + candidacyLimits.parkRetryMs;
    else this.backOff(waitMs, nowMs);
  }

  /** Backs off exponentially after competing with another host for the lease, or after getting too few responses. */
  backOff(waitMs: number, nowMs: number): void {
    const { duelMsMin, duelMsMax, duelDoublingsMax } = candidacyLimits;
    const spanMs = duelMsMin + (duelMsMax - duelMsMin) * this.#random.next();
    const doublings = Math.min(Math.max(0, this.#tries - 2), duelDoublingsMax);
    this.dueMs = nowMs + waitMs + spanMs * 2 ** doublings;
  }

  #waitForEnd(waitMs: number, nowMs: number): void {
    if (waitMs <= 0) {
      // The voters gave no time to wait for: the lease is reserved for the target of a handover, or a competing host
      // won this round.
      this.backOff(0, nowMs);
      return;
    }
    // One voter has reported that the lease ended, but others have not seen it expire yet. Preferred hosts have had
    // their head start, so retry as soon as those voters catch up.
    if (nowMs - this.#turnMs < 2 * candidacyLimits.lagMs && waitMs < candidacyLimits.lagMs) {
      this.dueMs = nowMs + waitMs + candidacyLimits.lagChanceMs * this.#random.next();
      return;
    }
    this.dueMs = nowMs + waitMs + this.#stagger() + this.#graceMs;
    this.#graceMs = Math.min(this.#graceMs * 2, candidacyLimits.pushGraceMsMax);
    this.#tries = 0;
  }

  #stagger(): number {
    const chanceMs = candidacyLimits.rankChanceMs * this.#random.next();
    return this.#rank() * candidacyLimits.rankStepMs + chanceMs;
  }
}

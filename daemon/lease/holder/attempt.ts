/**
 * The state of one attempt to acquire or renew a lease. The voters' responses are tracked as bit masks indexed by voter
 * position.
 */
import type { Accepted, PromiseReply, Reject } from '../wire/messages.ts';
import { leaseLimits, majorityOf, type Ballot, type Epoch, type Owner } from '../model.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { bitCount, type Electorate } from '../chain/electorate.ts';
import type { Purpose } from './outcome.ts';
import { isSameOwner } from '../voter/voter-lease.ts';

export interface Attempt {
  readonly purpose: Purpose;
  readonly ballot: Ballot;
  readonly electorate: Electorate;
  readonly isForced: boolean;
  readonly exclusionMs: number;
  /** The time at which the lease would expire if this attempt succeeds. */
  readonly untilMs: number;
  giveUpMs: number;
  /** The attempt is abandoned at this time, unless it is only waiting for the voters' disk writes. */
  readonly attemptEndMs: number;
  isAccepting: boolean;
  epoch: Epoch;
  resendMs: number;
  /** Bit masks of the voters' responses, indexed by position in `electorate.voters`. */
  open: number;
  closed: number;
  accepted: number;
  rejected: number;
  isFull: boolean;
  isUninterrupted: boolean;
  /**
   * The lowest epoch among the responding voters' last grants, provided that all of those grants went to this run of
   * the guard process and no voter may have lost track of a later holder. Otherwise 0.
   */
  ownLeast: Epoch;
  epochSeen: Epoch;
  /**
   * The holders that the voters report for the highest epoch, `epochSeen`. There can be several if competing hosts were
   * each granted that epoch by some voters.
   */
  lasts: readonly LastOwner[];
  /** Previous holders that must be confirmed to be off, by running the fence command, before the workload may start. */
  unfenced: readonly HostId[];
  other: Owner | null;
  why: Reject['why'] | 'timeout';
  /** For each voter that rejected the attempt, the time until which it will keep rejecting. */
  readonly waits: number[];
}

/** An operator's permission to take a lease from a host that was declared dead. */
export interface Force {
  /**
   * The holder from which a parked (never expiring) lease may be taken, or null if this attempt only finds out who that
   * holder is.
   */
  readonly victim: Owner | null;
  /** The host that was declared dead, or null if no holder was known. The lease is never taken from any other host. */
  readonly of: HostId | null;
}

export interface LastOwner {
  readonly owner: Owner;
  /** True if at least one voter knows that the owner released the lease voluntarily. */
  readonly isReleased: boolean;
  /** Earlier holders that this holder had not yet confirmed to be off, or null if no voter knows. */
  readonly unfenced: readonly HostId[] | null;
}

/**
 * Records the highest epoch of the lease that a voter reports, and who held it. A voter that reports no holder did not
 * grant that epoch itself.
 */
export function recordLastOwner(attempt: Attempt, promise: PromiseReply): void {
  if (promise.maxEpoch < attempt.epochSeen) return;
  if (promise.maxEpoch > attempt.epochSeen) attempt.lasts = [];
  attempt.epochSeen = promise.maxEpoch;
  const owner = promise.maxEpochOwner;
  if (owner === null) return;
  const known = attempt.lasts.find((last) => isSameOwner(last.owner, owner));
  const last = {
    owner,
    isReleased: promise.isReleased || known?.isReleased === true,
    unfenced: intersect(known?.unfenced ?? null, promise.unfenced),
  };
  attempt.lasts = [...attempt.lasts.filter((one) => one !== known), last];
}

/** Returns a previous owner that is not known to have released the lease voluntarily, or null if there is none. */
export function victimOf({ lasts }: Pick<Attempt, 'lasts'>): Owner | null {
  return lasts.find(({ isReleased }) => !isReleased)?.owner ?? null;
}

/**
 * Returns the hosts that must be confirmed to be off before the workload starts: the last holder if it did not release
 * the lease, and any earlier holders that it had not yet confirmed.
 */
export function unfencedBefore({ lasts }: Pick<Attempt, 'lasts'>, self: HostId): readonly HostId[] {
  const all = lasts.flatMap(({ owner, isReleased, unfenced }) => [
    ...(unfenced ?? []),
    ...(isReleased ? [] : [owner.host]),
  ]);
  return [...new Set(all)].filter((host) => host !== self).slice(0, leaseLimits.unfencedMax);
}

/**
 * Combines two voters' lists of previous holders that may still be running. A host stays listed only if neither voter
 * knows that it was shut down.
 */
function intersect(
  a: readonly HostId[] | null,
  b: readonly HostId[] | null,
): readonly HostId[] | null {
  if (a === null || b === null) return a ?? b;
  return a.filter((host) => b.includes(host));
}

/** Whether the message is a response to this attempt: it has the same ballot (attempt number) and voter configuration. */
export function isAnswerTo(
  { ballot, electorate: { ref } }: Attempt,
  message: PromiseReply | Accepted | Reject,
): boolean {
  if (message.ballot.counter !== ballot.counter || message.ballot.session !== ballot.session)
    return false;
  return message.n === ref.n && message.generation === ref.generation;
}

/** Whether so many voters have rejected the attempt that a majority is no longer possible. */
export function isQuorumImpossible(attempt: Attempt): boolean {
  const count = attempt.electorate.voters.length;
  const lost = bitCount(
    attempt.isAccepting ? attempt.rejected & ~attempt.accepted : attempt.closed,
  );
  return count - lost < majorityOf(count);
}

/**
 * Returns how long it will be until a majority of voters could grant the lease, based on the waiting times that the
 * rejecting voters reported, or 0 if a majority could now.
 */
export function waitMsOf(attempt: Attempt, nowMs: number): number {
  const count = attempt.electorate.voters.length;
  const lost = attempt.waits.length;
  // The voters that did not reject are short of a majority by this many, so this many rejections must expire first.
  const needed = majorityOf(count) - (count - lost);
  if (needed <= 0) return 0;
  attempt.waits.sort((a, b) => a - b);
  return Math.max(0, attempt.waits[needed - 1]! - nowMs);
}

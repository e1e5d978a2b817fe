/** The state of one attempt by a proposer. The voters' responses are tracked as bit masks indexed by voter position. */
import type { Accepted, PromiseReply, Reject } from '../wire/messages.ts';
import { leaseLimits, majorityOf } from '../model.ts';
import type { Ballot, Epoch, Owner } from '../model.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { bitCount } from '../chain/electorate.ts';
import type { Electorate } from '../chain/electorate.ts';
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
   * Every voter that promised has granted this session at least this epoch, and hides no later holder. 0 if that is not
   * true of all of them.
   */
  ownLeast: Epoch;
  epochSeen: Epoch;
  /**
   * The owners of the epoch `epochSeen`. There can be several if competing attempts left grants with the same epoch.
   */
  lasts: readonly LastOwner[];
  /** The hosts that must be fenced before the workload may run. */
  unfenced: readonly HostId[];
  isGranted: boolean;
  other: Owner | null;
  why: Reject['why'] | 'timeout';
  /** For each voter that rejected the attempt, the time until which it will keep rejecting, on the authority clock. */
  readonly waits: number[];
}

/** An operator's permission to take a lease from a host that was declared dead. */
export interface Force {
  /** The owner whose parked lease may be overridden, or null if this attempt only finds out who parked it. */
  readonly victim: Owner | null;
  /** The host that was declared dead, or null if no holder was known. The lease is never taken from any other host. */
  readonly of: HostId | null;
}

export interface LastOwner {
  readonly owner: Owner;
  /** True if at least one voter knows that the owner released the lease voluntarily. */
  readonly isReleased: boolean;
  /** The hosts that this owner still had to fence, or null if no voter knows. */
  readonly unfenced: readonly HostId[] | null;
}

/**
 * Records the highest epoch that a voter reports in its promise. A voter that names no owner learned that epoch only
 * indirectly.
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
 * Returns the hosts to fence: previous owners that did not release the lease, and hosts that any previous owner still
 * had to fence.
 */
export function unfencedBefore({ lasts }: Pick<Attempt, 'lasts'>, self: HostId): readonly HostId[] {
  const all = lasts.flatMap(({ owner, isReleased, unfenced }) => [
    ...(unfenced ?? []),
    ...(isReleased ? [] : [owner.host]),
  ]);
  return [...new Set(all)].filter((host) => host !== self).slice(0, leaseLimits.unfencedMax);
}

/** Intersects two voters' lists of unfenced hosts. A host counts as fenced if either voter knows that it was. */
function intersect(
  a: readonly HostId[] | null,
  b: readonly HostId[] | null,
): readonly HostId[] | null {
  if (a === null || b === null) return a ?? b;
  return a.filter((host) => b.includes(host));
}

/** Whether the message responds to this attempt's ballot under the same voter configuration. */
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
 * Returns how long until a majority could accept, based on the waits that rejecting voters reported, or 0 if it could
 * now.
 */
export function waitMsOf(attempt: Attempt, nowMs: number): number {
  const count = attempt.electorate.voters.length;
  const lost = attempt.waits.length;
  // The number of rejecting voters that must become available for a majority to be possible.
  const needed = majorityOf(count) - (count - lost);
  if (needed <= 0) return 0;
  attempt.waits.sort((a, b) => a - b);
  return Math.max(0, attempt.waits[needed - 1]! - nowMs);
}

/**
 * The Paxos proposer for one lease. It acquires, renews and releases the lease, and parks it (makes it permanent).
 *
 * The time for which the holder may act (its authority, `D_P`) is measured from before an attempt's first message is
 * sent. The time for which a voter refuses other hosts (the exclusion period, `D_A`) is measured from the later moment
 * at which it grants the lease. The authority therefore always ends within the exclusion period, regardless of network
 * behavior. `D_P` is derived from the same duration that is sent to the voters.
 *
 * Based on M. Trencseni, "PaxosLease Revisited" (2026), with these changes:
 * - A renewal is a single round, an `accept` with a higher ballot, because mutual exclusion depends only on grants. It
 *   counts only if a majority granted it AND the lease being extended has not expired in the meantime. Without the
 *   second condition, two-voter mode is unsafe.
 * - With two voters, one grant is enough to renew, because a competitor needs both, and the voter that granted the
 *   renewal refuses it. This applies only after both voters have granted the lease under this configuration, and not
 *   once a voter reports that the voters are about to change. Without the first restriction, the simulator found that
 *   the sole voter of the previous configuration, unaware of the new one, could grant the lease to a second holder.
 * - Every grant carries an epoch, a counter that increases with each new holder. If a competitor's incomplete attempt
 *   left a higher epoch at some voter, renewals continue with a higher one, while the workload keeps the epoch that it
 *   was started with.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { bitCount, voterBit, type Electorate } from '../chain/electorate.ts';
import {
  isAnswerTo,
  isQuorumImpossible,
  recordLastOwner,
  unfencedBefore,
  victimOf,
  waitMsOf,
} from './attempt.ts';
import type { Attempt, Force } from './attempt.ts';
import { newerSet, type CopySet } from '../copy-set.ts';
import type { Failure, Outcome, Purpose } from './outcome.ts';
import { sendAttempt, sendRelease } from './requests.ts';
import { Tenure } from './tenure.ts';
import { isSame } from '../voter/voter-lease.ts';
import type { Accepted, ConfigRef, PromiseReply, Reject } from '../wire/messages.ts';
import { majorityOf } from '../model.ts';
import type { Ballot, Ballots, Epoch, LeaseName, Owner } from '../model.ts';
import { authorityWithin, type Profile } from '../profiles.ts';
import type { EventContext } from '../event-context.ts';

/**
 * The maximum number of immediate retries of one lease renewal when a voter rejects it for having seen a higher Paxos
 * ballot or epoch.
 */
const raisesMax = 8;

export class Proposer {
  readonly name: LeaseName;
  /** The configured timing profile, which the next attempt will use. */
  profile: Profile;
  readonly tenure = new Tenure();
  /** Whether the lease is configured with a fence command, which makes sure that a previous holder is off. */
  hasFence = false;
  /** Whether only a host in the set of current copies may acquire the lease. */
  needsCurrentCopy = false;
  /** The newest set of current copies that any voter has reported. */
  copiesSeen: CopySet | null = null;
  readonly #ballots: Ballots;
  #attempt: Attempt | null = null;
  #force: Force | null = null;
  #raises = 0;
  /** The Paxos ballot of the last failed attempt, if some voters may have granted the lease in it. */
  #failed: Ballot | null = null;
  /** The highest epoch (holder counter) of this lease seen from any host. The next acquisition uses a higher one. */
  #epochSeen: Epoch = 0;

  constructor(name: LeaseName, profile: Profile, ballots: Ballots) {
    this.name = name;
    this.profile = profile;
    this.#ballots = ballots;
  }

  /** The purpose of the attempt in progress, or null if there is none. */
  get purpose(): Purpose | null {
    return this.#attempt?.purpose ?? null;
  }

  /**
   * The timing profile with which the lease was last granted. It applies to a held lease even if the configured profile
   * has changed since.
   */
  get granted(): Profile {
    return this.tenure.profile ?? this.profile;
  }

  nextMs(): number {
    const attempt = this.#attempt;
    return attempt ? Math.min(attempt.resendMs, attempt.giveUpMs) : Infinity;
  }

  sawEpoch(epoch: Epoch): void {
    if (epoch > this.#epochSeen) this.#epochSeen = epoch;
  }

  // ---- Starting attempts
  // --------------------------------------------------------------------------------------------------

  /** Starts an attempt to acquire the lease. `force` is null unless this is a forced takeover. */
  acquire(electorate: Electorate, session: string, force: Force | null, turn: EventContext): void {
    this.#force = force;
    this.#begin('acquire', electorate, session, force !== null, turn);
  }

  /** Starts a renewal. Call only while the lease is held. */
  renew(electorate: Electorate, session: string, turn: EventContext): void {
    this.#raises = 0;
    this.#begin('renew', electorate, session, false, turn);
  }

  /**
   * Starts an attempt to park a held lease, so that it no longer expires. Each attempt uses a new epoch, so that a
   * delayed `unpark` message from an earlier parking cannot undo this one.
   */
  park(electorate: Electorate, session: string, turn: EventContext): void {
    this.tenure.serveEpoch = Math.max(this.tenure.serveEpoch, this.#epochSeen) + 1;
    this.#begin('park', electorate, session, false, turn);
  }

  /** Starts an attempt to resume renewals of a parked lease. Only the guard session that parked it may call this. */
  unpark(electorate: Electorate, session: string, turn: EventContext): void {
    this.#begin('unpark', electorate, session, false, turn);
  }

  /**
   * Tells one voter to drop the park that it has reported with this epoch, without requesting the lease. Call only if
   * the park is this host's and its workload is gone, or if this host holds the lease.
   */
  disown(to: HostId, config: ConfigRef, session: string, epoch: Epoch, turn: EventContext): void {
    const ballot = { counter: ++this.#ballots.last, host: turn.self, session };
    turn.send(to, {
      kind: 'accept',
      ...config,
      name: this.name,
      ballot,
      purpose: 'unpark',
      epoch,
      exclusionMs: 0,
      isForced: false,
      unfenced: [],
    });
  }

  /**
   * Releases the lease, or whatever the voters have granted in the attempt in progress. This host's right to run the
   * workload ends immediately.
   */
  release(electorate: Electorate, successor: HostId | null, turn: EventContext): void {
    const ballot = this.#attempt?.isAccepting ? this.#attempt.ballot : this.tenure.ballot;
    this.#attempt = null;
    this.tenure.end();
    if (ballot) sendRelease(this.name, ballot, electorate, successor, turn);
  }

  /**
   * Releases the lease at the voters that granted it in a failed attempt. Call only while the lease is not held and no
   * workload is running.
   */
  giveBack(electorate: Electorate, turn: EventContext): void {
    if (this.#failed) sendRelease(this.name, this.#failed, electorate, null, turn);
    this.#failed = null;
  }

  /** Discards the held lease and any attempt in progress without notifying the voters. */
  drop(): void {
    this.#attempt = null;
    this.tenure.end();
  }

  cancel(): void {
    this.#attempt = null;
  }

  #begin(
    purpose: Purpose,
    electorate: Electorate,
    session: string,
    isForced: boolean,
    turn: EventContext,
  ): void {
    const { exclusionMs } = this.profile;
    const authorityMs = Math.min(this.profile.authorityMs, authorityWithin(exclusionMs));
    const now = turn.authorityMs;
    const isAccepting = purpose !== 'acquire';
    // Parking a lease needs disk writes at the voters, which can be slow. Allow as much time as possible while still
    // leaving enough to renew the lease if parking fails.
    const endMs = purpose === 'park' ? this.tenure.untilMs : 0;
    this.#attempt = {
      purpose,
      ballot: { counter: ++this.#ballots.last, host: turn.self, session },
      electorate,
      isForced,
      exclusionMs,
      untilMs: now + authorityMs,
      giveUpMs: Math.max(now + this.profile.attemptMs, endMs - this.profile.lastChanceMs),
      attemptEndMs: now + this.profile.attemptMs,
      isAccepting,
      epoch: isAccepting ? this.tenure.serveEpoch : 0,
      resendMs: now + this.profile.resendMs,
      open: 0,
      closed: 0,
      accepted: 0,
      rejected: 0,
      isFull: false,
      isUninterrupted: true,
      ownLeast: Infinity,
      epochSeen: 0,
      lasts: [],
      unfenced: purpose === 'acquire' ? [] : this.tenure.unfenced,
      other: null,
      why: 'timeout',
      waits: [],
    };
    sendAttempt(this.name, this.#attempt, turn);
  }

  // ---- Responses
  // ----------------------------------------------------------------------------------------------------------

  onAnswer(
    from: HostId,
    message: PromiseReply | Accepted | Reject,
    turn: EventContext,
  ): Outcome | null {
    switch (message.kind) {
      case 'promise':
        return this.onPromise(from, message, turn);
      case 'accepted':
        return this.onAccepted(from, message, turn);
      case 'reject':
        return this.onReject(from, message, turn);
    }
  }

  onPromise(from: HostId, message: PromiseReply, turn: EventContext): Outcome | null {
    this.#saw(message.promisedCounter, message.maxEpoch);
    const attempt = this.#match(message);
    if (!attempt || attempt.isAccepting) return null;
    const bit = voterBit(attempt.electorate, from);
    if (bit === 0 || ((attempt.open | attempt.closed) & bit) !== 0) return null;
    this.copiesSeen = newerSet(this.copiesSeen, message.copies ?? null);
    const owner = message.maxEpochOwner;
    recordLastOwner(attempt, message);
    if (!message.isOpen) {
      attempt.closed |= bit;
      attempt.why = message.parkedBy ? 'parked' : 'busy';
      attempt.other = message.live?.owner ?? message.parkedBy;
      attempt.waits.push(turn.authorityMs + (message.live ? message.live.remainMs : 0));
      return this.#failIfNoQuorumPossible(attempt, turn);
    }
    const { parkedBy } = message;
    if (parkedBy && parkedBy.host !== turn.self && !isSame(parkedBy, this.#force?.victim ?? null)) {
      // The lease is reserved indefinitely for another host, and no operator has declared that host dead.
      attempt.other = parkedBy;
      return this.#fail('parked', turn);
    }
    attempt.open |= bit;
    const isOurs = owner !== null && isSame(owner, attempt.ballot);
    const isSinceUs = isOurs && message.maxEpoch <= this.tenure.sinceUsMax(attempt.electorate.ref);
    attempt.ownLeast = Math.min(attempt.ownLeast, isSinceUs ? message.maxEpoch : 0);
    if (!isSinceUs && !(parkedBy && isSame(parkedBy, attempt.ballot))) {
      attempt.isUninterrupted = false;
      if (owner && !isOurs && message.maxEpoch > this.tenure.heldEpoch) attempt.other = owner;
    }
    if (bitCount(attempt.open) < majorityOf(attempt.electorate.voters.length)) return null;
    // An earlier attempt by this host may have been granted by a majority although the responses came too late. If so,
    // record its epoch as one that this host held.
    this.tenure.heldEpoch = Math.max(this.tenure.heldEpoch, attempt.ownLeast);
    if (turn.authorityMs >= attempt.untilMs) return this.#fail('late', turn);
    const victim = victimOf(attempt);
    if (attempt.isForced && victim && this.#isSpared(victim, turn)) {
      attempt.other = victim;
      return this.#fail('busy', turn);
    }
    if (this.#isStale(attempt, turn)) return this.#fail('stale', turn);
    attempt.isAccepting = true;
    // A majority has agreed, so extend the timeout. Only the voters' disk writes remain, and a new attempt would just
    // cause more writes.
    attempt.giveUpMs = Math.max(attempt.giveUpMs, attempt.untilMs - this.profile.lastChanceMs);
    attempt.epoch = Math.max(attempt.epochSeen, this.#epochSeen, this.tenure.serveEpoch) + 1;
    if (this.hasFence) attempt.unfenced = unfencedBefore(attempt, turn.self);
    attempt.resendMs = turn.authorityMs + this.profile.resendMs;
    attempt.closed = 0;
    attempt.waits.length = 0;
    sendAttempt(this.name, attempt, turn);
    return null;
  }

  /** Whether the set of current copies keeps this host from acquiring the lease. */
  #isStale({ purpose, isForced }: Attempt, turn: EventContext): boolean {
    if (purpose !== 'acquire' || isForced || !this.needsCurrentCopy) return false;
    return this.copiesSeen?.hosts.includes(turn.self) === false;
  }

  /** Whether a forced takeover must not displace this owner, because it is neither the host declared dead nor this host. */
  #isSpared({ host }: Owner, turn: EventContext): boolean {
    const of = this.#force?.of ?? null;
    return of !== null && host !== of && host !== turn.self;
  }

  onAccepted(from: HostId, message: Accepted, turn: EventContext): Outcome | null {
    const attempt = this.#match(message);
    if (!attempt || !attempt.isAccepting) return null;
    const bit = voterBit(attempt.electorate, from);
    if (bit === 0) return null;
    attempt.accepted |= bit;
    if (message.isFull) attempt.isFull = true;
    this.copiesSeen = newerSet(this.copiesSeen, message.copies ?? null);
    const count = attempt.electorate.voters.length;
    const needed =
      attempt.purpose === 'renew'
        ? this.tenure.renewalQuorum(attempt.electorate, attempt.isFull)
        : majorityOf(count);
    if (bitCount(attempt.accepted) < needed) return null;
    if (turn.authorityMs >= attempt.untilMs) return this.#fail('late', turn);
    const isExtending = attempt.purpose === 'renew' || attempt.purpose === 'park';
    if (isExtending && !this.tenure.isHeld(turn)) return this.#fail('late', turn);
    // A voter still takes sets from the previous holder between its promise and its acceptance.
    if (this.#isStale(attempt, turn)) return this.#fail('stale', turn);
    if (bitCount(attempt.accepted) >= majorityOf(count))
      this.tenure.noteFull(attempt.electorate.ref);
    return this.#grant(attempt);
  }

  onReject(from: HostId, message: Reject, turn: EventContext): Outcome | null {
    this.#saw(message.promisedCounter, message.maxEpoch);
    const { tenure } = this;
    const attempt = this.#match(message);
    const { env, generation, n, ballot } = message;
    const isGranted =
      ballot.session === tenure.ballot?.session && ballot.counter === tenure.ballot.counter;
    // This host holds the lease now, so the park that the voter reports has ended without its knowledge.
    if (message.why === 'parked' && (attempt !== null || isGranted) && tenure.isHeld(turn))
      this.disown(from, { env, generation, n }, ballot.session, message.maxEpoch, turn);
    if (!attempt) {
      // This rejection arrived after a majority had already granted the request. If the voter has seen a higher epoch,
      // raise ours so that it accepts the next renewal.
      if (message.why === 'epoch' && isGranted)
        tenure.serveEpoch = Math.max(tenure.serveEpoch, message.maxEpoch + 1);
      return null;
    }
    const bit = voterBit(attempt.electorate, from);
    if (bit === 0) return null;
    attempt.why = message.why;
    if (attempt.purpose === 'renew') {
      // The voter has seen a competitor's higher ballot or epoch, so retry with higher numbers.
      if (message.why === 'epoch')
        tenure.serveEpoch = Math.max(tenure.serveEpoch, message.maxEpoch + 1);
      else if (message.why !== 'ballot') return null;
      if (!tenure.isHeld(turn) || this.#raises >= raisesMax) return null;
      this.#raises++;
      this.#begin('renew', attempt.electorate, attempt.ballot.session, false, turn);
      return null;
    }
    // A competing host reached this voter first, and the voters that have not responded may be dead. Go back to the
    // normal, shorter timeout so that a new attempt can start soon.
    if (attempt.isAccepting && ['ballot', 'busy', 'epoch'].includes(message.why))
      attempt.giveUpMs = Math.min(attempt.giveUpMs, attempt.attemptEndMs);
    if (((attempt.rejected | attempt.open) & bit) !== 0 && !attempt.isAccepting) return null;
    if (!attempt.isAccepting) attempt.closed |= bit;
    if ((attempt.rejected & bit) === 0) {
      attempt.rejected |= bit;
      attempt.waits.push(turn.authorityMs + message.remainMs);
    }
    return this.#failIfNoQuorumPossible(attempt, turn);
  }

  /** Retransmits requests and fails the attempt when it times out. */
  tick(turn: EventContext): Outcome | null {
    const attempt = this.#attempt;
    if (!attempt) return null;
    if (turn.authorityMs >= attempt.giveUpMs && attempt.purpose !== 'renew')
      return this.#fail(attempt.why, turn);
    if (turn.authorityMs >= attempt.untilMs) return this.#fail('late', turn);
    if (turn.authorityMs >= attempt.resendMs) {
      attempt.resendMs = turn.authorityMs + this.profile.resendMs;
      sendAttempt(this.name, attempt, turn);
    }
    return null;
  }

  #grant(attempt: Attempt): Outcome {
    const { tenure } = this;
    this.#attempt = null;
    this.#raises = 0;
    tenure.ballot = attempt.ballot;
    tenure.exclusionMs = attempt.exclusionMs;
    // A renewal never shortens the lease. After a change to a shorter timing profile, the earlier and longer expiry
    // time still applies, as it does at the voters.
    const isExtended = attempt.purpose === 'renew' || attempt.purpose === 'park';
    tenure.untilMs = isExtended ? Math.max(tenure.untilMs, attempt.untilMs) : attempt.untilMs;
    tenure.serveEpoch = attempt.epoch;
    tenure.heldEpoch = attempt.epoch;
    if (attempt.epoch > this.#epochSeen) this.#epochSeen = attempt.epoch;
    if (attempt.purpose === 'acquire') {
      tenure.epoch = attempt.epoch;
      tenure.unfenced = attempt.unfenced;
    }
    return {
      kind: 'granted',
      purpose: attempt.purpose,
      isUninterrupted: attempt.isUninterrupted,
      victim: victimOf(attempt),
    };
  }

  #failIfNoQuorumPossible(attempt: Attempt, turn: EventContext): Outcome | null {
    return isQuorumImpossible(attempt) ? this.#fail(attempt.why, turn) : null;
  }

  #fail(why: Failure, turn: EventContext): Outcome {
    const attempt = this.#attempt!;
    this.#attempt = null;
    const waitMs = waitMsOf(attempt, turn.authorityMs);
    const isGrantOut = attempt.isAccepting && attempt.purpose === 'acquire';
    if (isGrantOut) this.#failed = attempt.ballot;
    return {
      kind: 'failed',
      purpose: attempt.purpose,
      why,
      waitMs,
      other: attempt.other,
      isGrantOut,
    };
  }

  #saw(counter: number, epoch: Epoch): void {
    if (counter > this.#ballots.last) this.#ballots.last = counter;
    if (epoch > this.#epochSeen) this.#epochSeen = epoch;
  }

  /** Returns the attempt in progress if the message responds to it under the same voter configuration. */
  #match(message: PromiseReply | Accepted | Reject): Attempt | null {
    const attempt = this.#attempt;
    return attempt && isAnswerTo(attempt, message) ? attempt : null;
  }
}

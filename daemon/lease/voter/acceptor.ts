/**
 * The Paxos acceptor for leases, which tracks one voter's promises and grants. Anything that expires on its own is kept
 * in memory. State that must never regress is stored on disk: the highest epoch with its owner, and parked leases.
 *
 * In PaxosLease, a grant is a vote that expires on the voter's own clock, so it need not be remembered for longer than
 * that. A voter that loses its state abstains until every grant that it may have lost has expired.
 *
 * Based on M. Trencseni, "PaxosLease Revisited" (2026), which fixes the 2012 paper: another owner's live grant is never
 * replaced, regardless of ballot, and an owner is a session rather than a host. Our changes:
 * - A `prepare` that meets another owner's live grant gets no promise, so waiting candidates never disturb renewals.
 * - Grants carry epochs that only increase. An epoch change is synced to disk before the voter responds; renewals need
 *   no write.
 * - A release clears all grants up to its ballot, not only the exact one, because this voter may have missed the last
 *   renewal.
 * - A park is a durable grant that never expires. Only the same host or a forced takeover can end it. When that host
 *   returns, voters that store the park tell the others, so it can reclaim the lease even if it is no longer a
 *   candidate and some voters never saw the park.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { Answers } from './acceptor-answers.ts';
import { Watchers } from './acceptor-watchers.ts';
import type { DurableRecord } from '../core-api.ts';
import type { Accept, Learn, Prepare, Reject, Release, Watch } from '../wire/messages.ts';
import { compareBallots } from '../model.ts';
import type { Ballot, Epoch, LeaseFloor, LeaseName } from '../model.ts';
import { isSameOwner, longAgoMs } from './seat.ts';
import type { Seat } from './seat.ts';
import type { LastGrant } from '../guard-api.ts';
import { Seats } from './seats.ts';
import type { SeatState } from './seats.ts';
import type { Seen } from '../status.ts';
import type { Turn } from '../turn.ts';

/**
 * After a release, hosts other than the chosen successor are rejected as busy for this long. This is best effort, not a
 * guarantee.
 */
export const reservationMs = 500;
/**
 * How long another voter's report of a parked lease stays valid. That voter repeats it while the parking host keeps
 * asking.
 */
const parkedElsewhereMs = 10_000;

export interface AcceptorOptions {
  readonly self: HostId;
  /** Whether the host may acquire the lease. False for unknown leases. A forced takeover makes more hosts eligible. */
  readonly isEligible: (name: LeaseName, host: HostId, isForced: boolean) => boolean;
  /** Returns how much longer other hosts must wait after the lease expires without being released. */
  readonly lockDelayMs: (name: LeaseName) => number;
  /** Whether the lease is in the environment's desired state. Only leases that are not can be evicted. */
  readonly isListed: (name: LeaseName) => boolean;
  /** Whether the lease is no longer configured and `host` is no longer a member. See `hintParks`. */
  readonly isForsaken: (name: LeaseName, host: HostId) => boolean;
  /** Whether this voter intends to leave a two-voter configuration. */
  readonly isFull: () => boolean;
  /** Returns the maximum exclusion period of the active voter configuration. */
  readonly ttlMsMax: () => number;
  readonly env: () => string;
  /** Whether this voter has lost durable state. See `voter-memory.ts`. */
  readonly hasForgotten: () => boolean;
  /** Returns the voters of the active configuration. */
  readonly voters: () => readonly HostId[];
}

/** The acceptor state that `volatile()` returns. It contains only plain values. */
export interface AcceptorState {
  readonly silentUntilMs: number;
  readonly floorRest: Epoch;
  readonly seats: readonly SeatState[];
}

export class Acceptor {
  readonly #options: AcceptorOptions;
  readonly #seats: Seats;
  readonly #answers = new Answers();
  readonly #watchers: Watchers;
  #silentUntilMs = longAgoMs;

  constructor(options: AcceptorOptions) {
    this.#options = options;
    this.#seats = new Seats(options);
    this.#watchers = new Watchers(options, this.#answers);
  }

  // ---- State ----------------------------------------------------------------------------------------------------------

  /** Loads the durable records from disk. Must be called before `resume`. */
  restore(records: readonly DurableRecord[]): void {
    this.#seats.restore(records);
  }

  /** Restores the volatile state saved during this boot, including grants and promises. */
  resume(state: AcceptorState): void {
    this.#silentUntilMs = state.silentUntilMs;
    this.#seats.resume(state.seats, state.floorRest);
    if (state.seats.length > 0) this.#watchers.dueAtLatest(-Infinity);
  }

  volatile(): AcceptorState {
    const { floorRest } = this.#seats;
    return { silentUntilMs: this.#silentUntilMs, floorRest, seats: this.#seats.volatile() };
  }

  /** Discards all grants and promises, and abstains until the given time. */
  silence(untilMs: number): void {
    this.#silentUntilMs = Math.max(this.#silentUntilMs, untilMs);
    this.forget();
  }

  /** Discards all grants and promises, but keeps epochs and parked leases. */
  forget(): void {
    this.#seats.forget();
  }

  /**
   * Discards parked leases recorded before this voter lost state. The other voters store those that are still valid.
   */
  dropParks(turn: Turn): void {
    for (const seat of this.#seats.all()) {
      seat.parked = null;
      this.#answers.save(seat, turn);
    }
  }

  /** The monotonic time until which this voter abstains. May be in the past. */
  get silentUntilMs(): number {
    return this.#silentUntilMs;
  }

  isSilent(turn: Turn): boolean {
    return this.#options.hasForgotten() || turn.monoMs < this.#silentUntilMs;
  }

  nextMs(): number {
    return this.#watchers.nextMs();
  }

  /**
   * Returns true if this voter stores a parked lease that new voters would need to know about. Also notifies each
   * parking host, because a park that its host has lost track of blocks others. The park of a lease that is no longer
   * configured is ignored only once its host has left the cluster. Until then, the host may still run the workload, and
   * the lease may be configured again.
   */
  hintParks(turn: Turn): boolean {
    let hasPark = false;
    for (const seat of this.#seats.all()) {
      if (!seat.parked) continue;
      hasPark ||= !this.#options.isForsaken(seat.name, seat.parked.owner.host);
      this.#watchers.hintPark(seat, turn);
    }
    return hasPark;
  }

  hasGrantOfOthers(monoMs: number): boolean {
    return this.#seats.hasGrantOfOthers(this.#options.self, monoMs);
  }

  /** Returns the lease's owner as far as this voter knows, for display. */
  peek(name: LeaseName, monoMs: number): Seen | null {
    const seat = this.#seats.get(name);
    if (!seat) return null;
    const remainMs = Math.max(0, seat.untilMs - monoMs);
    if (seat.parked) return { ...seat.parked, remainMs: 0, state: 'parked' };
    if (seat.owner === null || remainMs <= 0) return null;
    return { owner: seat.owner, epoch: seat.maxEpoch, remainMs, state: 'active' };
  }

  /** Returns the newest grant that this voter has made since boot, even if it has ended, or null if there is none. */
  lastGrant(name: LeaseName): LastGrant | null {
    const seat = this.#seats.get(name);
    if (!seat?.maxOwner || (seat.granted === null && seat.released === null)) return null;
    return { epoch: seat.maxEpoch, host: seat.maxOwner.host };
  }

  /**
   * Whether this voter has a live, unparked grant to another host. If so, this host is among the first to learn of its
   * expiry or release.
   */
  refusesUs(name: LeaseName, turn: Turn): boolean {
    const seen = this.isSilent(turn) ? null : this.peek(name, turn.monoMs);
    return seen?.state === 'active' && seen.owner.host !== turn.self;
  }

  floors(): { readonly floors: readonly LeaseFloor[]; readonly rest: Epoch } {
    return this.#seats.floors();
  }

  /**
   * Applies the epoch floors of a voter configuration. No write is needed, because the configuration is already
   * durable.
   */
  raiseFloors(floors: readonly LeaseFloor[], rest: Epoch): void {
    this.#seats.raiseFloors(floors, rest);
  }

  // ---- Messages ---------------------------------------------------------------------------------------------------------

  /**
   * Handles a Paxos prepare request. The core has verified that the sender owns the ballot, that this host is a voter,
   * and that both use the same configuration.
   */
  onPrepare(from: HostId, message: Prepare, turn: Turn): void {
    const ballot = message.ballot;
    this.#watchers.passOnPark(from, this.#seats.get(message.name), turn);
    if (!this.#isEligible(message, from, turn)) {
      this.#answers.reject(from, message, this.#seats.get(message.name), 'denied', 0, turn);
      return;
    }
    const seat = this.#seats.getOrMake(message.name, turn);
    if (!seat) {
      this.#answers.reject(from, message, null, 'limit', 0, turn);
      return;
    }
    const blockedMs = this.#blockedMs(seat, ballot, turn.monoMs);
    const isParkedByOther =
      seat.parked !== null && seat.parked.owner.host !== from && !message.isForced;
    if (blockedMs > 0 || isParkedByOther || this.#isReservedFromOther(seat, from, turn.monoMs)) {
      if (isParkedByOther) this.#watchers.hintPark(seat, turn);
      this.#answers.promise(from, message, seat, false, blockedMs, turn);
      return;
    }
    if (seat.promised && compareBallots(ballot, seat.promised) < 0) {
      this.#answers.reject(from, message, seat, 'ballot', 0, turn);
      return;
    }
    seat.promised = ballot;
    this.#answers.promise(from, message, seat, true, 0, turn);
  }

  onAccept(from: HostId, message: Accept, turn: Turn): void {
    this.#watchers.passOnPark(from, this.#seats.get(message.name), turn);
    const isEligible = this.#isEligible(message, from, turn);
    const seat = isEligible
      ? this.#seats.getOrMake(message.name, turn)
      : this.#seats.get(message.name);
    if (!seat) {
      this.#answers.reject(from, message, null, isEligible ? 'limit' : 'denied', 0, turn);
      return;
    }
    const why = this.#refusal(from, message, seat, isEligible, turn);
    if (why !== null) {
      this.#answers.reject(
        from,
        message,
        seat,
        why,
        this.#blockedMs(seat, message.ballot, turn.monoMs),
        turn,
      );
      return;
    }
    const { ballot, epoch, purpose } = message;
    seat.promised = ballot;
    // Drop promises that are still held back for a disk write, because they must not be sent after this grant.
    if (seat.held.length > 0)
      seat.held = seat.held.filter((each) => each.message.kind !== 'promise');
    if (message.exclusionMs > 0) {
      if (seat.owner === null || !isSameOwner(seat.owner, ballot))
        seat.owner = { host: from, session: ballot.session };
      // Never shorten a grant. The owner may miss the response to a shorter renewal and keep relying on the longer one.
      const isSameTenure = seat.granted !== null && isSameOwner(seat.granted, ballot);
      const untilMs = turn.monoMs + message.exclusionMs;
      seat.granted = ballot;
      seat.untilMs = isSameTenure ? Math.max(seat.untilMs, untilMs) : untilMs;
      seat.isExpiryTold = false;
      seat.isReleased = false;
      seat.unfenced = message.unfenced;
      seat.reservedFor = null;
      if (epoch > seat.maxEpoch) {
        seat.maxEpoch = epoch;
        seat.maxOwner = seat.owner;
      }
      this.#watchers.dueAtLatest(seat.untilMs);
    }
    if (purpose === 'park' && seat.owner) seat.parked = { owner: seat.owner, epoch };
    else if (seat.parked && endsPark(message)) seat.parked = null;
    this.#answers.save(seat, turn);
    this.#answers.accepted(from, message, seat, this.#options.isFull(), turn);
  }

  onRelease(from: HostId, message: Release, turn: Turn): void {
    const seat = this.#seats.get(message.name);
    if (!seat || message.ballot.host !== from) return;
    const { ballot } = message;
    const isGrant =
      seat.granted !== null &&
      isSameOwner(seat.granted, ballot) &&
      compareBallots(seat.granted, ballot) <= 0;
    const isLast = seat.maxOwner !== null && isSameOwner(seat.maxOwner, ballot);
    if (!isGrant && !(isLast && seat.granted === null)) return;
    seat.released = ballot;
    if (isLast) seat.isReleased = true;
    if (!isGrant) return;
    const wasLive = turn.monoMs < seat.untilMs;
    seat.granted = null;
    seat.owner = null;
    seat.untilMs = longAgoMs;
    if (message.successor !== null) {
      seat.reservedFor = message.successor;
      seat.reservedUntilMs = turn.monoMs + reservationMs;
    }
    if (wasLive) this.#watchers.tellExpired(seat, turn);
  }

  onWatch(from: HostId, message: Watch, turn: Turn): void {
    for (const name of message.names) {
      const isListed = this.#options.isListed(name);
      const seat = isListed ? this.#seats.getOrMake(name, turn) : this.#seats.get(name);
      if (seat) this.#watchers.add(from, seat, turn);
    }
  }

  /**
   * Temporarily admits a host whose parked lease another voter stores. A delayed copy of this message only admits that
   * host for a while.
   */
  onParkElsewhere(from: HostId, { name, owner }: Learn, turn: Turn): void {
    const seat = this.#options.voters().includes(from) ? this.#seats.getOrMake(name, turn) : null;
    if (!seat) return;
    seat.parkedElsewhere = owner.host;
    seat.parkedElsewhereUntilMs = turn.monoMs + parkedElsewhereMs;
  }

  /** Sends the responses that were waiting for a completed write. Returns false if the write was not the acceptor's. */
  onPersisted(token: number, turn: Turn): boolean {
    return this.#answers.onPersisted(token, this.isSilent(turn), turn);
  }

  /** Notifies watchers of grants that have expired. */
  tick(turn: Turn): void {
    this.#watchers.tick(this.#seats.all(), this.isSilent(turn), turn);
  }

  // ---- Rules ------------------------------------------------------------------------------------------------------------

  /**
   * The host that parked a lease may reclaim it even if it is no longer a candidate. Otherwise only force could end the
   * park.
   */
  #isEligible({ name, isForced }: Prepare | Accept, host: HostId, turn: Turn): boolean {
    if (this.#options.isEligible(name, host, isForced)) return true;
    const seat = this.#seats.get(name);
    if (!seat) return false;
    const isElsewhere = seat.parkedElsewhere === host && turn.monoMs < seat.parkedElsewhereUntilMs;
    return seat.parked?.owner.host === host || isElsewhere;
  }

  /**
   * Returns the reason to reject an accept request, or null to grant it. The checks follow the order of the
   * specification, and any one suffices to reject.
   */
  #refusal(
    from: HostId,
    message: Accept,
    seat: Seat,
    isEligible: boolean,
    turn: Turn,
  ): Reject['why'] | null {
    const { ballot, epoch, purpose } = message;
    if (!(message.exclusionMs <= this.#options.ttlMsMax())) return 'ttl';
    const isOfOwner = seat.maxOwner !== null && isSameOwner(seat.maxOwner, ballot);
    // An owner keeps its lease even if it is no longer a candidate. Moving the lease requires a handover.
    const isContinued = purpose !== 'acquire' && (isOfOwner || seat.parked?.owner.host === from);
    if (!isContinued && !isEligible) return 'denied';
    if (this.#blockedMs(seat, ballot, turn.monoMs) > 0) return 'busy';
    if (seat.promised && compareBallots(ballot, seat.promised) < 0) return 'ballot';
    if (
      seat.released &&
      isSameOwner(seat.released, ballot) &&
      compareBallots(ballot, seat.released) <= 0
    )
      return 'ballot';
    if (seat.parked) {
      if (seat.parked.owner.host !== from) {
        if (!message.isForced) {
          this.#watchers.hintPark(seat, turn);
          return 'parked';
        }
      } else if (epoch < seat.parked.epoch) return 'epoch';
    }
    if (message.exclusionMs <= 0) return purpose === 'unpark' ? null : 'ttl';
    if (epoch > seat.maxEpoch || (epoch === seat.maxEpoch && isOfOwner)) return null;
    return 'epoch';
  }

  /**
   * Returns how much longer another owner's grant excludes this requester, or 0 if none does. This is the central
   * safety rule.
   */
  #blockedMs(seat: Seat, asker: Ballot, monoMs: number): number {
    const granted = seat.granted;
    if (granted === null || isSameOwner(granted, asker)) return 0;
    if (monoMs < seat.untilMs) return seat.untilMs - monoMs + this.#options.lockDelayMs(seat.name);
    const delayMs = this.#options.lockDelayMs(seat.name);
    if (delayMs <= 0) return 0;
    return Math.max(0, seat.untilMs + delayMs - monoMs);
  }

  #isReservedFromOther(seat: Seat, from: HostId, monoMs: number): boolean {
    return seat.reservedFor !== null && seat.reservedFor !== from && monoMs < seat.reservedUntilMs;
  }
}

/**
 * Whether the request ends a park. A renewal does, because the lease has a deadline again, and so do a forced takeover
 * and a host disowning its park. An `unpark` or `acquire` by the parking host does not: it may fail while the workload
 * keeps running without a deadline, so every voter keeps the park until one has succeeded.
 */
function endsPark(message: Accept): boolean {
  return message.purpose === 'renew' || message.exclusionMs === 0 || message.isForced;
}

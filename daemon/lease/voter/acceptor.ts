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
import { AcceptorResponses } from './acceptor-responses.ts';
import { Watchers } from './acceptor-watchers.ts';
import type { DurableRecord } from '../core-api.ts';
import type { Accept, Learn, Prepare, Reject, Release, Watch } from '../wire/messages.ts';
import { compareBallots } from '../model.ts';
import type { Ballot, Epoch, LeaseFloor, LeaseName } from '../model.ts';
import { isSameOwner, longAgoMs } from './voter-lease.ts';
import type { VoterLease } from './voter-lease.ts';
import type { LastGrant } from '../guard-api.ts';
import { VoterLeases } from './voter-leases.ts';
import type { VoterLeaseState } from './voter-leases.ts';
import type { LocalGrant } from '../status.ts';
import type { EventContext } from '../event-context.ts';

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
  readonly isAbandonedBy: (name: LeaseName, host: HostId) => boolean;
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
  readonly seats: readonly VoterLeaseState[];
}

export class Acceptor {
  readonly #options: AcceptorOptions;
  readonly #leases: VoterLeases;
  readonly #responses = new AcceptorResponses();
  readonly #watchers: Watchers;
  #silentUntilMs = longAgoMs;

  constructor(options: AcceptorOptions) {
    this.#options = options;
    this.#leases = new VoterLeases(options);
    this.#watchers = new Watchers(options, this.#responses);
  }

  // ---- State ----------------------------------------------------------------------------------------------------------

  /** Loads the durable records from disk. Must be called before `resume`. */
  restore(records: readonly DurableRecord[]): void {
    this.#leases.restore(records);
  }

  /** Restores the volatile state saved during this boot, including grants and promises. */
  resume(state: AcceptorState): void {
    this.#silentUntilMs = state.silentUntilMs;
    this.#leases.resume(state.seats, state.floorRest);
    if (state.seats.length > 0) this.#watchers.dueAtLatest(-Infinity);
  }

  volatile(): AcceptorState {
    const { floorRest } = this.#leases;
    return { silentUntilMs: this.#silentUntilMs, floorRest, seats: this.#leases.volatile() };
  }

  /** Discards all grants and promises, and abstains until the given time. */
  silence(untilMs: number): void {
    this.#silentUntilMs = Math.max(this.#silentUntilMs, untilMs);
    this.forget();
  }

  /** Discards all grants and promises, but keeps epochs and parked leases. */
  forget(): void {
    this.#leases.forget();
  }

  /**
   * Discards parked leases recorded before this voter lost state. The other voters store those that are still valid.
   */
  dropParks(turn: EventContext): void {
    for (const lease of this.#leases.all()) {
      lease.parked = null;
      this.#responses.save(lease, turn);
    }
  }

  /** The monotonic time until which this voter abstains. May be in the past. */
  get silentUntilMs(): number {
    return this.#silentUntilMs;
  }

  isSilent(turn: EventContext): boolean {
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
  hintParks(turn: EventContext): boolean {
    let hasPark = false;
    for (const lease of this.#leases.all()) {
      if (!lease.parked) continue;
      hasPark ||= !this.#options.isAbandonedBy(lease.name, lease.parked.owner.host);
      this.#watchers.hintPark(lease, turn);
    }
    return hasPark;
  }

  hasGrantOfOthers(monoMs: number): boolean {
    return this.#leases.hasGrantOfOthers(this.#options.self, monoMs);
  }

  /** Returns the lease's owner as far as this voter knows, for display. */
  peek(name: LeaseName, monoMs: number): LocalGrant | null {
    const lease = this.#leases.get(name);
    if (!lease) return null;
    const remainMs = Math.max(0, lease.untilMs - monoMs);
    if (lease.parked) return { ...lease.parked, remainMs: 0, state: 'parked' };
    if (lease.owner === null || remainMs <= 0) return null;
    return { owner: lease.owner, epoch: lease.maxEpoch, remainMs, state: 'active' };
  }

  /** Returns the newest grant that this voter has made since boot, even if it has ended, or null if there is none. */
  lastGrant(name: LeaseName): LastGrant | null {
    const lease = this.#leases.get(name);
    if (!lease?.maxOwner || (lease.granted === null && lease.released === null)) return null;
    return { epoch: lease.maxEpoch, host: lease.maxOwner.host };
  }

  /**
   * Whether this voter has a live, unparked grant to another host. If so, this host is among the first to learn of its
   * expiry or release.
   */
  refusesUs(name: LeaseName, turn: EventContext): boolean {
    const seen = this.isSilent(turn) ? null : this.peek(name, turn.monoMs);
    return seen?.state === 'active' && seen.owner.host !== turn.self;
  }

  floors(): { readonly floors: readonly LeaseFloor[]; readonly rest: Epoch } {
    return this.#leases.floors();
  }

  /**
   * Applies the epoch floors of a voter configuration. No write is needed, because the configuration is already
   * durable.
   */
  raiseFloors(floors: readonly LeaseFloor[], rest: Epoch): void {
    this.#leases.raiseFloors(floors, rest);
  }

  // ---- Messages ---------------------------------------------------------------------------------------------------------

  /**
   * Handles a Paxos prepare request. The core has verified that the sender owns the ballot, that this host is a voter,
   * and that both use the same configuration.
   */
  onPrepare(from: HostId, message: Prepare, turn: EventContext): void {
    const ballot = message.ballot;
    this.#watchers.passOnPark(from, this.#leases.get(message.name), turn);
    if (!this.#isEligible(message, from, turn)) {
      this.#responses.reject(from, message, this.#leases.get(message.name), 'denied', 0, turn);
      return;
    }
    const lease = this.#leases.getOrCreate(message.name, turn);
    if (!lease) {
      this.#responses.reject(from, message, null, 'limit', 0, turn);
      return;
    }
    const blockedMs = this.#blockedMs(lease, ballot, turn.monoMs);
    const isParkedByOther =
      lease.parked !== null && lease.parked.owner.host !== from && !message.isForced;
    if (blockedMs > 0 || isParkedByOther || this.#isReservedFromOther(lease, from, turn.monoMs)) {
      if (isParkedByOther) this.#watchers.hintPark(lease, turn);
      this.#responses.promise(from, message, lease, false, blockedMs, turn);
      return;
    }
    if (lease.promised && compareBallots(ballot, lease.promised) < 0) {
      this.#responses.reject(from, message, lease, 'ballot', 0, turn);
      return;
    }
    lease.promised = ballot;
    this.#responses.promise(from, message, lease, true, 0, turn);
  }

  onAccept(from: HostId, message: Accept, turn: EventContext): void {
    this.#watchers.passOnPark(from, this.#leases.get(message.name), turn);
    const isEligible = this.#isEligible(message, from, turn);
    const lease = isEligible
      ? this.#leases.getOrCreate(message.name, turn)
      : this.#leases.get(message.name);
    if (!lease) {
      this.#responses.reject(from, message, null, isEligible ? 'limit' : 'denied', 0, turn);
      return;
    }
    const why = this.#rejectReason(from, message, lease, isEligible, turn);
    if (why !== null) {
      this.#responses.reject(
        from,
        message,
        lease,
        why,
        this.#blockedMs(lease, message.ballot, turn.monoMs),
        turn,
      );
      return;
    }
    const { ballot, epoch, purpose } = message;
    lease.promised = ballot;
    // Drop promises that are still held back for a disk write, because they must not be sent after this grant.
    if (lease.held.length > 0)
      lease.held = lease.held.filter((each) => each.message.kind !== 'promise');
    if (message.exclusionMs > 0) {
      if (lease.owner === null || !isSameOwner(lease.owner, ballot))
        lease.owner = { host: from, session: ballot.session };
      // Never shorten a grant. The owner may miss the response to a shorter renewal and keep relying on the longer one.
      const isSameTenure = lease.granted !== null && isSameOwner(lease.granted, ballot);
      const untilMs = turn.monoMs + message.exclusionMs;
      lease.granted = ballot;
      lease.untilMs = isSameTenure ? Math.max(lease.untilMs, untilMs) : untilMs;
      lease.isExpiryReported = false;
      lease.isReleased = false;
      lease.unfenced = message.unfenced;
      lease.reservedFor = null;
      if (epoch > lease.maxEpoch) {
        lease.maxEpoch = epoch;
        lease.maxOwner = lease.owner;
      }
      this.#watchers.dueAtLatest(lease.untilMs);
    }
    if (purpose === 'park' && lease.owner) lease.parked = { owner: lease.owner, epoch };
    else if (lease.parked && endsPark(message)) lease.parked = null;
    this.#responses.save(lease, turn);
    this.#responses.accepted(from, message, lease, this.#options.isFull(), turn);
  }

  onRelease(from: HostId, message: Release, turn: EventContext): void {
    const lease = this.#leases.get(message.name);
    if (!lease || message.ballot.host !== from) return;
    const { ballot } = message;
    const isGrant =
      lease.granted !== null &&
      isSameOwner(lease.granted, ballot) &&
      compareBallots(lease.granted, ballot) <= 0;
    const isLast = lease.maxOwner !== null && isSameOwner(lease.maxOwner, ballot);
    if (!isGrant && !(isLast && lease.granted === null)) return;
    lease.released = ballot;
    if (isLast) lease.isReleased = true;
    if (!isGrant) return;
    const wasLive = turn.monoMs < lease.untilMs;
    lease.granted = null;
    lease.owner = null;
    lease.untilMs = longAgoMs;
    if (message.successor !== null) {
      lease.reservedFor = message.successor;
      lease.reservedUntilMs = turn.monoMs + reservationMs;
    }
    if (wasLive) this.#watchers.notifyExpired(lease, turn);
  }

  onWatch(from: HostId, message: Watch, turn: EventContext): void {
    for (const name of message.names) {
      const isListed = this.#options.isListed(name);
      const lease = isListed ? this.#leases.getOrCreate(name, turn) : this.#leases.get(name);
      if (lease) this.#watchers.add(from, lease, turn);
    }
  }

  /**
   * Temporarily admits a host whose parked lease another voter stores. A delayed copy of this message only admits that
   * host for a while.
   */
  onParkElsewhere(from: HostId, { name, owner }: Learn, turn: EventContext): void {
    const lease = this.#options.voters().includes(from)
      ? this.#leases.getOrCreate(name, turn)
      : null;
    if (!lease) return;
    lease.parkedElsewhere = owner.host;
    lease.parkedElsewhereUntilMs = turn.monoMs + parkedElsewhereMs;
  }

  /** Sends the responses that were waiting for a completed write. Returns false if the write was not the acceptor's. */
  onPersisted(token: number, turn: EventContext): boolean {
    return this.#responses.onPersisted(token, this.isSilent(turn), turn);
  }

  /** Notifies watchers of grants that have expired. */
  tick(turn: EventContext): void {
    this.#watchers.tick(this.#leases.all(), this.isSilent(turn), turn);
  }

  // ---- Rules ------------------------------------------------------------------------------------------------------------

  /**
   * The host that parked a lease may reclaim it even if it is no longer a candidate. Otherwise only force could end the
   * park.
   */
  #isEligible({ name, isForced }: Prepare | Accept, host: HostId, turn: EventContext): boolean {
    if (this.#options.isEligible(name, host, isForced)) return true;
    const lease = this.#leases.get(name);
    if (!lease) return false;
    const isElsewhere =
      lease.parkedElsewhere === host && turn.monoMs < lease.parkedElsewhereUntilMs;
    return lease.parked?.owner.host === host || isElsewhere;
  }

  /**
   * Returns the reason to reject an accept request, or null to grant it. The checks follow the order of the
   * specification, and any one suffices to reject.
   */
  #rejectReason(
    from: HostId,
    message: Accept,
    lease: VoterLease,
    isEligible: boolean,
    turn: EventContext,
  ): Reject['why'] | null {
    const { ballot, epoch, purpose } = message;
    if (!(message.exclusionMs <= this.#options.ttlMsMax())) return 'ttl';
    const isOfOwner = lease.maxOwner !== null && isSameOwner(lease.maxOwner, ballot);
    // An owner keeps its lease even if it is no longer a candidate. Moving the lease requires a handover.
    const isContinued = purpose !== 'acquire' && (isOfOwner || lease.parked?.owner.host === from);
    if (!isContinued && !isEligible) return 'denied';
    if (this.#blockedMs(lease, ballot, turn.monoMs) > 0) return 'busy';
    if (lease.promised && compareBallots(ballot, lease.promised) < 0) return 'ballot';
    if (
      lease.released &&
      isSameOwner(lease.released, ballot) &&
      compareBallots(ballot, lease.released) <= 0
    )
      return 'ballot';
    if (lease.parked) {
      if (lease.parked.owner.host !== from) {
        if (!message.isForced) {
          this.#watchers.hintPark(lease, turn);
          return 'parked';
        }
      } else if (epoch < lease.parked.epoch) return 'epoch';
    }
    if (message.exclusionMs <= 0) return purpose === 'unpark' ? null : 'ttl';
    if (epoch > lease.maxEpoch || (epoch === lease.maxEpoch && isOfOwner)) return null;
    return 'epoch';
  }

  /**
   * Returns how much longer another owner's grant excludes this requester, or 0 if none does. This is the central
   * safety rule.
   */
  #blockedMs(lease: VoterLease, asker: Ballot, monoMs: number): number {
    const granted = lease.granted;
    if (granted === null || isSameOwner(granted, asker)) return 0;
    if (monoMs < lease.untilMs)
      return lease.untilMs - monoMs + this.#options.lockDelayMs(lease.name);
    const delayMs = this.#options.lockDelayMs(lease.name);
    if (delayMs <= 0) return 0;
    return Math.max(0, lease.untilMs + delayMs - monoMs);
  }

  #isReservedFromOther(lease: VoterLease, from: HostId, monoMs: number): boolean {
    return (
      lease.reservedFor !== null && lease.reservedFor !== from && monoMs < lease.reservedUntilMs
    );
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

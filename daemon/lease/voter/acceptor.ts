/**
 * The Paxos acceptor for leases, which tracks one voter's promises and grants. Anything that expires on its own is kept
 * in memory. State that must never regress is stored on disk: each lease's highest epoch (a counter that increases with
 * every new holder) with its holder, and which leases are parked.
 *
 * In PaxosLease, a grant is a vote that expires on the voter's own clock, so it need not be remembered for longer than
 * that. A voter that loses its state does not vote until every grant that it may have lost has expired.
 *
 * Based on M. Trencseni, "PaxosLease Revisited" (2026), which fixes the 2012 paper: an unexpired grant to another
 * holder is never replaced, regardless of ballot, and a holder is a session of the guard process rather than a host.
 * Our changes:
 * - A `prepare` request gets no promise while another holder's grant is valid, so waiting hosts never disturb renewals.
 * - Grants carry epochs that only increase. An epoch change is synced to disk before the voter responds; renewals need
 *   no write.
 * - A release clears all grants up to its ballot, not only the exact one, because this voter may have missed the last
 *   renewal.
 * - A parked lease is a durable grant that never expires. Only the same host or a forced takeover can end it. When that
 *   host returns, the voters that store the grant tell the others, so that the host can reclaim the lease even if it is
 *   no longer eligible and some voters never saw the grant. A later holder informs a voter that has missed the end.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { AcceptorResponses } from './acceptor-responses.ts';
import { Watchers, type WatcherPorts } from './acceptor-watchers.ts';
import { VoterCopySets } from './copy-sets.ts';
import type {
  Accept,
  Learn,
  Prepare,
  Reject,
  Release,
  StoreCopies,
  Watch,
} from '../wire/messages.ts';
import { compareBallots, type Ballot, type Epoch, type LeaseName } from '../model.ts';
import { isSameOwner, longAgoMs, type VoterLease } from './voter-lease.ts';
import type { LastGrant } from '../guard-api.ts';
import { VoterLeases, type VoterLeasePorts, type VoterLeaseState } from './voter-leases.ts';
import type { LocalGrant } from '../status.ts';
import type { EventContext } from '../event-context.ts';

/**
 * After a lease is handed over, voters reject all hosts except the chosen successor for this long. This is best effort,
 * not a guarantee.
 */
export const reservationMs = 500;
/**
 * How long to trust another voter's report that a host has a lease reserved. That voter repeats the report as long as
 * the host keeps requesting the lease.
 */
const parkedElsewhereMs = 10_000;

export interface AcceptorOptions extends VoterLeasePorts, WatcherPorts {
  /** Whether the host may acquire the lease. False for unknown leases. A forced takeover makes more hosts eligible. */
  readonly isEligible: (name: LeaseName, host: HostId, isForced: boolean) => boolean;
  /** Whether the lease is no longer configured and `host` is no longer a member. See `hintParks`. */
  readonly isAbandonedBy: (name: LeaseName, host: HostId) => boolean;
  /** Whether this voter is one of two and a voter change is pending, in which case lease renewals need both voters. */
  readonly isFull: () => boolean;
  /** Returns the longest lease duration that the active voter configuration allows. */
  readonly ttlMsMax: () => number;
  /** Whether this voter has lost durable state. See `voter-memory.ts`. */
  readonly hasForgotten: () => boolean;
}

/** The voter's in-memory state, in a serializable form that is saved for a restart of the guard process. */
export interface AcceptorState {
  readonly silentUntilMs: number;
  readonly floorRest: Epoch;
  readonly seats: readonly VoterLeaseState[];
}

export class Acceptor {
  readonly #options: AcceptorOptions;
  readonly leases: VoterLeases;
  readonly #responses = new AcceptorResponses();
  readonly #watchers: Watchers;
  readonly #copySets: VoterCopySets;
  #silentUntilMs = longAgoMs;

  constructor(options: AcceptorOptions) {
    this.#options = options;
    this.leases = new VoterLeases(options);
    this.#watchers = new Watchers(options, this.#responses);
    this.#copySets = new VoterCopySets({
      isFull: options.isFull,
      isSilent: (turn) => this.isSilent(turn),
    });
  }

  // ---- State ----------------------------------------------------------------------------------------------------------

  resume(state: AcceptorState): void {
    this.#silentUntilMs = state.silentUntilMs;
    this.leases.resume(state.seats, state.floorRest);
    if (state.seats.length > 0) this.#watchers.dueAtLatest(-Infinity);
  }

  volatile(): AcceptorState {
    const { floorRest } = this.leases;
    return { silentUntilMs: this.#silentUntilMs, floorRest, seats: this.leases.volatile() };
  }

  /** Forgets which leases this voter has granted or promised, and stops voting until the given time. */
  silence(untilMs: number): void {
    this.#silentUntilMs = Math.max(this.#silentUntilMs, untilMs);
    this.leases.forget();
  }

  /**
   * Discards this voter's records of parked (never expiring) leases, which may be outdated because it lost state or was
   * declared dead. The other voters store those that are still valid.
   */
  dropParks(turn: EventContext): void {
    for (const lease of this.leases.all()) {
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
   * Returns true if this voter stores a parked (never expiring) lease, which new voters would not know about. Also
   * reminds the holder of each, because a holder that has forgotten its lease blocks other hosts.
   *
   * A lease that is no longer configured still counts until its holder has left the cluster, because the holder may
   * still run the workload, and the lease may be configured again.
   */
  hintParks(turn: EventContext): boolean {
    let hasPark = false;
    for (const lease of this.leases.all()) {
      if (!lease.parked) continue;
      hasPark ||= !this.#options.isAbandonedBy(lease.name, lease.parked.owner.host);
      this.#watchers.hintPark(lease, turn);
    }
    return hasPark;
  }

  /** Returns the lease's owner as far as this voter knows, for display. */
  peek(name: LeaseName, monoMs: number): LocalGrant | null {
    const lease = this.leases.get(name);
    if (!lease) return null;
    const remainMs = Math.max(0, lease.untilMs - monoMs);
    if (lease.parked) return { ...lease.parked, remainMs: 0, state: 'parked' };
    if (lease.owner === null || remainMs <= 0) return null;
    return { owner: lease.owner, epoch: lease.maxEpoch, remainMs, state: 'active' };
  }

  /**
   * Returns the holder and epoch that this voter most recently voted for since boot, even if that lease has ended, or
   * null if there is none.
   */
  lastGrant(name: LeaseName): LastGrant | null {
    const lease = this.leases.get(name);
    if (!lease?.maxOwner || (lease.granted === null && lease.released === null)) return null;
    return { epoch: lease.maxEpoch, host: lease.maxOwner.host };
  }

  // ---- Messages ---------------------------------------------------------------------------------------------------------

  /**
   * Handles a Paxos prepare request. The caller has verified that the ballot is the sender's own, that this host is a
   * voter, and that both use the same voter configuration.
   */
  onPrepare(from: HostId, message: Prepare, turn: EventContext): void {
    const ballot = message.ballot;
    this.#watchers.passOnPark(from, this.leases.get(message.name), turn);
    if (!this.#isEligible(message, from, turn)) {
      this.#responses.reject(from, message, this.leases.get(message.name), 'denied', 0, turn);
      return;
    }
    const lease = this.leases.getOrCreate(message.name, turn);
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
    this.#watchers.passOnPark(from, this.leases.get(message.name), turn);
    const isEligible = this.#isEligible(message, from, turn);
    const lease = isEligible
      ? this.leases.getOrCreate(message.name, turn)
      : this.leases.get(message.name);
    if (!lease) {
      this.#responses.reject(from, message, null, isEligible ? 'limit' : 'denied', 0, turn);
      return;
    }
    const why = this.#rejectReason(from, message, lease, isEligible, turn);
    if (why !== null) {
      const blockedMs = this.#blockedMs(lease, message.ballot, turn.monoMs);
      this.#responses.reject(from, message, lease, why, blockedMs, turn);
      return;
    }
    const { ballot, epoch, purpose } = message;
    lease.promised = ballot;
    // Discard any Paxos promises that are still waiting for a disk write. They describe the state before this grant, so
    // they must not be sent after it.
    if (lease.held.length > 0)
      lease.held = lease.held.filter((each) => each.message.kind !== 'promise');
    if (message.exclusionMs > 0) {
      if (lease.owner === null || !isSameOwner(lease.owner, ballot))
        lease.owner = { host: from, session: ballot.session };
      // A renewal never shortens the lease, because the holder may miss the response and keep relying on the
      // previous expiry time.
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

  onStoreCopies(from: HostId, message: StoreCopies, turn: EventContext): void {
    const lease = this.leases.get(message.name);
    if (lease) this.#copySets.onStore(from, message, lease, turn);
  }

  onRelease(from: HostId, message: Release, turn: EventContext): void {
    const lease = this.leases.get(message.name);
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
      const lease = isListed ? this.leases.getOrCreate(name, turn) : this.leases.get(name);
      if (lease) this.#watchers.add(from, lease, turn);
    }
  }

  /**
   * Handles another voter's report that a host has the lease reserved, by treating that host as eligible for a while.
   * The time limit makes a delayed copy of the report harmless.
   */
  onParkElsewhere(from: HostId, { name, owner }: Learn, turn: EventContext): void {
    const lease = this.#options.voters().includes(from)
      ? this.leases.getOrCreate(name, turn)
      : null;
    if (!lease) return;
    lease.parkedElsewhere = owner.host;
    lease.parkedElsewhereUntilMs = turn.monoMs + parkedElsewhereMs;
  }

  /**
   * Sends the voter's responses that were waiting for a completed disk write. Returns false if another component
   * started that write.
   */
  onPersisted(token: number, turn: EventContext): boolean {
    return (
      this.#responses.onPersisted(token, this.isSilent(turn), turn) ||
      this.#copySets.onPersisted(token, turn)
    );
  }

  /** Notifies subscribed hosts of leases that have expired. */
  tick(turn: EventContext): void {
    this.#watchers.tick(this.leases.all(), this.isSilent(turn), turn);
  }

  // ---- Rules ------------------------------------------------------------------------------------------------------------

  /**
   * Whether the host may acquire the lease. A host that has reserved the lease indefinitely may reclaim it even if it
   * is otherwise no longer eligible, because only a forced takeover could end the reservation instead.
   */
  #isEligible({ name, isForced }: Prepare | Accept, host: HostId, turn: EventContext): boolean {
    if (this.#options.isEligible(name, host, isForced)) return true;
    const lease = this.leases.get(name);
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
    // The current holder may renew its lease even if it is no longer eligible to acquire it. Moving the lease requires
    // a handover.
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
      if (lease.parked.owner.host !== from && message.exclusionMs > 0) {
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
   * Returns how much longer this voter must refuse the requester because it granted the lease to someone else, or 0 if
   * it need not. This is the rule that prevents two holders.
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
 * Whether the request makes a voter drop its record that the lease is parked (never expires). A renewal does, because
 * the lease has a deadline again. So do a forced takeover and a request to drop the park without a new grant. An
 * `unpark` or `acquire` request from the holder does not, because it may fail while the workload keeps running without
 * a deadline.
 */
function endsPark(message: Accept): boolean {
  return message.purpose === 'renew' || message.exclusionMs === 0 || message.isForced;
}

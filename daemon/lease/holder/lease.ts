/**
 * The state of one lease on this host, its components, and all the ways in which the host can lose it.
 *
 * Each component declares the properties of the lease that it needs, and has one responsibility. `Candidate` acquires
 * the lease, `Proposer` talks to the voters, `GateContents` decides whether the workload may run, `Parking` keeps the
 * lease across a shutdown, `Handovers` and `Moves` pass it to another host, and `CurrentCopies` records which hosts
 * may take it. `agent.ts` drives them.
 */
import { hex, type HostId } from '../../../crdt/ids.ts';
import type { Candidacy } from './candidacy.ts';
import { Candidate, type CandidateHost } from './candidate.ts';
import { newerSet, type CopySet } from '../copy-set.ts';
import {
  CurrentCopies,
  type CopiesHost,
  type CopiesMemory,
  type CopyRestriction,
} from './current-copies.ts';
import { GateContents, type ContentsHost } from './gate-contents.ts';
import { Gate, type GateMemory } from './gate.ts';
import type { LeaseDesired } from '../guard-api.ts';
import { Handovers } from './handover.ts';
import type { ReleaseKind } from './handover-state.ts';
import type { HandoverHost } from './handover-protocol.ts';
import { Hints, type HintedHost } from '../hints.ts';
import type { Epoch, LeaseName, Owner } from '../model.ts';
import { Moves, type MovingHost } from './moves.ts';
import { LeaseReporter, type ReporterHost } from '../reporter.ts';
import { Parking, type ParkingHost } from './parking.ts';
import { profiles } from '../profiles.ts';
import { Proposer } from './proposer.ts';
import type { TenureState } from './tenure.ts';
import { Renewal } from './renewal.ts';
import type { Shared } from '../shared.ts';
import { Eligibility, type EligibilityHost } from './eligibility.ts';
import type { History } from '../history.ts';
import type { EventContext } from '../event-context.ts';

/** The lease state that `volatile()` returns, from which a restarted guard resumes. */
export interface LeaseMemory {
  readonly name: LeaseName;
  readonly proposer: TenureState;
  readonly gate: GateMemory;
  readonly isHolding: boolean;
  readonly isParked: boolean;
  readonly heldBySession: string;
  readonly mustEmpty: boolean;
  readonly isByCommand: boolean;
  /**
   * The desired state, saved unless the lease is idle, so that a restarted guard enforces deadlines before the daemon
   * reconnects.
   */
  readonly desired: LeaseDesired | null;
  /** Missing in state saved by older guards. */
  readonly copies?: CopiesMemory | null;
}

export class Lease
  implements
    CandidateHost,
    ContentsHost,
    CopiesHost,
    HandoverHost,
    HintedHost,
    MovingHost,
    ReporterHost,
    ParkingHost,
    EligibilityHost
{
  readonly name: LeaseName;
  readonly #shared: Shared;
  readonly proposer: Proposer;
  readonly gate: Gate;
  readonly handovers: Handovers;
  readonly eligibility: Eligibility;
  readonly hints: Hints;
  readonly contents: GateContents;
  readonly candidate: Candidate;
  readonly candidacy: Candidacy;
  readonly news: LeaseReporter;
  readonly parking: Parking;
  readonly moves: Moves;
  readonly renewal: Renewal;
  readonly copies: CurrentCopies;
  desired: LeaseDesired | null = null;
  /**
   * True if a client acquired the lease directly (for a lock or job), outside the desired state. It is released when
   * the client disconnects.
   */
  isByCommand = false;
  isHolding = false;
  isParked = false;

  constructor(name: LeaseName, shared: Shared) {
    this.name = name;
    this.#shared = shared;
    this.proposer = new Proposer(name, profiles.fast, shared.ballots);
    this.gate = new Gate(name, profiles.fast);
    this.handovers = new Handovers(this);
    this.eligibility = new Eligibility(this, shared);
    this.hints = new Hints(this, shared);
    this.moves = new Moves(this, shared);
    this.renewal = new Renewal(shared, this.proposer);
    this.copies = new CurrentCopies(this, shared);
    this.contents = new GateContents(this, this.gate);
    this.candidate = new Candidate(this, shared);
    this.candidacy = this.candidate.candidacy;
    this.news = new LeaseReporter(this, shared);
    this.parking = new Parking(this, shared, this.proposer, this.candidacy);
  }

  resume(state: LeaseMemory): void {
    this.proposer.tenure.resume(state.proposer);
    this.gate.resume(state.gate);
    this.isHolding = state.isHolding;
    this.isParked = state.isParked;
    if (state.isHolding) this.hints.tellSoon();
    this.contents.resume(state.heldBySession, state.mustEmpty);
    this.isByCommand = state.isByCommand;
    this.copies.resume(state.copies ?? null);
    if (state.desired) this.take(state.desired);
  }

  volatile(): LeaseMemory {
    return {
      name: this.name,
      proposer: this.proposer.tenure.volatile(),
      gate: this.gate.volatile(),
      isHolding: this.isHolding,
      isParked: this.isParked,
      heldBySession: this.heldBySession,
      mustEmpty: this.contents.mustEmpty,
      isByCommand: this.isByCommand,
      desired: this.isIdle ? null : this.desired,
      copies: this.isIdle ? null : this.copies.volatile(),
    };
  }

  // ---- Desired state
  // ------------------------------------------------------------------------------------------------------

  take(desired: LeaseDesired): void {
    this.desired = desired;
    this.takeProfile();
    this.gate.onLoss = desired.onLoss;
    this.gate.fence = desired.fence;
    this.proposer.hasFence = desired.fence === 'command';
    this.proposer.needsCurrentCopy = desired.copyLagMsMax !== undefined;
    this.copies.lagMsMax = desired.copyLagMsMax ?? null;
    this.gate.hasGate = desired.gate !== null;
    this.gate.hasTraffic = desired.gate !== null && desired.traffic.length > 0;
  }

  takeProfile(): void {
    if (!this.desired) return;
    const profile = this.eligibility.profileOf(this.desired);
    if (profile !== this.proposer.profile) this.renewal.dueMs = 0;
    this.proposer.profile = profile;
    this.takeMargins();
  }

  /**
   * Updates how long before lease expiry the workload is frozen and killed. After a change of timing profile, a held
   * lease keeps the old values until it is renewed or ends.
   */
  takeMargins(): void {
    const { profile, granted } = this.proposer;
    this.gate.profile = this.isHolding ? granted : profile;
  }

  // ---- Accessors
  // ----------------------------------------------------------------------------------------------------------

  get env(): string {
    return this.#shared.desired?.env ?? this.#shared.electorate?.ref.env ?? '';
  }

  get self(): HostId {
    return this.#shared.self;
  }

  get epoch(): Epoch {
    return this.proposer.tenure.epoch;
  }

  get heldBySession(): string {
    return this.contents.session;
  }

  get history(): History {
    return this.news.history;
  }

  get isDaemonHere(): boolean {
    return this.#shared.isDaemonHere;
  }

  get hasGate(): boolean {
    return this.gate.hasGate;
  }

  get isGateEmpty(): boolean {
    return this.contents.isGone;
  }

  get isOusted(): boolean {
    return this.contents.isOusted;
  }

  /** Whether the workload must wait until the fence command has confirmed that the previous holder is off. */
  get isFencing(): boolean {
    return this.contents.isFencing;
  }

  get isParking(): boolean {
    return this.parking.isParking || this.parking.isUnparking;
  }

  /** A parked workload keeps writing without a deadline, so no standby stays current. */
  get copyRestriction(): CopyRestriction | null {
    if (this.parking.isParking) return { standbys: [], isFinal: false };
    return this.handovers.source.copyRestriction;
  }

  /** Returns the newest set of current copies that this host knows. `stored` is the one that it has as a voter. */
  newestCopies(stored: CopySet | null): CopySet | null {
    if (!this.proposer.needsCurrentCopy) return null;
    return newerSet(newerSet(stored, this.proposer.copiesSeen), this.copies.written);
  }

  get isFrozen(): boolean {
    return this.eligibility.isFrozen;
  }

  /** Whether the lease has no state on this host that needs to be kept. */
  get isIdle(): boolean {
    return (
      !this.isHolding &&
      !this.isParked &&
      !this.handovers.source.isGiving &&
      !this.handovers.source.isAwaited &&
      (!this.gate.hasGate || this.isGateEmpty)
    );
  }

  /**
   * Whether this host needs updates from the voters, either to acquire the lease or to learn whether processes left
   * over from holding it earlier must be killed.
   */
  get needsWatch(): boolean {
    if (this.isHolding || this.isParked) return false;
    if (this.contents.hasRemains) return true;
    // If the lease is already queued for an acquisition attempt, no notification from the voters is needed, because the
    // attempt starts as soon as its turn comes.
    return !this.#shared.attempts.isWaiting(this.name) && this.whyNotHere() === '';
  }

  /**
   * Whether the voters should be asked who holds the lease, because the last announcement is missing or has expired. A
   * voter sees the renewals itself, so it only needs to check a reported park, which could otherwise be shown forever.
   */
  isDoubtful(isVoter: boolean, turn: EventContext): boolean {
    const { last } = this.hints;
    if (this.isHolding || this.isParked) return false;
    return isVoter ? last?.state === 'parked' : last === null || turn.authorityMs >= last.untilMs;
  }

  others(): readonly HostId[] {
    return this.eligibility.others();
  }

  whyNotHere(when?: 'prepared'): string {
    return this.eligibility.whyNot(when);
  }

  newId(): string {
    return hex(this.#shared.random.bytes(6));
  }

  // ---- Losing and releasing the lease
  // -------------------------------------------------------------------------------------

  lose(turn: EventContext): void {
    this.isHolding = false;
    this.#shared.watchDue.push(this.name);
    this.proposer.drop();
    this.handovers.source.lost(turn);
    this.contents.onGivenUp();
    this.news.lost(turn);
    this.candidacy.turn(turn.authorityMs);
    this.parking.onLost(turn);
    if (this.isByCommand && !this.candidate.isAwaited) this.desired = null;
  }

  released(kind: ReleaseKind, successor: HostId | null, why: string, turn: EventContext): void {
    const { electorate } = this.#shared;
    this.isHolding = false;
    this.#shared.watchDue.push(this.name);
    if (electorate) this.proposer.release(electorate, successor, turn);
    else this.proposer.drop();
    this.contents.onGivenUp();
    this.news.released(kind, why, turn);
    this.eligibility.onReleased(kind, why, turn);
    if (this.isByCommand) this.desired = null;
  }

  /** Handles another host acquiring the lease after this one, by stopping whatever is left of the local workload. */
  taken(owner: Owner, epoch: Epoch, turn: EventContext): void {
    if (this.isParked) {
      this.isParked = false;
      this.parking.onUnparked(turn);
      this.proposer.drop();
      this.news.taken(owner, epoch, turn);
      this.contents.evict();
    }
    this.contents.onTaken();
  }

  /** Drops the lease immediately because this host was suspended or restored from a snapshot. */
  dropAll(turn: EventContext): void {
    if (this.isHolding) this.lose(turn);
    this.proposer.drop();
    if (!this.isParked) this.contents.onSlept();
  }

  /**
   * Drops the lease, even one held without renewal, because an operator declared this host dead when forcibly replacing
   * the voters.
   */
  forcedOut(turn: EventContext): void {
    this.isParked = false;
    this.parking.onForcedOut(turn);
    if (this.isHolding) this.lose(turn);
    this.proposer.drop();
    this.contents.onForcedOut();
  }

  // ---- Callbacks for components
  // -------------------------------------------------------------------------------------------

  tryNow(turn: EventContext): void {
    this.candidacy.now(turn.authorityMs);
  }

  renewNow(turn: EventContext): void {
    this.renewal.dueMs = turn.authorityMs;
  }
}

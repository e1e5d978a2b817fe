/**
 * Acquires a lease that this host does not hold, whether automatically, by command or by force. `Candidacy` decides
 * when to try; this module decides whether to try and handles failed attempts.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { Acquiring, type AcquireRequest } from './acquiring.ts';
import { Candidacy } from './candidacy.ts';
import { Forcing, type ForcingHost } from './forcing.ts';
import type { Gate } from './gate.ts';
import type { LeaseDesired } from '../guard-api.ts';
import type { Learn } from '../wire/messages.ts';
import type { Epoch, Owner } from '../model.ts';
import type { Outcome } from './outcome.ts';
import type { Proposer } from './proposer.ts';
import type { Shared } from '../shared.ts';
import type { Eligibility } from './eligibility.ts';
import type { EventContext } from '../event-context.ts';

export interface CandidateHost extends ForcingHost {
  /** The lease's desired state, or null if the lease is no longer needed. */
  desired: LeaseDesired | null;
  readonly isHolding: boolean;
  readonly isParked: boolean;
  readonly isGateEmpty: boolean;
  readonly gate: Gate;
  readonly proposer: Proposer;
  readonly eligibility: Eligibility;
}

export class Candidate {
  readonly #host: CandidateHost;
  readonly #shared: Shared;
  readonly candidacy: Candidacy;
  readonly #acquiring: Acquiring;
  readonly #forcing: Forcing;
  /** The start time of the last attempt. */
  #beganMs = -Infinity;

  constructor(host: CandidateHost, shared: Shared) {
    this.#host = host;
    this.#shared = shared;
    this.candidacy = new Candidacy(shared.random, () =>
      Math.max(0, host.desired?.candidates.indexOf(shared.self) ?? 0),
    );
    this.#acquiring = new Acquiring(host.name, host.proposer);
    this.#forcing = new Forcing(host, this.candidacy);
  }

  get isAwaited(): boolean {
    return this.#acquiring.isWaiting;
  }

  get isForced(): boolean {
    return this.#forcing.isOn;
  }

  // ---- Attempts
  // -----------------------------------------------------------------------------------------------------------

  /**
   * Starts an attempt to acquire the lease if one is due. Called while this host does not hold the lease. No attempt is
   * made while an operator has frozen the lease or this host is in backoff.
   */
  settle(turn: EventContext): void {
    const { name, proposer, eligibility } = this.#host;
    if (turn.authorityMs >= eligibility.nextMs()) {
      eligibility.endHoldOff();
      this.candidacy.deferByRank(turn.authorityMs);
    }
    if (turn.authorityMs >= this.#acquiring.nextMs()) {
      this.#refuse(null, turn);
      return;
    }
    this.#forcing.settle(turn);
    const { electorate, session, attempts } = this.#shared;
    if (proposer.purpose !== null || !electorate) return;
    if (!this.#isDue(turn)) {
      attempts.leave(name);
      return;
    }
    const { isOn, victim, of } = this.#forcing;
    const isUrgent = isOn || this.isAwaited || this.candidacy.isUrgent;
    if (!attempts.enter(name, isUrgent)) return;
    this.#beganMs = turn.authorityMs;
    proposer.acquire(electorate, session, isOn ? { victim, of } : null, turn);
  }

  #isDue(turn: EventContext): boolean {
    const { gate, eligibility } = this.#host;
    const isAllowed = eligibility.whyNot() === '';
    this.candidacy.allow(isAllowed, turn.authorityMs);
    if (turn.authorityMs < this.candidacy.dueMs) return false;
    if (this.#forcing.isOn ? turn.authorityMs < this.#forcing.atMs : !isAllowed) return false;
    // Do not acquire the lease while its cgroup may contain unknown processes, because killing them could still fail.
    return !gate.hasGate || gate.onLoss === 'keep' || gate.state !== 'unknown';
  }

  nextMs(): number {
    if (this.#shared.attempts.isWaiting(this.#host.name)) return Infinity;
    if (this.#forcing.isOn) return Math.max(this.candidacy.dueMs, this.#forcing.atMs);
    return this.#host.eligibility.whyNot() === '' ? this.candidacy.dueMs : Infinity;
  }

  commandMs(): number {
    return Math.min(this.#acquiring.nextMs(), this.#forcing.nextMs());
  }

  onFailed(outcome: Extract<Outcome, { kind: 'failed' }>, turn: EventContext): void {
    const { why, other } = outcome;
    this.#noteEnd(turn);
    const mustRefuse = this.#acquiring.onFailed(outcome);
    this.#forcing.onFailed(outcome);
    const { electorate } = this.#shared;
    const { gate, proposer } = this.#host;
    // The attempt failed, but some voters granted the lease. Release those grants only if the lease has no workload.
    // Otherwise let them expire, because a release would assert that no processes are left, which has not been
    // verified.
    if (outcome.isGrantOut && electorate && !gate.hasGate) proposer.giveBack(electorate, turn);
    if (mustRefuse) this.#refuse(other, turn);
    else if (this.#forcing.isMistaken(outcome)) this.#forcing.onMistaken(outcome, turn);
    else if (this.#forcing.isOn && why === 'parked' && other) this.#forcing.onParked(other, turn);
    else this.candidacy.failed(outcome, turn.authorityMs);
  }

  /** Records that the lease was acquired. Returns true if it was taken by force. */
  onAcquired(turn: EventContext): boolean {
    this.#noteEnd(turn);
    const wasForced = this.#forcing.isOn;
    this.#forcing.onAcquired();
    this.candidacy.won();
    return wasForced;
  }

  /**
   * Reports whether a finished acquisition attempt was slow, so that the limit on concurrent attempts can adapt to the
   * load.
   */
  #noteEnd(turn: EventContext): void {
    const tookMs = turn.authorityMs - this.#beganMs;
    const isLate = tookMs >= this.#host.proposer.profile.resendMs;
    this.#shared.attempts.onEnd(this.#host.name, isLate, turn.authorityMs);
  }

  /** Replies to the commands that were waiting for the lease to be held and its workload to be allowed to run. */
  onOpen(epoch: Epoch, turn: EventContext): void {
    this.#acquiring.onOpen(epoch, turn);
    this.#forcing.onOpen(epoch, turn);
  }

  // ---- Notifications from other hosts ----

  /** Handles a notification that the lease held in `epoch` has expired or was released. */
  onOpening(epoch: Epoch, turn: EventContext): void {
    if (this.#isWaiting && !this.#host.hints.isPast(epoch))
      this.candidacy.opened(epoch, turn.authorityMs);
  }

  /** Handles an announcement that another host holds the lease. */
  onLearn({ state, remainMs }: Learn, turn: EventContext): void {
    if (this.#isWaiting && state === 'active') this.candidacy.held(remainMs, turn.authorityMs);
  }

  get #isWaiting(): boolean {
    const { isHolding, isParked, proposer } = this.#host;
    return !isHolding && !isParked && proposer.purpose === null;
  }

  // ---- Commands -----------------------------------------------------------------------------------------------------------

  /** Acquires the lease on behalf of a client, for as long as the client stays connected. */
  acquire(command: number, request: AcquireRequest, turn: EventContext): void {
    this.#acquiring.begin(command, request, turn);
    this.candidacy.now(turn.authorityMs);
  }

  /**
   * Cancels a pending `acquire` command, and tells the voters to release the lease unless its cgroup may still contain
   * processes. Returns false if no command is pending.
   */
  cancel(turn: EventContext): boolean {
    if (!this.#acquiring.cancel(turn)) return false;
    if (!this.#host.isHolding) this.#forget(turn);
    return true;
  }

  #forget(turn: EventContext): void {
    const host = this.#host;
    host.desired = null;
    const { electorate } = this.#shared;
    const isClean = !host.gate.hasGate || host.isGateEmpty;
    if (electorate && isClean) {
      host.proposer.giveBack(electorate, turn);
      host.proposer.release(electorate, null, turn);
    } else host.proposer.drop();
  }

  #refuse(other: Owner | null, turn: EventContext): void {
    this.#forget(turn);
    this.#acquiring.refuse(other, this.#host.hints.holder, turn);
  }

  /**
   * Takes the lease from a holder that an operator has declared dead. A parked lease, which never expires by itself, is
   * taken after waiting for the longest lease duration.
   */
  force(command: number, of: HostId | null, waitMs: number, turn: EventContext): void {
    this.#forcing.begin(command, of, waitMs, turn);
    this.#host.eligibility.endHoldOff();
  }
}

/**
 * Manages one lease on this host, deciding when to acquire, renew, hand over and release it, and when its workload may
 * run.
 *
 * Event handlers only record what happened. `settle` then checks every deadline against the clock and takes the
 * resulting actions.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { abortedByPark, type LeaseDesired } from '../guard-api.ts';
import type { Expired, Learn, PromiseReply, Accepted, Reject } from '../wire/messages.ts';
import type { Epoch, LeaseName } from '../model.ts';
import type { Outcome } from './outcome.ts';
import type { Shared } from '../shared.ts';
import type { EventContext } from '../event-context.ts';
import { Lease } from './lease.ts';

/**
 * A host that shuts down keeps its leases of replicated storage reserved. After booting, it has this long to start its
 * daemon and reclaim such a lease.
 */
export const reclaimMs = 120_000;

export class LeaseAgent {
  readonly lease: Lease;
  readonly #shared: Shared;
  /** The lease's next deadline, cached from `nextMs` after each update. */
  dueMs = -Infinity;
  /**
   * The time at which this host gives up a lease that it had reserved before rebooting, or null if no voter has
   * reported such a reservation.
   */
  #reclaimUntilMs: number | null = null;

  constructor(name: LeaseName, shared: Shared) {
    this.lease = new Lease(name, shared);
    this.#shared = shared;
  }

  // ---- Reconciliation
  // -----------------------------------------------------------------------------------------------------

  /**
   * Takes whatever action the lease needs now, and maintains these invariants: the workload runs only while the lease
   * is valid; this host does not try to acquire a lease that is frozen by an operator, parked or in backoff; a held
   * lease is renewed until it is released; and a release is sent only after all of the workload's processes are
   * verified to be gone.
   */
  settle(turn: EventContext): void {
    const { lease } = this;
    if (lease.isHolding && !lease.proposer.tenure.isHeld(turn)) lease.lose(turn);
    if (lease.isHolding && this.#isHeldUselessly) lease.lose(turn);
    const outcome = lease.proposer.tick(turn);
    if (outcome) this.#on(outcome, turn);
    lease.copies.settle(turn);
    this.#driveGate(turn);
    lease.handovers.settle(turn);
    lease.parking.settle(turn);
    if (lease.isHolding) this.#keepUp(turn);
    else if (!lease.isParked) lease.candidate.settle(turn);
    lease.copies.settle(turn);
    this.#driveGate(turn);
  }

  /**
   * True if holding the lease is pointless: a late renewal caused the workload to be killed, and no daemon is running
   * to restart it.
   */
  get #isHeldUselessly(): boolean {
    const { lease } = this;
    if (lease.isDaemonHere || lease.isByCommand) return false;
    return (
      lease.gate.isVacant && lease.gate.epoch === lease.epoch && !lease.handovers.source.isGiving
    );
  }

  #driveGate(turn: EventContext): void {
    const { lease } = this;
    lease.contents.settle(turn);
    if (lease.isHolding && lease.gate.isOpen) lease.candidate.onOpen(lease.epoch, turn);
  }

  #keepUp(turn: EventContext): void {
    const { lease } = this;
    const shared = this.#shared;
    const { electorate } = shared;
    const { proposer } = lease;
    if (!electorate || !lease.isHolding) return;
    const { source } = lease.handovers;
    if (lease.desired === null && !source.isGiving)
      source.giveUp('unwanted', 'the lease is no longer needed', null, turn);
    const isStuck = lease.gate.state === 'failed';
    const isRenewing = proposer.purpose !== 'park' && this.isRenewalDue(turn) && !isStuck;
    if (isRenewing) {
      lease.renewal.next(turn);
      proposer.renew(electorate, shared.session, turn);
    }
    if (lease.hints.isHintDue(isRenewing, turn)) lease.hints.tell('active', lease.others(), turn);
    lease.moves.settle(turn);
  }

  isRenewalDue(turn: EventContext): boolean {
    return (
      this.lease.isHolding && this.#shared.electorate !== null && this.lease.renewal.isDue(turn)
    );
  }

  /** Returns the lease's next deadline, on the clock that includes time spent suspended. */
  nextMs(): number {
    const { lease } = this;
    let next = Math.min(lease.proposer.nextMs(), lease.handovers.nextMs());
    next = Math.min(next, lease.isParked ? lease.gate.pauseEndMs() : lease.gate.nextMs());
    if (lease.isHolding) {
      next = Math.min(next, lease.proposer.tenure.untilMs, lease.hints.tellAtLatestMs);
      if (lease.proposer.purpose !== 'park' && lease.gate.state !== 'failed')
        next = Math.min(next, lease.renewal.dueMs);
      next = Math.min(next, lease.moves.nextMs(), lease.copies.nextMs());
    } else next = Math.min(next, lease.candidate.commandMs());
    next = Math.min(next, lease.eligibility.nextMs(), lease.parking.nextMs());
    return Math.min(next, this.#nextTryMs());
  }

  #nextTryMs(): number {
    const { lease } = this;
    const { purpose } = lease.proposer;
    if (lease.parking.isParking) return lease.parking.nextParkMs();
    if (purpose !== null || !this.#shared.electorate || lease.isHolding) return Infinity;
    if (lease.isParked) return lease.parking.isUnparking ? lease.candidacy.dueMs : Infinity;
    return lease.candidate.nextMs();
  }

  // ---- Attempt outcomes
  // ---------------------------------------------------------------------------------------------------

  #on(outcome: Outcome, turn: EventContext): void {
    if (outcome.kind === 'failed') this.#onFailed(outcome, turn);
    else if (outcome.purpose === 'renew') this.lease.contents.onRenewed();
    else if (outcome.purpose === 'park') this.#onParked(turn);
    else if (outcome.purpose === 'unpark') this.#onResumed(turn);
    else this.#onAcquired(outcome, turn);
    this.lease.takeMargins();
  }

  #onAcquired(outcome: Extract<Outcome, { kind: 'granted' }>, turn: EventContext): void {
    const { lease } = this;
    const shared = this.#shared;
    lease.contents.onAcquired(shared.session, outcome.isUninterrupted);
    lease.isParked = false;
    lease.isHolding = true;
    const wasForced = lease.candidate.onAcquired(turn);
    lease.moves.onAcquired(turn);
    lease.parking.onUnparked(turn);
    lease.renewal.first(turn);
    lease.hints.forget();
    lease.news.acquired(wasForced, outcome.victim, turn, lease.handovers.target.given);
    lease.news.tellAll('active', turn);
    lease.handovers.active(lease.epoch, turn);
  }

  #onParked(turn: EventContext): void {
    const { lease } = this;
    lease.isHolding = false;
    lease.isParked = true;
    lease.handovers.source.abort(abortedByPark, turn);
    lease.news.parked(turn);
    lease.parking.onParked(turn);
  }

  /**
   * Resumes renewing a lease that this host had parked (held without renewal). No majority can have granted it to
   * another host in the meantime.
   */
  #onResumed(turn: EventContext): void {
    const { lease } = this;
    lease.isParked = false;
    lease.isHolding = true;
    // Renew immediately, because the voters treat the lease as never expiring until they receive a renewal with a
    // deadline.
    lease.renewNow(turn);
    lease.parking.onUnparked(turn);
    lease.news.unparked(turn);
  }

  #onFailed(outcome: Extract<Outcome, { kind: 'failed' }>, turn: EventContext): void {
    const { lease } = this;
    const { other } = outcome;
    if (outcome.purpose === 'park') lease.parking.onParkFailed(outcome.why, turn);
    else if (lease.isParked) {
      lease.parking.onUnparkFailed(outcome, turn);
      if (other !== null && other.host !== turn.self) lease.taken(other, lease.epoch + 1, turn);
    } else if (outcome.purpose === 'acquire') lease.candidate.onFailed(outcome, turn);
  }

  // ---- Messages -----------------------------------------------------------------------------------------------------------

  onAnswer(from: HostId, message: PromiseReply | Accepted | Reject, turn: EventContext): void {
    const outcome = this.lease.proposer.onAnswer(from, message, turn);
    if (outcome) this.#on(outcome, turn);
  }

  onLearn(from: HostId, message: Learn, turn: EventContext): void {
    const { lease } = this;
    lease.proposer.sawEpoch(message.epoch);
    const { owner, epoch } = message;
    if (owner.host === turn.self) {
      this.#onOwnPark(from, message, turn);
      return;
    }
    if (message.state === 'active') {
      lease.news.heard(owner.host, epoch, turn);
    }
    lease.hints.onLearn(from, message, turn);
    if (message.state === 'released') {
      lease.candidate.onOpening(epoch, turn);
      return;
    }
    lease.handovers.source.onHolder(owner.host, epoch, turn);
    if (!lease.isHolding && epoch > lease.proposer.tenure.heldEpoch)
      lease.taken(owner, epoch, turn);
    lease.candidate.onLearn(message, turn);
  }

  /**
   * Handles a voter's report that a lease is still parked (reserved indefinitely) for this host, which has forgotten
   * about it, for example after a reboot.
   */
  #onOwnPark(from: HostId, message: Learn, turn: EventContext): void {
    const { lease } = this;
    const { electorate, session } = this.#shared;
    if (message.state !== 'parked' || !electorate || lease.isParked || lease.parking.isParking)
      return;
    if (lease.isHolding) return;
    if (lease.gate.hasGate && !lease.isGateEmpty) {
      // Kill any remaining processes before giving up the reserved lease. The voters will report the reservation again,
      // which brings us back here.
      lease.contents.evict();
      return;
    }
    this.#reclaimUntilMs ??= turn.authorityMs + reclaimMs;
    // If another host has held the lease since, this voter only missed the end of the park, and refuses that host.
    const mayReclaim = lease.desired?.isReplicated === true && !lease.hints.isPast(message.epoch);
    if (mayReclaim && turn.authorityMs < this.#reclaimUntilMs) return;
    lease.proposer.disown(from, electorate.ref, session, message.epoch, turn);
  }

  onExpired(message: Expired, turn: EventContext): void {
    const { lease } = this;
    lease.proposer.sawEpoch(message.epoch);
    lease.hints.onExpired(message, turn);
    lease.candidate.onOpening(message.epoch, turn);
  }

  // ---- Local events
  // -------------------------------------------------------------------------------------------------------

  setDesired(desired: LeaseDesired | null, turn: EventContext): void {
    const { lease } = this;
    const before = lease.desired;
    if (desired === null) {
      lease.desired = null;
      lease.isParked = false;
      return;
    }
    lease.take(desired);
    if (before === null) lease.candidacy.start(turn.authorityMs);
    else lease.eligibility.onDesiredChange(before, desired);
    lease.moves.onDesiredChange(before, desired, turn);
    const isTrying =
      lease.proposer.purpose === 'acquire' && !lease.isParked && !lease.candidate.isForced;
    if (isTrying && lease.whyNotHere() !== '') lease.proposer.cancel();
  }

  onFenced(epoch: Epoch, isFenced: boolean, turn: EventContext): void {
    const { lease } = this;
    if (lease.contents.onFenced(epoch, isFenced, turn)) return;
    turn.event(
      'lease.fence-failed',
      'alarm',
      lease.name,
      'the workload was not started because the fence command failed',
    );
    const why = 'the fence command failed';
    lease.handovers.source.giveUp('start-failed', why, null, turn);
  }

  /**
   * Handles a change of voters: cancels any attempt made under the old voters and immediately renews a held lease under
   * the new ones.
   */
  onElectorate(turn: EventContext): void {
    const { lease } = this;
    lease.takeProfile();
    lease.proposer.cancel();
    lease.renewal.dueMs = 0;
    if (!lease.isHolding) lease.candidacy.turnAtLatest(turn.authorityMs);
  }

  /** Repeats notices that the daemon may have missed while it or the guard was down. */
  onDaemonHere(turn: EventContext): void {
    const { lease } = this;
    lease.handovers.askDaemon(turn);
    const isOurs = lease.isHolding || lease.isParked;
    if (isOurs && lease.gate.isOpen && !lease.handovers.source.isStopping)
      turn.notice({ kind: 'open', name: lease.name, epoch: lease.gate.epoch, isResumed: true });
  }

  /**
   * Handles a jump of the wall clock, which can mean that the machine was paused, by freezing the workload until the
   * next lease renewal succeeds.
   */
  onWall(turn: EventContext): void {
    const { lease } = this;
    if (!lease.isHolding) return;
    lease.contents.onWall();
    lease.renewNow(turn);
  }
}

/**
 * Tracks under which acquisition of a lease the processes in its cgroup were started, and decides whether they may run,
 * must be frozen or must be killed.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { CurrentCopies } from './current-copies.ts';
import type { Gate, DesiredGateState } from './gate.ts';
import type { LeaseDesired } from '../guard-api.ts';
import type { Handovers } from './handover.ts';
import type { Epoch, LeaseName } from '../model.ts';
import type { Proposer } from './proposer.ts';
import type { EventContext } from '../event-context.ts';

/** The delay before a failed fence command is retried, if no other host takes the lease. */
const fenceAgainMs = 5_000;

export interface ContentsHost {
  readonly name: LeaseName;
  readonly desired: LeaseDesired | null;
  readonly epoch: Epoch;
  readonly proposer: Proposer;
  readonly handovers: Handovers;
  readonly copies: Pick<CurrentCopies, 'isOverdue'>;
  readonly isHolding: boolean;
  readonly isParked: boolean;
}

export class GateContents {
  readonly #host: ContentsHost;
  readonly #gate: Gate;
  /**
   * The id of the guard session (one run of the guard process) that last acquired the lease, or '' if the workload's
   * processes belong to no valid session.
   */
  #session = '';
  /**
   * True if the workload's processes must be killed, because they ran under a lease that has ended and another host may
   * have held it since.
   */
  #mustEmpty = false;
  /**
   * True if this guard process reacquired the lease with no other holder in between, so that frozen processes may
   * resume.
   */
  #isResumable = false;
  /** True after a jump of the wall clock. The workload then stays frozen until a lease renewal succeeds. */
  #isWallHold = false;
  /** The host that the fence command is running against, or null if it is not running. */
  #fenced: HostId | null = null;
  #fenceAgainMs = 0;

  constructor(host: ContentsHost, gate: Gate) {
    this.#host = host;
    this.#gate = gate;
  }

  resume(session: string, mustEmpty: boolean): void {
    this.#session = session;
    this.#mustEmpty = mustEmpty;
  }

  get session(): string {
    return this.#session;
  }

  get mustEmpty(): boolean {
    return this.#mustEmpty;
  }

  /** Whether the lease's cgroup is frozen and contains no processes. */
  get isGone(): boolean {
    return this.#gate.isEmpty && this.#gate.state === 'closed';
  }

  /** Whether the lease's cgroup may still contain processes from an earlier period of holding the lease. */
  get hasRemains(): boolean {
    return this.#mayBeUsed && !this.#gate.isEmpty;
  }

  /** Whether processes have run in the lease's cgroup, or may have done so before the guard process lost its state. */
  get #mayBeUsed(): boolean {
    const { hasGate, epoch, state } = this.#gate;
    return hasGate && (epoch > 0 || state === 'unknown');
  }

  /** Whether this host holds the lease but a previous holder is not yet known to be off. */
  get isFencing(): boolean {
    return this.#host.isHolding && this.#host.proposer.tenure.unfenced.length > 0;
  }

  /** Whether the lease's cgroup still contains processes that are no longer allowed to run. */
  get isOusted(): boolean {
    return this.#mustEmpty && this.#gate.hasGate && !this.isGone;
  }

  /**
   * Freezes, thaws or empties the lease's cgroup as required. Invariant: the cgroup is thawed only while the lease is
   * valid.
   */
  settle(turn: EventContext): void {
    this.#fence(turn);
    const { isHolding, epoch, proposer } = this.#host;
    const gate = this.#gate;
    gate.settle(
      turn,
      this.#desiredGateState(),
      epoch,
      isHolding ? proposer.tenure.untilMs : 0,
      this.#isResumable,
    );
    if (this.#mustEmpty && this.isGone) this.#mustEmpty = false;
    // The cgroup is now thawed under the current lease epoch, so no processes from an earlier epoch remain to be
    // resumed or killed.
    if (isHolding && gate.isOpen && gate.epoch === epoch) {
      this.#isResumable = false;
      this.#mustEmpty = false;
    }
  }

  #desiredGateState(): DesiredGateState {
    const host = this.#host;
    const gate = this.#gate;
    const isUnfenced = host.proposer.tenure.unfenced.length > 0;
    if (host.isParked) return isUnfenced ? 'closed' : 'parked';
    if (host.handovers.source.wantsEmpty) return 'empty';
    if (host.isHolding)
      return this.#isWallHold || isUnfenced || host.copies.isOverdue ? 'closed' : 'open';
    if (host.desired === null || this.#mustEmpty) return 'empty';
    if (gate.state === 'unknown' && gate.onLoss !== 'keep') return 'empty';
    return 'closed';
  }

  // ---- Lease events
  // ---------------------------------------------------------------------------------------------------------

  /**
   * Records that this host has acquired the lease. `isUninterrupted` means that no other host has held it since this
   * host last did. Must be called before `isParked` is cleared.
   */
  onAcquired(session: string, isUninterrupted: boolean): void {
    const isOurs = isUninterrupted && this.#session === session;
    // Processes that were due to be killed must still be killed, even if this host has held the lease again since.
    this.#isResumable =
      isOurs && !this.#mustEmpty && (this.#gate.onLoss !== 'stop' || this.#host.isParked);
    if (!this.#isResumable && !this.isGone) this.#mustEmpty = true;
    this.#session = session;
  }

  onRenewed(): void {
    this.#isWallHold = false;
  }

  /** Keeps the workload frozen until the next lease renewal, because the wall clock jumped while the lease was held. */
  onWall(): void {
    this.#isWallHold = true;
  }

  /**
   * Handles the release or loss of the lease. The result of a running fence command is ignored, and the next
   * acquisition runs its own.
   */
  onGivenUp(): void {
    this.#fenced = null;
    this.#isWallHold = false;
  }

  /** Schedules the workload's processes to be killed because another host has acquired the lease. */
  onTaken(): void {
    if (this.#mayBeUsed && !this.isGone) this.#mustEmpty = true;
  }

  /** Handles this host resuming from suspend or from a snapshot. */
  onSlept(): void {
    const { onLoss, state } = this.#gate;
    if (onLoss === 'stop' || state === 'unknown') this.#mustEmpty = true;
  }

  onForcedOut(): void {
    this.#session = '';
    this.#mustEmpty = true;
  }

  evict(): void {
    this.#mustEmpty = true;
  }

  // ---- Fence command ------------------------------------------------------------------------------------------------------

  /**
   * Runs the operator's fence command, which makes sure that a host is off, against each previous holder that may still
   * be running. The workload does not start until all are known to be off. The voters store the list, so the next
   * holder inherits any that remain.
   */
  #fence(turn: EventContext): void {
    const { name, desired, epoch, isHolding, proposer } = this.#host;
    const victim = proposer.tenure.unfenced[0];
    if (victim === undefined || !isHolding || desired === null) return;
    // No fence command is configured any more, so the operator has accepted the risk that a previous holder is still
    // running. Proceed without waiting for a command that is already in progress.
    if (desired.fence !== 'command') {
      proposer.tenure.unfenced = [];
      this.#fenced = null;
      return;
    }
    if (this.#fenced !== null || turn.authorityMs < this.#fenceAgainMs) return;
    this.#fenced = victim;
    turn.push({ kind: 'fence', name, how: 'command', victim, epoch });
  }

  /** Handles the result of the fence command. Returns false if it failed, in which case nothing may start on this host. */
  onFenced(epoch: Epoch, isFenced: boolean, turn: EventContext): boolean {
    const { proposer } = this.#host;
    const victim = this.#fenced;
    if (victim === null || epoch !== this.#host.epoch) return true;
    this.#fenced = null;
    this.#fenceAgainMs = isFenced ? 0 : turn.authorityMs + fenceAgainMs;
    if (isFenced)
      proposer.tenure.unfenced = proposer.tenure.unfenced.filter((host) => host !== victim);
    return isFenced;
  }
}

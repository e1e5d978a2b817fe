/**
 * The current holder's side of a lease handover. The holder keeps renewing the lease until the target host has all data
 * and the local processes are verified to be gone. It then releases the lease, which is the only irreversible step.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { GuardCommand, LeaseMoving } from '../guard-api.ts';
import { copyTimes, type CopyRestriction } from './current-copies.ts';
import type { PendingConfirmation, OutgoingHandover, ReleaseKind } from './handover-state.ts';
import { handoverLimits, sendHandover, type HandoverHost } from './handover-protocol.ts';
import type { Epoch } from '../model.ts';
import type { EventContext } from '../event-context.ts';
import type { Handover } from '../wire/messages.ts';

export class HandoverSource {
  readonly #host: HandoverHost;
  readonly #askDaemon: (turn: EventContext) => void;
  #giving: OutgoingHandover | null = null;
  #awaiting: PendingConfirmation | null = null;

  constructor(host: HandoverHost, askDaemon: (turn: EventContext) => void) {
    this.#host = host;
    this.#askDaemon = askDaemon;
  }

  get isGiving(): boolean {
    return this.#giving !== null;
  }

  /** The current step of the handover and its target, if one has been chosen. */
  get moving(): LeaseMoving | null {
    const giving = this.#giving;
    if (giving?.kind !== 'handover') return null;
    const [only = null, ...more] = giving.targets;
    return { to: giving.to ?? (more.length === 0 ? only : null), step: giving.step };
  }

  /** Whether the workload is being stopped, or was stopped, for a handover or release. */
  get isStopping(): boolean {
    return this.#giving !== null && this.#giving.step !== 'preparing';
  }

  get isAwaited(): boolean {
    return this.#awaiting !== null;
  }

  /** Whether the workload must be frozen and its processes killed now. */
  get wantsEmpty(): boolean {
    return this.#giving?.step === 'clearing' || this.#giving?.step === 'settling';
  }

  /**
   * Once the workload is being stopped, a standby stays current only as the target of the handover, or by getting the
   * last write. A failed start of a storage that was never active leaves the previous holder's set in place.
   */
  get copyRestriction(): CopyRestriction | null {
    const giving = this.#giving;
    if (giving === null || giving.step === 'preparing') return null;
    if (giving.kind === 'start-failed' && this.#host.copies.written === null) return null;
    if (giving.to !== null) return { standbys: [giving.to], isFinal: false };
    return { standbys: giving.isFinishing ? giving.copies : [], isFinal: giving.isFinishing };
  }

  /** Whether the handover is waiting for the daemon to stop the workload. */
  get isDaemonAsked(): boolean {
    return this.#giving?.step === 'stopping';
  }

  nextMs(): number {
    let next = Infinity;
    if (this.#giving)
      next = Math.min(this.#giving.untilMs, this.#giving.resendMs, this.#giving.chooseMs);
    if (this.#awaiting) next = Math.min(next, this.#awaiting.untilMs, this.#awaiting.resendMs);
    return next;
  }

  /**
   * Starts a handover to `to`, or to the best candidate that becomes ready if it is null. `command` is the command to
   * reply to, if any.
   */
  give(
    id: string,
    to: HostId | null,
    why: string,
    command: number | null,
    turn: EventContext,
  ): void {
    const targets = to === null ? [...this.#host.others()] : [to];
    this.#giving = {
      ...newOutgoing('handover', id, why, command),
      targets,
      heardMs: new Map(targets.map((target) => [target, turn.authorityMs])),
      untilMs: turn.authorityMs + handoverLimits.prepareMsMax,
      resendMs: turn.authorityMs + handoverLimits.resendMs,
    };
    for (const target of targets) this.#send(target, 'prepare', turn);
  }

  /**
   * Gives up the lease without choosing a successor: stops the workload (gracefully if the daemon can), kills any
   * remaining processes and releases the lease.
   */
  giveUp(kind: ReleaseKind, why: string, command: number | null, turn: EventContext): void {
    this.abort('it was interrupted by a release of the lease', turn);
    this.#giving = newOutgoing(kind, this.#host.newId(), why, command);
    if (kind === 'release') this.#toStopping(turn);
    else this.#toClearing(turn);
  }

  /** Fails the handover or release because the lease expired while it was in progress. */
  lost(turn: EventContext): void {
    const giving = this.#giving;
    if (!giving) return;
    this.#giving = null;
    this.#sendAbort(giving, 'the lease expired', turn);
    for (const id of giving.commands)
      turn.refuse(id, 'LEASE_LOST', {
        name: this.#host.name,
        reason: 'it expired during the operation',
      });
  }

  onStopped(answer: Extract<GuardCommand, { kind: 'stopped' }>, turn: EventContext): boolean {
    const { id, isStopped, why, copies = [] } = answer;
    if (this.#giving?.id !== id || this.#giving.step !== 'stopping') return false;
    if (isStopped) this.#giving.copies = copies;
    if (isStopped) this.#toClearing(turn);
    else if (this.#giving.kind === 'handover')
      this.abort(`the workload could not be stopped: ${why}`, turn);
    else this.#toClearing(turn);
    return true;
  }

  /** Advances the lease handover if the workload's processes are gone or a deadline has passed. */
  settle(turn: EventContext): void {
    this.#settleGiving(turn);
    this.#settleAwaiting(turn);
  }

  #settleGiving(turn: EventContext): void {
    const giving = this.#giving;
    if (!giving) return;
    if (giving.isFinishing) {
      this.#finishOnceStored(giving, turn);
      return;
    }
    if (giving.step === 'clearing' && this.#host.isGateEmpty) {
      if (giving.kind !== 'handover' || !this.#host.hasGate) {
        this.#beginFinishing(giving, turn);
        return;
      }
      giving.step = 'settling';
      giving.untilMs = turn.authorityMs + handoverLimits.settleMsMax;
      giving.resendMs = turn.authorityMs + handoverLimits.resendMs;
      giving.heardMs.set(giving.to!, turn.authorityMs);
      this.#send(giving.to!, 'stopped', turn);
      return;
    }
    if (turn.authorityMs >= giving.chooseMs) {
      this.#choose(turn);
      return;
    }
    if (turn.authorityMs >= giving.untilMs) {
      if (giving.step === 'stopping' && giving.kind !== 'handover') this.#toClearing(turn);
      else this.abort(`it timed out in the ${giving.step} step`, turn);
      return;
    }
    if (turn.authorityMs < giving.resendMs) return;
    giving.resendMs = turn.authorityMs + handoverLimits.resendMs;
    if (giving.step !== 'preparing' && giving.step !== 'settling') {
      giving.resendMs = Infinity;
      return;
    }
    if (this.#dropUnresponsiveTargets(giving, turn)) return;
    if (giving.step === 'settling') this.#send(giving.to!, 'stopped', turn);
    else
      for (const target of giving.targets)
        if (!giving.ready.includes(target)) this.#send(target, 'prepare', turn);
  }

  /**
   * Stops considering unresponsive hosts as the lease's next holder. Aborts the handover and returns true if none are
   * left.
   */
  #dropUnresponsiveTargets(giving: OutgoingHandover, turn: EventContext): boolean {
    const { silentMsMax } = handoverLimits;
    const isReady = (target: HostId): boolean =>
      giving.step === 'preparing' && giving.ready.includes(target);
    const isSilent = (target: HostId): boolean =>
      !isReady(target) && turn.authorityMs - (giving.heardMs.get(target) ?? 0) >= silentMsMax;
    const silent = giving.targets.filter(isSilent);
    if (silent.length === giving.targets.length) {
      const why = `no response from ${silent.join(', ')} for ${silentMsMax / 1000} s (the host is down or unreachable, or its guard or daemon is hung)`;
      this.abort(why, turn);
      return true;
    }
    for (const target of silent) this.#send(target, 'abort', turn);
    giving.targets = giving.targets.filter((target) => !silent.includes(target));
    return false;
  }

  #choose(turn: EventContext): void {
    const giving = this.#giving!;
    const to = giving.targets.find((target) => giving.ready.includes(target))!;
    for (const target of giving.targets) if (target !== to) this.#send(target, 'abort', turn);
    giving.targets = [to];
    giving.to = to;
    giving.chooseMs = Infinity;
    giving.resendMs = Infinity;
    this.#toStopping(turn);
  }

  #toStopping(turn: EventContext): void {
    const { desired, hasGate, isDaemonHere } = this.#host;
    const giving = this.#giving!;
    giving.step = 'stopping';
    giving.untilMs = turn.authorityMs + (desired?.stopGraceMs ?? 0) + handoverLimits.stopMsMax;
    if (hasGate && isDaemonHere) this.#askDaemon(turn);
    else this.#toClearing(turn);
  }

  #toClearing(turn: EventContext): void {
    const giving = this.#giving!;
    giving.step = 'clearing';
    // Unlike a handover, a release never times out. If killing the workload takes too long, the lease simply expires.
    giving.untilMs =
      giving.kind === 'handover' ? turn.authorityMs + handoverLimits.clearMsMax : Infinity;
    giving.resendMs = Infinity;
  }

  #beginFinishing(giving: OutgoingHandover, turn: EventContext): void {
    giving.isFinishing = true;
    giving.untilMs = turn.authorityMs + copyTimes.storeMsMax;
    giving.resendMs = Infinity;
    const confirmed = giving.copies.map((host) => ({ host, ageMs: 0 }));
    if (confirmed.length > 0) this.#host.copies.confirm(confirmed, turn);
    this.#finishOnceStored(giving, turn);
  }

  #finishOnceStored(giving: OutgoingHandover, turn: EventContext): void {
    if (this.#host.isGateEmpty && this.#host.copies.isStored(turn)) this.#finish(turn);
    else if (turn.authorityMs >= giving.untilMs)
      this.abort('the voters did not record which replicas are current; check their disks', turn);
  }

  /** Releases the lease. The handover cannot be aborted after this point. */
  #finish(turn: EventContext): void {
    const giving = this.#giving!;
    const { epoch } = this.#host;
    this.#giving = null;
    this.#host.released(giving.kind, giving.to, giving.why, turn);
    if (giving.to === null) {
      for (const id of giving.commands) turn.reply(id, { isOk: true, epoch });
      return;
    }
    this.#awaiting = {
      id: giving.id,
      to: giving.to,
      epoch,
      why: giving.why,
      untilMs: turn.authorityMs + handoverLimits.doneMsMax,
      resendMs: turn.authorityMs + handoverLimits.resendMs,
      commands: giving.commands,
    };
    const { id, to, why } = giving;
    sendHandover(this.#host, to, { step: 'go', id, epoch, to, reason: why }, turn);
  }

  #settleAwaiting(turn: EventContext): void {
    const awaiting = this.#awaiting;
    if (!awaiting) return;
    if (turn.authorityMs >= awaiting.untilMs) {
      this.#awaiting = null;
      for (const id of awaiting.commands)
        turn.refuse(id, 'LEASE_TIMED_OUT', {
          name: this.#host.name,
          seconds: handoverLimits.doneMsMax / 1000,
          reason: 'it was released, but the target host has not confirmed that it took over',
        });
    } else if (turn.authorityMs >= awaiting.resendMs) {
      awaiting.resendMs = turn.authorityMs + handoverLimits.resendMs;
      const { to, id, epoch, why } = awaiting;
      sendHandover(this.#host, to, { step: 'go', id, epoch, to, reason: why }, turn);
    }
  }

  /**
   * Completes a pending handover once another host is known to have acquired the lease. The command fails if that host
   * is not the intended one.
   */
  onHolder(host: HostId, epoch: Epoch, turn: EventContext): void {
    const awaiting = this.#awaiting;
    if (!awaiting || epoch <= awaiting.epoch) return;
    this.#awaiting = null;
    if (host !== turn.self) this.#host.eligibility.endHoldOff();
    for (const id of awaiting.commands) {
      if (host === awaiting.to) turn.reply(id, { isOk: true, epoch, holder: host });
      else
        turn.refuse(id, 'LEASE_BUSY', {
          name: this.#host.name,
          reason: `another host acquired it first: ${host}`,
        });
    }
  }

  abort(why: string, turn: EventContext): void {
    const giving = this.#giving;
    if (!giving) return;
    this.#giving = null;
    this.#sendAbort(giving, why, turn);
    const wasStopping = giving.step !== 'preparing';
    if (wasStopping && this.#host.hasGate)
      turn.notice({ kind: 'resume', name: this.#host.name, id: giving.id, why });
    turn.event('lease.handover-aborted', 'warn', this.#host.name, why);
    for (const id of giving.commands)
      turn.refuse(id, 'HANDOVER_ABORTED', { name: this.#host.name, reason: why });
  }

  #sendAbort(giving: OutgoingHandover, why: string, turn: EventContext): void {
    const { epoch } = this.#host;
    for (const to of giving.targets)
      sendHandover(this.#host, to, { step: 'abort', id: giving.id, epoch, to, reason: why }, turn);
  }

  /** Asks the daemon to stop the workload. The request is repeated because the daemon may have lost it. */
  notifyDaemon(turn: EventContext): void {
    const giving = this.#giving;
    if (giving?.step !== 'stopping') return;
    const to = giving.to ?? turn.self;
    turn.notice({ kind: 'stop', name: this.#host.name, id: giving.id, to });
  }

  // ---- Messages from targets
  // ----------------------------------------------------------------------------------------------

  /**
   * Handles a handover request, which any host may send. The target must be a candidate, and only one handover runs at
   * a time.
   */
  onAsk(message: Handover, turn: EventContext): void {
    const host = this.#host;
    const isCandidate = host.desired?.candidates.includes(message.to) === true;
    if (!host.isHolding || host.isFrozen || this.isGiving || !isCandidate) return;
    if (message.to === turn.self) return;
    this.give(message.id, message.to, message.reason, null, turn);
  }

  #isOfGiving(from: HostId, message: Handover): boolean {
    const giving = this.#giving;
    return giving !== null && giving.id === message.id && giving.targets.includes(from);
  }

  onHere(from: HostId, message: Handover, turn: EventContext): void {
    if (this.#isOfGiving(from, message)) this.#giving!.heardMs.set(from, turn.authorityMs);
  }

  onReady(from: HostId, message: Handover, turn: EventContext): void {
    const giving = this.#giving;
    if (!giving || !this.#isOfGiving(from, message) || giving.step !== 'preparing') return;
    if (!giving.ready.includes(from)) giving.ready.push(from);
    const isBest = giving.targets[0] === from || giving.ready.length === giving.targets.length;
    if (isBest) this.#choose(turn);
    else giving.chooseMs = Math.min(giving.chooseMs, turn.authorityMs + handoverLimits.chooseMs);
  }

  onSettled(from: HostId, message: Handover, turn: EventContext): void {
    const giving = this.#giving;
    if (!this.#isOfGiving(from, message) || giving?.step !== 'settling' || giving.isFinishing)
      return;
    if (!this.#host.isHolding || !this.#host.isGateEmpty) return;
    giving.copies = [from];
    this.#beginFinishing(giving, turn);
  }

  onAbort(from: HostId, message: Handover, turn: EventContext): void {
    const giving = this.#giving;
    if (!giving || !this.#isOfGiving(from, message)) return;
    if (giving.step === 'preparing' && giving.targets.length > 1) {
      giving.targets = giving.targets.filter((target) => target !== from);
      const at = giving.ready.indexOf(from);
      if (at >= 0) giving.ready.splice(at, 1);
      if (giving.ready.length === 0) giving.chooseMs = Infinity;
      return;
    }
    this.abort(`${from} cannot take over the lease: ${message.reason}`, turn);
  }

  #send(to: HostId, step: Handover['step'], turn: EventContext): void {
    const { id, why } = this.#giving!;
    sendHandover(this.#host, to, { step, id, epoch: this.#host.epoch, to, reason: why }, turn);
  }
}

function newOutgoing(
  kind: ReleaseKind,
  id: string,
  why: string,
  command: number | null,
): OutgoingHandover {
  return {
    kind,
    id,
    why,
    step: 'preparing',
    targets: [],
    ready: [],
    heardMs: new Map(),
    to: null,
    copies: [],
    isFinishing: false,
    chooseMs: Infinity,
    untilMs: Infinity,
    resendMs: Infinity,
    commands: command === null ? [] : [command],
  };
}

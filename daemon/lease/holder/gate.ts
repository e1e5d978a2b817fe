/**
 * The state machine for a lease's gate: the cgroup that contains the workload, and is frozen (closed) unless the lease
 * is valid.
 *
 * The gate is closed by default. It opens only if it was verified empty after the lease was acquired, or still contains
 * this host's own workload and no other host has held the lease in between. It stays open only while the lease has more
 * than `freezeBeforeMs` left. Every decision compares stored deadlines with the time of the current event, so none
 * depends on a timer firing.
 *
 * What happens as the lease expires depends on `onLoss`:
 * - stop: the workload is frozen `freezeBeforeMs` before expiry and killed `killBeforeMs` before expiry. If processes
 *   remain `verifiedBeforeMs` before expiry, the whole host is fenced.
 * - freeze: the workload is frozen at the same time and stays frozen. It resumes if no other host held the lease in
 *   between, and is killed otherwise.
 * - keep: the workload keeps running, which is not exclusive. An alarm is raised, and the workload is stopped as soon
 *   as another host is known to have acquired the lease.
 */
import type { CoreEffect, GateResult } from '../core-api.ts';
import type { LeaseDesired } from '../guard-api.ts';
import type { Epoch, LeaseName } from '../model.ts';
import type { Profile } from '../profiles.ts';
import type { EventContext } from '../event-context.ts';

export type GateState =
  /** The guard process lost its state and has not checked the lease's cgroup since, so anything may be running in it. */
  | 'unknown'
  | 'closed'
  | 'opening'
  | 'open'
  | 'freezing'
  | 'clearing'
  /** The lease's cgroup could not be frozen, or its processes could not be killed. */
  | 'failed';

/**
 * The desired state of a lease's cgroup: thawed (`open`), frozen (`closed`), thawed with no deadline (`parked`), or
 * with all processes killed (`empty`).
 */
export type DesiredGateState = 'open' | 'closed' | 'empty' | 'parked';

/** The saved state of a lease's cgroup, from which a restarted guard process resumes. */
export interface GateMemory {
  readonly state: GateState;
  readonly isEmpty: boolean;
  readonly epoch: Epoch;
  readonly untilMs: number;
}

/** Maximum duration of a requested workload pause. A busy host can need seconds for a copy that normally takes 100 ms. */
export const pauseMsMax = 4_000;
/**
 * Returns the minimum interval between the starts of two pauses, which lets the workload run for at least as long as it
 * could be paused.
 */
export const pauseEveryMs = (maxMs: number): number => Math.max(2_000, 2 * maxMs);
/** The delay before trying again to kill the processes in a lease's cgroup. */
const retryMs = 5_000;
/** Represents "no deadline". Unlike Infinity, it can be serialized as JSON. */
export const foreverMs = 1e15;

/** For each stage of pausing a workload, the cgroup state to save in case the guard process restarts. */
const savedPauseStates = { freezing: 'freezing', frozen: 'freezing', thawing: 'opening' } as const;

/** The result of each operation on a cgroup if it succeeds. */
export const gateSuccess = { freeze: 'frozen', thaw: 'open', clear: 'empty' } as const;

type Act = Extract<CoreEffect, { kind: 'gate' }>['act'];

/**
 * A brief freeze of the workload on request, for example for a snapshot. The workload still counts as running, so
 * losing the lease stops it as usual and ends the pause.
 */
interface Pause {
  /** The command to reply to once all processes are frozen, or null if the reply was sent. */
  id: number | null;
  readonly untilMs: number;
  stage: 'freezing' | 'frozen' | 'thawing';
}

export class Gate {
  readonly name: LeaseName;
  #profile: Profile;
  onLoss: LeaseDesired['onLoss'] = 'stop';
  fence: LeaseDesired['fence'] = 'none';
  /** False if the lease has no workload, and therefore no cgroup to freeze. */
  hasGate = false;
  hasTraffic = false;
  state: GateState = 'unknown';
  /** Whether the lease's cgroup has been verified empty since it was last thawed. */
  isEmpty = false;
  /** The lease epoch in which the workload's processes were started. */
  epoch: Epoch = 0;
  /** The expiry time of the lease under which the workload is running, or last ran. */
  untilMs = 0;
  #token = 0;
  /**
   * Whether a freeze, thaw or kill is in progress. If this is false although `state` shows such an operation, the guard
   * process has restarted and must repeat it.
   */
  #isPending = false;
  #isFenced = false;
  #isAlarmed = false;
  /**
   * True if the lease file and packet filter rules must be rewritten, because the guard process was killed before
   * updating them or the lease's timing profile changed.
   */
  #isFileStale = false;
  #isResuming = false;
  #retryMs = 0;
  /**
   * The newly acquired lease epoch for which the cgroup is being emptied, or 0 if there is none. `#clearedFor` is the
   * epoch for which that has finished.
   */
  #clearingFor: Epoch = 0;
  #clearedFor: Epoch = 0;
  /** The time at which freezing or killing the workload began. */
  #endingMs = -foreverMs;
  #why = '';
  #pause: Pause | null = null;
  #pauseAgainMs = -foreverMs;

  constructor(name: LeaseName, profile: Profile) {
    this.name = name;
    this.#profile = profile;
  }

  /** The timing profile that determines how long before the lease expires the workload is frozen and killed. */
  get profile(): Profile {
    return this.#profile;
  }

  set profile(profile: Profile) {
    if (profile !== this.#profile) this.#isFileStale = true;
    this.#profile = profile;
  }

  resume(memory: GateMemory): void {
    this.state = memory.state;
    this.isEmpty = memory.isEmpty;
    this.epoch = memory.epoch;
    this.untilMs = memory.untilMs;
    this.#isFileStale = true;
  }

  volatile(): GateMemory {
    const { isEmpty, epoch, untilMs } = this;
    // Save a paused workload as if it were being frozen or thawed. A restarted guard process then completes that step,
    // and thaws the workload if the lease is still held.
    const state = this.#pause === null ? this.state : savedPauseStates[this.#pause.stage];
    return { state, isEmpty, epoch, untilMs };
  }

  get isOpen(): boolean {
    return this.state === 'open';
  }

  /** Whether the lease's cgroup is frozen and was verified empty, so that any process in it now is unauthorized. */
  get isVacant(): boolean {
    return this.hasGate && this.state === 'closed' && this.isEmpty;
  }

  /** Returns the next time at which the workload may have to be frozen, thawed or killed. */
  nextMs(): number {
    return Math.min(this.pauseEndMs(), this.#nextEndMs());
  }

  /** Returns the time at which the workload's current pause ends, or Infinity if it is not paused. */
  pauseEndMs(): number {
    return this.#pause === null || this.#pause.stage === 'thawing' ? Infinity : this.#pause.untilMs;
  }

  #nextEndMs(): number {
    if (this.state === 'failed') return this.#retryMs;
    if (this.untilMs === 0 || this.untilMs >= foreverMs) return Infinity;
    const isUnfrozen = this.state === 'open' || this.state === 'opening';
    if (this.onLoss === 'keep') return isUnfrozen && !this.#isAlarmed ? this.untilMs : Infinity;
    if (isUnfrozen) return this.untilMs - this.profile.freezeBeforeMs;
    if (this.isEmpty || this.#isFenced) return Infinity;
    if (this.onLoss === 'freeze' && this.state !== 'freezing') return Infinity;
    if (this.onLoss === 'stop' && this.state !== 'clearing')
      return this.untilMs - this.profile.killBeforeMs;
    return this.#fenceMs();
  }

  /**
   * Freezes, thaws or empties the lease's cgroup to reach the desired state. `untilMs` and `epoch` are the expiry time
   * and epoch of the lease under which to thaw it. `isResumable` means that no other host has held the lease since the
   * processes were frozen, so they may resume in a new epoch.
   */
  settle(
    turn: EventContext,
    desired: DesiredGateState,
    epoch: Epoch,
    untilMs: number,
    isResumable: boolean,
  ): void {
    this.#follow(turn, desired, epoch, untilMs, isResumable);
    // Thaw only after all other checks, so that a workload that must be stopped during this same event never runs.
    if (this.state === 'opening' && !this.#isPending) this.#act(turn, 'thaw');
    if (turn.authorityMs >= this.pauseEndMs())
      this.#thawPaused(turn, 'the workload did not freeze in time');
  }

  #follow(
    turn: EventContext,
    desired: DesiredGateState,
    epoch: Epoch,
    untilMs: number,
    isResumable: boolean,
  ): void {
    if (!this.#isPending) this.#closeAgain(turn);
    if (desired === 'parked') {
      // A parked lease is held without renewal and has no deadline. The workload keeps running until the lease is
      // ended, renewed normally again or taken by force.
      this.#towardsOpen(turn, epoch, foreverMs, isResumable);
      return;
    }
    if (desired === 'open' && turn.authorityMs < untilMs - this.profile.freezeBeforeMs) {
      this.#towardsOpen(turn, epoch, untilMs, isResumable);
      return;
    }
    // The workload is frozen on purpose while the lease is still being renewed, so postpone the deadline at which its
    // processes would be killed.
    if (!this.isEmpty && epoch === this.epoch && untilMs > this.untilMs) this.untilMs = untilMs;
    if (this.state === 'open' || this.state === 'opening') {
      if (this.onLoss === 'keep' && desired !== 'empty') {
        this.#alarmKeep(turn);
        return;
      }
      this.#close(
        turn,
        desired === 'open' ? 'the lease is about to expire' : 'the lease is not held',
      );
    }
    this.#towardsEmpty(turn, desired);
  }

  answered(turn: EventContext, token: number, result: GateResult): void {
    if (token !== this.#token || !this.#isPending) return;
    this.#isPending = false;
    if (this.#pause !== null) {
      this.#onPauseAnswer(turn, this.#pause, result);
      return;
    }
    if (result === 'open' && this.state === 'opening') {
      this.state = 'open';
      if (this.hasTraffic) turn.push({ kind: 'traffic', name: this.name, untilMs: this.untilMs });
      this.#noticeOpen(turn);
    } else if (result === 'frozen' && this.state === 'freezing') {
      this.state = 'closed';
      this.#noticeClosed(turn, false);
    } else if (result === 'empty' && this.state === 'clearing') {
      const hadContents = !this.isEmpty && this.epoch > 0;
      this.state = 'closed';
      this.isEmpty = true;
      this.#clearedFor = this.#clearingFor;
      this.untilMs = 0;
      if (hadContents) this.#noticeClosed(turn, true);
    } else if (this.state === 'freezing' || this.state === 'opening') {
      // Freezing or thawing failed, so kill the processes instead.
      this.clear(turn, `the lease's cgroup is in the unexpected state ${result}`);
    } else if (this.state === 'clearing') {
      this.#fail(turn, result);
    }
  }

  /**
   * Freezes a running workload until `resumePaused` or for at most `maxMs`, and replies to command `id` once it is
   * frozen. Returns null, or the reason for refusing.
   */
  pause(turn: EventContext, maxMs: number, id: number): string | null {
    if (!this.hasGate) return 'it has no workload to pause';
    if (this.state !== 'open') return 'its workload is not currently allowed to run';
    if (this.#pause !== null) return 'its workload is already paused';
    if (turn.authorityMs < this.#pauseAgainMs) return 'its workload was paused too recently';
    this.#pauseAgainMs = turn.authorityMs + pauseEveryMs(maxMs);
    this.#pause = { id, untilMs: turn.authorityMs + maxMs, stage: 'freezing' };
    this.#act(turn, 'freeze');
    return null;
  }

  /** Ends the pause. Returns true if the workload stayed frozen until now. */
  resumePaused(turn: EventContext): boolean {
    const stayedFrozen = this.#pause?.stage === 'frozen' && turn.authorityMs < this.#pause.untilMs;
    if (this.pauseEndMs() < Infinity)
      this.#thawPaused(turn, 'the workload was resumed before it had frozen');
    return stayedFrozen;
  }

  /**
   * Thaws a paused workload, but only if the lease is still valid. Otherwise it stays frozen, and the next `settle`
   * call treats the lease as lost.
   */
  #thawPaused(turn: EventContext, why: string): void {
    const isCovered = turn.authorityMs < this.untilMs - this.profile.freezeBeforeMs;
    if (this.#pause === null || (!isCovered && this.onLoss !== 'keep')) return;
    this.#refusePause(turn, this.#pause, why);
    this.#pause.stage = 'thawing';
    this.#act(turn, 'thaw');
  }

  #onPauseAnswer(turn: EventContext, pause: Pause, result: GateResult): void {
    if (result === 'frozen' && pause.stage === 'freezing') {
      pause.stage = 'frozen';
      if (pause.id !== null) turn.reply(pause.id, { isOk: true, epoch: this.epoch });
      pause.id = null;
    } else if (result === 'open' && pause.stage === 'thawing') {
      this.#pause = null;
    } else this.clear(turn, `the lease's cgroup is in the unexpected state ${result}`);
  }

  #refusePause(turn: EventContext, pause: Pause, reason: string): void {
    if (pause.id !== null) turn.refuse(pause.id, 'LEASE_BUSY', { name: this.name, reason });
    pause.id = null;
  }

  /** Cancels a temporary pause because the workload is being stopped for another reason. */
  #endPause(turn: EventContext): void {
    if (this.#pause !== null) this.#refusePause(turn, this.#pause, 'its workload is being stopped');
    this.#pause = null;
  }

  /** Kills all processes in the lease's cgroup, verifies that it is empty, and leaves it frozen. */
  clear(turn: EventContext, why: string): void {
    this.#endPause(turn);
    if (this.state === 'open' || this.state === 'opening') this.#cut(turn);
    else if (this.state === 'unknown' && this.hasTraffic)
      turn.push({ kind: 'traffic', name: this.name, untilMs: null });
    this.#why = why;
    // Freeze first, because freezing is immediate and killing takes time.
    const isShut = this.state === 'closed' || this.state === 'freezing';
    if (this.hasGate && !isShut) this.#act(turn, 'freeze');
    if (this.state !== 'clearing') this.#endingMs = turn.authorityMs;
    this.state = 'clearing';
    this.#act(turn, 'clear');
  }

  #towardsOpen(turn: EventContext, epoch: Epoch, untilMs: number, isResumable: boolean): void {
    switch (this.state) {
      case 'open':
      case 'opening':
        if (epoch === this.epoch) {
          if (untilMs !== this.untilMs || this.#isFileStale) this.#extend(turn, untilMs);
        } else if (isResumable) {
          this.epoch = epoch;
          this.#isResuming = true;
          this.#extend(turn, untilMs);
          if (this.state === 'open') this.#noticeOpen(turn);
        } else {
          this.#clearingFor = epoch;
          this.clear(turn, 'the lease was reacquired');
        }
        return;
      case 'closed':
        if (!this.hasGate) {
          this.#open(turn, epoch, untilMs);
          return;
        }
        // Empty the cgroup again each time the lease is newly acquired, because the container engine may have finished
        // starting a container in it after it was frozen.
        if (epoch === this.epoch || epoch === this.#clearedFor || (isResumable && !this.isEmpty))
          this.#open(turn, epoch, untilMs);
        else {
          this.#clearingFor = epoch;
          this.clear(turn, 'the lease was reacquired');
        }
        return;
      case 'unknown':
        this.#clearingFor = epoch;
        this.clear(turn, "the lease's cgroup may contain unknown processes");
        return;
      case 'failed':
        this.#retry(turn);
        return;
      case 'freezing':
      case 'clearing':
    }
  }

  #towardsEmpty(turn: EventContext, desired: DesiredGateState): void {
    if (this.state === 'failed') this.#retry(turn);
    if (this.isEmpty || this.state === 'clearing') {
      this.#fenceIfLate(turn);
      return;
    }
    if (desired === 'empty' && this.state !== 'failed') {
      this.clear(turn, this.#why || 'the lease is not held');
      return;
    }
    const isOver = this.untilMs > 0 && turn.authorityMs >= this.untilMs - this.profile.killBeforeMs;
    if (this.onLoss === 'stop' && isOver && this.state !== 'failed' && this.state !== 'unknown')
      this.clear(turn, 'the lease expired');
    this.#fenceIfLate(turn);
  }

  /**
   * Raises an alarm, and reboots this host if so configured, when the workload could not be stopped in time. Happens at
   * most once each time the workload is allowed to run.
   */
  #fenceIfLate(turn: EventContext): void {
    if (this.isEmpty || this.#isFenced || this.untilMs <= 0) return;
    if (turn.authorityMs < this.#fenceMs()) return;
    if (this.onLoss === 'keep' || (this.onLoss === 'freeze' && this.state !== 'freezing')) return;
    this.#fenceNow(turn, 'the workload could not be stopped before the lease expired');
  }

  /**
   * Returns the time at which a workload that has not stopped triggers the last resort of an alarm or a reboot. If the
   * whole system stalled and stopping began late, freezing and killing still get their normal time to finish.
   */
  #fenceMs(): number {
    const { killBeforeMs, verifiedBeforeMs } = this.profile;
    return Math.max(
      this.untilMs - verifiedBeforeMs,
      this.#endingMs + killBeforeMs - verifiedBeforeMs,
    );
  }

  #fenceNow(turn: EventContext, why: string): void {
    if (this.#isFenced) return;
    this.#isFenced = true;
    turn.event('lease.zombie', 'alarm', this.name, why);
    if (this.fence === 'panic')
      turn.push({ kind: 'fence', name: this.name, how: 'panic', victim: null, epoch: this.epoch });
  }

  #fail(turn: EventContext, result: GateResult): void {
    this.state = 'failed';
    this.#retryMs = turn.authorityMs + retryMs;
    turn.event(
      'lease.gate-failed',
      'alarm',
      this.name,
      `cannot kill the processes in the lease's cgroup: its state is ${result}`,
    );
    // Consider rebooting the host only if the workload was ever allowed to run here. Otherwise a reboot would stop
    // nothing sooner than the lease's expiry does.
    if (this.epoch > 0)
      this.#fenceNow(turn, "the processes in the lease's cgroup could not be killed");
  }

  #retry(turn: EventContext): void {
    if (turn.authorityMs >= this.#retryMs)
      this.clear(turn, "retrying after a failure to kill the processes in the lease's cgroup");
  }

  #open(turn: EventContext, epoch: Epoch, untilMs: number): void {
    this.#isResuming = this.hasGate ? !this.isEmpty : epoch === this.epoch;
    this.isEmpty = !this.hasGate;
    this.epoch = epoch;
    this.untilMs = untilMs;
    this.#isFenced = false;
    this.#isAlarmed = false;
    this.state = 'opening';
    this.#writeFile(turn, untilMs);
    this.#act(turn, 'thaw');
  }

  #extend(turn: EventContext, untilMs: number): void {
    this.untilMs = untilMs;
    this.#isAlarmed = false;
    this.#writeFile(turn, untilMs);
    if (this.hasTraffic && this.state === 'open')
      turn.push({ kind: 'traffic', name: this.name, untilMs });
  }

  #close(turn: EventContext, why: string): void {
    this.#endPause(turn);
    this.#cut(turn);
    this.#why = why;
    this.state = 'freezing';
    this.#endingMs = turn.authorityMs;
    this.#act(turn, 'freeze');
  }

  #cut(turn: EventContext): void {
    if (this.hasTraffic) turn.push({ kind: 'traffic', name: this.name, untilMs: null });
    this.#writeFile(turn, null);
  }

  #writeFile(turn: EventContext, authorityUntilMs: number | null): void {
    this.#isFileStale = false;
    if (!this.hasGate) return;
    const { name, epoch } = this;
    const profile = this.#profile.name;
    turn.push({ kind: 'lease-file', name, epoch, authorityUntilMs, profile });
  }

  #alarmKeep(turn: EventContext): void {
    if (this.#isAlarmed || turn.authorityMs < this.untilMs) return;
    this.#isAlarmed = true;
    turn.event(
      'lease.unsafe-keep',
      'alarm',
      this.name,
      'the lease expired, but the workload keeps running because onLoss is keep: another host may run it at the same time',
    );
  }

  #noticeOpen(turn: EventContext): void {
    const { name, epoch } = this;
    turn.notice({ kind: 'open', name, epoch, isResumed: this.#isResuming });
  }

  #noticeClosed(turn: EventContext, isKilled: boolean): void {
    const { name, epoch } = this;
    turn.notice({ kind: 'closed', name, epoch, isKilled, why: this.#why });
  }

  /**
   * Repeats a freeze or kill that a restart of the guard process interrupted. An interrupted thaw is not repeated until
   * the lease is confirmed valid.
   */
  #closeAgain(turn: EventContext): void {
    const isClearing = this.state === 'clearing';
    if (this.state !== 'freezing' && !isClearing) return;
    // The guard may have been killed between saving its state and blocking the traffic.
    if (this.hasTraffic) turn.push({ kind: 'traffic', name: this.name, untilMs: null });
    this.#endingMs = turn.authorityMs;
    this.#act(turn, 'freeze');
    if (isClearing) this.#act(turn, 'clear');
  }

  #act(turn: EventContext, act: Act): void {
    this.#token = turn.nextToken();
    this.#isPending = true;
    if (this.hasGate) turn.push({ kind: 'gate', name: this.name, token: this.#token, act });
    else this.answered(turn, this.#token, gateSuccess[act]);
  }
}

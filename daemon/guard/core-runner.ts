/**
 * Runs the lease state machine (the core) in the guard process. It starts the core from the previous guard's saved
 * state once the daemon has sent the desired state, passes events to the core, and saves the core's state so that the
 * next guard can resume.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { CoreEffect, CoreEvent, CoreStart } from '../lease/core-api.ts';
import type { GuardDesired, GuardStatus } from '../lease/guard-api.ts';
import type { Clocks } from './clocks.ts';
import type { EffectParts, Effects } from './effects.ts';
import type { Fencing } from './fencing.ts';
import { HistoryFile, type HistorySource } from './history-file.ts';
import type { Continuity } from './memory/continuity.ts';
import { EventLoop } from './event-loop.ts';
import type { GuardCore } from '../lease/core.ts';

export interface CoreRunnerParts extends Pick<EffectParts, 'log' | 'table' | 'durable'> {
  readonly clocks: Clocks;
  readonly makeCore: (start: CoreStart) => GuardCore;
  readonly stateDir: string;
  /** True if no guard has run since the kernel booted. */
  readonly isFreshBoot: boolean;
  readonly continuity: Continuity;
  readonly fencing: Fencing;
  readonly effects: Effects;
  readonly afterTick: (events: readonly CoreEvent[], effects: readonly CoreEffect[]) => void;
  /** Called just before the lease state machine handles its first event. */
  readonly onStarted: () => void;
}

export class CoreRunner {
  readonly #parts: CoreRunnerParts;
  readonly #history: HistoryFile;
  /** The latest desired state from the daemon, or null if none has been received. */
  desired: GuardDesired | null = null;
  /** The lease state machine, or null until it has started. */
  core: GuardCore | null = null;
  #loop: EventLoop | null = null;
  #isStarting = false;
  #isDaemonThere = false;

  constructor(parts: CoreRunnerParts) {
    this.#parts = parts;
    this.#history = new HistoryFile(parts.stateDir, parts.log);
  }

  get isRunning(): boolean {
    return this.#loop !== null;
  }

  /** Applies a new desired state, or reapplies the current one after this host's fencing capabilities have changed. */
  follow(desired = this.desired): void {
    this.desired = desired;
    if (desired === null) return;
    if (this.#loop !== null) {
      this.#loop.enqueue({ kind: 'desired', desired: this.#parts.fencing.mask(desired) });
    } else if (!this.#isStarting) {
      this.#isStarting = true;
      // This promise rejects only because of a bug. The rejection then crashes the guard process, which is restarted.
      void this.#start(desired);
    }
  }

  enqueue(event: CoreEvent, then?: readonly CoreEffect[]): void {
    this.#loop?.enqueue(event, then);
  }

  onDaemon(isConnected: boolean): void {
    this.#isDaemonThere = isConnected;
    this.enqueue({ kind: 'daemon', isConnected });
  }

  status(): GuardStatus {
    return this.core?.status(this.#parts.clocks.now(), Date.now()) ?? emptyStatus(this.desired);
  }

  counters(): Record<string, number> {
    return {
      turns: this.#loop?.turns ?? 0,
      latenessMs: Math.round(this.#loop?.latenessMs ?? 0),
    };
  }

  /** Saves the state that the next guard needs to resume. Throws on failure. */
  keep(): void {
    if (this.core !== null && this.desired !== null)
      this.#parts.continuity.keep(this.core, this.desired);
  }

  keepHistory(): void {
    if (this.core === null || this.desired === null) return;
    const { monoMs } = this.#parts.clocks.now();
    void this.#history.keep(this.desired, this.#historyOf(this.core), monoMs);
  }

  stop(): void {
    this.#loop?.stop();
  }

  /** Flushes the lease history before the process exits. A hung disk does not prevent the exit. */
  async lastWrites(): Promise<void> {
    if (this.core === null || this.desired === null) return;
    const { monoMs } = this.#parts.clocks.now();
    await this.#history.settle(this.desired, this.#historyOf(this.core), monoMs);
  }

  async #start(desired: GuardDesired): Promise<void> {
    const { clocks, continuity, durable, effects, fencing, log, table } = this.#parts;
    // The freezer test must finish before any exclusive workload is allowed to run.
    await fencing.ensureTested(desired);
    const kept = continuity.read(desired);
    for (const lease of kept?.acquired ?? []) table.addAcquired(lease);
    if (kept === null) await continuity.closeLeftovers(desired);
    const now = clocks.now();
    const start: CoreStart = {
      self: desired.self,
      env: desired.env,
      durable: durable.records(),
      volatile: kept?.core ?? null,
      // After a reboot, a voter must not vote until the leases that it may have granted have expired. That wait starts
      // now, not when the kernel started.
      bootMonoMs: now.monoMs,
      isFreshBoot: kept === null && this.#parts.isFreshBoot,
      remembered: this.#history.read(desired, now, Date.now()),
    };
    const core = this.#parts.makeCore(start);
    this.core = core;
    if (kept !== null) await continuity.resumeGates(core, desired, effects);
    fencing.filterTraffic(this.desired ?? desired, core);
    this.#loop = new EventLoop({
      core,
      clocks,
      run: (wanted) => effects.run(wanted),
      isGateOpen: () => effects.open.size > 0,
      afterTick: this.#parts.afterTick,
    });
    const { env } = desired;
    log.info('guard.core-started', {
      env,
      isResumed: kept !== null,
      records: start.durable.length,
    });
    this.follow();
    this.#loop.start();
    if (this.#isDaemonThere) this.onDaemon(true);
    this.#parts.onStarted();
  }

  /**
   * Selects the lease histories to save. Only the leases of the desired state are included, because a lease that a
   * client requested ends with that client's connection.
   */
  #historyOf(core: GuardCore): HistorySource {
    const { table } = this.#parts;
    return {
      changes: core.historyChanges(),
      leases: () => this.status().leases.filter(({ name }) => table.isWanted(name)),
    };
  }
}

/** The status of a guard whose lease state machine has not started yet. */
function emptyStatus(desired: GuardDesired | null): GuardStatus {
  return {
    v: 1,
    env: desired?.env ?? '',
    self: desired?.self ?? ('' as HostId),
    session: '',
    pid: 0,
    version: '',
    chosen: null,
    voters: [],
    hasQuorum: false,
    silentMs: 0,
    hasForgotten: false,
    isParked: false,
    gateFault: null,
    leases: [],
    counters: {},
  };
}

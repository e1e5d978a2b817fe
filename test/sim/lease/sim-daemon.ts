/**
 * Simulates the daemon as the guard process sees it. It connects and disconnects, sends the desired state late, starts
 * the workload after `open`, and sometimes responds to handovers. Its container engine is slow: a container may start
 * up to 30 s after the request, regardless of the lease's state by then.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { GuardCommand, GuardDesired, GuardNotice } from '../../../daemon/lease/guard-api.ts';
import type { SimRandom } from '../sim-random.ts';
import type { Machine, SimGate } from './machine.ts';
import { desiredOf, type DesiredState } from './desired-state.ts';
import type { LeaseWorld } from './world.ts';

/** Interval between the daemon's full reconciliations. */
const reconcileMs = 1_500;

export class SimDaemon {
  readonly #world: LeaseWorld;
  readonly #machine: Machine;
  readonly #random: SimRandom;
  readonly #pauses: SimRandom;
  isUp = false;
  isConnected = false;
  /** The operators' desired state, as far as this daemon has received it. */
  view: DesiredState;
  #generation = 0;
  /** Leases that were acquired or requested by a command. */
  readonly #taken = new Set<string>();
  /** Leases whose workload was stopped for a handover. They are not restarted until the guard asks for it. */
  readonly #stopping = new Set<string>();

  constructor(world: LeaseWorld, machine: Machine) {
    this.#world = world;
    this.#machine = machine;
    this.#random = world.random.fork(`daemon/${machine.index}`);
    this.#pauses = world.random.fork(`pauses/${machine.index}`);
    this.view = world.truth;
  }

  start(): void {
    if (this.isUp || !this.#machine.isUp) return;
    this.isUp = true;
    this.#generation++;
    this.guardCame();
    this.#reconcileLater();
  }

  /**
   * Acquires a lease by command and releases it after `forMs`, or earlier if the connection closes, as the real guard
   * process does. `taken` is called with the epoch.
   */
  acquire(
    command: Extract<GuardCommand, { kind: 'acquire' }>,
    forMs: number,
    taken: (epoch: number) => void = () => {},
  ): void {
    const { name } = command.lease;
    if (!this.isConnected || this.#taken.has(name)) return;
    this.#taken.add(name);
    this.#world.command(this.#machine.index, command, (reply) => {
      if (reply.isOk) taken(reply.epoch ?? 0);
    });
    this.#later(command.waitMs + forMs, () => this.#giveUp(name));
  }

  #giveUp(name: string): void {
    if (!this.#taken.delete(name)) return;
    const reason = 'the client that held it disconnected';
    this.#world.command(this.#machine.index, { kind: 'release', name, reason });
  }

  kill(): void {
    if (!this.isUp) return;
    for (const name of this.#taken) this.#giveUp(name);
    this.isUp = false;
    this.#generation++;
    if (!this.isConnected) return;
    this.isConnected = false;
    this.#world.guards[this.#machine.index]?.deliver({ kind: 'daemon', isConnected: false });
  }

  hostDied(): void {
    this.isUp = false;
    this.isConnected = false;
    this.#generation++;
    this.#stopping.clear();
    this.#taken.clear();
  }

  guardGone(): void {
    this.isConnected = false;
    this.#taken.clear();
  }

  /** Connects to a newly started guard process after a short delay. */
  guardCame(): void {
    if (!this.isUp) return;
    this.#later(this.#random.between(5, 120), () => {
      const guard = this.#world.guards[this.#machine.index];
      if (this.isConnected || guard?.isAlive !== true) return;
      this.isConnected = true;
      guard.deliver({ kind: 'daemon', isConnected: true });
      this.refresh();
      this.#reconcile();
    });
  }

  /** Fetches the newest desired state and sends it to the guard process. */
  refresh(): void {
    if (!this.isUp) return;
    const { truth, options, checks, isKind } = this.#world;
    this.view = truth;
    // Once faults stop, status facts always arrive. They are a non-voter's only way to learn who the voters are.
    const hasHeard = isKind || this.#random.chance(options.gossip);
    this.tell(desiredOf(this.view, this.#machine.index, hasHeard ? checks.newestChosen() : null));
  }

  tell(desired: GuardDesired): void {
    const guard = this.#world.guards[this.#machine.index];
    if (!this.isConnected || guard === undefined) return;
    this.#machine.desiredFile = desired;
    guard.deliver({ kind: 'desired', desired });
  }

  heard(notice: GuardNotice): void {
    if (!this.isConnected) return;
    switch (notice.kind) {
      case 'open':
        this.#stopping.delete(notice.name);
        this.#later(this.#random.between(0.5, 20), () => this.#startContainer(notice.name));
        return;
      case 'closed':
        this.#stopping.delete(notice.name);
        return;
      case 'prepare':
        this.#answer({
          kind: 'prepared',
          name: notice.name,
          id: notice.id,
          isReady: this.#random.chance(0.95),
          why: '',
        });
        return;
      case 'stop':
        this.#stop(notice);
        return;
      case 'settle':
        this.#answer({
          kind: 'settled',
          name: notice.name,
          id: notice.id,
          isSettled: this.#random.chance(0.95) && this.#fetch(notice.name, notice.from),
          why: '',
        });
        return;
      case 'resume':
        this.#stopping.delete(notice.name);
        this.#later(this.#random.between(0.5, 20), () => this.#startContainer(notice.name));
        return;
      case 'event':
    }
  }

  /** Sends a response after a delay, or never. `atLast` returns fields that are determined only then. */
  #answer(command: GuardCommand, atLast: () => object = () => ({})): void {
    if (!this.#world.isKind && !this.#random.chance(this.#world.options.daemonAnswers)) return;
    this.#later(this.#random.between(1, this.#random.chance(0.1) ? 4_000 : 200), () =>
      this.#world.command(this.#machine.index, { ...command, ...atLast() }),
    );
  }

  #fetch(name: string, from: HostId): boolean {
    const storage = this.#world.storages.get(name);
    return storage?.fetch(this.#world.indexOf(from), this.#machine.index) ?? true;
  }

  #stop({ name, id, to }: Extract<GuardNotice, { kind: 'stop' }>): void {
    this.#stopping.add(name);
    const gate = this.#machine.gate(name);
    const attempt = (left: number): void => {
      // Stopping a frozen container hangs until the container is thawed.
      if (gate.isFrozen && gate.process !== null && left > 0) {
        this.#later(100, () => attempt(left - 1));
        return;
      }
      if (!gate.isFrozen) gate.process = null;
      const isStopped = gate.process === null;
      // The target of a handover fetches the last write itself.
      const storage = isStopped && to === this.#machine.id ? this.#world.storages.get(name) : null;
      this.#answer(
        { kind: 'stopped', name, id, isStopped, why: isStopped ? '' : 'the engine hangs' },
        () => (storage ? { copies: storage.flush(this.#machine.index) } : {}),
      );
    };
    if (!this.#world.isKind && this.#random.chance(0.05)) return;
    this.#later(this.#random.between(2, 300), () => attempt(30));
  }

  #reconcileLater(): void {
    this.#later(reconcileMs + this.#random.between(0, 200), () => {
      this.#reconcile();
      this.#reconcileLater();
    });
  }

  /** Starts the workload in every gate that is open and empty (level-triggered). */
  #reconcile(): void {
    const guard = this.#world.guards[this.#machine.index];
    if (!this.isConnected || guard === undefined || guard.core === null) return;
    if (guard.isStopped || this.#machine.isAsleep) return;
    for (const lease of guard.core.status(guard.now()).leases) {
      if (lease.state !== 'active' && lease.state !== 'parked') continue;
      if (lease.gate !== 'open' || this.#stopping.has(lease.name)) continue;
      this.#startContainer(lease.name);
      this.#pauseSometimes(lease.name);
    }
  }

  /** Occasionally pauses the workload, as for storage replication. The resume command may come late or never. */
  #pauseSometimes(name: string): void {
    if (this.#world.isKind || !this.#pauses.chance(0.1)) return;
    const maxMs = this.#pauses.pick([500, 500, 1_000, 4_000]);
    this.#world.command(this.#machine.index, { kind: 'pause', name, maxMs });
    if (this.#pauses.chance(0.8))
      this.#later(this.#pauses.between(1, 1.5 * maxMs), () =>
        this.#world.command(this.#machine.index, { kind: 'resume', name }),
      );
  }

  #startContainer(name: string): void {
    if (this.view.leases.some(({ spec }) => spec.name === name && !spec.hasGate)) return;
    const gate = this.#machine.gate(name);
    // The preceding message to the guard process may have caused the host to lose power.
    if (!this.#machine.isUp || gate.startPending || gate.process !== null) return;
    gate.startPending = true;
    const generation = ++gate.startGeneration;
    const { engineStartMsMax } = this.#world.options;
    const delayMs = this.#random.chance(0.7)
      ? this.#random.between(1, 20)
      : this.#random.between(1, engineStartMsMax);
    this.#world.note(this.#machine.index, `  engine starts ${name} in ${Math.round(delayMs)} ms`);
    // The container engine completes the start even if the requesting daemon has died.
    this.#world.onHost(this.#machine, delayMs, () => this.#started(gate, generation));
  }

  #started(gate: SimGate, generation: number): void {
    if (gate.startGeneration !== generation) return;
    gate.startPending = false;
    if (gate.process !== null) return;
    gate.process = {
      startedMs: this.#world.nowMs,
      epoch: gate.fileEpoch,
      hasRun: !gate.isFrozen,
    };
    this.#world.note(this.#machine.index, `  engine started ${gate.name}`);
    this.#world.checks.onStarted(this.#machine, gate);
  }

  /** Runs a callback after a delay, unless this daemon has died by then. */
  #later(delayMs: number, work: () => void): void {
    const generation = this.#generation;
    this.#world.onHost(this.#machine, delayMs, () => {
      if (this.isUp && this.#generation === generation) work();
    });
  }
}

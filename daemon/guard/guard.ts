/**
 * The guard process, which runs beside the daemon on each host, votes on leases, holds them, and freezes workloads
 * whose lease is lost. This file connects the lease state machine to clocks, disks, cgroups, peers and clients.
 *
 * The guard can work from a saved desired state; without one, it waits for a daemon. If an earlier guard saved its
 * state during this boot, this one continues with the same leases. Otherwise it first freezes and kills all exclusive
 * workloads on this host.
 */
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { HostId } from '../../crdt/ids.ts';
import type { CoreEffect, CoreEvent, CoreStart } from '../lease/core-api.ts';
import type { GuardDesired, GuardReply, GuardStatus } from '../lease/guard-api.ts';
import { guardRunFiles } from '../lease/guard-start.ts';
import type { Message } from '../lease/wire/messages.ts';
import { reasonOf } from '../base/errors.ts';
import type { Log } from '../base/ports.ts';
import { privateDirMode, writeFileDurablySync } from '../store/durable.ts';
import { version } from '../base/version.ts';
import { Clients } from './clients.ts';
import { Commands } from './commands.ts';
import { CoreRunner } from './core-runner.ts';
import { validateDesired, withKnownProfiles } from './validation.ts';
import { Effects } from './effects.ts';
import { Fencing, type FencingParts } from './fencing.ts';
import { isHostStopping } from './host-stopping.ts';
import { keepGates, LeaseTable, isEndless } from './lease-table.ts';
import { Continuity } from './memory/continuity.ts';
import { DesiredFile, DurableLog, isFirstOfBoot } from './memory/durable-state.ts';
import { VolatileStore } from './memory/volatile-store.ts';
import { Mesh } from './mesh/mesh.ts';
import { AutoPark } from './auto-park.ts';
import { StoppedWorkloads } from './stopped-workloads.ts';
import type { GuardCore } from '../lease/core.ts';

export interface GuardParts extends Omit<FencingParts, 'table' | 'openUntilMs'> {
  readonly makeCore: (start: CoreStart) => GuardCore;
  readonly exit: (status: number) => void;
}

const housekeepingMs = 1_000;
/** Listing the cgroups is the most expensive part of the housekeeping. */
const roundsPerCleanup = 4;
/** The longest time that an exiting guard waits for its final disk writes. */
const lastWriteMs = 1_000;

export class Guard {
  readonly #parts: GuardParts;
  readonly #log: Log;
  readonly #table = new LeaseTable();
  readonly #durable: DurableLog;
  readonly #desiredFile: DesiredFile;
  readonly #continuity: Continuity;
  readonly #fencing: Fencing;
  readonly #effects: Effects;
  readonly #run: CoreRunner;
  readonly #mesh: Mesh;
  readonly #autoPark: AutoPark;
  readonly #stoppedWorkloads: StoppedWorkloads;
  readonly #clients: Clients;
  readonly #commands: Commands;
  #isStopped = false;
  #rounds = 0;
  #housekeeping: NodeJS.Timeout | null = null;

  constructor(parts: GuardParts) {
    this.#parts = parts;
    this.#log = parts.log;
    const { settings, log, clocks, bootId } = parts;
    const { stateDir, runDir } = settings;
    this.#durable = new DurableLog(stateDir, log);
    this.#desiredFile = new DesiredFile(stateDir);
    const isFreshBoot = isFirstOfBoot(stateDir, bootId);
    this.#fencing = new Fencing({
      ...parts,
      table: this.#table,
      openUntilMs: (name) => this.#effects.openUntilMs(name),
    });
    const { gates } = this.#fencing;
    const store = new VolatileStore(runDir);
    this.#continuity = new Continuity({ store, bootId, clocks, log, table: this.#table, gates });
    this.#effects = this.#makeEffects();
    this.#run = new CoreRunner({
      ...parts,
      stateDir,
      isFreshBoot,
      table: this.#table,
      durable: this.#durable,
      continuity: this.#continuity,
      fencing: this.#fencing,
      effects: this.#effects,
      afterTick: (events, effects) => this.#afterTurn(events, effects),
      onStarted: () => this.#onStarted(),
    });
    this.#mesh = this.#makeMesh();
    this.#autoPark = new AutoPark({
      runDir,
      log,
      nowMs: () => clocks.monoMs(),
      ask: (command) => this.#commands.ask(command),
      status: () => this.#status(),
      isReplicated: (name) =>
        this.#run.desired?.leases.find((lease) => lease.name === name)?.isReplicated === true,
      say: () => this.#announceStopping(),
    });
    this.#stoppedWorkloads = this.#makeStoppedWorkloads();
    this.#clients = this.#makeClients();
    this.#commands = new Commands({
      log,
      clients: this.#clients,
      table: this.#table,
      fencing: this.#fencing,
      run: this.#run,
      stoppedWork: this.#autoPark,
      end: () => this.#end(),
    });
  }

  /** Starts the guard and resolves once its socket accepts connections. Throws if the lease port is in use. */
  async start(): Promise<void> {
    this.#durable.reserveSpace();
    await this.#mesh.start();
    await this.#clients.listen(join(this.#parts.settings.runDir, guardRunFiles.socket));
    const desired = this.#desiredFile.read(this.#log);
    if (desired !== null) this.#apply(desired);
    this.#housekeeping = setInterval(() => this.#housekeep(), housekeepingMs);
  }

  /**
   * Handles SIGTERM: releases the held leases or parks them so that they need no renewal (see `AutoPark`), and stops
   * the guard process.
   */
  async shutDownGracefully(): Promise<void> {
    const isShutdown = isHostStopping();
    if (this.#run.isRunning) await this.#autoPark.end(() => isShutdown);
    await this.stop();
    if (await isShutdown) await this.#killFrozen();
  }

  /** Kills frozen processes during a machine shutdown. No guard will thaw them, and they would block the shutdown. */
  async #killFrozen(): Promise<void> {
    const { gates } = this.#fencing;
    if (gates === null) return;
    const closed = this.#table
      .all()
      .flatMap(({ gate }) => (gate !== null && gates.stands(gate) === 'closed' ? [gate] : []));
    await Promise.all(closed.map((gate) => gates.clear(gate)));
  }

  /**
   * Stops the guard process. Running workloads are frozen, because nothing will enforce their lease deadlines; a guard
   * that restarts in time thaws them. Workloads without a deadline keep running: those whose lease is parked (held
   * without renewal) and those with `onLoss: keep`.
   */
  async stop(): Promise<void> {
    this.#isStopped = true;
    const warning = this.#fencing.warningAtEnd();
    if (warning !== null) this.#commands.notice(warning);
    this.#run.stop();
    if (this.#housekeeping !== null) clearInterval(this.#housekeeping);
    const { leases } = this.#status();
    const endless = new Set(leases.filter(isEndless).map(({ name }) => name));
    const open = [...this.#effects.open].filter((name) => !endless.has(name));
    const gates = open.flatMap((name) => this.#table.get(name)?.gate ?? []);
    await Promise.all(gates.map(async (gate) => this.#fencing.gates?.freeze(gate)));
    try {
      this.#run.keep();
    } catch (error) {
      this.#log.error('guard.state-not-kept', { error: reasonOf(error) });
    }
    await Promise.race([this.#lastWrites(), pause(lastWriteMs, null, { ref: false })]);
    this.#fencing.close();
    // Send a final status, so that the daemon keeps routing traffic to the services that continue to run while the
    // guard process is down.
    this.#clients.pushStatus();
    this.#clients.close();
    this.#mesh.close();
  }

  async #lastWrites(): Promise<void> {
    await this.#desiredFile.settled();
    await this.#run.lastWrites();
    await this.#durable.close();
  }

  #end(): void {
    void this.stop().then(() => this.#parts.exit(0));
  }

  // ---- Desired state ----------------------------------------------------------------------------------------------

  #onDesired(received: GuardDesired): void {
    const before = this.#run.desired;
    const fault = validateDesired(withKnownProfiles(received, before));
    if (fault !== null) return this.#log.error('guard.desired-refused', { fault });
    const { gates } = this.#fencing;
    const withGates = keepGates(received, this.#table, (gate) => gates?.look(gate) === 'populated');
    // Save the desired state as received, including timing profiles that this version does not know, because a newer
    // guard process may support them.
    this.#desiredFile.keep(withGates, this.#log);
    this.#apply(withKnownProfiles(withGates, before) as GuardDesired);
  }

  #apply(desired: GuardDesired): void {
    const before = this.#run.desired;
    if (before !== null && (before.env !== desired.env || before.self !== desired.self)) {
      // The host's environment or id has changed, which a running guard process cannot handle. It freezes its workloads
      // and exits, and its supervisor or the daemon starts a new one.
      this.#log.warn('guard.environment-changed', { from: before.env, to: desired.env });
      return this.#end();
    }
    this.#table.setDesired(desired);
    this.#fencing.prepare(desired, this.#run.core);
    this.#mesh.setPeers(desired);
    this.#run.follow(desired);
  }

  #onStarted(): void {
    // Release the leases that clients acquired directly, because their connections ended with the previous guard
    // process.
    this.#commands.abandon(this.#table.acquired().map(({ name }) => name));
    void this.#autoPark.takeUp();
  }

  #afterTurn(events: readonly CoreEvent[], effects: readonly CoreEffect[]): void {
    this.#fencing.pet();
    const hasChanged =
      !events.every(isRoutine) ||
      effects.some(({ kind }) => kind === 'notice' || kind === 'gate' || kind === 'persist');
    if (hasChanged) this.#clients.statusChanged();
  }

  // ---- Wiring -------------------------------------------------------------------------------------------------------

  #makeEffects(): Effects {
    const { dirs, deadman, gates } = this.#fencing;
    return new Effects({
      log: this.#log,
      table: this.#table,
      gates,
      dirs,
      durable: this.#durable,
      deadman,
      sysrqPath: this.#parts.settings.sysrqPath,
      traffic: () => this.#fencing.traffic,
      keep: () => this.#run.keep(),
      send: (to, messages) => this.#mesh.send(to, messages),
      enqueue: (event, then) => this.#run.enqueue(event, then),
      reply: (id, reply) => this.#commands.reply(id, reply),
      notice: (notice) => this.#commands.notice(notice),
      isVacant: (name) => this.#run.core?.isVacant(name) === true,
      nameOf: (host) => this.#run.desired?.peers.find((peer) => peer.host === host)?.name ?? '',
    });
  }

  #makeMesh(): Mesh {
    const { settings, log, random, clocks } = this.#parts;
    return new Mesh({
      stateDir: settings.stateDir,
      listen: settings.listen,
      log,
      random,
      nowMs: () => clocks.monoMs(),
      onMessage: (from, message) => this.#onMessage(from, message),
      onPeer: (host) => {
        if (this.#mesh.isReachable(host)) this.#autoPark.onConnected();
        else this.#autoPark.onDisconnected(host);
        this.#clients.statusChanged();
      },
    });
  }

  #onMessage(from: HostId, message: Message): void {
    if (message.kind === 'accepted') this.#autoPark.onAccepted(from);
    if (message.kind !== 'stopping') this.#run.enqueue({ kind: 'message', from, message });
    else if (message.env === this.#run.desired?.env) this.#autoPark.onStopping(from);
  }

  /**
   * Announces this guard process's shutdown to all peers. Hosts that are not voters must be told too, because they may
   * need this host's vote to renew their leases.
   */
  #announceStopping(): boolean {
    const { env = '', peers = [], self } = this.#run.desired ?? {};
    const others = peers.filter(({ host }) => host !== self);
    for (const { host } of others) this.#mesh.send(host, [{ kind: 'stopping', env }]);
    return others.length > 0;
  }

  #makeStoppedWorkloads(): StoppedWorkloads {
    return new StoppedWorkloads({
      nowMs: () => this.#parts.clocks.monoMs(),
      desired: () => this.#run.desired,
      status: () => this.#run.status(),
      isEmpty: (gate) => this.#fencing.gates?.look(gate) === 'empty',
      ask: (command) => this.#commands.ask(command),
    });
  }

  #makeClients(): Clients {
    return new Clients(this.#log, {
      onDesired: (desired) => this.#onDesired(desired),
      onCommand: (id, command) => this.#commands.on(id, command),
      onTestGate: (answer) => void this.#testGate(answer),
      onDaemon: (isConnected) => {
        this.#run.onDaemon(isConnected);
        this.#stoppedWorkloads.onDaemon(isConnected);
      },
      onAbandoned: (names) => this.#commands.abandon(names),
      status: () => this.#status(),
      leasePort: () => this.#mesh.port,
    });
  }

  async #testGate(answer: (reply: GuardReply) => void): Promise<void> {
    const before = this.#fencing.fault;
    answer(await this.#fencing.test(this.#run.desired));
    if (this.#fencing.fault !== before) this.#run.follow();
    this.#clients.statusChanged();
  }

  #status(): GuardStatus {
    const core = this.#run.status();
    const timer = this.#fencing.watchdogStatus();
    return {
      ...core,
      leases: this.#autoPark.mark(core.leases),
      pid: process.pid,
      version,
      leasePort: this.#mesh.port,
      gateFault: this.#fencing.fault,
      ...(timer === null ? {} : { timer }),
      ...(this.#durable.isFailing && { isLogFailing: true }),
      counters: {
        ...core.counters,
        ...this.#mesh.counters(),
        ...this.#fencing.counters(),
        ...this.#run.counters(),
        syncs: this.#durable.syncs,
        keepFailures: this.#effects.keepFailures,
      },
    };
  }

  // ---- Periodic tasks -----------------------------------------------------------------------------------------------

  #housekeep(): void {
    this.#fencing.pet();
    void this.#repairRunDir();
    void this.#retryFencingTests();
    this.#desiredFile.retrySave(this.#log);
    if (this.#run.core === null) return;
    if (!this.#isStopped) void this.#autoPark.takeUp();
    if (this.#table.all().length > 0) this.#clients.pushStatus();
    const trafficEvent = this.#fencing.trafficEvent();
    if (trafficEvent !== null) this.#commands.notice(trafficEvent);
    if (++this.#rounds % roundsPerCleanup === 0) this.#removeUnusedGates();
    this.#run.keepHistory();
    void this.#effects.repair(() => this.#parts.clocks.now().authorityMs);
    this.#effects.keepShut();
    this.#stoppedWorkloads.check();
  }

  async #retryFencingTests(): Promise<void> {
    if (!(await this.#fencing.again(this.#run.desired))) return;
    this.#run.follow();
    this.#clients.statusChanged();
  }

  /**
   * Recreates the run directory and socket if they were deleted. Otherwise the daemon could neither connect nor start a
   * replacement guard, and a restarted guard would find no saved state.
   */
  async #repairRunDir(): Promise<void> {
    const { runDir } = this.#parts.settings;
    const path = join(runDir, guardRunFiles.socket);
    if (this.#isStopped || existsSync(path)) return;
    this.#log.error('guard.socket-removed', { path });
    try {
      mkdirSync(runDir, { recursive: true, mode: privateDirMode });
      writeFileDurablySync(join(runDir, guardRunFiles.pid), Buffer.from(`${process.pid}\n`));
      this.#continuity.reopen();
      this.#run.keep();
      this.#fencing.dirs.forget();
      if (this.#run.desired !== null) this.#fencing.prepare(this.#run.desired, this.#run.core);
      await this.#clients.listen(path);
    } catch (error) {
      // Recreating the run directory is retried in a second.
      this.#log.error('guard.socket-not-made', { path, error: reasonOf(error) });
    }
  }

  #removeUnusedGates(): void {
    if (this.#run.desired === null) return;
    const previous = this.#continuity.removeUnused(this.#run.desired, this.#effects.open);
    for (const gate of previous) this.#fencing.dirs.remove(gate);
  }
}

/** Whether an event recurs constantly. It changes the status only if its effects do. */
function isRoutine(event: CoreEvent): boolean {
  if (event.kind === 'command') return event.command.kind === 'confirm-copies';
  return event.kind === 'message' || event.kind === 'tick';
}

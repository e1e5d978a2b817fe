/**
 * The daemon's client for the guard process, which holds this host's leases. The client connects to the guard's socket
 * or starts a guard, sends the desired state when it changes, caches the latest status, and matches replies to
 * commands. The full desired state and status are exchanged after every reconnect, so lost messages do not matter.
 *
 * Leases stay held without the daemon. While the guard is unreachable, the daemon does not act on exclusive services,
 * except those whose lease the guard parked (reserved without renewal) before it stopped. Parked leases do not expire,
 * so their services stay reachable.
 */
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { ClusterError } from '../base/errors.ts';
import { stopGraceMsMax } from '../../crdt/durations.ts';
import { Abstention } from './abstention.ts';
import type { LeaseApi, YieldTerms } from './api.ts';
import type { HostLeaseFact } from './facts.ts';
import { hasGuardProgram, isGuardOfServiceManager, startGuard } from './guard-process.ts';
import {
  guardApiVersion,
  type FromGuard,
  type GuardCommand,
  type GuardDesired,
  type GuardNotice,
  type GuardReply,
  type GuardStatus,
  type LeaseStatus,
  type ToGuard,
} from '../lease/guard-api.ts';
import { guardRunFiles, type GuardStart } from '../lease/guard-start.ts';
import { isSupervised } from '../guard/supervisor.ts';
import { LineSplitter, batchWrites } from '../guard/lines.ts';
import { isServiceOrStorageLease, type Epoch, type LeaseName } from '../lease/model.ts';
import { isOpenHere } from '../plan/leases/holders.ts';
import type { Clock, Log, Timer } from '../base/ports.ts';
import { jsonOrNull } from '../../crdt/json.ts';
import { Timers } from '../../plugins/timers.ts';
import { settledOrAborted } from '../net/timeout-signal.ts';

export interface LeaseLinkOptions {
  readonly start: GuardStart;
  /** Whether the daemon may start the guard. False if something else starts it. */
  readonly maySpawn: boolean;
  readonly version: string;
  readonly hostName: () => string;
  readonly clock: Clock;
  readonly log: Log;
  facts(): ReturnType<LeaseApi['facts']>;
  onlineFacts(): readonly HostLeaseFact[];
  onNotice(notice: GuardNotice): void;
}

/** A lease whose processes are currently allowed to run on this host, according to the guard process's latest report. */
export interface HeldGate {
  readonly epoch: Epoch;
  /** False during a handover, when running containers are left alone and no new ones are started. */
  readonly mayStart: boolean;
}

const retryMsMin = 50;
const retryMsMax = 2_000;
/** The bounds of the exponential backoff for restarting a guard that exits right after starting. */
const spawnPauseMsMin = 1_000;
const spawnPauseMsMax = 60_000;
const helloLimitMs = 5_000;
const startupPollMs = 50;
const replyLimitMs = 15_000;
/**
 * The timeout for commands that move a lease. It covers the longest stop grace period, the final sync and the start on
 * the new host.
 */
const moveLimitMs = stopGraceMsMax + 900_000;
/** Maximum length of a line from the guard, enough for the status of 4096 leases. */
const lineBytesMax = 32 << 20;
const commandsMax = 1_024;

export class LeaseLink implements LeaseApi {
  readonly #options: LeaseLinkOptions;
  readonly #listeners = new Set<() => void>();
  readonly #waiting = new Map<number, PromiseWithResolvers<GuardReply | GuardStatus>>();
  #socket: Socket | null = null;
  /** The connected guard's details, or null until it has sent `hello`. */
  #guard: { pid: number; version: string; leasePort: number } | null = null;
  #status: GuardStatus | null = null;
  #statusKey = '';
  #gates: ReadonlyMap<LeaseName, HeldGate> = new Map();
  /**
   * The leases that, in the guard process's last status, were parked (held without renewal) and still allowed their
   * processes to run.
   */
  #parked: readonly LeaseStatus[] = [];
  #latestDesired: GuardDesired | null = null;
  #abstention: Abstention | null = null;
  /** The desired state in serialized form, ready to send. */
  #desired = '';
  #sent = '';
  #pushTimer: Timer | null = null;
  #retryTimer: Timer | null = null;
  #helloTimer: Timer | null = null;
  #retryMs = retryMsMin;
  #spawnDueMs = Number.NEGATIVE_INFINITY;
  #spawnPauseMs = spawnPauseMsMin;
  /**
   * True while the supervisor shell that this daemon started is still running, in which case a guard process should
   * respond shortly.
   */
  #isSpawned = false;
  #nextId = 1;
  #reason = 'the daemon has not connected to it yet';
  /**
   * True during shutdown. It keeps the daemon from starting a new guard process after the old one has exited on
   * request.
   */
  #isStopping = false;
  #isStopped = false;

  constructor(options: LeaseLinkOptions) {
    this.#options = options;
  }

  start(): void {
    this.#connect();
  }

  /** Disconnects from the guard, which keeps running. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    if (this.#guard !== null)
      await this.command({ kind: 'daemon-stopping' }, AbortSignal.timeout(stopLimitMs)).catch(
        (error: unknown) => this.#options.log.debug('guard.not-told', { error: String(error) }),
      );
    this.#isStopped = true;
    for (const timer of [this.#pushTimer, this.#retryTimer, this.#helloTimer]) timer?.cancel();
    this.#disconnect('the daemon is stopping');
  }

  // ---- Methods that implement LeaseApi ----

  status(): GuardStatus | null {
    return this.#status;
  }

  look(signal: AbortSignal): Promise<GuardStatus> {
    return this.#request<GuardStatus>((id) => ({ kind: 'status', id }), replyLimitMs, signal);
  }

  async command(command: GuardCommand, signal: AbortSignal): Promise<GuardReply> {
    // The guard recognizes the daemon by its first desired state. Until then, it would kill a workload instead of
    // asking the daemon to stop it gracefully.
    while (
      stopsWorkload(command) &&
      this.#desired === '' &&
      this.#guard !== null &&
      !signal.aborted
    )
      await new Timers(this.#options.clock).pause(startupPollMs);
    return await this.#request<GuardReply>(
      (id) => ({ kind: 'command', id, command }),
      limitOf(command),
      signal,
    );
  }

  testGate(signal: AbortSignal): Promise<GuardReply> {
    return this.#request<GuardReply>((id) => ({ kind: 'test-gate', id }), replyLimitMs, signal);
  }

  facts(): ReturnType<LeaseApi['facts']> {
    return this.#options.facts();
  }

  onChange(handle: () => void): () => void {
    this.#listeners.add(handle);
    return () => this.#listeners.delete(handle);
  }

  // ---- Methods used by the rest of the daemon ----

  /**
   * Returns the leases that currently allow their processes to run on this host. While the guard process is
   * unreachable, only parked leases, which need no renewal, are included.
   */
  gates(): ReadonlyMap<LeaseName, HeldGate> {
    return this.#gates;
  }

  /**
   * Returns the parked leases (held without renewal), whose services keep running while the guard process is down.
   * Empty while the guard is connected.
   */
  unguarded(): readonly LeaseStatus[] {
    return this.#status === null ? this.#parked : [];
  }

  /**
   * Forgets leases that were reserved for this host but that another host now reports holding with a higher epoch.
   * While the guard process is down, that is the only sign of a forced takeover.
   */
  dropSuperseded(): void {
    if (this.unguarded().length === 0) return;
    const held = this.facts().flatMap(({ fact }) => fact.held);
    const left = this.#parked.filter(
      ({ name, epoch }) => !held.some((other) => other.name === name && other.epoch > epoch),
    );
    if (left.length === this.#parked.length) return;
    this.#parked = left;
    this.#gates = gatesOf(left);
    this.#changed();
  }

  /** The guard's TCP port, or 0 if it is not connected. */
  get leasePort(): number {
    return this.#status?.leasePort ?? this.#guard?.leasePort ?? 0;
  }

  /** The process id and version of the connected guard, or null if there is none. */
  get guard(): { readonly pid: number; readonly version: string } | null {
    return this.#guard;
  }

  /** Sends the desired state if it has changed. Several changes in one event loop tick are sent together. */
  push(desired: GuardDesired): void {
    this.#latestDesired = desired;
    const restricted = this.#activeAbstention()?.restrict(desired, this.#options.onlineFacts());
    this.#desired = JSON.stringify(restricted ?? desired);
    this.#pushTimer ??= this.#options.clock.setTimer(0, () => {
      this.#pushTimer = null;
      this.#flush();
    });
  }

  abstain(terms: YieldTerms | null): void {
    this.#abstention =
      terms && new Abstention(terms, this.#options.clock, this.#activeAbstention());
    if (this.#latestDesired !== null) this.push(this.#latestDesired);
    this.#changed();
  }

  yieldsUntilWallMs(): number | null {
    const active = this.#activeAbstention();
    return active === null || active.terms.isHostStopping ? null : active.untilWallMs;
  }

  #activeAbstention(): Abstention | null {
    return this.#abstention?.isOver === false ? this.#abstention : null;
  }

  // ---- Connection -------------------------------------------------------------------------------------------------

  #connect(): void {
    if (this.#isStopped) return;
    const socket = connect(join(this.#options.start.runDir, guardRunFiles.socket));
    const splitter = new LineSplitter(lineBytesMax);
    this.#socket = socket;
    socket.on('connect', () => {
      this.#write({ kind: 'hello', v: guardApiVersion, version: this.#options.version });
      this.#helloTimer = this.#options.clock.setTimer(helloLimitMs, () =>
        this.#disconnect('it did not respond to the handshake'),
      );
    });
    socket.on('data', (chunk: Buffer) => {
      const lines = splitter.push(chunk);
      if (lines === null) return this.#disconnect('it sent a message that is too long');
      for (const line of lines) if (this.#socket === socket) this.#take(line);
    });
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (this.#socket !== socket) return;
      this.#disconnect(error.code ?? error.message);
      if (error.code === 'ENOENT' || error.code === 'ECONNREFUSED') this.#spawn();
    });
    socket.on('close', () => {
      if (this.#socket !== socket) return;
      const pid = this.#guard?.pid;
      this.#disconnect('it closed the connection');
      // Restart the guard immediately, because its leases are expiring. This does nothing if its supervisor is still
      // running, and a lock makes a duplicate start harmless.
      if (pid !== undefined && !isAlive(pid)) this.#spawn();
    });
  }

  /**
   * Starts a guard process. Call only when none responds, because two guards on one host would both freeze and thaw the
   * same cgroups.
   */
  #spawn(): void {
    const { start, maySpawn, clock, log } = this.#options;
    const nowMs = clock.monotonicMs();
    if (this.#isStopping || !maySpawn || this.#isSpawned || nowMs < this.#spawnDueMs) return;
    if (isGuardOfServiceManager(start) || isSupervised(start.runDir) || !hasGuardProgram()) return;
    this.#spawnDueMs = nowMs + this.#spawnPauseMs;
    this.#spawnPauseMs = Math.min(spawnPauseMsMax, this.#spawnPauseMs * 2);
    this.#retryMs = retryMsMin;
    this.#isSpawned = true;
    startGuard(start, { log, onEnd: () => (this.#isSpawned = false) });
  }

  #disconnect(reason: string): void {
    const wasThere = this.#guard !== null;
    this.#reason = reason;
    this.#helloTimer?.cancel();
    this.#socket?.destroy();
    this.#socket = null;
    this.#guard = null;
    this.#sent = '';
    this.#status = null;
    this.#statusKey = '';
    this.#gates = gatesOf(this.#parked);
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const { reject } of waiting) reject(this.#unreachable());
    if (wasThere) {
      if (!this.#isStopped) this.#options.log.warn('guard.lost', { reason });
      this.#changed();
    }
    if (this.#isStopped) return;
    this.#retryTimer?.cancel();
    this.#retryTimer = this.#options.clock.setTimer(this.#retryMs, () => this.#connect());
    // A slow backoff, because a guard that is starting becomes ready within a second, and a boot waits for it.
    this.#retryMs = Math.min(retryMsMax, this.#retryMs * 1.2);
  }

  #take(line: string): void {
    const message = jsonOrNull(line) as FromGuard | null;
    if (message === null) return this.#disconnect('it sent invalid JSON');
    if (message.kind === 'hello') return this.#onHello(message);
    if (this.#guard === null) return;
    if (message.kind === 'notice') return this.#takeNotice(message.notice);
    if (message.kind === 'status') this.#takeStatus(message.status);
    if (message.id === null) return;
    const waiting = this.#waiting.get(message.id);
    this.#waiting.delete(message.id);
    waiting?.resolve(message.kind === 'status' ? message.status : message.reply);
  }

  #onHello({ v, version, pid, leasePort }: FromGuard & { kind: 'hello' }): void {
    const { log } = this.#options;
    // Accept a protocol version that differs by one. Restarting an upgraded daemon does not restart the guard process,
    // so an older guard keeps running until an operator replaces it.
    if (Math.abs(v - guardApiVersion) > 1)
      return this.#disconnect(
        `it uses protocol version ${v}, but the daemon uses version ${guardApiVersion}`,
      );
    this.#helloTimer?.cancel();
    this.#retryMs = retryMsMin;
    this.#spawnPauseMs = spawnPauseMsMin;
    this.#guard = { pid, version, leasePort };
    log.info('guard.connected', { pid, version, leasePort });
    if (version !== this.#options.version)
      log.warn('guard.other-release', { version, ours: this.#options.version });
    this.#flush();
    this.#write({ kind: 'status', id: this.#nextId++ });
    this.#changed();
  }

  #takeStatus(status: GuardStatus): void {
    // A newly started guard process lists no leases until it has read its state, so do not conclude from an empty list
    // that the leases are gone.
    if (status.leases.length === 0 && this.unguarded().length > 0) return;
    this.#status = status;
    this.#parked = status.leases.filter(({ state, gate }) => state === 'parked' && gate === 'open');
    this.#gates = gatesOf(status.leases);
    const key = keyOf(status);
    if (key === this.#statusKey) return;
    this.#statusKey = key;
    this.#changed();
  }

  /**
   * Handles a notice from the guard process. If a workload was just allowed to run or was frozen, that is recorded at
   * once, because the matching status update comes later.
   */
  #takeNotice(notice: GuardNotice): void {
    if (notice.kind === 'resume' && this.#abstention?.terms.isShutdown === true) return;
    if (notice.kind === 'open') this.#setGate(notice.name, { epoch: notice.epoch, mayStart: true });
    else if (notice.kind === 'closed') this.#setGate(notice.name, null);
    this.#options.onNotice(notice);
  }

  #setGate(name: LeaseName, gate: HeldGate | null): void {
    const gates = new Map(this.#gates);
    if (gate === null) gates.delete(name);
    else gates.set(name, gate);
    this.#gates = gates;
  }

  #changed(): void {
    for (const listener of this.#listeners) listener();
  }

  // ---- Sending ----------------------------------------------------------------------------------------------------

  #flush(): void {
    if (this.#guard === null || this.#desired === '' || this.#desired === this.#sent) return;
    this.#sent = this.#desired;
    this.#socket?.write(`{"kind":"desired","desired":${this.#desired}}\n`);
  }

  #write(message: ToGuard): void {
    if (this.#socket !== null && message.kind === 'command') batchWrites(this.#socket);
    this.#socket?.write(`${JSON.stringify(message)}\n`);
  }

  /** Sends a request and waits for the reply, which is assumed to have the type that matches the request. */
  async #request<Answer extends GuardReply | GuardStatus>(
    make: (id: number) => ToGuard,
    limitMs: number,
    signal: AbortSignal,
  ): Promise<Answer> {
    signal.throwIfAborted();
    if (this.#guard === null) throw this.#unreachable();
    if (this.#waiting.size >= commandsMax)
      throw new ClusterError('CONFLICT', {
        reason: `${commandsMax} requests to the guard process are already in progress`,
        todo: 'try again later',
      });
    const id = this.#nextId++;
    // Send the latest desired state first, so that the guard's reply is based on it.
    this.#flush();
    const pending = Promise.withResolvers<GuardReply | GuardStatus>();
    this.#waiting.set(id, pending);
    const timer = this.#options.clock.setTimer(limitMs, () =>
      pending.reject(this.#unreachable(`no response within ${limitMs} ms`)),
    );
    this.#write(make(id));
    try {
      return (await settledOrAborted(pending, signal)) as Answer;
    } finally {
      this.#waiting.delete(id);
      timer.cancel();
    }
  }

  #unreachable(reason = this.#reason): ClusterError {
    return new ClusterError('GUARD_UNREACHABLE', { host: this.#options.hostName(), reason });
  }
}

function stopsWorkload(command: GuardCommand): boolean {
  return (
    (command.kind === 'switch' || command.kind === 'release') &&
    isServiceOrStorageLease(command.name)
  );
}

function gatesOf(leases: readonly LeaseStatus[]): ReadonlyMap<LeaseName, HeldGate> {
  const open = leases.filter(isOpenHere);
  return new Map(
    open.map(({ name, epoch, state }) => [name, { epoch, mayStart: state !== 'handing-over' }]),
  );
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}

/** How long a stopping daemon waits for the guard to acknowledge its shutdown. */
const stopLimitMs = 500;

/** The commands that need a long timeout, because they stop and move a workload or wait for an old lease to expire. */
const slowCommands: ReadonlySet<GuardCommand['kind']> = new Set([
  'switch',
  'release',
  'force-active',
  'force-voters',
]);

function limitOf(command: GuardCommand): number {
  if (command.kind === 'acquire') return command.waitMs + replyLimitMs;
  return slowCommands.has(command.kind) ? moveLimitMs : replyLimitMs;
}

/**
 * Returns a string that changes only if the guard's status has changed in a way that listeners care about. Remaining
 * times are left out, because they change constantly.
 */
function keyOf(status: GuardStatus): string {
  return JSON.stringify([
    status.leasePort,
    status.chosen,
    status.hasQuorum,
    status.isParked,
    status.silentMs > 0,
    status.gateFault,
    status.voters.map(({ host, isReachable, isSilent }) => [host, isReachable, isSilent]),
    status.leases.map((lease) => [
      lease.name,
      lease.state,
      lease.epoch,
      lease.holder?.owner,
      lease.holder?.state,
      lease.gate,
      lease.mayAcquire,
      lease.why,
      lease.candidates,
      lease.moving,
      lease.granted,
      lease.copies,
    ]),
  ]);
}

/**
 * The daemon's end of the guard's socket: finds the guard or starts one, tells it what is wanted whenever that changes,
 * keeps what it last said, and matches answers to commands. Everything said is level-triggered: after every reconnect the
 * whole wish goes out and the whole status comes in, so that nothing depends on what was lost between.
 *
 * The daemon is not needed for anything that is held to stay held. While it does not hear the guard it touches nothing
 * that is exclusive, except services that the guard parked before it stopped: those have no deadline, and stay reachable.
 */
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import type { LeaseFact } from '../../crdt/facts/lease-fact.ts';
import type { NodeId } from '../../crdt/ids.ts';
import { ClusterError } from '../errors.ts';
import type { LeaseApi } from './api.ts';
import { hasGuardProgram, isGuardOfServiceManager, startGuard } from './guard-process.ts';
import { guardApiVersion } from '../lease/guard-api.ts';
import type {
  FromGuard,
  GuardCommand,
  GuardDesired,
  GuardNotice,
  GuardReply,
  GuardStatus,
  LeaseStatus,
  ToGuard,
} from '../lease/guard-api.ts';
import { guardRunFiles } from '../lease/guard-start.ts';
import type { GuardStart } from '../lease/guard-start.ts';
import { isKept } from '../guard/keeper.ts';
import { LineSplitter } from '../guard/lines.ts';
import type { Epoch, LeaseName } from '../lease/model.ts';
import { isOpenHere } from '../plan/holders.ts';
import type { Clock, Log, Timer } from '../ports.ts';

export interface LeaseLinkOptions {
  readonly start: GuardStart;
  /** False: somebody else starts it. */
  readonly maySpawn: boolean;
  /** Of this release. */
  readonly version: string;
  readonly hostName: () => string;
  readonly clock: Clock;
  readonly log: Log;
  facts(): readonly { readonly owner: NodeId; readonly ageMs: number; readonly fact: LeaseFact }[];
  onNotice(notice: GuardNotice): void;
}

/** A gate that is open on this host, by the newest word of its guard. */
export interface HeldGate {
  readonly epoch: Epoch;
  /** False while it is handed over: what runs there is left alone and nothing is started. */
  readonly mayStart: boolean;
}

const retryMsMin = 50;
const retryMsMax = 2_000;
/** One that ended right after its start is started again after this, and ever more rarely. */
const spawnPauseMsMin = 1_000;
const spawnPauseMsMax = 60_000;
const helloLimitMs = 5_000;
const replyLimitMs = 15_000;
/** Stopping, copying the rest and starting elsewhere: as long as the longest grace may be. */
const moveLimitMs = 900_000;
/** Status of 4096 leases. */
const lineBytesMax = 32 << 20;
const commandsMax = 1_024;

interface Waiting {
  readonly settle: (answer: GuardReply | GuardStatus) => void;
  readonly fail: (error: unknown) => void;
}

export class LeaseLink implements LeaseApi {
  readonly #options: LeaseLinkOptions;
  readonly #listeners = new Set<() => void>();
  readonly #waiting = new Map<number, Waiting>();
  #socket: Socket | null = null;
  /** Null until it has greeted us. */
  #guard: { pid: number; version: string; leasePort: number } | null = null;
  #status: GuardStatus | null = null;
  #statusKey = '';
  #gates: ReadonlyMap<LeaseName, HeldGate> = new Map();
  /** Leases that were parked with an open gate in the last status of a running guard. */
  #parked: readonly LeaseStatus[] = [];
  #isShutdown = false;
  #wish: GuardDesired | null = null;
  #abstainUntilMs = Number.NEGATIVE_INFINITY;
  /** As it is sent. */
  #desired = '';
  #sent = '';
  #pushTimer: Timer | null = null;
  #retryTimer: Timer | null = null;
  #helloTimer: Timer | null = null;
  #retryMs = retryMsMin;
  #spawnDueMs = Number.NEGATIVE_INFINITY;
  #spawnPauseMs = spawnPauseMsMin;
  /** The keeper that we started has not ended: its guard answers in a moment. */
  #isSpawned = false;
  #nextId = 1;
  #reason = 'it was not asked yet';
  /** No guard is started any more: one that was told to end may be gone before we are. */
  #isStopping = false;
  #isStopped = false;

  constructor(options: LeaseLinkOptions) {
    this.#options = options;
  }

  start(): void {
    this.#connect();
  }

  /** The guard goes on without us. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    if (this.#guard !== null)
      await this.command({ kind: 'daemon-stopping' }, AbortSignal.timeout(stopLimitMs)).catch(
        (error: unknown) => this.#options.log.debug('guard.not-told', { error: String(error) }),
      );
    this.#isStopped = true;
    for (const timer of [this.#pushTimer, this.#retryTimer, this.#helloTimer]) timer?.cancel();
    this.#lose('the daemon is stopping');
  }

  // ---- LeaseApi ---------------------------------------------------------------------------------------------------

  status(): GuardStatus | null {
    return this.#status;
  }

  look(signal: AbortSignal): Promise<GuardStatus> {
    return this.#ask<GuardStatus>((id) => ({ kind: 'status', id }), replyLimitMs, signal);
  }

  command(command: GuardCommand, signal: AbortSignal): Promise<GuardReply> {
    return this.#ask<GuardReply>(
      (id) => ({ kind: 'command', id, command }),
      limitOf(command),
      signal,
    );
  }

  testGate(signal: AbortSignal): Promise<GuardReply> {
    return this.#ask<GuardReply>((id) => ({ kind: 'test-gate', id }), replyLimitMs, signal);
  }

  facts(): ReturnType<LeaseApi['facts']> {
    return this.#options.facts();
  }

  onChange(handle: () => void): () => void {
    this.#listeners.add(handle);
    return () => this.#listeners.delete(handle);
  }

  // ---- For the daemon ---------------------------------------------------------------------------------------------

  /** Gates open here, held by this host. While the guard is not heard, only those of parked leases. */
  gates(): ReadonlyMap<LeaseName, HeldGate> {
    return this.#gates;
  }

  /** Parked leases whose services run on without a guard. Empty while the guard is heard. */
  unguarded(): readonly LeaseStatus[] {
    return this.#status === null ? this.#parked : [];
  }

  /** Without a guard, only the reports of other hosts show that a parked lease was taken by force. */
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

  /** TCP port of the guard; 0: it is not connected. */
  get leasePort(): number {
    return this.#status?.leasePort ?? this.#guard?.leasePort ?? 0;
  }

  /** Of the guard that is connected; null: none is. */
  get guard(): { readonly pid: number; readonly version: string } | null {
    return this.#guard;
  }

  /** Sent when it differs from what was sent; several changes of one turn are one. */
  push(desired: GuardDesired): void {
    this.#wish = desired;
    const isAbstaining = this.#options.clock.monotonicMs() < this.#abstainUntilMs;
    this.#desired = JSON.stringify(isAbstaining ? abstaining(desired) : desired);
    this.#pushTimer ??= this.#options.clock.setTimer(0, () => {
      this.#pushTimer = null;
      this.#flush();
    });
  }

  abstain(forMs: number, isShutdown = false): void {
    this.#isShutdown = isShutdown;
    this.#abstainUntilMs = this.#options.clock.monotonicMs() + forMs;
    if (this.#wish !== null) this.push(this.#wish);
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
        this.#lose('it does not say hello'),
      );
    });
    socket.on('data', (chunk) => {
      const lines = splitter.push(chunk);
      if (lines === null) return this.#lose('it sends a line that is too long');
      for (const line of lines) if (this.#socket === socket) this.#take(line);
    });
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (this.#socket !== socket) return;
      this.#lose(error.code ?? error.message);
      if (error.code === 'ENOENT' || error.code === 'ECONNREFUSED') this.#spawn();
    });
    socket.on('close', () => {
      if (this.#socket !== socket) return;
      const pid = this.#guard?.pid;
      this.#lose('it closed the connection');
      // Every moment without it counts: what it holds runs out. Its keeper starts it again; where that is gone too, we do. A
      // lock keeps a second one from doing harm.
      if (pid !== undefined && !isAlive(pid)) this.#spawn();
    });
  }

  /** Only when nobody answers: two guards of one host would be two owners of its gates. */
  #spawn(): void {
    const { start, maySpawn, clock, log } = this.#options;
    const nowMs = clock.monotonicMs();
    if (this.#isStopping || !maySpawn || this.#isSpawned || nowMs < this.#spawnDueMs) return;
    if (isGuardOfServiceManager(start) || isKept(start.runDir) || !hasGuardProgram()) return;
    this.#spawnDueMs = nowMs + this.#spawnPauseMs;
    this.#spawnPauseMs = Math.min(spawnPauseMsMax, this.#spawnPauseMs * 2);
    this.#retryMs = retryMsMin;
    this.#isSpawned = true;
    startGuard(start, {
      log,
      onEnd: () => {
        this.#isSpawned = false;
      },
    });
  }

  #lose(reason: string): void {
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
    for (const { fail } of waiting) fail(this.#unreachable());
    if (wasThere) {
      if (!this.#isStopped) this.#options.log.warn('guard.lost', { reason });
      this.#changed();
    }
    if (this.#isStopped) return;
    this.#retryTimer?.cancel();
    this.#retryTimer = this.#options.clock.setTimer(this.#retryMs, () => this.#connect());
    this.#retryMs = Math.min(retryMsMax, this.#retryMs * 2);
  }

  #take(line: string): void {
    let message: FromGuard;
    try {
      message = JSON.parse(line) as FromGuard;
    } catch {
      // Not a guard of ours that listens there.
      return this.#lose('what it says is not JSON');
    }
    if (message.kind === 'hello') return this.#greet(message);
    if (this.#guard === null) return;
    if (message.kind === 'notice') return this.#takeNotice(message.notice);
    if (message.kind === 'status') this.#takeStatus(message.status);
    if (message.id === null) return;
    const waiting = this.#waiting.get(message.id);
    this.#waiting.delete(message.id);
    waiting?.settle(message.kind === 'status' ? message.status : message.reply);
  }

  #greet({ v, version, pid, leasePort }: FromGuard & { kind: 'hello' }): void {
    const { log } = this.#options;
    // Neighbouring releases understand each other; a daemon's start does not replace a guard, its operator does.
    if (Math.abs(v - guardApiVersion) > 1)
      return this.#lose(`it speaks version ${v} and we speak ${guardApiVersion}`);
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
    // A new guard lists no leases until it has read its state.
    if (status.leases.length === 0 && this.unguarded().length > 0) return;
    this.#status = status;
    this.#parked = status.leases.filter(({ state, gate }) => state === 'parked' && gate === 'open');
    this.#gates = gatesOf(status.leases);
    const key = keyOf(status);
    if (key === this.#statusKey) return;
    this.#statusKey = key;
    this.#changed();
  }

  /** Gates count from the notice on: the status that says the same comes later. */
  #takeNotice(notice: GuardNotice): void {
    if (notice.kind === 'resume' && this.#isShutdown) return;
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

  // ---- Saying -----------------------------------------------------------------------------------------------------

  #flush(): void {
    if (this.#guard === null || this.#desired === '' || this.#desired === this.#sent) return;
    this.#sent = this.#desired;
    this.#socket?.write(`{"kind":"desired","desired":${this.#desired}}\n`);
  }

  #write(message: ToGuard): void {
    this.#socket?.write(`${JSON.stringify(message)}\n`);
  }

  /** The answer is taken for one of the kind that `make` asks for. */
  async #ask<Answer extends GuardReply | GuardStatus>(
    make: (id: number) => ToGuard,
    limitMs: number,
    signal: AbortSignal,
  ): Promise<Answer> {
    signal.throwIfAborted();
    if (this.#guard === null) throw this.#unreachable();
    if (this.#waiting.size >= commandsMax)
      throw new ClusterError('CONFLICT', {
        reason: `${commandsMax} requests to the guard are under way`,
        todo: 'try again later',
      });
    const id = this.#nextId++;
    // The guard is to answer from the newest wish.
    this.#flush();
    const { promise, resolve, reject } = Promise.withResolvers<Answer>();
    this.#waiting.set(id, { settle: (answer) => resolve(answer as Answer), fail: reject });
    const timer = this.#options.clock.setTimer(limitMs, () =>
      reject(this.#unreachable(`no answer within ${limitMs} ms`)),
    );
    const onAbort = (): void => reject(signal.reason as Error);
    signal.addEventListener('abort', onAbort, { once: true });
    this.#write(make(id));
    try {
      return await promise;
    } finally {
      this.#waiting.delete(id);
      timer.cancel();
      signal.removeEventListener('abort', onAbort);
    }
  }

  #unreachable(reason = this.#reason): ClusterError {
    return new ClusterError('GUARD_UNREACHABLE', { host: this.#options.hostName(), reason });
  }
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

/** A daemon that is told to stop does not wait long for an acknowledgement. */
const stopLimitMs = 500;

/** Commands that stop work, copy the last of its files and start elsewhere, or that wait until an old lease is over. */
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

/** Equal while listeners need not hear of a status: times that run down by themselves are left out. */
function keyOf(status: GuardStatus): string {
  return JSON.stringify([
    status.leasePort,
    status.chosen,
    status.hasQuorum,
    status.isParked,
    status.silentMs > 0,
    status.gateFault,
    status.voters.map(({ host, isReachable, isSilent }) => [host, isReachable, isSilent]),
    status.leases.map(
      ({ name, state, epoch, holder, gate, mayAcquire, why, candidates, moving, granted }) => [
        name,
        state,
        epoch,
        holder?.owner ?? null,
        holder?.state ?? null,
        gate,
        mayAcquire,
        why,
        candidates,
        moving ?? null,
        granted ?? null,
      ],
    ),
  ]);
}

function abstaining(desired: GuardDesired): GuardDesired {
  const why = 'this host goes down';
  const leases = desired.leases.map((lease) => ({ ...lease, mayAcquire: false, why }));
  return { ...desired, leases };
}

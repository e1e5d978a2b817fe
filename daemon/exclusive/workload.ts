/**
 * Starts and stops this host's exclusive containers as the guard process directs: it creates them in advance, starts
 * them once the lease is acquired, and stops them gracefully before the lease is handed over. Only the guard can thaw
 * their cgroup or keep it thawed.
 */
import { stopGraceMsMax } from '../../crdt/durations.ts';
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import type { ExclusiveControl } from '../../plugins/docker/exclusive/exclusive.ts';
import type { LeaseApi } from './api.ts';
import type { HeldGate } from './link.ts';
import type { GuardCommand, GuardNotice } from '../lease/guard-api.ts';
import { isServiceOrStorageLease, type Epoch, type LeaseName } from '../lease/model.ts';
import type { Clock, Log } from '../base/ports.ts';
import type { Reason } from '../../crdt/reason.ts';
import { Timers } from '../../plugins/timers.ts';
import type { LeasedStorage, StorageDriver } from '../../plugins/storage-api.ts';

/** The driver of a storage. Only a replicated directory has standbys that need its last writes. */
export type StorageControl = LeasedStorage &
  Partial<Pick<StorageDriver, 'lacksCurrentStandby' | 'flush'>>;

/** Finds the driver of a storage. Returns null if its plugin is not running. */
export type DriverOf = (storage: ObjectId) => StorageControl | null;

export interface LeaseWorkloadOptions {
  readonly self: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly guard: Pick<LeaseApi, 'command'>;
  gates(): ReadonlyMap<LeaseName, HeldGate>;
  /**
   * Called when the set of leases whose workloads may run on this host has changed, so that the plugins' desired state
   * can be recomputed.
   */
  onGates(): void;
  /** Called before all containers under the lease are stopped, either to move the lease or to restart them. */
  onStop?(lease: LeaseName, purpose: 'leave' | 'restart'): void;
  requestReconcile(): void;
  /**
   * Returns the leases whose standby containers do not need to be created yet, each with the reason. See
   * `ExclusiveControl.askLater`.
   */
  later(leases: ReadonlySet<LeaseName>): ReadonlyMap<LeaseName, string>;
}

/** The timeout for stopping a workload, which covers the longest grace period plus overhead. */
const stopLimitMs = stopGraceMsMax + 300_000;
/** How long a host that is about to receive a lease may take to prepare. After that, it reports why it is not ready. */
const prepareLimitMs = 40_000;
const preparePollMs = 50;

export class LeaseWorkload {
  readonly #options: LeaseWorkloadOptions;
  #control: ExclusiveControl | null = null;
  #driverOf: DriverOf | null = null;
  /** The leases whose containers are being stopped for a handover, even before the guard's status shows it. */
  readonly #stopping = new Set<LeaseName>();
  /**
   * The leases whose containers are temporarily stopped in order to be restarted on this host. Changes in the lease's
   * state do not remove an entry.
   */
  readonly #restarting = new Set<LeaseName>();
  /** The leases whose storage was flushed after their containers had stopped, until those may start again. */
  readonly #flushed = new Set<LeaseName>();
  /** The epoch of each lease whose storage is being promoted to primary. No container starts until that is done. */
  readonly #activating = new Map<LeaseName, Epoch>();
  readonly #activated = new Map<LeaseName, Epoch | null>();
  /** The guard's requests that are currently being processed. */
  readonly #asked = new Set<string>();
  readonly #ending = new AbortController();
  readonly #attached = Promise.withResolvers<void>();

  constructor(options: LeaseWorkloadOptions) {
    this.#options = options;
  }

  /** Connects the plugins once they are running. */
  attach(control: ExclusiveControl | null, driverOf: DriverOf | null): void {
    this.#control = control;
    this.#driverOf = driverOf;
    this.#attached.resolve();
    control?.askLater((leases) => this.#options.later(leases));
    this.gatesChanged();
  }

  stop(): void {
    this.#ending.abort();
  }

  /** Returns the leases whose containers may be started now, with their epochs. */
  startable(): ReadonlyMap<LeaseName, Epoch> {
    const open = [...this.#open()].filter(([, { mayStart }]) => mayStart);
    return new Map(open.map(([lease, { epoch }]) => [lease, epoch]));
  }

  /**
   * False while the storage of a newly acquired lease is still being promoted to primary. During that time, the lease's
   * workload wrongly appears not to be allowed on this host.
   */
  get isSettled(): boolean {
    return [...this.#options.gates().keys()].every((lease) => !this.#activating.has(lease));
  }

  /** Updates the plugins after a new status from the guard, or after it has become unreachable. */
  gatesChanged(): void {
    const gates = this.#options.gates();
    for (const [lease, { epoch }] of gates) this.#activate(lease, epoch);
    for (const lease of this.#activated.keys())
      if (!gates.has(lease)) {
        this.#activated.delete(lease);
        this.#storageOf(lease)?.ended(storageIdOf(lease), this.#flushed.delete(lease));
      }
    const open = this.#open();
    for (const lease of this.#flushed) if (open.get(lease)?.mayStart) this.#flushed.delete(lease);
    this.#control?.setGates(open);
  }

  /** Returns why the workload could not start now. The code is 'preparing' if that only takes time. */
  unpreparedReason(lease: LeaseName): Reason | null {
    const problem = this.storageProblem(lease);
    if (problem !== null) return { code: 'storage', text: problem };
    return this.#control === null
      ? { code: 'engine', text: 'the container engine is not connected yet' }
      : this.#control.unpreparedReason(lease);
  }

  /**
   * Whether this host could run the workload if the containers that cannot be created were left out. See
   * `ExclusiveControl.isReadyButForFaults`.
   */
  isNearlyReady(lease: LeaseName, isSharedFault: boolean): boolean {
    if (this.storageProblem(lease) !== null) return false;
    return this.#control?.isReadyButForFaults(lease, isSharedFault) === true;
  }

  /**
   * Returns why the lease's storage is unusable on this host, or null. Checking before the lease is acquired avoids a
   * failed start and its backoff, so that the lease is acquired as soon as, for example, a missing directory appears.
   */
  storageProblem(lease: LeaseName): string | null {
    if (lease.startsWith('storage/') && this.#driverOf?.(storageIdOf(lease)) === null)
      return 'the storage plugin is not running';
    return this.#storageOf(lease)?.problemOf(storageIdOf(lease)) ?? null;
  }

  /** Gracefully restarts all containers under a lease that this host holds. */
  restart(name: LeaseName): void {
    if (!this.#open().get(name)?.mayStart) return;
    this.#once({ kind: 'restart', id: name }, async () => {
      try {
        await this.whileStopped(name, () => Promise.resolve());
      } catch (error) {
        this.#options.log.warn('lease.not-restarted', { name, why: reasonOf(error) });
      }
    });
  }

  /** Stops all containers under a lease that this host holds, runs `work`, and restarts them even if `work` fails. */
  async whileStopped<T>(name: LeaseName, work: () => Promise<T>): Promise<T> {
    if (!this.#open().get(name)?.mayStart || this.#control === null)
      throw new Error('its services are being moved or restarted; try again in a moment');
    this.#options.onStop?.(name, 'restart');
    this.#restarting.add(name);
    this.gatesChanged();
    try {
      await this.#control.stopAll(name, this.#ending.signal);
      return await work();
    } catch (error) {
      // The storage may have been left unmounted, so nothing starts until it has been activated again.
      if (this.#activated.has(name)) this.#activated.set(name, null);
      throw error;
    } finally {
      this.#restarting.delete(name);
      this.#resume(name);
    }
  }

  #resume(name: LeaseName): void {
    this.gatesChanged();
    this.#control?.startNow(name);
    this.#options.onGates();
    this.#options.requestReconcile();
  }

  onNotice(notice: GuardNotice): void {
    switch (notice.kind) {
      case 'open':
      case 'closed':
        this.#stopping.delete(notice.name);
        this.gatesChanged();
        if (notice.kind === 'open') this.#control?.startNow(notice.name);
        this.#options.onGates();
        return;
      case 'resume':
        this.#stopping.delete(notice.name);
        this.#resume(notice.name);
        return;
      case 'prepare':
        this.#once(notice, () => this.#prepare(notice.name, notice.id));
        return;
      case 'stop':
        this.#options.onStop?.(notice.name, 'leave');
        this.#stopping.add(notice.name);
        this.gatesChanged();
        this.#once(notice, () => this.#stop(notice.name, notice.id, notice.to));
        return;
      case 'settle':
        this.#once(notice, () => this.#settle(notice.name, notice.id, notice.from));
        return;
      case 'event':
        return;
    }
  }

  /**
   * Handles each request from the guard process only once at a time, because the guard repeats a request until it gets
   * a response.
   */
  #once(notice: { readonly kind: string; readonly id: string }, work: () => Promise<void>): void {
    const key = `${notice.kind} ${notice.id}`;
    if (this.#asked.has(key)) return;
    this.#asked.add(key);
    void work().finally(() => this.#asked.delete(key));
  }

  #open(): Map<LeaseName, HeldGate> {
    return new Map(
      [...this.#options.gates()].map(([lease, { epoch, mayStart }]) => {
        const isReady = this.#storageOf(lease) === null || this.#activated.get(lease) === epoch;
        const isStopping = this.#stopping.has(lease) || this.#restarting.has(lease);
        return [lease, { epoch, mayStart: mayStart && isReady && !isStopping }];
      }),
    );
  }

  #storageOf(lease: LeaseName): StorageControl | null {
    return lease.startsWith('storage/') ? (this.#driverOf?.(storageIdOf(lease)) ?? null) : null;
  }

  #activate(lease: LeaseName, epoch: Epoch): void {
    const storage = this.#storageOf(lease);
    if (storage === null) return;
    if (this.#activated.get(lease) === epoch || this.#activating.get(lease) === epoch) return;
    this.#activating.set(lease, epoch);
    storage
      .activate(storageIdOf(lease), epoch)
      .then(
        () => {
          if (this.#options.gates().get(lease)?.epoch !== epoch) return;
          this.#activated.set(lease, epoch);
          this.gatesChanged();
          this.#control?.startNow(lease);
          this.#options.onGates();
        },
        (error: unknown) => this.#startFailed(lease, epoch, reasonOf(error)),
      )
      .finally(() => {
        if (this.#activating.get(lease) === epoch) this.#activating.delete(lease);
      });
  }

  #startFailed(name: LeaseName, epoch: Epoch, why: string): void {
    if (this.#ending.signal.aborted) return;
    this.#options.log.warn('lease.not-activated', { name, epoch, why });
    this.#sendCommand({ kind: 'start-failed', name, epoch, why });
  }

  async #prepare(name: LeaseName, id: string): Promise<void> {
    this.#options.requestReconcile();
    // Also check that the local replica is up to date, because the current lease holder stops its workload as soon as
    // this host reports that it is ready.
    const behind = (): string | null => {
      const fitness = this.#storageOf(name)?.fitness(storageIdOf(name));
      return fitness?.isFit === false ? fitness.why : null;
    };
    const why = await this.#untilReady(() => this.unpreparedReason(name)?.text ?? behind());
    this.#sendCommand({ kind: 'prepared', name, id, isReady: why === '', why });
  }

  /** Waits until `obstacle` returns null. Returns '' in that case, and the last obstacle if time runs out. */
  async #untilReady(obstacle: () => string | null): Promise<string> {
    const { clock } = this.#options;
    const dueMs = clock.monotonicMs() + prepareLimitMs;
    let why = obstacle();
    while (why !== null && clock.monotonicMs() < dueMs && !this.#ending.signal.aborted) {
      await new Timers(clock).pause(preparePollMs);
      why = obstacle();
    }
    return why ?? '';
  }

  async #stop(name: LeaseName, id: string, to: string): Promise<void> {
    // Locks and job leases have no containers, so a hung container engine must not delay their release.
    const hasContainers = isServiceOrStorageLease(name);
    if (hasContainers && this.#control === null) await this.#attached.promise;
    // A release has no successor that would fetch the last writes.
    const storage = to === this.#options.self ? this.#storageOf(name) : null;
    if (storage?.lacksCurrentStandby?.(storageIdOf(name)) === true)
      return await this.#cancelRelease(name, 'no standby is online and in sync');
    const why = hasContainers ? await this.#stopContainers(name) : '';
    let copies: readonly HostId[] = [];
    try {
      copies = (await storage?.flush?.(storageIdOf(name))) ?? [];
    } catch (error) {
      return await this.#cancelRelease(name, reasonOf(error));
    }
    // Containers that still run may have written since.
    if (why !== '' && copies.length > 0) return await this.#cancelRelease(name, why);
    if (copies.length > 0 && this.#stopping.has(name)) this.#flushed.add(name);
    // If the daemon is stopping, do not respond. The guard process repeats its request once the daemon has restarted.
    if (!this.#ending.signal.aborted)
      this.#sendCommand({ kind: 'stopped', name, id, isStopped: why === '', why, copies });
  }

  /** Returns why the containers could not be stopped, or '' if they were. */
  async #stopContainers(name: LeaseName): Promise<string> {
    const signal = AbortSignal.any([AbortSignal.timeout(stopLimitMs), this.#ending.signal]);
    try {
      if (this.#control === null) throw new Error('the container engine is not connected yet');
      await this.#control.stopAll(name, signal);
      return '';
    } catch (error) {
      const why = reasonOf(error);
      this.#options.log.warn('lease.not-stopped', { name, why });
      return why;
    }
  }

  /**
   * Keeps a lease whose last writes no other host has, so that its workload runs again. Parking aborts a release in the
   * guard of every release of Trellis.
   */
  async #cancelRelease(name: LeaseName, why: string): Promise<void> {
    const { guard, log } = this.#options;
    const { signal } = this.#ending;
    log.warn('lease.not-released', { name, why });
    try {
      const reply = await guard.command({ kind: 'park', name }, signal);
      if (reply.isOk) await guard.command({ kind: 'unpark', name }, signal);
    } catch (error) {
      log.debug('guard.not-told', { command: 'park', error: reasonOf(error) });
    }
  }

  async #settle(name: LeaseName, id: string, from: HostId): Promise<void> {
    let why = '';
    try {
      const fitness = await this.#storageOf(name)?.settle(storageIdOf(name), from);
      if (fitness?.isFit === false) throw new Error(fitness.why);
    } catch (error) {
      why = reasonOf(error);
    }
    if (!this.#ending.signal.aborted)
      this.#sendCommand({ kind: 'settled', name, id, isSettled: why === '', why });
  }

  /** Sends a response to the guard. If it is lost, the guard repeats its request or aborts the handover. */
  #sendCommand(command: GuardCommand): void {
    const { guard, log } = this.#options;
    const { kind } = command;
    guard.command(command, this.#ending.signal).then(
      (reply) => {
        if (!reply.isOk) log.debug('guard.refused', { command: kind, failure: reply.code });
      },
      (error: unknown) => log.debug('guard.not-told', { command: kind, error: reasonOf(error) }),
    );
  }
}

function storageIdOf(lease: LeaseName): ObjectId {
  return lease.slice(lease.lastIndexOf('/') + 1) as ObjectId;
}

function reasonOf(error: unknown): string {
  return (error instanceof Error ? error.message : String(error)).slice(0, reasonCharsMax);
}

const reasonCharsMax = 200;

/**
 * The storage plugin, which manages directories that are active on one host at a time. The `local` driver provides just
 * the directory, and `sync` also keeps replicas on the role's other hosts. Start reading at `managed.ts` (one storage),
 * then `replicator.ts` (the two replication methods) and `layout.ts` (the files next to a path).
 */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { ReplicationMethod, StorageFact } from '../../../crdt/facts/storage-fact.ts';
import type {
  DesiredStorage,
  DesiredView,
  ItemFailure,
  Plugin,
  PluginContext,
  ReconcileOutcome,
} from '../../api.ts';
import type { StorageView } from './backup-view.ts';
import { Changes } from './btrfs/changes.ts';
import type { PlannedImages } from './btrfs/images.ts';
import type { ListedSnapshot } from './btrfs/replicator.ts';
import type { Snapshot } from './btrfs/snapshots.ts';
import { SnapshotSupport } from './btrfs/support.ts';
import { failureOf, partsOf, StoragePaths } from './storage-paths.ts';
import { copyRequestHandler } from './copy-requests.ts';
import { oneAtATime } from '../../../daemon/base/one-at-a-time.ts';
import { Layout } from './layout.ts';
import { ManagedStorage } from './managed.ts';
import { Mover } from './move.ts';
import type { StoragePorts } from './ports.ts';
import type { Replacement } from './replace-data.ts';
import type { HostParts, KeptData } from './replicator.ts';
import { writeRelay } from './rsync/copy.ts';
import type { MovedFiles, MoveOptions, RunningStorage } from './running-storage.ts';
import { pollIntervalMs, StorageStatus } from './storage-status.ts';
import type { VerifyOptions, VerifyOutcome } from './verify/verifier.ts';
import {
  storageDriver,
  type BackingDiskState,
  type Eligibility,
  defaultPoolDirectory,
} from '../../storage-api.ts';
import { storageTopic } from '../../../crdt/facts/storage-fact.ts';
import type { StorageFactRow } from '../../../crdt/facts/storage-fact.ts';
import { rsyncFault } from './programs.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';
import { Pipes } from './btrfs/pipes.ts';
import { Streams } from './btrfs/streams.ts';
import { Flushes } from './btrfs/flushes.ts';
import { Rounds } from './rounds.ts';
import { makeForkData, type ForkData, type ForkDataRequest } from './fork-data.ts';

/**
 * How long a reconcile waits for one storage. A longer operation, such as copying files into a btrfs subvolume,
 * continues in the background.
 */
const reconcileWaitMs = 3_000;
/** After this host acquires a storage's lease, how long it waits for that storage to appear in the desired state. */
const expectedWaitMs = 30_000;
const expectedPollMs = 50;
/** The longest time that container updates wait for a pre-update snapshot. */
const updateWaitMs = 15_000;
/** Changes within this time are published together. */
const publishDelayMs = 30;

export function storagePlugin(ports: StoragePorts): Plugin<RunningStorage> {
  return {
    name: storageDriver,
    start: async (context) => {
      const relay = await writeRelay(join(context.stateDir, 'bin'));
      const reserved = [...ports.reserved, defaultPoolDirectory];
      const paths = new StoragePaths(context, { ...ports, reserved });
      const pipeDirectory = join(context.stateDir, 'pipes');
      await rm(pipeDirectory, { recursive: true, force: true });
      await mkdir(pipeDirectory, { mode: 0o700 });
      const pipes = new Pipes(pipeDirectory);
      const support = new SnapshotSupport(context, ports.mountProblem);
      await support.start();
      const changes = new Changes(() => context.clock.monotonicMs());
      const flushes = new Flushes(context.timers);
      const streams = new Streams(ports, context.timers);
      const hostProblem = (): string | null => support.problem;
      const parts = { context, ports, relay, pipes, streams, flushes, changes, hostProblem };
      return new Storage(parts, paths, support);
    },
  };
}

class Storage implements RunningStorage {
  readonly #context: PluginContext;
  readonly #ports: StoragePorts;
  readonly #parts: HostParts;
  readonly #support: SnapshotSupport;
  readonly #paths: StoragePaths;
  #rsyncFault: ItemFailure | null = null;
  readonly #rounds: Rounds;
  readonly #managed = new Map<string, ManagedStorage>();
  #desired: ReadonlyMap<string, DesiredStorage> = new Map();
  /** The storage that the last reconcile failed to open, with the reason. */
  #unopened: ReadonlyMap<string, string> = new Map();
  /** The status of each storage whose primary is this host but whose directory is missing, by storage ID. */
  #lost: ReadonlyMap<string, StorageFactRow> = new Map();
  /** Resolves when the current or first reconcile finishes. Until then, this host's storage is unknown. */
  #reconciled = Promise.withResolvers<void>();
  readonly #firstReconcile = this.#reconciled.promise;
  #isReconciling = true;
  /** The wall-clock time at which each storage's services stopped, until it is used again. */
  readonly #endedMs = new Map<string, number>();
  /** Serializes operations, so that paths are not released while they are being opened. */
  readonly #serialized = oneAtATime();
  /** The desired state of the last reconcile. */
  #view: DesiredView | null = null;
  readonly #mover: Mover;
  #isPublishDue = false;
  #published = '';
  /** The paths whose replicas another host also had when this host was about to leave the cluster. */
  #spare: ReadonlySet<string> | null = null;

  constructor(options: HostParts, paths: StoragePaths, support: SnapshotSupport) {
    this.#context = options.context;
    this.#ports = options.ports;
    this.#parts = options;
    this.#paths = paths;
    this.#support = support;
    this.#mover = new Mover(paths.registry, options.context);
    this.#rounds = new Rounds(options, paths, {
      managed: this.#managed,
      desiredOf: (id) => this.#desired.get(id),
      hasRsync: () => this.#rsyncFault === null,
      publish: () => this.#publish(),
      publishSoon: () => this.#publishSoon(),
    });
    this.#begin();
  }

  #begin(): void {
    void this.#serialized(() => this.#scanLeftovers());
    const { timers } = this.#context;
    const serve = copyRequestHandler(timers, (id) => {
      const desired = this.#desired.get(id);
      const managed = this.#managed.get(id);
      return desired === undefined || managed === undefined ? null : { desired, managed };
    });
    this.#ports.serve(async (from, stream) => {
      // Just after a restart, a refusal would abort a handover, although the storage only has to be opened.
      await this.#firstReconcile;
      await serve(from, stream);
    });
    this.#rounds.start();
    timers.loop(pollIntervalMs, () => this.#checkPaths());
  }

  async reconcile(view: DesiredView): Promise<ReconcileOutcome> {
    if (!this.#isReconciling) this.#reconciled = Promise.withResolvers();
    this.#isReconciling = true;
    const outcome = await this.#serialized(() => this.#reconcile(view)).finally(() => {
      this.#isReconciling = false;
      this.#reconciled.resolve();
    });
    // Clean up after the reconcile has resolved, so that starting services do not wait for a large deletion.
    await this.#paths.clear(view.storageElsewhere);
    return outcome;
  }

  async #reconcile(view: DesiredView): Promise<ReconcileOutcome> {
    this.#view = view;
    const changes: string[] = [];
    const failures: ItemFailure[] = [];
    const own = (view.storage ?? []).filter(({ driver }) => driver !== 'iscsi');
    const wanted = new Map(own.map((one) => [one.id as string, one]));
    if ([...wanted.values()].some(({ driver }) => driver === 'sync'))
      this.#rsyncFault = await rsyncFault();
    const former = await this.#stopOthers(wanted);
    await this.#finalizeRemoved();
    const unopened = new Map<string, string>();
    const lost = new Map<string, StorageFactRow>();
    this.#desired = wanted;
    const reconcileOne = async ([id, desired]: [string, DesiredStorage]): Promise<void> => {
      const problem = this.#pathProblem(id);
      if (problem !== null) {
        failures.push(this.#paths.failureOf(desired, problem));
        if (!this.#managed.has(id)) {
          await this.#paths.miss(id);
          const row = await this.#lostRow(desired);
          if (row !== null) lost.set(id, row);
        }
        return;
      }
      try {
        const managed = await this.#manage(desired, former.get(id) ?? null);
        if (await this.#reconcileBriefly(managed, desired, view))
          changes.push(`storage ${desired.name}`);
      } catch (error) {
        failures.push(failureOf(desired, error));
        if (!this.#managed.has(id)) unopened.set(id, reasonOf(error));
      }
    };
    await Promise.all([...wanted].map(reconcileOne));
    await this.#paths.note([...wanted.values()], view);
    this.#unopened = unopened;
    this.#lost = lost;
    if (this.#rsyncFault !== null) failures.push(this.#rsyncFault);
    this.#publish();
    this.#rounds.follow();
    return { changes, failures };
  }

  async #reconcileBriefly(
    managed: ManagedStorage,
    desired: DesiredStorage,
    view: DesiredView,
  ): Promise<boolean> {
    const done = managed.reconcile(desired, partsOf(desired, view.instances));
    const hasChanged = await this.#context.timers.within(reconcileWaitMs, done, () => null);
    if (hasChanged !== null) return hasChanged;
    done.then(
      () => this.#publish(),
      (error: unknown) => this.#context.requestReconcile(reasonOf(error)),
    );
    return false;
  }

  /**
   * Builds the status of a storage whose directory was already missing when the daemon started, so that other hosts
   * still learn of the loss. Null if this host was not its primary, or if the whole disk is missing. Never rejects,
   * because a read error is already reported by the check of the path.
   */
  async #lostRow(desired: DesiredStorage): Promise<StorageFactRow | null> {
    const path = this.#paths.pathOf(desired.id) ?? desired.path;
    try {
      if (desired.driver !== 'sync') return null;
      const state = await Layout.find(path, desired.id);
      if (state?.role !== 'active' || !(await new Layout(path, desired.id).hasLostPath()))
        return null;
      const status = new StorageStatus({ self: this.#context.self.hostId, desired, state });
      status.isLost = true;
      // Nothing can be written to a missing directory, so report the last scan for changes as current.
      status.lookedMs = 0;
      return status.row(0);
    } catch (error) {
      this.#context.log.warn('storage.lost-unread', {
        storage: desired.name,
        reason: reasonOf(error),
      });
      return null;
    }
  }

  async #scanLeftovers(): Promise<void> {
    await this.#paths.scanLeftovers().catch((error: unknown) => {
      this.#context.log.warn('storage.paths-not-checked', { reason: reasonOf(error) });
    });
  }

  /** Checks all paths, then stops managing storage that is no longer desired or has moved. */
  async #stopOthers(
    wanted: ReadonlyMap<string, DesiredStorage>,
  ): Promise<ReadonlyMap<string, ManagedStorage>> {
    const former = new Map<string, ManagedStorage>();
    // Notice deleted files before their storage is recreated, and report kept files before their storage is dropped.
    const isSame =
      wanted.size === this.#managed.size &&
      [...wanted].every(([id, { path }]) => this.#managed.get(id)?.desired.path === path);
    if (!isSame) await this.#scanLeftovers();
    await this.#paths.look([...wanted.values()]);
    if (!isSame) await this.#scanLeftovers();
    for (const [id, managed] of this.#managed) {
      const desired = wanted.get(id);
      if (desired !== undefined && managed.isOf(desired, this.#paths.pathOf(id))) continue;
      await managed.stop();
      this.#managed.delete(id);
      await this.#rounds.pruner.done;
      former.set(id, managed);
    }
    return former;
  }

  /**
   * Assigns a version number to the last writes of each removed storage, once its last service has stopped. A new
   * storage at the same path starts from that version.
   */
  async #finalizeRemoved(): Promise<void> {
    for (const [id, endedMs] of this.#endedMs) {
      if (this.#managed.has(id)) continue;
      this.#endedMs.delete(id);
      try {
        const place = this.#paths.registry.former.find((one) => one.id === id);
        if (place !== undefined) await new Layout(place.path, id).rest(endedMs);
      } catch (error) {
        // This failure loses no data. If the storage is recreated later, other hosts just keep their old replicas in
        // quarantine instead of deleting them.
        this.#context.log.warn('storage.last-uncounted', { storage: id, reason: reasonOf(error) });
      }
    }
  }

  ended(id: ObjectId, isFlushed = false): void {
    if (isFlushed) this.#managed.get(id)?.markReleased();
    this.#publishSoon();
    this.#endedMs.set(id, this.#context.clock.wallMs());
    this.#context.requestReconcile("a storage's services have stopped");
  }

  async activate(id: ObjectId, epoch: number): Promise<void> {
    this.#endedMs.delete(id);
    try {
      await (await this.#expected(id)).activate(epoch);
    } catch (error) {
      // Ignore the error if this host was already the primary, so that a daemon restart never stops services that are
      // running on the storage.
      const path = this.#paths.pathOf(id);
      if (path === undefined || !(await Layout.isActive(path, id, epoch))) throw error;
      this.#context.log.warn('storage.active-unready', { storage: id, reason: reasonOf(error) });
    }
    this.#publish();
  }

  async startingEmpty<T>(id: ObjectId, takeOver: () => Promise<T>): Promise<T> {
    const managed = await this.#expected(id);
    managed.startsEmpty = true;
    return await takeOver().finally(() => (managed.startsEmpty = false));
  }

  async settle(id: ObjectId, holder: HostId): Promise<Eligibility> {
    const managed = await this.#ready(id).catch((error: unknown) => reasonOf(error));
    if (typeof managed === 'string') return { isFit: false, why: managed };
    const fitness = (await managed?.settle(holder)) ?? { isFit: true, why: '' };
    this.#publish();
    return fitness;
  }

  lacksCurrentStandby(id: ObjectId): boolean {
    return this.#managed.get(id)?.lacksCurrentStandby === true;
  }

  async flush(id: ObjectId): Promise<readonly HostId[]> {
    // Files at an unusable path are not the storage's data, so there is nothing to replicate.
    if (this.#pathProblem(id) !== null) return [];
    return (await (await this.#ready(id))?.flush()) ?? [];
  }

  /**
   * Waits until the storage is open, because a service started earlier would run on an empty directory. Returns
   * undefined if this host does not have the storage, and rejects if it cannot be opened.
   */
  async #ready(id: string): Promise<ManagedStorage | undefined> {
    if (!this.#managed.has(id) && this.#isReconciling) await this.#reconciled.promise;
    const problem = this.problemOf(id);
    if (problem !== null) throw new Error(problem);
    return this.#managed.get(id);
  }

  /** Waits for a storage to appear, because its lease can arrive before the desired state. Rejects on a timeout. */
  async #expected(id: string): Promise<ManagedStorage> {
    const { clock, timers } = this.#context;
    const untilMs = clock.monotonicMs() + expectedWaitMs;
    for (;;) {
      const managed = await this.#ready(id);
      if (managed !== undefined) return managed;
      if (timers.stopped.aborted || clock.monotonicMs() > untilMs)
        throw new Error('this host has not opened the storage yet');
      await timers.pause(expectedPollMs);
    }
  }

  problemOf(id: string): string | null {
    return this.#pathProblem(id) ?? this.#unopened.get(id) ?? null;
  }

  fitness(id: ObjectId): Eligibility {
    const problem = this.problemOf(id);
    if (problem !== null) return { isFit: false, why: problem };
    const managed = this.#managed.get(id);
    if (managed === undefined) return { isFit: true, why: '' };
    const isSync = this.#desired.get(id)?.driver === 'sync' && managed.method === 'rsync';
    const fitness = managed.fitness();
    return isSync && fitness.isFit && this.#rsyncFault !== null
      ? { isFit: false, why: this.#rsyncFault.message }
      : fitness;
  }

  facts(): StorageFact {
    const storage = [...this.#managed].map(([id, managed]) => ({
      ...managed.row(),
      ...this.#paths.rowOf(id),
    }));
    storage.push(...this.#lost.values());
    const { asides, leftovers } = this.#paths;
    return {
      v: 1,
      storage,
      ...(this.#support.problem === null ? {} : { snapshotProblem: this.#support.problem }),
      ...(asides.length === 0 ? {} : { asides }),
      ...leftovers,
    };
  }

  diskStates(): Readonly<Record<string, BackingDiskState>> {
    return this.#paths.all();
  }

  async stop(): Promise<void> {
    this.#reconciled.resolve();
    await Promise.all([...this.#managed.values()].map((managed) => managed.stop()));
    await this.#rounds.pruner.done;
  }

  async accept(id: ObjectId): Promise<boolean> {
    const isAccepted = await this.#paths.accept(id);
    if (isAccepted)
      this.#context.requestReconcile('an operator accepted the disk that a storage is now on');
    return isAccepted;
  }

  async restoreAside(id: string, name: string): Promise<void> {
    await (await this.#mustHave(id)).restore(name);
    await this.#paths.scanQuarantine();
    this.#publish();
  }

  async beforeUpdate(
    { instances }: DesiredView,
    plannedFor: (storage: string) => PlannedImages,
  ): Promise<void> {
    const withSnapshots = [...this.#managed].filter(([, one]) => one.snapshots !== undefined);
    const snapshots = withSnapshots.map(([storage, managed]) =>
      managed.beforeUpdate(instances, plannedFor(managed.desired.name)).catch((error: unknown) => {
        this.#context.log.warn('storage.no-snapshot-before-update', {
          storage,
          reason: reasonOf(error),
        });
      }),
    );
    await this.#context.timers.within(updateWaitMs, Promise.all(snapshots), () => null);
    this.#publishSoon();
  }

  snapshots(id: ObjectId): readonly ListedSnapshot[] {
    return this.#managed.get(id)?.snapshots?.list() ?? [];
  }

  async takeSnapshot(id: ObjectId, label: string): Promise<Snapshot> {
    const managed = await this.#mustHave(id);
    return await managed.withSnapshots('primary', (snapshots) => snapshots.take('manual', label));
  }

  async removeSnapshot(id: ObjectId, name: string): Promise<boolean> {
    const managed = await this.#mustHave(id);
    return await managed.withSnapshots('anywhere', (snapshots) => snapshots.remove(name));
  }

  async rollBack(id: ObjectId, name: string): Promise<Snapshot> {
    const managed = await this.#mustHave(id);
    return await this.#ports.whileStopped(id, () =>
      managed.withSnapshots('primary', (snapshots) => snapshots.rollBack(name)),
    );
  }

  async convert(id: ObjectId, to: ReplicationMethod): Promise<void> {
    await this.#support.check();
    await (await this.#mustHave(id)).convert(to);
    await this.#paths.scanQuarantine();
    this.#publish();
  }

  async move(id: ObjectId, to: string, options: MoveOptions): Promise<MovedFiles> {
    const managed = await this.#mustHave(id);
    const isLeased = managed.desired.epoch !== null;
    return await this.#mover.move(await this.#paths.planMove(managed.desired, to), options, {
      whileStopped: (work) => (isLeased ? this.#ports.whileStopped(id, work) : work()),
      whileClosed: (work) => this.#serialized(() => this.#whileClosed(managed, work)),
    });
  }

  /** Closes a storage, runs `work`, and opens it again at the directory that its path then leads to. */
  async #whileClosed<T>(managed: ManagedStorage, work: () => Promise<T>): Promise<T> {
    const { id } = managed.desired;
    if (this.#managed.get(id) !== managed || managed.snapshots !== undefined)
      throw new Error('the storage was changed in the meantime');
    this.#managed.delete(id);
    try {
      await managed.stop();
      return await work();
    } finally {
      if (this.#view !== null) await this.#reconcile(this.#view);
      await this.#paths.scanQuarantine();
      this.#context.requestReconcile("a storage's files were moved");
    }
  }

  async verify(id: ObjectId, options: VerifyOptions): Promise<VerifyOutcome> {
    return await (await this.#mustHave(id)).verifier.verify(options);
  }

  async withView<T>(id: ObjectId, work: (view: StorageView) => Promise<T>): Promise<T> {
    return await (await this.#mustHave(id)).withView(work);
  }

  async fork(id: ObjectId, request: ForkDataRequest): Promise<ForkData> {
    const nowMs = Math.round(this.#context.clock.wallMs());
    return await makeForkData(await this.#mustHave(id), request, nowMs);
  }

  async replaceData(id: ObjectId, replacement: Replacement): Promise<KeptData> {
    const kept = await (await this.#expected(id)).replaceData(replacement);
    await this.#paths.scanQuarantine();
    this.#publish();
    return kept;
  }

  async replaceDirectories(id: ObjectId, work: () => Promise<void>): Promise<void> {
    // An iSCSI volume is not managed here.
    await ((await this.#ready(id))?.replaceDirectories(work) ?? work());
  }

  async #mustHave(id: string): Promise<ManagedStorage> {
    const managed = await this.#ready(id);
    if (managed === undefined) throw new Error('the storage does not exist on this host');
    return managed;
  }

  async removeAside(path: string, name: string): Promise<boolean> {
    const isRemoved = await this.#paths.registry.removeAside(path, name);
    await this.#paths.scanQuarantine();
    this.#publish();
    return isRemoved;
  }

  async prepareToLeave(): Promise<void> {
    this.#spare = await this.#paths.sparePaths();
  }

  /** Deletes the replicas whose data other hosts have. A primary's data stays at its path. */
  async purge(): Promise<void> {
    const spare = this.#spare ?? (await this.#paths.sparePaths());
    await this.stop();
    await this.#paths.registry.purge(spare);
    this.#managed.clear();
  }

  #pathProblem(id: string): string | null {
    const desired = this.#desired.get(id);
    return desired === undefined ? null : this.#paths.problemOf(desired);
  }

  async #manage(desired: DesiredStorage, former: ManagedStorage | null): Promise<ManagedStorage> {
    const known = this.#managed.get(desired.id);
    if (known !== undefined) return known;
    const path = this.#paths.pathOf(desired.id) ?? desired.path;
    const managed = await ManagedStorage.open({ ...this.#parts, desired, path, former });
    this.#managed.set(desired.id, managed);
    return managed;
  }

  async #checkPaths(): Promise<void> {
    try {
      if (!this.#isReconciling && this.#paths.isLeftoverScanDue())
        await this.#serialized(() => this.#paths.scanLeftovers());
      if (await this.#paths.isRepaired([...this.#desired.values()]))
        this.#context.requestReconcile('a storage path is usable again');
    } catch (error) {
      this.#context.log.warn('storage.paths-not-checked', { reason: reasonOf(error) });
    }
  }

  #publishSoon(): void {
    if (this.#isPublishDue) return;
    this.#isPublishDue = true;
    this.#context.timers.after(publishDelayMs, () => {
      this.#isPublishDue = false;
      this.#publish();
    });
  }

  #publish(): void {
    const fact = this.facts();
    const text = JSON.stringify(fact);
    if (text === this.#published) return;
    this.#published = text;
    this.#context.publish(storageTopic, fact);
  }
}

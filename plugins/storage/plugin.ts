/**
 * The storage plugin: directories that are active on one host at a time. `local` is that directory and no more; `sync`
 * also keeps a copy on the other hosts of the role. Read `managed.ts` first (one storage), then `replicator.ts` (the two
 * replication methods) and `layout.ts` (the files beside a path).
 */
import { mkdir, rm } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import type { ReplicationMethod, StorageFact } from '../../crdt/facts/storage-fact.ts';
import { pluginApiVersion } from '../api.ts';
import type {
  DesiredStorage,
  DesiredView,
  ItemFailure,
  Plugin,
  PluginContext,
  ReconcileOutcome,
} from '../api.ts';
import { Changes } from './btrfs/changes.ts';
import { defaultPoolDirectory } from './btrfs/pool.ts';
import type { ListedSnapshot } from './btrfs/replicator.ts';
import type { Snapshot } from './btrfs/snapshots.ts';
import { SnapshotSupport } from './btrfs/support.ts';
import { CopyRequests } from './copy-requests.ts';
import { CopyTimes } from './copy-times.ts';
import { oneAtATime } from './files.ts';
import { Grounds } from './grounds.ts';
import type { Ground } from './grounds.ts';
import { Known } from './known.ts';
import { Layout } from './layout.ts';
import { lostRow } from './lost.ts';
import { Managed } from './managed.ts';
import type { StoragePorts } from './ports.ts';
import type { HostParts } from './replicator.ts';
import { CopyTool, toolFailure } from './rsync/copy-tool.ts';
import { writeRelay } from './rsync/copy.ts';
import type { RunningStorage } from './running-storage.ts';
import { pollIntervalMs, type Fitness, type StorageRow } from './standing.ts';
import { reasonOf } from '../shared/reason.ts';

const tellEveryMs = 500;
/** Reconciliation waits this long for one storage. A longer job, such as copying files into a pool, continues in the background. */
const reconcileWaitMs = 3_000;
/** An activation waits this long for the plugin to learn of its storage. */
const expectedWaitMs = 30_000;
const expectedPollMs = 50;
/** Containers of all projects wait at most this long for a snapshot before an update. */
const updateWaitMs = 15_000;
/** Changes of several storages within this time are published together. */
const publishDelayMs = 30;

export interface StoragePlugin extends Plugin {
  start(context: PluginContext): Promise<RunningStorage>;
}

export function storagePlugin(ports: StoragePorts): StoragePlugin {
  return {
    name: 'storage',
    apiVersion: pluginApiVersion,
    provides: ['storage/1'],
    requires: [],
    parseConfig: () => undefined,
    start: async (context) => {
      const relay = await writeRelay(join(context.stateDir, 'bin'));
      const file = join(context.stateDir, 'places.json');
      const reserved = [...ports.reserved, defaultPoolDirectory];
      const grounds = await Grounds.open({ file, context, ports: { ...ports, reserved } });
      const pipes = join(context.stateDir, 'pipes');
      await rm(pipes, { recursive: true, force: true });
      await mkdir(pipes, { mode: 0o700 });
      const support = await SnapshotSupport.start(context, ports.mountProblem);
      const changes = new Changes(() => context.clock.monotonicMs());
      const parts = { context, ports, relay, pipes, changes, hostProblem: () => support.problem };
      const running = new Storage(parts, grounds, support);
      running.begin();
      return running;
    },
  };
}

class Storage implements RunningStorage {
  readonly #context: PluginContext;
  readonly #ports: StoragePorts;
  readonly #parts: HostParts;
  readonly #support: SnapshotSupport;
  readonly #grounds: Grounds;
  readonly #tool: CopyTool;
  readonly #copyTimes: CopyTimes;
  readonly #managed = new Map<string, Managed>();
  readonly #desired = new Map<string, DesiredStorage>();
  /** Storage that the last reconcile could not even open, and why. */
  #unopened: ReadonlyMap<string, string> = new Map();
  /** Originals among what could not be opened, whose directories are gone; by storage. */
  #lost: ReadonlyMap<string, StorageRow> = new Map();
  /** The reconcile in hand, or the first one to come: until then it is not known what is here. */
  #reconciled = Promise.withResolvers<void>();
  #isReconciling = true;
  /** When what used a storage here ended, on the wall clock; until it is used again. */
  readonly #endedMs = new Map<string, number>();
  /** Storage whose poll is in progress. Each polls independently, so that a slow one delays no other. */
  readonly #polling = new Set<string>();
  /** Paths are not released while they are being opened. */
  readonly #inTurn = oneAtATime();
  #isPublishDue = false;
  #timer: NodeJS.Timeout | null = null;
  #teller: NodeJS.Timeout | null = null;
  #published = '';
  /** Storage of which another host had what the copy here is of, when this host was about to leave. */
  #spare: ReadonlySet<string> | null = null;

  constructor(options: HostParts, grounds: Grounds, support: SnapshotSupport) {
    this.#context = options.context;
    this.#ports = options.ports;
    this.#parts = options;
    this.#grounds = grounds;
    this.#support = support;
    const { clock, log } = options.context;
    this.#tool = new CopyTool(log);
    this.#copyTimes = new CopyTimes({
      clock,
      ports: options.ports,
      tool: this.#tool,
      onNews: () => this.#publishSoon(),
    });
  }

  begin(): void {
    const requests = new CopyRequests((id) => {
      const [desired, managed] = [this.#desired.get(id), this.#managed.get(id)];
      return desired === undefined || managed === undefined ? null : { desired, managed };
    });
    this.#ports.serve((from, stream) => requests.serve(from, stream));
    this.#timer = setTimeout(() => void this.#round(), pollIntervalMs);
    // Also while a look takes its time: others must hear that it does.
    this.#teller = setInterval(() => {
      this.#publish();
      for (const [id, managed] of this.#managed) this.#follow(id, managed);
    }, tellEveryMs);
  }

  async reconcile(view: DesiredView): Promise<ReconcileOutcome> {
    if (!this.#isReconciling) this.#reconciled = Promise.withResolvers();
    this.#isReconciling = true;
    const outcome = await this.#inTurn(() => this.#reconcile(view)).finally(() => {
      this.#isReconciling = false;
      this.#reconciled.resolve();
    });
    // However much there is to delete, what is started meanwhile does not wait for it.
    await this.#grounds.clear();
    return outcome;
  }

  async #reconcile(view: DesiredView): Promise<ReconcileOutcome> {
    const changes: string[] = [];
    const failures: ItemFailure[] = [];
    const wanted = new Map((view.storage ?? []).map((one) => [one.id as string, one]));
    if ([...wanted.values()].some(({ driver }) => driver === 'sync')) await this.#tool.look();
    const former = await this.#stopOthers(wanted);
    await this.#restOthers();
    const unopened = new Map<string, string>();
    const lost = new Map<string, StorageRow>();
    this.#desired.clear();
    for (const [id, desired] of wanted) this.#desired.set(id, desired);
    const reconcileOne = async ([id, desired]: [string, DesiredStorage]): Promise<void> => {
      const problem = this.#pathProblem(id);
      if (problem !== null) {
        failures.push({ ...failureOf(desired, new Error(problem)), isTransient: false });
        if (!this.#managed.has(id)) {
          await this.#grounds.miss(id);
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
    await this.#grounds.note([...wanted.values()], view);
    this.#unopened = unopened;
    this.#lost = lost;
    if (this.#tool.fault !== null) failures.push(toolFailure(this.#tool.fault));
    this.#publish();
    return { changes, failures };
  }

  async #reconcileBriefly(
    managed: Managed,
    desired: DesiredStorage,
    view: DesiredView,
  ): Promise<boolean> {
    const done = managed.reconcile(desired, partsOf(desired, view.instances));
    const isLate = await Promise.race([
      done.then(() => false),
      delay(reconcileWaitMs, true, { ref: false }),
    ]);
    if (!isLate) return await done;
    done.then(
      () => this.#publish(),
      (error: unknown) => this.#context.requestReconcile(reasonOf(error)),
    );
    return false;
  }

  /** Never rejects: what cannot be read is said by the failure of its path. */
  async #lostRow(desired: DesiredStorage): Promise<StorageRow | null> {
    const path = this.#grounds.pathOf(desired.id) ?? desired.path;
    try {
      return await lostRow(desired, path, this.#context.self.hostId);
    } catch (error) {
      this.#context.log.warn('storage.lost-unread', {
        storage: desired.name,
        reason: reasonOf(error),
      });
      return null;
    }
  }

  /** Ends what is wanted no more, or elsewhere, once it is known where everything lies. */
  async #stopOthers(
    wanted: ReadonlyMap<string, DesiredStorage>,
  ): Promise<ReadonlyMap<string, Managed>> {
    const former = new Map<string, Managed>();
    await this.#grounds.look([...wanted.values()], (place) => this.#isElsewhere(place));
    for (const [id, managed] of this.#managed) {
      const desired = wanted.get(id);
      if (desired !== undefined && managed.isOf(desired, this.#grounds.pathOf(id))) continue;
      await managed.stop();
      this.#managed.delete(id);
      former.set(id, managed);
    }
    return former;
  }

  /** Counts storage that was taken away from here once more when its last program has ended: storage that is made there again begins with it. */
  async #restOthers(): Promise<void> {
    for (const [id, endedMs] of this.#endedMs) {
      if (this.#managed.has(id)) continue;
      this.#endedMs.delete(id);
      try {
        await this.#grounds.rest(id, endedMs);
      } catch (error) {
        // Copies of it are kept then, should it be made again.
        this.#context.log.warn('storage.last-uncounted', { storage: id, reason: reasonOf(error) });
      }
    }
  }

  ended(id: ObjectId): void {
    this.#endedMs.set(id, this.#context.clock.wallMs());
    this.#context.requestReconcile('what used a storage has ended');
  }

  async activate(id: ObjectId, epoch: number): Promise<void> {
    this.#endedMs.delete(id);
    try {
      await (await this.#expected(id)).activate(epoch);
    } catch (error) {
      // Programs that run on the storage already are not ended because the daemon was started anew, whatever is wrong by now.
      if (!(await this.#isActive(id, epoch))) throw error;
      this.#context.log.warn('storage.active-unready', { storage: id, reason: reasonOf(error) });
    }
    this.#publish();
  }

  async #isActive(id: string, epoch: number): Promise<boolean> {
    const path = this.#grounds.pathOf(id);
    return path !== undefined && (await Layout.isActive(path, id, epoch));
  }

  async settle(id: ObjectId, holder: HostId): Promise<Fitness> {
    const managed = await this.#ready(id).catch((error: unknown) => reasonOf(error));
    if (typeof managed === 'string') return { isFit: false, why: managed };
    const fitness = (await managed?.settle(holder)) ?? { isFit: true, why: '' };
    this.#publish();
    return fitness;
  }

  /**
   * Waits until the storage was opened: a program that is started before that would run on an empty stand-in. Undefined: not of
   * this host. Rejects with why it cannot be opened.
   */
  async #ready(id: string): Promise<Managed | undefined> {
    if (!this.#managed.has(id) && this.#isReconciling) await this.#reconciled.promise;
    const problem = this.#pathProblem(id) ?? this.#unopened.get(id) ?? null;
    if (problem !== null) throw new Error(problem);
    return this.#managed.get(id);
  }

  /** A lease can arrive before the view that has its storage. Rejects if the storage does not turn up. */
  async #expected(id: string): Promise<Managed> {
    const untilMs = this.#context.clock.monotonicMs() + expectedWaitMs;
    for (;;) {
      const managed = await this.#ready(id);
      if (managed !== undefined) return managed;
      if (this.#timer === null || this.#context.clock.monotonicMs() > untilMs)
        throw new Error('this host has not opened the storage yet');
      await delay(expectedPollMs);
    }
  }

  problemOf(id: ObjectId): string | null {
    return this.#pathProblem(id) ?? this.#unopened.get(id) ?? null;
  }

  fitness(id: ObjectId): Fitness {
    const problem = this.problemOf(id);
    if (problem !== null) return { isFit: false, why: problem };
    const managed = this.#managed.get(id);
    if (managed === undefined) return { isFit: true, why: '' };
    const isSync = this.#desired.get(id)?.driver === 'sync' && managed.method === 'rsync';
    const fitness = managed.fitness();
    return isSync && fitness.isFit && this.#tool.fault !== null
      ? { isFit: false, why: this.#tool.fault }
      : fitness;
  }

  facts(): StorageFact {
    const storage = [...this.#managed].map(([id, managed]) => ({
      ...managed.row(),
      ...this.#grounds.rowOf(id),
    }));
    storage.push(...this.#lost.values());
    const asides = this.#grounds.asides();
    const left = this.#grounds.left();
    return {
      v: 1,
      storage,
      ...(this.#support.problem === null ? {} : { snapshotProblem: this.#support.problem }),
      ...(asides.length === 0 ? {} : { asides }),
      ...(left.length === 0 ? {} : { left }),
    };
  }

  groundOf(id: ObjectId): Ground {
    return this.#grounds.all()[id] ?? 'unknown';
  }

  grounds(): Readonly<Record<string, Ground>> {
    return this.#grounds.all();
  }

  async stop(): Promise<void> {
    if (this.#timer !== null) clearTimeout(this.#timer);
    if (this.#teller !== null) clearInterval(this.#teller);
    this.#timer = this.#teller = null;
    this.#support.stop();
    this.#reconciled.resolve();
    await Promise.all([...this.#managed.values()].map((managed) => managed.stop()));
  }

  async accept(id: ObjectId): Promise<boolean> {
    const isAccepted = await this.#grounds.accept(id);
    if (isAccepted) this.#context.requestReconcile('somebody says that a disk is right');
    return isAccepted;
  }

  async restoreAside(id: string, name: string): Promise<void> {
    await (await this.#mustHave(id)).restore(name);
    await this.#grounds.lookForAsides();
    this.#publish();
  }

  async beforeUpdate({ instances }: DesiredView): Promise<void> {
    const snapshots = [...this.#managed].map(([storage, managed]) =>
      managed.beforeUpdate(instances).catch((error: unknown) => {
        this.#context.log.warn('storage.no-snapshot-before-update', {
          storage,
          reason: reasonOf(error),
        });
      }),
    );
    await Promise.race([Promise.all(snapshots), delay(updateWaitMs, null, { ref: false })]);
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
    await this.#grounds.lookForAsides();
    this.#publish();
  }

  async #mustHave(id: string): Promise<Managed> {
    const managed = await this.#ready(id);
    if (managed === undefined) throw new Error('this host has no such storage');
    return managed;
  }

  async removeAside(path: string, name: string): Promise<boolean> {
    const isRemoved = await this.#grounds.removeAside(path, name);
    this.#publish();
    return isRemoved;
  }

  async prepareToLeave(): Promise<void> {
    const spare = new Set<string>();
    for (const place of this.#grounds.inUse)
      if (await this.#isElsewhere(place)) spare.add(place.id);
    this.#spare = spare;
  }

  /** Copies that others have go; what was active here stays under its path. */
  async purge(): Promise<void> {
    if (this.#spare === null) await this.prepareToLeave();
    await this.stop();
    await this.#grounds.purge((id) => this.#spare?.has(id) === true);
    this.#managed.clear();
  }

  /** Has a host that was there a moment ago all that the copy here is of? */
  async #isElsewhere({ path, id }: { path: string; id: string }): Promise<boolean> {
    const managed = this.#managed.get(id);
    if (managed !== undefined) return managed.isElsewhere();
    const state = await Layout.find(path, id);
    if (state === null) return false;
    const known = new Known(state);
    const nowMs = this.#context.clock.monotonicMs();
    known.learn(id, this.#ports.facts(), nowMs);
    return known.isElsewhere(state, nowMs);
  }

  #pathProblem(id: string): string | null {
    const desired = this.#desired.get(id);
    return desired === undefined ? null : this.#grounds.problemOf(desired);
  }

  async #manage(desired: DesiredStorage, former: Managed | null): Promise<Managed> {
    const known = this.#managed.get(desired.id);
    if (known !== undefined) return known;
    const managed = await Managed.open({
      ...this.#parts,
      desired,
      path: this.#grounds.pathOf(desired.id) ?? desired.path,
      former,
    });
    this.#managed.set(desired.id, managed);
    return managed;
  }

  /** Starts a poll of every storage, and checks the paths. */
  async #round(): Promise<void> {
    const startedMs = this.#context.clock.monotonicMs();
    for (const [id, managed] of this.#managed) void this.#poll(id, managed);
    try {
      if (!this.#isReconciling) await this.#inTurn(() => this.#grounds.lookForLeft());
      if (await this.#grounds.isMended([...this.#desired.values()]))
        this.#context.requestReconcile('a path can be used again');
    } catch (error) {
      this.#context.log.warn('storage.paths-not-checked', { reason: reasonOf(error) });
    }
    if (this.#timer === null) return;
    const tookMs = this.#context.clock.monotonicMs() - startedMs;
    this.#timer = setTimeout(() => void this.#round(), Math.max(0, pollIntervalMs - tookMs));
  }

  async #poll(id: string, managed: Managed): Promise<void> {
    if (this.#polling.has(id)) return;
    this.#polling.add(id);
    try {
      // Files that are there now are not those that lay there.
      if (this.#pathProblem(id) !== null) await managed.lookForLoss();
      else {
        await managed.look();
        await this.#grounds.lookAt(id, managed.hasCopy);
      }
    } catch (error) {
      this.#context.log.warn('storage.look-failed', { storage: id, reason: String(error) });
    }
    this.#polling.delete(id);
    this.#publishSoon();
  }

  #publishSoon(): void {
    if (this.#isPublishDue) return;
    this.#isPublishDue = true;
    setTimeout(() => {
      this.#isPublishDue = false;
      if (this.#timer !== null) this.#publish();
    }, publishDelayMs).unref();
  }

  #follow(id: string, managed: Managed): void {
    if (this.#pathProblem(id) !== null) return;
    this.#copyTimes.follow(id, managed, this.#desired.get(id)?.active?.host);
  }

  #publish(): void {
    const fact = this.facts();
    const text = JSON.stringify(fact);
    if (text === this.#published) return;
    this.#published = text;
    this.#context.publish(fact);
  }
}

/** Places in a storage that containers mount. */
function partsOf(
  { path }: Pick<DesiredStorage, 'path'>,
  instances: DesiredView['instances'],
): readonly string[] {
  const mounts = instances.flatMap((one) => one.mounts ?? []);
  return mounts.flatMap(({ source, part }) =>
    part?.storage === path && source !== path ? [relative(path, source)] : [],
  );
}

function failureOf(desired: DesiredStorage, error: unknown): ItemFailure {
  const reason = reasonOf(error);
  return {
    item: `storage ${desired.name}`,
    code: 'STORAGE_FAILED',
    message: reason,
    details: { storage: desired.name, reason },
    isTransient: true,
  };
}

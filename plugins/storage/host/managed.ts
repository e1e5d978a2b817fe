/**
 * Manages one storage on this host, as primary or standby, including changes of role and replication method. One
 * operation runs at a time. Decisions are based on `state`, which is written to disk before any files change.
 */
import { lstat, mkdir, rm } from 'node:fs/promises';
import type { HostId } from '../../../crdt/ids.ts';
import type {
  Failover,
  ReplicationMethod,
  StorageFactRow,
  StorageVersion,
} from '../../../crdt/facts/storage-fact.ts';
import { replicatedName } from '../../../crdt/storage-path.ts';
import type { DesiredInstance, DesiredStorage, PluginContext } from '../../api.ts';
import { withView, type StorageView } from './backup-view.ts';
import { ImageRecord, hasUpdateSnapshot, type PlannedImages } from './btrfs/images.ts';
import { SnapshotReplicator } from './btrfs/replicator.ts';
import { Subvolumes } from './btrfs/subvolumes.ts';
import { CopyError, notActive } from './copy-error.ts';
import { oneAtATime } from '../../../daemon/base/one-at-a-time.ts';
import { findQuarantinedCopy, lookAtQuarantine, promoteWith } from './forced-start.ts';
import { StandbyDisk } from './disk-space.ts';
import { Layout } from './layout.ts';
import { Methods, openSubvolumes } from './methods.ts';
import { dropConverted, dropInherited } from './redundant-replicas.ts';
import { replaceData, swapDirectory, type Replacement } from './replace-data.ts';
import type {
  PullKind,
  HostParts,
  IncomingRequest,
  KeptData,
  Replicator,
  StorageParts,
} from './replicator.ts';
import { epochElsewhere, StorageStatus, type Active } from './storage-status.ts';
import { freshState, withKnownVersion, type StorageState } from './state.ts';
import type { Eligibility } from '../../storage-api.ts';
import { lacksCurrentStandby, waitForReplicas } from './wait-for-replicas.ts';
import { Verifier } from './verify/verifier.ts';
import { lostCode } from './directory-identity.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

export interface ManagedOptions extends HostParts {
  readonly desired: DesiredStorage;
  /** The storage's path, with symbolic links resolved. */
  readonly path: string;
  /** The stopped manager of the same storage under its previous path or driver, if any. */
  readonly former: ManagedStorage | null;
}

export class ManagedStorage {
  readonly verifier: Verifier;
  /** True while an operator is forcing a takeover with empty storage. */
  startsEmpty = false;
  readonly #context: PluginContext;
  readonly #parts: StorageParts;
  readonly #layout: Layout;
  readonly #status: StorageStatus;
  readonly #methods: Methods;
  readonly #images: ImageRecord;
  readonly #disk = new StandbyDisk();
  readonly #alone = oneAtATime();
  readonly #stop = new AbortController();
  /** The paths within the storage that containers mount. */
  #mounted: readonly string[] = [];
  /** The lease epoch of the last primary that this host was told to replicate from. */
  #followedEpoch = 0;
  /** The version that the previous primary sent after it had stopped its services. */
  #settled: StorageVersion | null = null;
  #copying: AbortController | null = null;
  /** Set while a backup reads the storage. */
  #viewing: AbortController | null = null;
  #isReplacing = false;
  #hadSnapshots = false;
  /** True until it has been checked whether an old replica from before a change of replication method can be deleted. */
  #mayHaveConverted = true;
  /** True if the primary's last response said that its directory is missing. */
  #isSourceLost = false;

  private constructor(options: ManagedOptions, layout: Layout, state: StorageState) {
    const { context, desired } = options;
    this.#context = context;
    this.#layout = layout;
    this.#status = new StorageStatus({ self: context.self.hostId, desired, state });
    const own = { status: this.#status, alone: this.#alone, stopped: this.#stop.signal };
    this.#parts = { ...options, ...own, layout };
    this.#images = new ImageRecord(layout.path);
    this.#methods = new Methods(this.#parts);
    this.verifier = new Verifier(this.#parts, () => this.#replicator);
  }

  static async open(options: ManagedOptions): Promise<ManagedStorage> {
    const { path, desired, context } = options;
    const { id, driver } = desired;
    const layout = new Layout(path, id);
    if (driver === 'local') await layout.clearOther();
    for (const left of [layout.backup, layout.restored])
      await rm(left, { recursive: true, force: true });
    const elsewhere = epochElsewhere(desired, context.self.hostId);
    await openSubvolumes(layout, desired, elsewhere);
    if (driver === 'local') await mkdir(path, { recursive: true, mode: 0o700 });
    const lost = { elsewhere, copied: replicatedName(desired) };
    const state = driver === 'local' ? freshState(id) : await layout.open(lost);
    const received = options.former?.newest ?? { epoch: 0, version: 0 };
    const managed = new ManagedStorage(options, layout, withKnownVersion(state, received));
    if (state.role === 'copy') managed.#status.receivedAtMs = await layout.savedAtMs();
    const subvolumes = await Subvolumes.find(path);
    if (driver === 'sync') await managed.#methods.use(subvolumes);
    else managed.#hadSnapshots = subvolumes !== null;
    return managed;
  }

  get method(): ReplicationMethod {
    return this.#replicator.method;
  }

  get #replicator(): Replicator {
    return this.#methods.current;
  }

  get desired(): DesiredStorage {
    return this.#status.desired;
  }

  get #state(): StorageState {
    return this.#status.state;
  }

  /** The newest version that this host knows of, its own included. */
  get newest(): StorageVersion {
    const { knownEpoch, knownVersion } = withKnownVersion(this.#state, this.#status.newest);
    return { epoch: knownEpoch, version: knownVersion };
  }

  /**
   * Whether this object can keep managing the desired storage. If the resolved path or the driver has changed, a new
   * one must be created.
   */
  isOf({ driver }: DesiredStorage, path: string | undefined): boolean {
    return path === this.#layout.path && driver === this.desired.driver;
  }

  /** Whether there is a replica next to the path. */
  get hasCopy(): boolean {
    return this.#state.role === 'copy';
  }

  /** Aborts transfers, and resolves once the current operation has finished. */
  async stop(): Promise<void> {
    this.#stop.abort(new Error('the storage is no longer managed on this host'));
    this.#abortTransfer('stopping');
    await this.#replicator.stop();
    await this.verifier.stop();
    await this.#alone(() => Promise.resolve());
  }

  /**
   * Applies the desired state after the disk has been checked, and returns whether anything changed. `parts` lists the
   * subdirectories that containers mount.
   */
  async reconcile(desired: DesiredStorage, parts: readonly string[] = []): Promise<boolean> {
    if ((desired.active?.epoch ?? 0) > this.#followedEpoch) {
      this.#followedEpoch = desired.active?.epoch ?? 0;
      // A transfer from a dead primary would block the first one from its successor until it times out.
      this.#abortTransfer('the primary has changed');
      if (this.#state.role !== 'active') this.#status.fault = null;
    }
    this.#status.desired = desired;
    this.#mounted = parts;
    this.#replicator.identity.recordDiskCheck(parts);
    // Local storage is not replicated, so there is never anything to move.
    if (desired.driver === 'local') {
      if (desired.epoch !== null) await this.#layout.claim(desired.epoch);
      return false;
    }
    await this.#methods.checkSupport();
    this.#learn();
    if (desired.epoch !== null && desired.epoch > this.#status.activeEpoch)
      return await this.activate(desired.epoch);
    if (desired.epoch === null && this.#state.role === 'active')
      this.#status.receivedAtMs = await this.#layout.savedAtMs().catch(() => null);
    const successor = this.#status.successor();
    if (successor === null) return false;
    await this.#alone(() => this.#demote(successor));
    return true;
  }

  /**
   * Makes this host the primary, with its newest copy at the path, even if that is quarantined. Called before any
   * service that uses the storage starts. Idempotent.
   */
  async activate(epoch: number): Promise<boolean> {
    this.#status.isReleased = false;
    if (this.desired.driver === 'local' || this.#status.activeEpoch >= epoch) return false;
    this.#abortTransfer('this host is becoming the primary');
    // The view shares its files with the replica, to which the services are about to write.
    if (this.method === 'rsync') this.#viewing?.abort(new Error('this host became the primary'));
    return await this.#alone(async () => {
      if (this.#status.activeEpoch >= epoch) return false;
      await this.#promote(epoch);
      this.#status.quarantined = null;
      this.#replicator.identity.recordDiskCheck(this.#mounted);
      this.#status.fault = null;
      this.#status.lookedMs = this.#nowMs();
      this.confirmCopies();
      this.#context.log.info('storage.active', { storage: this.desired.name, epoch });
      return true;
    });
  }

  async #promote(epoch: number): Promise<void> {
    const status = this.#status;
    const methods = this.#methods;
    if (this.startsEmpty) {
      status.state = await this.#layout.settle(status.state);
      return await promoteWith(this.#parts, methods, epoch, null);
    }
    const { role, epoch: had, version } = this.#state;
    const isSettled = this.#settled?.epoch === had && this.#settled.version === version;
    const isFailover =
      role === 'copy' ? !isSettled : role === 'active' && had < status.newest.epoch;
    const source = await findQuarantinedCopy(this.#parts);
    const wallMs = this.#context.clock.wallMs();
    const failover = status.failover({ monotonicMs: this.#nowMs(), wallMs });
    if (source !== null) {
      const dataAtMs = status.quarantined?.writtenAtMs ?? null;
      await promoteWith(this.#parts, methods, epoch, source);
      status.state = { ...status.state, failover: { ...failover, dataAtMs, missingMs: null } };
      return;
    }
    // A host that has had data would quarantine the new subvolume as a leftover of that data.
    if (role === 'none' && had > 0) status.state = { ...status.state, epoch: 0, version: 0 };
    if (role === 'none') await methods.chooseForNewStorage();
    const hasLastWrite = isFailover && this.#parts.ports.hasLastWrite(this.desired.id);
    await this.#replicator.promote(epoch);
    if (hasLastWrite !== false) void this.#recordFailover(failover, hasLastWrite);
  }

  /**
   * Records a failover in memory. It is saved to disk with the first new version of the data. The services must not wait
   * for the guard's answer, so the record is withdrawn if the previous primary turns out to have released the storage.
   */
  async #recordFailover(failover: Failover, hasLastWrite: Promise<boolean>): Promise<void> {
    this.#status.state = { ...this.#state, failover };
    if (!(await hasLastWrite)) return;
    const { failover: recorded, ...withdrawn } = this.#state;
    if (recorded === failover) this.#status.state = withdrawn;
  }

  fitness(): Eligibility {
    this.#learn();
    return this.#status.fitness();
  }

  row(): StorageFactRow {
    this.#learn();
    const row = this.#status.row(this.#nowMs());
    if (this.desired.driver === 'local')
      return { ...row, ...(this.#hadSnapshots && { hadSnapshots: true }) };
    const disk = this.#disk.isFull && row.state !== 'active' && { fullDisk: this.#layout.path };
    return { ...row, ...disk, ...this.#methods.row(), verification: this.verifier.row() };
  }

  /** Sends data to a standby. Rejects with a reason that is passed on to the standby. */
  async serve(incoming: IncomingRequest): Promise<void> {
    const { epoch, snapshots } = incoming.request;
    if (this.#state.role !== 'active') throw notActive('the source host is not the primary');
    if (epoch !== this.#state.epoch)
      throw notActive(
        `the primary is at lease epoch ${this.#state.epoch}, but the standby asked for epoch ${epoch}`,
      );
    if ((snapshots === undefined ? 'rsync' : 'snapshots') !== this.method)
      throw notActive(
        `the primary replicates with ${this.method}, but the standby uses a different method`,
      );
    await this.#replicator.serve(incoming);
  }

  /** The snapshot replicator, or undefined if the storage does not use snapshots on this host. */
  get snapshots(): SnapshotReplicator | undefined {
    return this.#replicator instanceof SnapshotReplicator ? this.#replicator : undefined;
  }

  /** Runs an operator's snapshot command with the lock held. */
  async withSnapshots<T>(
    where: 'primary' | 'anywhere',
    work: (snapshots: SnapshotReplicator) => Promise<T>,
  ): Promise<T> {
    return await this.#alone(() => {
      if (where === 'primary') this.#assertPrimary();
      if (this.snapshots === undefined)
        throw new Error('the storage does not use snapshots on this host');
      return work(this.snapshots);
    });
  }

  /** Takes a snapshot on the primary if one of its services is about to get a different image. */
  async beforeUpdate(instances: readonly DesiredInstance[], planned: PlannedImages): Promise<void> {
    if (this.snapshots === undefined) return;
    const isUpdate = await this.#images.update(this.desired.path, instances, planned);
    const isTaken = hasUpdateSnapshot(
      this.snapshots.beforeUpdates,
      planned,
      this.#context.clock.wallMs(),
    );
    if (isUpdate && !isTaken && planned.isRollback !== true && this.desired.epoch !== null)
      await this.withSnapshots('primary', (snapshots) =>
        snapshots.take('before-update', planned.label),
      );
  }

  async withView<T>(work: (view: StorageView) => Promise<T>): Promise<T> {
    if (this.#viewing !== null) throw new Error('another backup of it is in progress');
    this.#viewing = new AbortController();
    const signal = AbortSignal.any([this.#viewing.signal, this.#stop.signal]);
    const options = { replicator: () => this.#replicator, pull: () => this.catchUp(), signal };
    try {
      return await withView(this.#parts, options, work);
    } finally {
      this.#viewing = null;
    }
  }

  /** On a standby: fetches the primary's latest writes, and returns whether that succeeded. */
  catchUp(): Promise<boolean> {
    if (this.#replicator.isWaiting) this.#abortTransfer('the latest writes are needed now');
    return this.#pull(true, 'fresh');
  }

  async replaceData(replacement: Replacement): Promise<KeptData> {
    if (this.#isReplacing) throw new Error('another restore of it is in progress');
    this.#isReplacing = true;
    try {
      // Choose the method of uninitialized storage now, so that the data is written to its final place.
      await this.#alone(async () => {
        const isNew = this.desired.driver === 'sync' && this.#status.newest.epoch === 0;
        if (isNew && this.#state.role === 'none') await this.#methods.chooseForNewStorage();
      });
      return await replaceData(this.#parts, () => this.#replicator, replacement);
    } finally {
      this.#isReplacing = false;
    }
  }

  async replaceDirectories(work: () => Promise<void>): Promise<void> {
    await this.#alone(async () => {
      if (this.desired.driver === 'local') return await work();
      this.#assertPrimary();
      await this.#replicator.identity.withoutMounted(work);
    });
  }

  /** Changes the primary's replication method. Standbys switch automatically. */
  async convert(to: ReplicationMethod): Promise<void> {
    this.#assertPrimary();
    await this.#methods.convert(to, () => this.#assertPrimary());
    this.#replicator.identity.recordDiskCheck(this.#mounted);
  }

  /**
   * Throws unless this host is the primary. Checks the saved state, because the desired state shows no lease while
   * services are stopped for a rollback or conversion.
   */
  #assertPrimary(): void {
    if (this.#state.role !== 'active') throw new Error("this host is not the storage's primary");
  }

  /**
   * Checks for new writes on the primary, and for a quarantined copy and a full disk on other hosts. Returns false if
   * the files are known to be unchanged.
   */
  async look(): Promise<boolean> {
    if (this.desired.driver === 'local') return true;
    if (this.desired.epoch === null) {
      await dropInherited(this.#parts);
      await lookAtQuarantine(this.#parts, this.snapshots);
      const subvolumes = this.snapshots?.subvolumes.directory;
      await this.#disk.check(this.#nowMs(), this.#layout.path, subvolumes);
      return true;
    }
    return await this.#alone(async () => {
      if (this.#state.role !== 'active') return true;
      const isNormal = this.#status.fault === null && !this.#status.isLost;
      const wasLate = this.#status.isLate(this.#nowMs());
      if (isNormal && !wasLate && (await this.snapshots?.isUnchanged()) === true) return false;
      try {
        await this.#replicator.poll();
        this.#status.fault = null;
        return true;
      } catch (error) {
        // Until a scan succeeds again, no replica counts as in sync.
        this.#status.fault = `${this.method === 'rsync' ? 'cannot scan the storage' : 'cannot take a snapshot'}: ${reasonOf(error)}`;
        throw error;
      }
    });
  }

  /**
   * Polls a storage whose path is unusable, in place of `look`. If the disk is there and only the directory is missing,
   * no newer data can exist, so complete replicas still count as up to date and another host may take over.
   */
  async checkForLoss(): Promise<void> {
    await this.#alone(async () => {
      this.#status.isLost = this.#state.role === 'active' && (await this.#layout.hasLostPath());
      if (!this.#status.isLost) return;
      await this.#replicator.identity.recordMissing();
      this.#status.lookedMs = this.#nowMs();
      this.#status.fault = null;
    });
  }

  /** On the primary: tells the guard how far the standbys have got. It removes those that it does not hear about. */
  confirmCopies(): void {
    const { ports } = this.#parts;
    if (this.#state.role !== 'active') return;
    const copies = this.#status.confirmedCopies(ports.facts(), this.#nowMs());
    ports.confirmCopies(this.desired.id, this.#state.epoch, copies);
  }

  /**
   * Replaces the primary's data with quarantined data. No service may be using it. Rejects with the reason if that is
   * not possible.
   */
  async restore(quarantined: string): Promise<void> {
    await this.#alone(async () => {
      if (this.desired.driver === 'local') {
        const { path } = await this.#layout.quarantined.get(quarantined);
        if (
          !(await lstat(path)).isDirectory() ||
          (await Subvolumes.find(this.#layout.path)) !== null
        )
          throw new Error(`${quarantined} cannot be swapped in; copy its files from ${path}`);
        await swapDirectory(this.#parts, path);
        return;
      }
      this.#assertPrimary();
      try {
        await this.#replicator.restore(quarantined);
      } finally {
        this.#status.progress = null;
      }
    });
  }

  /**
   * Updates the replica on a standby, and returns whether a new version arrived. With `isEager`, asks even if nothing
   * newer is known. Never rejects; failures appear in `row()`.
   */
  async follow(isEager = false): Promise<boolean> {
    const { epoch, version } = this.#state;
    const isDone = await this.#pull(isEager, 'routine');
    return isDone && (this.#state.epoch !== epoch || this.#state.version !== version);
  }

  /** Whether this host is a standby that lacks the newest version that it knows of. */
  get isBehind(): boolean {
    if (this.desired.epoch !== null) return false;
    this.#learn();
    return this.#status.source(false) !== null;
  }

  async #pull(isEager: boolean, kind: PullKind): Promise<boolean> {
    this.#learn();
    if (this.#status.source(isEager) === null) return false;
    return await this.#alone(async () => {
      // Check again, because the previous operation may have made this host the primary.
      const active = this.#status.source(isEager);
      if (active === null || this.#stop.signal.aborted) return false;
      // If the primary may use either replication method, wait until it has published which one it uses.
      const isKnown = this.#status.methodOf(active.epoch) !== undefined;
      if (!isKnown && this.desired.replication !== undefined) return false;
      return await this.#transfer(active, kind);
    });
  }

  /**
   * Runs one transfer, after picking the replication method and quarantining any data that would be lost. Returns false
   * if it was canceled or failed, in which case `status.fault` has the reason.
   */
  async #transfer(active: Active, kind: PullKind): Promise<boolean> {
    const { status, layout, context } = this.#parts;
    const methods = this.#methods;
    const stop = new AbortController();
    this.#copying = stop;
    this.#isSourceLost = false;
    try {
      status.state = await layout.settle(status.state);
      if (status.state.role === 'active') await this.#demote(active.epoch);
      else if (!status.isTakenOver(active.epoch)) await this.#setAside('copy');
      const method = status.methodOf(active.epoch) ?? methods.current.method;
      if (method !== methods.current.method) {
        await methods.follow(method, () => this.#setAside('converted'));
        this.#mayHaveConverted = true;
        // The primary refused the previous method. That error must not last for the whole initial copy.
        status.fault = null;
      }
      await methods.current.pull(active, kind, stop.signal);
      status.receivedAtMs = Math.round(context.clock.wallMs());
      status.fault = null;
      if (this.#mayHaveConverted && status.state.role === 'copy') {
        this.#mayHaveConverted = false;
        await dropConverted(this.#parts);
      }
      return true;
    } catch (error) {
      if (stop.signal.aborted) return false;
      this.#isSourceLost = error instanceof CopyError && error.code === lostCode;
      const reason =
        error instanceof CopyError ? `${error.code}: ${error.message}` : reasonOf(error);
      if (active.epoch >= status.newest.epoch) status.fault = reason;
      context.log.warn('storage.copy-failed', { storage: status.desired.name, reason });
      return false;
    } finally {
      this.#copying = null;
    }
  }

  async #setAside(why: 'copy' | 'converted'): Promise<void> {
    const { status, context } = this.#parts;
    const { role, epoch, version } = status.state;
    if (role !== 'copy') return;
    await this.#replicator.setReplicaAside(`${why}-${epoch}-${version}`);
    context.requestReconcile('a replica was quarantined');
    context.log.warn('storage.copy-set-aside', { storage: status.desired.name, epoch, version });
  }

  #abortTransfer(reason: string): void {
    this.#copying?.abort(new Error(reason));
  }

  /**
   * Runs the final transfer before this host takes over from `holder`, which has stopped its services. The replica must
   * be fully current.
   */
  async settle(holder: HostId): Promise<Eligibility> {
    if (this.desired.driver === 'local') return { isFit: true, why: '' };
    if (this.desired.active?.host !== holder)
      return { isFit: false, why: "this host does not know the storage's primary yet" };
    if (this.#replicator.isWaiting) this.#abortTransfer('the final transfer is starting');
    if (await this.#pull(true, 'final')) {
      this.#settled = { epoch: this.#state.epoch, version: this.#state.version };
      return this.fitness();
    }
    // The primary's directory is missing, so no host can get more data than this replica has.
    if (this.#isSourceLost && this.fitness().isFit) {
      this.#status.fault = null;
      return this.fitness();
    }
    return {
      isFit: false,
      why: this.#status.fault ?? 'its replica does not have the latest writes',
    };
  }

  /** See `StorageDriver.lacksCurrentStandby`. A primary whose directory is missing has no writes to protect. */
  get lacksCurrentStandby(): boolean {
    return this.#hasPrimaryData && lacksCurrentStandby(this.#parts);
  }

  /** On a primary: gives the last writes a version, and returns the standbys that get it. */
  async flush(): Promise<readonly HostId[]> {
    if (!this.#hasPrimaryData) return [];
    await this.#alone(() => this.#replicator.poll(true));
    return await waitForReplicas(this.#parts);
  }

  /** Records that the lease was released after `flush`, so that the last version stays current without further scans. */
  markReleased(): void {
    this.#status.isReleased = true;
  }

  get #hasPrimaryData(): boolean {
    return this.desired.driver === 'sync' && this.#state.role === 'active' && !this.#status.isLost;
  }

  async #demote(epoch: number): Promise<void> {
    if (this.#state.role !== 'active' || this.#state.epoch >= epoch) return;
    const isTakenOver = await this.#replicator.demote(epoch);
    this.#status.fault = null;
    this.#context.requestReconcile('a previous primary became a standby');
    this.#context.log.info('storage.passive', {
      storage: this.desired.name,
      epoch,
      isSetAside: !isTakenOver,
    });
  }

  #nowMs(): number {
    return this.#context.clock.monotonicMs();
  }

  #learn(): void {
    const heldAgoMs = this.#parts.ports.heldAgoMs(this.desired.id);
    this.#status.learn(this.#parts.ports.facts(), this.#nowMs(), heldAgoMs);
  }
}

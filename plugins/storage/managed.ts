/**
 * One storage on this host, as primary or standby, and the changes between those roles and between replication methods. One piece
 * of work runs at a time. Decisions are based on `state`, which is on disk before the files change.
 */
import { mkdir } from 'node:fs/promises';
import type { HostId } from '../../crdt/ids.ts';
import type { ReplicationMethod, StorageVersion } from '../../crdt/facts/storage-fact.ts';
import { copiedName } from '../../crdt/storage-path.ts';
import type { DesiredInstance, DesiredStorage, PluginContext } from '../api.ts';
import { reasonOf } from '../shared/reason.ts';
import { ImageRecord } from './btrfs/images.ts';
import { SnapshotReplicator } from './btrfs/replicator.ts';
import { Subvolumes } from './btrfs/subvolumes.ts';
import { CopyError } from './copy-error.ts';
import { oneAtATime } from './files.ts';
import { Follower } from './follower.ts';
import { Layout } from './layout.ts';
import { Methods, openSubvolumes } from './methods.ts';
import type { HostParts, IncomingRequest, Replicator, StorageParts } from './replicator.ts';
import { epochElsewhere, Standing, type Fitness, type StorageRow } from './standing.ts';
import { freshState, withHeard, type StorageState } from './state.ts';

export interface ManagedOptions extends HostParts {
  readonly desired: DesiredStorage;
  /** Without links. */
  readonly path: string;
  /** The same storage under another path or driver, until now; it has stopped. */
  readonly former: Managed | null;
}

export class Managed {
  readonly #context: PluginContext;
  readonly #parts: StorageParts;
  readonly #layout: Layout;
  readonly #standing: Standing;
  readonly #methods: Methods;
  readonly #follower: Follower;
  readonly #images: ImageRecord;
  readonly #alone = oneAtATime();
  readonly #stop = new AbortController();
  /** Places in the storage that containers mount. */
  #mounted: readonly string[] = [];
  /** The epoch of the last primary that this host was told to follow. */
  #followedEpoch = 0;
  /** The version that the previous primary sent after it had stopped its services. */
  #settled: StorageVersion | null = null;

  private constructor(options: ManagedOptions, layout: Layout, state: StorageState) {
    const { context, desired } = options;
    this.#context = context;
    this.#layout = layout;
    this.#standing = new Standing({ self: context.self.hostId, desired, state });
    const own = { standing: this.#standing, alone: this.#alone, stopped: this.#stop.signal };
    this.#parts = { ...options, ...own, layout };
    this.#images = new ImageRecord(layout.path);
    this.#methods = new Methods(this.#parts);
    this.#follower = new Follower({
      ...this.#parts,
      methods: this.#methods,
      demote: (epoch) => this.#demoteNow(epoch),
    });
  }

  static async open(options: ManagedOptions): Promise<Managed> {
    const { path, desired, context } = options;
    const { id, driver } = desired;
    const layout = new Layout(path, id);
    if (driver === 'local') await layout.clearOther();
    const elsewhere = epochElsewhere(desired, context.self.hostId);
    await openSubvolumes(layout, desired, elsewhere);
    if (driver === 'local') await mkdir(path, { recursive: true, mode: 0o700 });
    const lost = { elsewhere, copied: copiedName(desired) };
    const state = driver === 'local' ? freshState(id) : await layout.open(lost);
    const heard = options.former?.newest ?? { epoch: 0, version: 0 };
    const managed = new Managed(options, layout, withHeard(state, heard));
    if (driver === 'sync') await managed.#methods.use(await Subvolumes.find(path));
    return managed;
  }

  get method(): ReplicationMethod {
    return this.#replicator.method;
  }

  get #replicator(): Replicator {
    return this.#methods.current;
  }

  get #desired(): DesiredStorage {
    return this.#standing.desired;
  }

  get #state(): StorageState {
    return this.#standing.state;
  }

  /** The newest version that this host knows of, its own included. */
  get newest(): StorageVersion {
    const { knownEpoch, knownVersion } = withHeard(this.#state, this.#standing.newest);
    return { epoch: knownEpoch, version: knownVersion };
  }

  /** Is what was opened still what is wanted? Under another path (without links) or driver it is opened anew. */
  isOf({ driver }: DesiredStorage, path: string | undefined): boolean {
    return path === this.#layout.path && driver === this.#desired.driver;
  }

  /** Of the active host's, beside the path. */
  get hasCopy(): boolean {
    return this.#state.role === 'copy';
  }

  /** Resolves once what is in hand has ended; copies are broken off. */
  async stop(): Promise<void> {
    this.#stop.abort(new Error('the storage is no longer managed here'));
    this.#follower.abort('stopping');
    await this.#replicator.stop();
    await this.#alone(() => Promise.resolve());
  }

  /** As of `Known`. */
  isElsewhere(): boolean {
    this.#learn();
    return this.#standing.isElsewhere(this.#nowMs());
  }

  /** Takes the wish, once the disk was looked at; true when something here changed. `parts`: see `roots.ts`. */
  async reconcile(desired: DesiredStorage, parts: readonly string[] = []): Promise<boolean> {
    if ((desired.active?.epoch ?? 0) > this.#followedEpoch) {
      this.#followedEpoch = desired.active?.epoch ?? 0;
      // A transfer from a dead primary would block the first one from its successor until it times out.
      this.#follower.abort('the primary has changed');
      if (this.#state.role !== 'active') this.#standing.fault = null;
    }
    this.#standing.desired = desired;
    this.#mounted = parts;
    this.#replicator.recognition.surveyed(parts);
    // Nothing is copied, so nothing is ever in the way.
    if (desired.driver === 'local') {
      if (desired.epoch !== null) await this.#layout.claim(desired.epoch);
      return false;
    }
    await this.#methods.checkSupport();
    this.#learn();
    if (desired.epoch !== null && desired.epoch > this.#standing.activeEpoch)
      return await this.activate(desired.epoch);
    const successor = this.#standing.successor();
    return successor === null ? false : await this.#demote(successor);
  }

  /** The path holds the newest content afterwards: called before anything that uses it is started. Idempotent. */
  async activate(epoch: number): Promise<boolean> {
    if (this.#desired.driver === 'local' || this.#standing.activeEpoch >= epoch) return false;
    this.#follower.abort('it becomes active');
    return await this.#alone(async () => {
      if (this.#standing.activeEpoch >= epoch) return false;
      const { clock } = this.#context;
      const { role, epoch: had, version } = this.#state;
      const isFailover =
        role === 'copy' && !(this.#settled?.epoch === had && this.#settled.version === version);
      const failover = this.#standing.failover({
        monotonicMs: clock.monotonicMs(),
        wallMs: clock.wallMs(),
      });
      if (role === 'none') await this.#methods.chooseForNewStorage();
      await this.#replicator.promote(epoch);
      // Saved with the first version of this epoch.
      if (isFailover) this.#standing.state = { ...this.#state, failover };
      this.#replicator.recognition.surveyed(this.#mounted);
      this.#standing.fault = null;
      this.#standing.lookedMs = this.#nowMs();
      this.#context.log.info('storage.active', { storage: this.#desired.name, epoch });
      return true;
    });
  }

  fitness(): Fitness {
    this.#learn();
    return this.#standing.fitness();
  }

  row(): StorageRow {
    this.#learn();
    const row = this.#standing.row(this.#nowMs());
    return this.#desired.driver === 'local' ? row : { ...row, ...this.#methods.row() };
  }

  /** Sends data to a standby. Rejects with the reason for the standby. */
  async serve(incoming: IncomingRequest): Promise<void> {
    const refuse = (why: string): never => {
      throw new CopyError('STORAGE_NOT_ACTIVE', why);
    };
    const { epoch, snapshots } = incoming.request;
    if (this.#state.role !== 'active') refuse('it is not active here');
    if (epoch !== this.#state.epoch)
      refuse(`epoch ${this.#state.epoch} is active here, not ${epoch}`);
    if ((snapshots === undefined ? 'rsync' : 'snapshots') !== this.method)
      refuse(`the primary replicates with ${this.method}`);
    await this.#replicator.serve(incoming);
  }

  /** Undefined if the storage does not use snapshots on this host. */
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
      if (this.snapshots === undefined) throw new Error('it does not use snapshots on this host');
      return work(this.snapshots);
    });
  }

  /** Takes a snapshot on the primary if one of its services is about to get another image. */
  async beforeUpdate(instances: readonly DesiredInstance[]): Promise<void> {
    if (this.snapshots === undefined) return;
    const isUpdate = await this.#images.update(this.#desired.path, instances);
    if (isUpdate && this.#desired.epoch !== null)
      await this.withSnapshots('primary', (snapshots) => snapshots.take('before-update'));
  }

  /** Changes the primary's replication method. Standbys follow. */
  async convert(to: ReplicationMethod): Promise<void> {
    this.#assertPrimary();
    await this.#methods.convert(to, () => this.#assertPrimary());
    this.#replicator.recognition.surveyed(this.#mounted);
  }

  /** Goes by the state, because the desired epoch is null while the services are stopped for a rollback or a conversion. */
  #assertPrimary(): void {
    if (this.#state.role !== 'active') throw new Error('it is not active here');
  }

  /** On the active host: has anything been written since the last look? Elsewhere: is what is here stale by now? */
  async look(): Promise<void> {
    if (this.#desired.driver === 'local') return;
    if (this.#desired.epoch === null) return await this.#remember();
    await this.#alone(async () => {
      if (this.#state.role !== 'active') return;
      try {
        await this.#replicator.poll();
        this.#standing.fault = null;
      } catch (error) {
        // Until it can be looked at again no copy counts as being in sync.
        this.#standing.fault = `${this.method === 'rsync' ? 'it cannot be looked at' : 'cannot take a snapshot'}: ${reasonOf(error)}`;
        throw error;
      }
    });
  }

  /**
   * In place of `look` while the path cannot be used. Where nothing but its directory is gone, nothing newer can be in it: copies that
   * had all of it stay in sync, and another host may go on with them.
   */
  async lookForLoss(): Promise<void> {
    await this.#alone(async () => {
      this.#standing.isLost = this.#state.role === 'active' && (await this.#layout.hasLostPath());
      if (!this.#standing.isLost) return;
      await this.#replicator.recognition.miss();
      this.#standing.lookedMs = this.#nowMs();
      this.#standing.fault = null;
    });
  }

  /** Writes down that others have newer content: after a restart nobody else may be there to say so. */
  async #remember(): Promise<void> {
    this.#learn();
    const newest = this.#standing.toRemember();
    if (newest === null) return;
    await this.#layout.remember(newest);
    this.#standing.remembered = newest;
  }

  /** Makes content that was set aside the original; nothing may run on it. Rejects with why it cannot be. */
  async restore(aside: string): Promise<void> {
    await this.#alone(async () => {
      if (this.#state.role !== 'active') throw new Error('it is not active here');
      try {
        await this.#replicator.restore(aside);
      } finally {
        this.#standing.progress = null;
      }
    });
  }

  /**
   * On a standby: fetches what the replica lacks. True if a new version has arrived. `isEager`: asks even if nothing newer is
   * known. Never rejects; a failure shows in `row()`.
   */
  async follow(isEager = false): Promise<boolean> {
    const { epoch, version } = this.#state;
    await this.#dropInherited();
    const isDone = await this.#pull(isEager, false);
    return isDone && (this.#state.epoch !== epoch || this.#state.version !== version);
  }

  async #pull(isEager: boolean, isLast: boolean): Promise<boolean> {
    this.#learn();
    if (this.#standing.source(isEager) === null) return false;
    return await this.#alone(async () => {
      // The work before this one may have made this host active.
      const active = this.#standing.source(isEager);
      if (active === null || this.#stop.signal.aborted) return false;
      // Where the primary may use either method, its first report says which.
      const isKnown = this.#standing.methodOf(active.epoch) !== undefined;
      if (!isKnown && this.#desired.replication !== undefined) return false;
      return await this.#follower.pass(active, isLast);
    });
  }

  /** Copies of storage that had the path before, when the original began with all of them and there is a copy of that. */
  async #dropInherited(): Promise<void> {
    const inherited = this.#standing.inherited();
    if (inherited.length === 0) return;
    const { log } = this.#context;
    try {
      const asides = await this.#layout.asides.dropInherited(inherited);
      if (asides.length === 0) return;
      log.info('storage.copies-inherited', { storage: this.#desired.name, asides });
      this.#context.requestReconcile('copies of former storage are gone');
    } catch (error) {
      log.warn('storage.copies-not-dropped', {
        storage: this.#desired.name,
        reason: reasonOf(error),
      });
    }
  }

  /** Last copy before this host takes over from `holder`, which has stopped its workload: it has to be of just now. */
  async settle(holder: HostId): Promise<Fitness> {
    if (this.#desired.driver === 'local') return { isFit: true, why: '' };
    if (this.#desired.active?.host !== holder)
      return { isFit: false, why: 'it has not heard yet where the original is' };
    if (this.#replicator.isWaiting) this.#follower.abort('the final transfer begins');
    if (await this.#pull(true, true)) {
      this.#settled = { epoch: this.#state.epoch, version: this.#state.version };
      return this.fitness();
    }
    // Nobody can copy more of it than is here.
    if (this.#follower.isSourceLost && this.fitness().isFit) {
      this.#standing.fault = null;
      return this.fitness();
    }
    return { isFit: false, why: this.#standing.fault ?? 'it has no copy of what was written last' };
  }

  async #demote(epoch: number): Promise<boolean> {
    return await this.#alone(async () => {
      await this.#demoteNow(epoch);
      return true;
    });
  }

  async #demoteNow(epoch: number): Promise<void> {
    if (this.#state.role !== 'active' || this.#state.epoch >= epoch) return;
    const isTakenOver = await this.#replicator.demote(epoch);
    this.#standing.fault = null;
    this.#context.requestReconcile('a former primary has become a standby');
    this.#context.log.info('storage.passive', {
      storage: this.#desired.name,
      epoch,
      isSetAside: !isTakenOver,
    });
  }

  #nowMs(): number {
    return this.#context.clock.monotonicMs();
  }

  #learn(): void {
    const heldAgoMs = this.#parts.ports.heldAgoMs(this.#desired.id);
    this.#standing.learn(this.#parts.ports.facts(), this.#nowMs(), heldAgoMs);
  }
}

/**
 * Chooses the replication method of one storage on this host. The first primary decides for new storage, `trellis
 * storage convert` changes it later, and standbys use their primary's method.
 */
import type { ReplicationMethod, StorageFactRow } from '../../../crdt/facts/storage-fact.ts';
import type { DesiredStorage } from '../../api.ts';
import { SnapshotReplicator } from './btrfs/replicator.ts';
import { Subvolumes } from './btrfs/subvolumes.ts';
import { pathProblem } from './btrfs/support.ts';
import { toRsync, toSnapshots, type Conversion } from './conversion.ts';
import { copyFailed } from './copy-error.ts';
import { bootId } from './files.ts';
import { Layout } from './layout.ts';
import type { Replicator, StorageParts } from './replicator.ts';
import { RsyncReplicator } from './rsync/replicator.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

/** New storage waits this long for the other hosts to report whether they support snapshots. */
const reportsWaitMs = 3_000;
const reportsPollMs = 50;
/** A host that has not been heard from for longer than this is not waited for. */
const silentMs = 5_000;

export class Methods {
  current: Replicator;
  readonly #parts: StorageParts;
  /** Why this host cannot use snapshots for this storage, or null if it can. */
  #problem: string | null = null;
  /** Why new storage fell back to rsync although snapshots were requested. */
  #fallback: string | null = null;
  #isConverting = false;

  constructor(parts: StorageParts) {
    this.#parts = parts;
    this.current = new RsyncReplicator(parts);
  }

  /** Switches to snapshots in these subvolumes, or to rsync if there are none. */
  async use(subvolumes: Subvolumes | null): Promise<void> {
    await this.current.stop();
    this.current =
      subvolumes === null
        ? new RsyncReplicator(this.#parts)
        : await SnapshotReplicator.open(this.#parts, subvolumes);
    await this.checkSupport();
  }

  async checkSupport(): Promise<void> {
    const { status, layout, hostProblem } = this.#parts;
    const isOpen = this.current.method === 'rsync' && status.desired.replication !== undefined;
    this.#problem = isOpen ? (hostProblem() ?? (await pathProblem(layout.path))) : null;
  }

  row(): Partial<StorageFactRow> {
    const { method } = this.current;
    if (this.current instanceof SnapshotReplicator) return { method, ...this.current.row() };
    const fallback = this.#parts.status.state.role === 'active' ? this.#fallback : null;
    const snapshotProblem = this.#problem ?? fallback;
    return { method, ...(snapshotProblem !== null && { snapshotProblem }) };
  }

  /**
   * Moves the files at the path into a subvolume if all hosts support snapshots. Called before a host without a replica
   * first becomes the primary.
   */
  async chooseForNewStorage(): Promise<void> {
    const { status, context, layout, stopped } = this.#parts;
    const linked = await Subvolumes.find(layout.path);
    if (linked !== null && (await linked.hasLive())) return;
    if (status.desired.replication === 'snapshots' && (await this.#doAllSupport())) {
      try {
        const conversion = await toSnapshots(this.#parts);
        return await this.#run(conversion, () => this.#finish(conversion));
      } catch (error) {
        stopped.throwIfAborted();
        this.#fallback = reasonOf(error);
        context.log.warn('storage.using-rsync', {
          storage: status.desired.name,
          reason: this.#fallback,
        });
      }
    }
    if (linked === null) return;
    await linked.release();
    await this.use(null);
  }

  /**
   * Converts the primary to another replication method. Services keep running during the first pass, and are stopped
   * for the last pass and the verification.
   */
  async convert(to: ReplicationMethod, assertPrimary: () => void): Promise<void> {
    const { ports, status, alone } = this.#parts;
    if (to === this.current.method) return;
    if (this.#isConverting) throw new Error('a conversion is already in progress');
    this.#isConverting = true;
    try {
      await this.checkSupport();
      if (this.#problem !== null) throw new Error(this.#problem);
      const conversion =
        this.current instanceof SnapshotReplicator
          ? toRsync(this.#parts, this.current.subvolumes)
          : await toSnapshots(this.#parts);
      await this.#run(conversion, async () => {
        await conversion.prepare();
        await ports.whileStopped(status.desired.id, () =>
          alone(async () => {
            assertPrimary();
            await this.#finish(conversion);
            await this.current.poll();
          }),
        );
      });
    } finally {
      this.#isConverting = false;
    }
  }

  /**
   * Switches a standby to the primary's replication method. `setReplicaAside` is only called once the switch is known
   * to be possible.
   */
  async follow(to: ReplicationMethod, setReplicaAside: () => Promise<void>): Promise<void> {
    const { layout, status } = this.#parts;
    if (this.current instanceof SnapshotReplicator) {
      await setReplicaAside();
      await this.current.subvolumes.removeLive('unused');
      await this.current.subvolumes.release();
      return await this.use(null);
    }
    await this.checkSupport();
    if (this.#problem !== null)
      throw copyFailed(
        `this host cannot receive ${to}: ${this.#problem}; fix that, or run \`trellis storage convert ${status.desired.name} --to rsync\``,
      );
    const subvolumes = await Subvolumes.create(layout.path);
    await setReplicaAside();
    await layout.dropNext();
    await subvolumes.link();
    await this.use(subvolumes);
  }

  async #run(conversion: Conversion, work: () => Promise<void>): Promise<void> {
    const before = this.current;
    try {
      await work();
    } catch (error) {
      // Keep the partial copy if the daemon is stopping, so that the next attempt can resume it.
      if (this.current === before && !this.#parts.stopped.aborted) await conversion.cancel();
      throw error;
    } finally {
      this.#parts.status.progress = null;
    }
  }

  async #finish(conversion: Conversion): Promise<void> {
    const { status, layout } = this.#parts;
    await this.current.stop();
    if (status.state.role === 'active') {
      // Converting changes the directories' creation times and the files' timestamps. Forget the recorded ones, so that
      // the result counts as the next version and not as a directory that a user recreated.
      const { snapshot: _snapshot, ...rest } = status.state;
      status.state = { ...rest, roots: {}, fingerprint: '', boot: await bootId() };
      await layout.write(status.state);
    }
    await this.use(await conversion.finish());
    this.#fallback = null;
    this.#parts.context.requestReconcile('a storage has changed its replication method');
  }

  /**
   * Whether all of the storage's hosts support snapshots. Offline hosts are assumed to, unless they have reported
   * otherwise.
   */
  async #doAllSupport(): Promise<boolean> {
    const { status, ports, context, stopped } = this.#parts;
    const { id, hosts = [] } = status.desired;
    await this.checkSupport();
    if (this.#problem !== null) return false;
    for (let waitedMs = 0; ; waitedMs += reportsPollMs) {
      const others = ports
        .facts()
        .filter(({ host }) => hosts.includes(host) && host !== context.self.hostId)
        .map((other) => ({ ...other, row: other.fact.storage.find((one) => one.id === id) }));
      if (others.some(({ fact, row }) => (row ?? fact).snapshotProblem !== undefined)) return false;
      const isComplete = others.every(({ row, ageMs }) => row !== undefined || ageMs > silentMs);
      if (isComplete || waitedMs >= reportsWaitMs) return true;
      await context.timers.sleep(reportsPollMs, stopped);
    }
  }
}

/**
 * Mounts the btrfs image file of a path that uses snapshots. Rejects if this host is the primary and its data is
 * missing, so that services never start on an empty directory, unless another host has taken over since (`elsewhere` is
 * that host's lease epoch).
 */
export async function openSubvolumes(
  layout: Layout,
  { id, name, driver }: DesiredStorage,
  elsewhere: number,
): Promise<void> {
  const subvolumes = await Subvolumes.find(layout.path);
  if (subvolumes === null) return;
  const state = await Layout.find(layout.path, id);
  const isPoolMissing = (await subvolumes.pool?.isMissing()) === true;
  if (!isPoolMissing) await subvolumes.recover(state?.snapshot);
  const hasLive = !isPoolMissing && (await subvolumes.hasLive());
  if (hasLive && driver === 'local') await subvolumes.mount('in-the-way');
  if (hasLive) return;
  if (state?.role === 'active' && state.epoch >= elsewhere)
    throw new Error(
      `the data of ${layout.path} is missing from ${subvolumes.directory}; run \`trellis lease force-active ${name}\` to continue with a replica`,
    );
  if (driver === 'local') return await layout.purge({ isSpare: false });
  if (!isPoolMissing) return;
  if (state !== null) await layout.write({ ...state, role: 'none' });
  await subvolumes.release();
}

/** Implements replication with btrfs snapshots: promotion and demotion, and the operator's snapshot commands. */
import { lstat, realpath } from 'node:fs/promises';
import type { DirectoryIdentity } from '../directory-identity.ts';
import { diskFullCodes, hasEntries } from '../files.ts';
import type {
  PullKind,
  IncomingRequest,
  KeptData,
  Replicator,
  StorageParts,
} from '../replicator.ts';
import { rootsOf } from '../roots.ts';
import type { Active } from '../storage-status.ts';
import { promoted, type StorageState } from '../state.ts';
import { deleteSubvolumes } from './commands.ts';
import { History } from './history.ts';
import { SnapshotPrimary } from './primary.ts';
import {
  permanentSnapshotsMax,
  snapshotId,
  permanentSnapshotsIn,
  type KeepReason,
  type Snapshot,
} from './snapshots.ts';
import { SnapshotStandby } from './standby.ts';
import type { Subvolumes } from './subvolumes.ts';
import { copyVerified, prepareImport } from './import.ts';
import { orNull } from '../../../../daemon/base/system-calls.ts';
import type { StorageFactRow } from '../../../../crdt/facts/storage-fact.ts';

/** While nothing is written, the mount and the free space are checked about every five polls. */
const idlePollMs = 4_500;

export interface ListedSnapshot extends Snapshot {
  readonly reason: KeepReason;
}

export class SnapshotReplicator implements Replicator {
  readonly method = 'snapshots';
  readonly subvolumes: Subvolumes;
  readonly identity: DirectoryIdentity;
  readonly #parts: StorageParts;
  readonly #history: History;
  readonly #primary: SnapshotPrimary;
  readonly #standby: SnapshotStandby;
  #isInFstab = false;
  #polledMs = Number.NEGATIVE_INFINITY;
  /** True if this host is no longer the primary, and its live data is saved elsewhere but has not been removed yet. */
  #hasObsoleteLive = false;

  private constructor(parts: StorageParts, subvolumes: Subvolumes, found: readonly Snapshot[]) {
    this.#parts = parts;
    this.subvolumes = subvolumes;
    this.#history = new History(parts, subvolumes, found);
    this.#primary = new SnapshotPrimary(parts, subvolumes, this.#history);
    this.identity = this.#primary.identity;
    this.#standby = new SnapshotStandby(parts, subvolumes, this.#history);
  }

  static async open(parts: StorageParts, subvolumes: Subvolumes): Promise<SnapshotReplicator> {
    const { role, epoch, snapshot } = parts.status.state;
    await subvolumes.recover(snapshot);
    const opened = new SnapshotReplicator(parts, subvolumes, await subvolumes.list());
    if (role === 'copy' && opened.#history.current === undefined)
      await opened.#save({ role: 'none' });
    else if (role === 'copy') parts.status.receivedAtMs = opened.#history.current?.atMs ?? null;
    // Epoch 0 means that this storage has never had data on this host, so any existing data was left at this path by a
    // removed storage. Keep it mounted.
    if (role !== 'active' && epoch > 0) await opened.retireLive(`${epoch}`);
    else if (await subvolumes.hasLive()) await subvolumes.mount('in-the-way');
    return opened;
  }

  get isWaiting(): boolean {
    return this.#standby.isWaiting;
  }

  async promote(epoch: number): Promise<void> {
    const { status, layout } = this.#parts;
    const { snapshot, role } = status.state;
    await this.#removeObsoleteLive();
    this.#isInFstab = this.#hasObsoleteLive = false;
    if (role !== 'copy' || snapshot === undefined) {
      await this.subvolumes.mount('in-the-way');
      status.state = await layout.promote(status.state, epoch);
      return;
    }
    await this.retireLive(`before-${epoch}`);
    await this.subvolumes.replaceLive(this.subvolumes.filesOf(snapshot));
    const roots = await rootsOf(this.subvolumes.live, []);
    const next = promoted(status.state, epoch);
    status.state = await layout.write({ ...next, role: 'active', roots, boot: null });
  }

  async poll(isFinal = false): Promise<void> {
    await this.#history.evictIfFull();
    await this.#primary.poll(isFinal);
    await this.subvolumes.mount('in-the-way');
    if (!this.#isInFstab) await this.subvolumes.mountAtBoot();
    this.#isInFstab = true;
    this.#polledMs = this.#parts.context.clock.monotonicMs();
  }

  /** On the primary: whether nothing has been written since a recent `poll`, so that another one can wait. */
  async isUnchanged(): Promise<boolean> {
    const isRecent = this.#parts.context.clock.monotonicMs() < this.#polledMs + idlePollMs;
    return isRecent && (await this.#primary.isUnchanged());
  }

  serve(incoming: IncomingRequest): Promise<void> {
    return this.#primary.serve(incoming);
  }

  async demote(epoch: number): Promise<boolean> {
    const { status } = this.#parts;
    const { subvolumes } = this;
    const isTakenOver =
      status.isTakenOver(epoch) &&
      (await subvolumes.hasLive()) &&
      (await subvolumes.isLiveSameAs(status.state.snapshot));
    // Save a snapshot of the data before changing the saved state, and delete the data only afterward, so that a crash
    // in between loses nothing.
    if (!isTakenOver && (await hasEntries(subvolumes.live)))
      await subvolumes.setAside(subvolumes.live, `${status.state.epoch}`);
    await (isTakenOver ? this.#save({ role: 'copy' }) : this.#keepReplicated(epoch));
    this.#hasObsoleteLive = true;
    await this.#removeObsoleteLive();
    return isTakenOver;
  }

  /** Makes the newest snapshot that the primary with this lease epoch descends from an outdated replica, if there is one. */
  async #keepReplicated(epoch: number): Promise<void> {
    const { status, layout } = this.#parts;
    const { id, epoch: quarantinedEpoch } = status.state;
    for (const one of this.#history.trusted.toReversed()) {
      const replica = id.startsWith(one.storage) ? status.asReplica(one, epoch) : null;
      if (replica === null) continue;
      status.state = await layout.write({ ...replica, snapshot: one.name, quarantinedEpoch });
      status.receivedAtMs = one.atMs;
      return;
    }
    await this.#save({ role: 'none' });
  }

  /** Removing the live data rewrites fstab. If the root disk is full, that is tried again before each transfer. */
  async #removeObsoleteLive(): Promise<void> {
    if (!this.#hasObsoleteLive) return;
    const removed = await orNull(this.subvolumes.removeLive(null), diskFullCodes);
    this.#hasObsoleteLive = removed === null;
  }

  async pull(active: Active, kind: PullKind, signal: AbortSignal): Promise<void> {
    await this.#removeObsoleteLive();
    await this.#history.evictIfFull();
    await this.#standby.pull(active, kind, signal);
  }

  async setReplicaAside(name: string): Promise<void> {
    const { current } = this.#history;
    const files = current && this.subvolumes.filesOf(current.name);
    if (files !== undefined && (await hasEntries(files)))
      await this.subvolumes.setAside(files, name);
    await this.#save({ role: 'none' });
  }

  /** After a replica that differs was quarantined: makes the next transfer a full one, even of the same snapshot. */
  async distrustSnapshots(): Promise<void> {
    await this.#history.distrustAll();
    const { current } = this.#history;
    if (current !== undefined) await this.#history.remove([current]);
  }

  /** See `Subvolumes.openView`. Rejects if this host does not have the snapshot. */
  async openView(name: string): Promise<string> {
    if (!this.#history.all.some((one) => one.name === name))
      throw new Error("the replica's snapshot no longer exists");
    return await this.subvolumes.openView(name);
  }

  async restore(name: string): Promise<void> {
    const { layout } = this.#parts;
    const quarantined = await layout.quarantined.get(name);
    const isSnapshot = (await lstat(quarantined.path)).isSymbolicLink();
    const source = isSnapshot
      ? await realpath(quarantined.path)
      : await prepareImport(quarantined.path, this.subvolumes);
    if (!isSnapshot) await copyVerified(this.#parts, quarantined.path, source);
    await this.subvolumes.setAside(this.subvolumes.live, 'replaced');
    await this.#replaceLive(source);
    if (!isSnapshot) await deleteSubvolumes([source]);
    await layout.quarantined.remove(name);
  }

  stop(): Promise<void> {
    return Promise.resolve();
  }

  /** See `History.takeExpired`. */
  takeExpired(): readonly string[] {
    return this.#history.takeExpired();
  }

  /** Lists this host's snapshots, oldest first. */
  list(): readonly ListedSnapshot[] {
    const reasons = this.#history.reasons();
    return this.#history.all.map((one) => ({
      ...one,
      reason: reasons.get(one.name) ?? 'replication',
    }));
  }

  /** Takes a manual or pre-update snapshot. Only valid on the primary. */
  async take(kind: 'manual' | 'before-update', label = ''): Promise<Snapshot> {
    const manual = this.#history.all.filter((one) => one.kind === 'manual');
    if (label !== '' && manual.some((one) => one.label === label))
      throw new Error(`a snapshot named ${label} already exists`);
    if (kind === 'manual') this.#assertBelowLimit(kind);
    await this.identity.verify();
    return await this.#primary.take(kind, label);
  }

  #assertBelowLimit(kind: 'manual' | 'before-rollback'): void {
    if (this.#history.all.filter((one) => one.kind === kind).length < permanentSnapshotsMax) return;
    throw new Error(
      `a storage can have at most ${permanentSnapshotsMax} ${kind} snapshots; delete one with \`trellis storage snapshot ${this.#parts.status.desired.name} --rm ID\``,
    );
  }

  /** Returns the fields of the published status that describe snapshots. */
  row(): Pick<StorageFactRow, 'snapshotsFillingDisk' | 'updateSnapshots' | 'permanentSnapshots'> {
    const filling = this.#history.fillingDisk.map(snapshotId);
    const updates = this.beforeUpdates.map((one) => ({ id: snapshotId(one), label: one.label }));
    return {
      ...(filling.length > 0 && { snapshotsFillingDisk: filling }),
      ...(updates.length > 0 && { updateSnapshots: updates }),
      ...permanentSnapshotsIn(this.#history.all),
    };
  }

  get beforeUpdates(): readonly Snapshot[] {
    return this.#history.all.filter(({ kind }) => kind === 'before-update');
  }

  /** Deletes a snapshot. Returns false if this host does not have it. */
  async remove(name: string): Promise<boolean> {
    const found = this.#history.all.find((one) => one.name === name);
    if (found === undefined) return false;
    if (found === this.#history.current && this.#parts.status.state.role === 'active')
      await this.#primary.take('auto');
    if (found === this.#history.current)
      throw new Error('the snapshot is the current replica on this host; try again in a moment');
    await this.#history.remove([found]);
    return true;
  }

  /**
   * Rolls the data back to a snapshot, on the primary with its services stopped. Resolves to a snapshot of the replaced
   * data.
   */
  async rollBack(name: string): Promise<Snapshot> {
    const target = this.#history.all.find((one) => one.name === name);
    if (target === undefined) throw new Error(`this host has no snapshot ${name}`);
    this.#assertBelowLimit('before-rollback');
    // Protect the snapshot that is being restored, because it may expire when a new one is taken.
    return await this.#history.lend(this.#parts.context.self.hostId, [name], async () => {
      const before = await this.#primary.take('before-rollback');
      await this.#replaceLive(this.subvolumes.filesOf(name));
      return before;
    });
  }

  /** Makes a subvolume the live data, while no service uses it. The replaced data is kept. */
  async replaceWith(source: string): Promise<KeptData> {
    const { status, context } = this.#parts;
    const hasData = await hasEntries(this.subvolumes.live);
    if (status.state.role !== 'active') {
      const kept = hasData
        ? await this.subvolumes.setAside(this.subvolumes.live, 'replaced')
        : null;
      await this.subvolumes.replaceLive(source);
      return kept === null ? {} : { quarantined: kept };
    }
    const time = new Date(context.clock.wallMs()).toISOString().replaceAll(/[-:]|\..*/g, '');
    // Take a manual snapshot, which has a label and is never deleted automatically.
    const kept = hasData ? await this.take('manual', `before-restore-${time}`) : null;
    await this.#replaceLive(source);
    return kept === null ? {} : { snapshot: kept.label };
  }

  async #replaceLive(source: string): Promise<void> {
    // Forget the recorded creation times of the storage's directories, so that the restored data is not mistaken for a
    // directory that a user recreated.
    await this.#save({ roots: {} });
    await this.subvolumes.replaceLive(source);
    await this.#primary.take('auto');
  }

  /**
   * Removes the writable data from a host that is not the primary. Unless it is identical to the replica, a copy is
   * quarantined (kept for an operator to review).
   */
  async retireLive(asideName: string): Promise<void> {
    await this.#removeObsoleteLive();
    this.#hasObsoleteLive = false;
    if (!(await this.subvolumes.hasLive())) return;
    const { role, snapshot } = this.#parts.status.state;
    const isRedundant = role === 'copy' && (await this.subvolumes.isLiveSameAs(snapshot));
    await this.subvolumes.removeLive(isRedundant ? null : asideName);
  }

  async #save(changes: Partial<StorageState>): Promise<void> {
    const { status, layout } = this.#parts;
    await layout.write({ ...status.state, ...changes });
    status.state = { ...status.state, ...changes };
  }
}

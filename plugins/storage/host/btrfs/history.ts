/** Tracks this host's snapshots of one storage, and deletes them when they expire. */
import type { HostId } from '../../../../crdt/ids.ts';
import { rowIn, type StorageVersion } from '../../../../crdt/facts/storage-fact.ts';
import type { StorageParts } from '../replicator.ts';
import { diskSpaceAt } from '../../../../daemon/system/disk-usage.ts';
import {
  isPermanent,
  recentCount,
  retain,
  sortSnapshots,
  type KeepReason,
  type Snapshot,
} from './snapshots.ts';
import type { Subvolumes } from './subvolumes.ts';
import { reasonOf } from '../../../../daemon/base/errors.ts';

/**
 * The delay between deleting snapshots to free disk space, because the kernel needs a few seconds to release the space
 * of each one.
 */
const evictionIntervalMs = 5_000;

export class History {
  readonly #parts: StorageParts;
  readonly #subvolumes: Subvolumes;
  #all: readonly Snapshot[];
  /**
   * The snapshots that existed before the daemon started. They are kept until every replica has reported its state,
   * because one may be the base for that replica's next incremental transfer.
   */
  #inherited: readonly Snapshot[];
  /** The snapshots used by each standby's latest transfer: the one that was sent and its parent. */
  readonly #lent = new Map<HostId, readonly string[]>();
  /** The version that each host last reported. A host reports none while its daemon starts. */
  readonly #reported = new Map<HostId, StorageVersion>();
  /** Snapshots that are being read, with one entry per reader. */
  readonly #reading: string[] = [];
  /** Snapshots that were removed while they were being read. btrfs cannot delete them until the last reader ends. */
  readonly #deferred = new Set<string>();
  /** Snapshots that may contain damaged blocks, which an incremental transfer would pass on to the next replica. */
  #distrusted: ReadonlySet<Snapshot>;
  #evictedMs = Number.NEGATIVE_INFINITY;
  #mayHaveExpired = false;
  /** True if the disk is nearly full, and no snapshot is left that may be deleted automatically. */
  #isOutOfSpace = false;

  constructor(parts: StorageParts, subvolumes: Subvolumes, found: readonly Snapshot[]) {
    this.#parts = parts;
    this.#subvolumes = subvolumes;
    this.#all = this.#inherited = sortSnapshots(found, parts.status.desired.id);
    this.#distrusted = new Set(found.filter(({ name }) => subvolumes.isDistrusted(name)));
  }

  /** All snapshots, oldest first. */
  get all(): readonly Snapshot[] {
    return this.#all;
  }

  /** The snapshot that the saved state refers to: the replica on a standby, or the latest snapshot on the primary. */
  get current(): Snapshot | undefined {
    return this.#all.find(({ name }) => name === this.#parts.status.state.snapshot);
  }

  /** The snapshots that this host may use as the parent of a transfer that it receives, oldest first. */
  get trusted(): readonly Snapshot[] {
    return this.#all.filter((one) => !this.#distrusted.has(one));
  }

  async distrustAll(): Promise<void> {
    this.#distrusted = new Set(this.#all);
    await this.#subvolumes.distrust(this.#all.map(({ name }) => name));
  }

  /** The snapshots that an operator could delete to free space, if the disk is nearly full. Otherwise empty. */
  get fillingDisk(): readonly Snapshot[] {
    return this.#isOutOfSpace ? this.#all.filter(isPermanent) : [];
  }

  add(snapshot: Snapshot): void {
    this.#mayHaveExpired = true;
    this.#noteReports();
    this.#all = sortSnapshots([...this.#all, snapshot], this.#parts.status.desired.id);
  }

  /**
   * Protects snapshots from deletion while `work` sends them to a host. Afterward they are kept until the next transfer
   * to the same host, unless the disk fills up.
   */
  async lend<T>(host: HostId, names: readonly string[], work: () => Promise<T>): Promise<T> {
    this.#lent.set(host, names);
    this.#reading.push(...names);
    try {
      return await work();
    } finally {
      for (const name of names) this.#reading.splice(this.#reading.indexOf(name), 1);
      await this.#deleteDeferred();
    }
  }

  /** Releases the snapshots that this host sent while it was the primary. */
  forgetLent(): void {
    this.#lent.clear();
  }

  reasons(): ReadonlyMap<string, KeepReason> {
    const { status, context } = this.#parts;
    const { id, hosts = [], retention = {} } = status.desired;
    this.#noteReports();
    const others = hosts.filter((host) => host !== context.self.hostId);
    const rows = others.map((host) => this.#reported.get(host));
    if (!rows.includes(undefined)) this.#inherited = [];
    const peers = rows.flatMap((row) => (row === undefined ? [] : { ...row, storageId: id }));
    const kept = new Map(retain(this.#all, retention, peers));
    for (const host of this.#lent.keys()) if (!others.includes(host)) this.#lent.delete(host);
    for (const name of [
      ...this.#inUse(),
      ...[...this.#lent.values()].flat(),
      ...this.#inherited.slice(-10).map((one) => one.name),
    ])
      if (!kept.has(name)) kept.set(name, 'replication');
    return kept;
  }

  /** Forgets the snapshots that have expired since the last call, and returns their directories for deletion. */
  takeExpired(): readonly string[] {
    if (!this.#mayHaveExpired) return [];
    this.#mayHaveExpired = false;
    const kept = this.reasons();
    const expired = this.#all.filter(({ name }) => !kept.has(name));
    this.#all = this.#all.filter(({ name }) => kept.has(name));
    return expired.map(({ name }) => this.#subvolumes.directoryOf(name));
  }

  /**
   * Deletes the oldest automatic snapshot if the disk is nearly full. The current snapshot and those of running
   * transfers are kept.
   */
  async evictIfFull(): Promise<void> {
    const { context, status } = this.#parts;
    if (context.clock.monotonicMs() < this.#evictedMs + evictionIntervalMs) return;
    const { freeBytes, floorBytes } = await diskSpaceAt(this.#subvolumes.directory);
    const isNearlyFull = freeBytes < 2 * floorBytes;
    const inUse = this.#inUse();
    const oldest = this.#all.find((one) => !isPermanent(one) && !inUse.includes(one.name));
    // A busy storage always has new automatic snapshots, so those that replication needs do not count.
    this.#isOutOfSpace =
      isNearlyFull && (oldest === undefined || this.#all.slice(-recentCount).includes(oldest));
    if (!isNearlyFull || oldest === undefined) return;
    this.#evictedMs = context.clock.monotonicMs();
    await this.remove([oldest]);
    context.log.warn('storage.snapshot-evicted', {
      storage: status.desired.name,
      snapshot: oldest.name,
      freeBytes,
    });
  }

  async remove(snapshots: readonly Snapshot[]): Promise<void> {
    if (snapshots.length === 0) return;
    this.#all = this.#all.filter((one) => !snapshots.includes(one));
    const names = snapshots.map(({ name }) => name);
    for (const name of names) if (this.#reading.includes(name)) this.#deferred.add(name);
    await this.#subvolumes.remove(names.filter((name) => !this.#deferred.has(name)));
  }

  /** A failure must not fail the transfer that has just ended, so it is logged and retried after the next one. */
  async #deleteDeferred(): Promise<void> {
    const names = [...this.#deferred].filter((name) => !this.#reading.includes(name));
    try {
      await this.#subvolumes.remove(names);
      for (const name of names) this.#deferred.delete(name);
    } catch (error) {
      this.#parts.context.log.warn('storage.snapshot-not-deleted', { reason: reasonOf(error) });
    }
  }

  #noteReports(): void {
    const { status, ports } = this.#parts;
    for (const { host, fact } of ports.facts()) {
      const row = rowIn(fact, status.desired.id);
      if (row !== undefined) this.#reported.set(host, row);
    }
  }

  #inUse(): readonly string[] {
    return [this.#parts.status.state.snapshot ?? '', ...this.#reading];
  }
}

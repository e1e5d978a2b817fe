/** Defines snapshot names and decides which snapshots a host keeps. A snapshot has the same name on every host. */
import type { StorageVersion, StorageFactRow } from '../../../../crdt/facts/storage-fact.ts';
import type { DesiredStorage } from '../../../api.ts';

/** `auto` snapshots are taken for replication; some of them are kept as recent, hourly and daily ones. */
export type SnapshotKind = 'auto' | 'manual' | 'before-update' | 'before-rollback';

export interface Snapshot extends StorageVersion {
  /** The snapshot's directory name: `20261226T165820.123Z_STORAGE_EPOCH_VERSION_KIND[_LABEL]`. */
  readonly name: string;
  /** When the snapshot was taken, by the clock of the host that took it. */
  readonly atMs: number;
  /** The first characters of the storage's ID. A path keeps its snapshots when its storage is removed and recreated. */
  readonly storage: string;
  readonly kind: SnapshotKind;
  /** The label of a manual snapshot, or '' if it has none. */
  readonly label: string;
}

/** Why a snapshot is kept. `latest` and `replication` snapshots are the bases of incremental transfers. */
export type KeepReason =
  | Exclude<SnapshotKind, 'auto'>
  | 'recent'
  | 'hourly'
  | 'daily'
  | 'latest'
  | 'replication';

/** The limit for manual snapshots, and separately for `before-rollback` snapshots. */
export const permanentSnapshotsMax = 50;

/** Whether only an operator may delete a snapshot. One taken before a rollback has writes that exist nowhere else. */
export function isPermanent({ kind }: Snapshot): boolean {
  return kind === 'manual' || kind === 'before-rollback';
}

export function snapshotId({ name }: Snapshot): string {
  return name.split('_')[0] ?? name;
}

/**
 * How many recent snapshots are kept, because after a failover the new primary may be a few snapshots behind the
 * others.
 */
export const recentCount = 3;
const beforeUpdateCount = 5;
const minuteMs = 60_000;
const hourMs = 3_600_000;
const namePattern =
  /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d\.\d{3})Z_([0-9a-f]{8})_(\d{1,15})_(\d{1,15})_(auto|manual|before-update|before-rollback)(?:_([A-Za-z0-9.-]{1,40}))?$/;

export function createSnapshot(fields: Omit<Snapshot, 'name'>): Snapshot {
  const { atMs, epoch, version, kind, label } = fields;
  const storage = fields.storage.slice(0, 8);
  const time = new Date(atMs).toISOString().replaceAll(/[-:]/g, '');
  const parts = [time, storage, epoch, version, kind, ...(label === '' ? [] : [label])];
  return { ...fields, storage, name: parts.join('_') };
}

/**
 * Parses a snapshot name, or returns null if it is invalid. Names must be validated because they come from other hosts
 * and become paths.
 */
export function parseSnapshot(name: string): Snapshot | null {
  const match = namePattern.exec(name);
  if (match === null) return null;
  const [, year, month, day, hour, minute, second, storage = '', epoch, version, kind] = match;
  return {
    name,
    atMs: Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`),
    storage,
    epoch: Number(epoch),
    version: Number(version),
    kind: kind as SnapshotKind,
    label: match[11] ?? '',
  };
}

/**
 * Sorts snapshots oldest first. Those of the current storage are ordered by version, so a wrong clock cannot reorder
 * them.
 */
export function sortSnapshots(all: readonly Snapshot[], storageId: string): Snapshot[] {
  const key = (one: Snapshot): StorageVersion =>
    storageId.startsWith(one.storage) ? one : { epoch: 0, version: 0 };
  return all.toSorted((a, b) => compareVersions(key(a), key(b)) || a.atMs - b.atMs);
}

export function compareVersions(a: StorageVersion, b: StorageVersion): number {
  return a.epoch - b.epoch || a.version - b.version;
}

/**
 * Returns the snapshots to keep, by name. `all` must be sorted. `peers` lists the versions that other hosts have; the
 * closest snapshot at or before each is kept as the base of that host's next transfer, however long it is offline.
 */
export function retain(
  all: readonly Snapshot[],
  { hourly = 24, daily = 7 }: NonNullable<DesiredStorage['retention']>,
  peers: readonly (StorageVersion & { readonly storageId: string })[],
): ReadonlyMap<string, KeepReason> {
  const kept = new Map<string, KeepReason>();
  const keep = (reason: KeepReason, some: readonly Snapshot[], count: number): void => {
    for (const { name } of count > 0 ? some.slice(-count) : [])
      if (!kept.has(name)) kept.set(name, reason);
  };
  const ofKind = (kind: SnapshotKind): Snapshot[] => all.filter((one) => one.kind === kind);
  keep('manual', ofKind('manual'), Infinity);
  keep('before-update', ofKind('before-update'), beforeUpdateCount);
  keep('before-rollback', ofKind('before-rollback'), Infinity);
  keep('latest', all, 1);
  keep('daily', lastOfEach(all, 24 * hourMs), daily);
  keep('hourly', lastOfEach(all, hourMs), hourly);
  // Every scan lists all snapshots, so only the last ten minutes have one each.
  const untilMs = all.at(-1)?.atMs ?? 0;
  const lastHour =
    hourly === 0 ? [] : all.filter(({ atMs }) => atMs > untilMs - hourMs - 5 * minuteMs);
  keep('recent', lastOfEach(lastHour, minuteMs), 10);
  keep('recent', lastOfEach(lastHour, 5 * minuteMs), 12);
  keep('replication', all, recentCount);
  for (const peer of peers) {
    const isBase = (one: Snapshot): boolean =>
      !peer.storageId.startsWith(one.storage) || compareVersions(one, peer) <= 0;
    keep('replication', all.filter(isBase), 1);
  }
  return kept;
}

/** Returns the last snapshot of each finished period, which has the data as of the end of that period. */
function lastOfEach(all: readonly Snapshot[], periodMs: number): Snapshot[] {
  const period = (one: Snapshot): number => Math.floor(one.atMs / periodMs);
  return all.filter((one, index) => period(all[index + 1] ?? one) > period(one));
}

/** Returns the field of a host's status that lists those of the snapshots which only an operator may delete. */
export function permanentSnapshotsIn(
  all: readonly Snapshot[],
): Pick<StorageFactRow, 'permanentSnapshots'> {
  const listed = all.filter(isPermanent).map((one) => ({ id: snapshotId(one), label: one.label }));
  return listed.length === 0 ? {} : { permanentSnapshots: listed };
}

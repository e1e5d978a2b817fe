/**
 * Decides whether a storage's data continues the data of its last backup. If it does not, backups are paused, so that
 * empty or outdated data neither becomes the latest backup nor displaces good ones.
 */
import type { StorageVersion, StorageFactRow } from '../../../crdt/facts/storage-fact.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { failoverLagMsMax, primariesOf } from '../../storage/service.ts';
import type { DataVersion } from '../data-version.ts';
import { reportsOn } from '../../../daemon/health/state/replicas.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

/** What the primary reports about the origin of its data. Storage that is not replicated has epoch 0. */
export interface Lineage
  extends StorageVersion, Pick<StorageFactRow, 'from' | 'past' | 'failover'> {
  readonly host: DataVersion['host'];
}

export const pauseReasons = {
  empty: 'it was started with empty data',
  outdated: 'it was started with data that is older than its last backup',
  otherStorage: 'its existing backups belong to an earlier storage with the same name',
  otherHost: 'it was started with the files of another host',
  copy: 'it is a copy that was restored from the backup of another storage',
} as const;

/** The storage ID in the baseline of a restored copy. */
export const copyId = 'copy';

export type PauseReason = keyof typeof pauseReasons;

/** Returns null if the storage has no online primary. */
export function lineageOf(node: NodeApi, storage: Storage): Lineage | null {
  const [primary] = primariesOf(node, storage);
  if (primary === undefined) return null;
  if (storage.driver !== 'sync')
    return { epoch: 0, version: 0, host: storage.isShared === true ? '' : primary.id.slice(0, 8) };
  const row = reportsOn(node, storage).find(({ host }) => host.id === primary.id)?.row;
  return row === undefined ? null : { ...row, host: '' };
}

/** `baseline` is the data that was last backed up or confirmed by an operator. */
export function pauseReasonOf(
  storage: Pick<Storage, 'id' | 'intervalMs'>,
  current: Lineage,
  baseline: DataVersion,
): PauseReason | null {
  const includesBaseline = ({ epoch, version, since = 0 }: StorageVersion): boolean =>
    epoch === baseline.epoch && since <= baseline.version && baseline.version <= version;
  if (baseline.storageId === copyId) return 'copy';
  // Even if it took over the files of the earlier storage, somebody may have emptied them in between.
  if (baseline.storageId !== storage.id) return 'otherStorage';
  if (baseline.host !== '' && current.host !== '' && baseline.host !== current.host)
    return 'otherHost';
  if (baseline.epoch === 0 || current.epoch === 0) return null;
  // The primary's report can be older than the backup, so its own version number is not compared.
  const line = [{ ...current, version: Infinity }, current.from ?? [], current.past ?? []].flat();
  if (line.some(includesBaseline)) return null;
  const isRelated = line.some(
    ({ epoch, since = 0 }) =>
      epoch > 0 &&
      (epoch < baseline.epoch || (epoch === baseline.epoch && since <= baseline.version)),
  );
  if (!isRelated) return 'empty';
  // A backup that was made just before a crash can have writes that no standby received.
  const { epoch, dataAtMs = null } = current.failover ?? {};
  const isWithinLag = dataAtMs !== null && baseline.atMs - dataAtMs <= failoverLagMsMax(storage);
  return epoch === baseline.epoch && isWithinLag ? null : 'outdated';
}

/**
 * Moves a baseline along to the current primary of data that continues it, because primaries report only their last
 * failover and a limited number of ancestors.
 */
export function advanced(baseline: DataVersion, { epoch, since = 0, host }: Lineage): DataVersion {
  if (epoch === baseline.epoch && host === baseline.host) return baseline;
  return { ...baseline, epoch, version: since, host, atMs: baseline.atMs + 1 };
}

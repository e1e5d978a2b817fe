/** Determines from a storage's status whether its replicas are up to date. */
import type {
  StorageCopyRow,
  StorageRow,
} from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import type { TestCluster } from './cluster.ts';

/**
 * The precision of the reported lag. The primary scans its files about every second, and at least every 1.5 s. A
 * replica reports no lag if it has the newest version that the primary announced within the last 2 s.
 */
const lagPrecisionMs = 3_500;

/** Whether all `count` replicas contain everything written up to `writtenMs`. Both times use the test's clock. */
export function areReplicasCurrent(
  row: StorageRow | undefined,
  { count, writtenMs, askedMs }: { count: number; writtenMs: number; askedMs: number },
): boolean {
  const hosts = row?.hosts ?? [];
  const copies = hosts.filter(({ state }) => state === 'replica');
  const active = hosts.find(({ state }) => state === 'active');
  // Hosts report only changes, so for an idle storage the last reported version is the current one.
  const hasLatestVersion = ({ epoch, version }: StorageCopyRow): boolean =>
    askedMs - lagPrecisionMs > writtenMs && epoch === active?.epoch && version === active.version;
  const isNewer = ({ lagMs, ageMs }: StorageCopyRow): boolean =>
    lagMs !== null && ageMs !== null && askedMs - ageMs - lagMs - lagPrecisionMs > writtenMs;
  return (
    copies.length === count &&
    copies.every((copy) => copy.isInSync && (hasLatestVersion(copy) || isNewer(copy)))
  );
}

/** Waits until every storage has two replicas with everything that was written before this call. */
export async function untilReplicated(cluster: TestCluster, through: number): Promise<void> {
  const writtenMs = Date.now();
  const isCurrent = async (): Promise<boolean> => {
    const times = { writtenMs, askedMs: Date.now() };
    const rows = await cluster.ask<StorageRow[]>(through, 'storage/ls');
    // A row without an ID is the directory of a removed storage.
    const behind = rows
      .filter(({ id }) => id !== '')
      .find((row) => !areReplicasCurrent(row, { count: 2, ...times }));
    if (behind !== undefined) throw new Error(JSON.stringify(behind));
    return true;
  };
  await eventually(isCurrent, { withinMs: 120_000, everyMs: 250, what: 'current replicas' });
}

/** Reads what the hosts report about their copies of storage, for the choice of standbys. */
import { freeAt, inventoryTopic, type InventoryFact } from '../../crdt/facts/inventory-fact.ts';
import type { StorageFactRow } from '../../crdt/facts/storage-fact.ts';
import type { HostId } from '../../crdt/ids.ts';
import type { HostView } from '../../crdt/model.ts';
import type { Storage } from '../../crdt/objects.ts';
import type { NodeApi } from '../node-api.ts';
import type {
  CopyReport,
  ReplicaReports,
  StorageReport,
} from '../plan/replicas/replica-reports.ts';
import { copySetOf } from './copy-sets.ts';
import { eligibilityFromFacts } from './facts.ts';
import { storageFactsOf, storageLease } from './storage-facts.ts';
import { usableBytesOf, poolFreeBytes } from './replica-space.ts';
import { leaseFactsOf } from './reported-leases.ts';

type Source = Pick<
  NodeApi,
  'env' | 'self' | 'hosts' | 'fact' | 'facts' | 'leaseGrants' | 'leaseHolders' | 'leaseInputs'
>;

/** The space that a copy needs for each byte of data. Snapshots also hold changes, and rsync stages a second copy. */
const spacePerByte = { snapshots: 1.2, rsync: 2 } as const;

export function replicaReportsOf(node: Source, members: readonly HostView[]): ReplicaReports {
  const facts = [...storageFactsOf(node, members)];
  const rows = Map.groupBy(
    facts.flatMap(([host, { storage }]) => storage.map((row) => ({ host, row }))),
    ({ row }) => row.id as string,
  );
  const leftovers = Map.groupBy(
    facts.flatMap(([host, { left = [], replicas = [] }]) =>
      [...left, ...replicas].map((one) => ({ ...one, host })),
    ),
    ({ path }) => path,
  );
  const isFit = eligibilityFromFacts({ hosts: members, leaseFacts: leaseFactsOf(node) });
  const holders = node.leaseHolders();
  const nodes = new Map(members.map(({ id, node: owner }) => [id, owner]));
  const of = ({ id, path }: Storage): StorageReport => {
    const lease = storageLease(node.env, id);
    const own = rows.get(id) ?? [];
    const epoch = Math.max(0, ...own.map(({ row }) => row.epoch));
    const isReady = (host: HostId, row: StorageFactRow): boolean =>
      row.state === 'replica' && row.isInSync && row.epoch === epoch && isFit(host, lease);
    return {
      holder: holders.get(lease)?.host ?? null,
      copies: new Map(own.map(({ host, row }) => [host, copyReportOf(row, isReady(host, row))])),
      current: copySetOf(node, id)?.hosts ?? [],
      kept: (leftovers.get(path) ?? []).map(({ host }) => host),
      bytes: Math.max(0, ...own.map(({ row }) => row.bytes * spacePerByte[row.method ?? 'rsync'])),
    };
  };
  const freeBytes = (host: HostId, storage: Storage): number | null => {
    const owner = nodes.get(host);
    return owner === undefined
      ? null
      : spaceForCopies(node.fact(inventoryTopic, owner)?.value, storage);
  };
  return { of, freeBytes };
}

function copyReportOf(row: StorageFactRow, isReady: boolean): CopyReport {
  const isPrimary = row.state === 'active';
  const isComplete = isPrimary || row.hasReplica === true;
  return {
    isPrimary,
    isComplete,
    isReady,
    hasFiles: isComplete || row.hasFiles === true,
    hasFailed: row.state === 'failed',
    isDiskFull: row.fullDisk !== undefined,
  };
}

function spaceForCopies(
  inventory: InventoryFact | undefined,
  { path, dataDisk }: Storage,
): number | null {
  const disk = freeAt(inventory, path);
  if (disk === null) return null;
  if (dataDisk === 'required' && disk.mount === '/') return 0;
  return usableBytesOf(disk) + (poolFreeBytes(inventory, disk.mount) ?? 0);
}

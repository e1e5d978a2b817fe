/**
 * Reads the state of each storage from the status that this environment's hosts publish and from the lease epochs that
 * all members keep on disk.
 */
import type { HostId, ObjectId, NodeId } from '../../crdt/ids.ts';
import type { HostView } from '../../crdt/model.ts';
import type { Storage } from '../../crdt/objects.ts';
import type { StorageFiles } from '../../crdt/facts/storage-files.ts';
import type { StorageFact } from '../../crdt/facts/storage-fact.ts';
import { trustedStorageFact } from './grants.ts';
import { withCopySets, type CopySetSource } from './copy-sets.ts';
import type { FactEntry, NodeApi } from '../node-api.ts';
import { leaseNameOf } from '../plan/leases/leases.ts';
import { filesOf } from '../plan/data/storage-files.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { storageEpochsTopic, storageTopic } from '../../crdt/facts/storage-fact.ts';
import { derived, memoized } from '../../crdt/memoized.ts';
import { leaseTopic } from './facts.ts';

type Numbers = Pick<NodeApi, 'env' | 'facts' | 'leaseGrants'>;
type Facts = CopySetSource & Pick<NodeApi, 'fact' | 'leaseGrants'>;

/**
 * Returns the storage status that each host published, without claims that the voters contradict. Dead hosts are
 * included as long as their last status is known, but hosts that have left the cluster are not.
 */
export function storageFactsOf(
  node: Facts,
  members?: readonly HostView[],
): ReadonlyMap<HostId, StorageFact> {
  return members === undefined ? factsOfAllHosts(node) : readStorageFacts(node, members);
}

const factsOfAllHosts = derived(
  (node: Facts) => [
    node.hosts(),
    node.facts(storageTopic),
    node.facts(leaseTopic),
    node.facts(hostTopic),
    node.leaseGrants(),
  ],
  (node) => readStorageFacts(node, node.hosts()),
);

function readStorageFacts(
  node: Facts,
  members: readonly HostView[],
): ReadonlyMap<HostId, StorageFact> {
  const filter = storageFactFilter(node);
  return new Map(
    members.flatMap((host) => {
      const fact = host.liveness === 'left' ? null : storageFactOf(node, host);
      return fact === null ? [] : [[host.id, filter(host.id, fact)] as const];
    }),
  );
}

/**
 * Returns a function that removes the claims that the voters contradict from a host's published storage status. The
 * local host's status is exempt, because it may be newer than the voters' reports.
 */
export function storageFactFilter(
  node: Pick<NodeApi, 'env' | 'self' | 'leaseGrants'>,
): (host: HostId, fact: StorageFact) => StorageFact {
  const known = { env: node.env, grants: node.leaseGrants() };
  return (host, fact) => (host === node.self.host ? fact : trustedStorageFact(host, fact, known));
}

/**
 * Returns the storage status that a host has published, or null if there is none. A replica is in sync only if the
 * voters agree, and if the host's daemon has reported it since it last started.
 */
export function storageFactOf(
  node: CopySetSource & Pick<NodeApi, 'fact'>,
  host: Pick<HostView, 'id' | 'node'>,
): StorageFact | null {
  const entry = node.fact(storageTopic, host.node);
  if (entry === null) return null;
  const fact = withCopySets(node, host.id, entry.value);
  if (!isOfEarlierRun(node, entry)) return fact;
  const storage = fact.storage.map((row) =>
    row.state === 'replica' ? { ...row, isInSync: false, lagMs: null } : row,
  );
  return { ...fact, storage };
}

export function isOfEarlierRun(node: Pick<NodeApi, 'fact'>, { owner, run }: FactEntry): boolean {
  return run !== undefined && run < (node.fact(hostTopic, owner)?.run ?? run);
}

/** Returns, by storage id, the highest lease epoch or use counter (depending on `field`) that any member has stored. */
export function rememberedNumbers(
  node: Numbers,
  field: 'epochs' | 'uses',
): ReadonlyMap<string, number> {
  return remembered[field](node);
}

const remembered = {
  epochs: derived(
    (node: Numbers) => [node.facts(storageEpochsTopic), node.leaseGrants()],
    (node) => readNumbers(node, 'epochs'),
  ),
  uses: derived(
    (node: Numbers) => [node.facts(storageEpochsTopic)],
    (node) => readNumbers(node, 'uses'),
  ),
};

function readNumbers(node: Numbers, field: 'epochs' | 'uses'): ReadonlyMap<string, number> {
  const found = new Map<string, number>();
  const highest = field === 'epochs' ? highestEpochs(node) : () => Infinity;
  for (const { value } of node.facts(storageEpochsTopic))
    for (const [id, number] of Object.entries(value[field] ?? {}))
      if (number > (found.get(id) ?? -1) && number <= highest(id)) found.set(id, number);
  return found;
}

/**
 * Returns a function that gives the highest epoch in which the voters may have granted a storage's lease, or Infinity
 * if they report nothing about that lease.
 */
export function highestEpochs(
  node: Pick<NodeApi, 'env' | 'leaseGrants'>,
): (storage: string) => number {
  const grants = node.leaseGrants();
  return (storage) => grants?.get(storageLease(node.env, storage))?.epoch ?? Infinity;
}

export function storageLease(env: string, id: string): string {
  return leaseNameOf(env, { kind: 'storage', id: id as ObjectId });
}

export function storageFilesOf(
  node: Facts,
  storage: readonly Pick<Storage, 'id'>[],
  members?: readonly HostView[],
): readonly StorageFiles[] {
  return filesOf(storage, storageFactsOf(node, members), rememberedNumbers(node, 'uses'));
}

/** Lists the hosts that have published a row for each storage, by its ID. */
export const reportersByStorage = memoized(
  (entries: readonly FactEntry<StorageFact>[]): ReadonlyMap<string, ReadonlySet<NodeId>> => {
    const found = new Map<string, Set<NodeId>>();
    for (const { owner, value } of entries)
      for (const { id } of value.storage) found.set(id, (found.get(id) ?? new Set()).add(owner));
    return found;
  },
);

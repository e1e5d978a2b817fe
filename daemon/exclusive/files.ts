/**
 * Determines which hosts have the data needed to start a storage's services, and which have the newest data, from the
 * status that the hosts publish.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { StorageFact } from '../../crdt/facts/storage-fact.ts';
import type { Storage } from '../../crdt/objects.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import type { StorageFiles } from '../../crdt/facts/storage-files.ts';
import { mightHold } from '../plan/leases/candidates.ts';
import { storageOf, type FilesNow, type LeaseSubject } from '../plan/leases/leases.ts';
import type { VolumeData } from '../plan/data/volume-data.ts';
import { filesOf, isHostLocal, fileOwnersOf } from '../plan/data/storage-files.ts';
import { memoized } from '../../crdt/memoized.ts';

export interface FilesInput {
  readonly storageFacts: ReadonlyMap<HostId, StorageFact>;
  /**
   * The highest lease epoch under which each storage has had a primary host, by storage id. It is preserved even if all
   * hosts are shut down.
   */
  readonly storageEpochs: ReadonlyMap<string, number>;
  /** The sequence number of the most recent use of each storage. It is preserved even if all hosts are shut down. */
  readonly storageUses: ReadonlyMap<string, number>;
  /** Tracks the data that services have written to their images' volumes. Omitted if there is none. */
  readonly kept?: Pick<VolumeData, 'hostsTying'>;
}

type Replica = StorageFact['storage'][number];

/**
 * Returns the hosts that have the data that the workload needs, or null if every candidate does. `lastHolder` is the
 * last known holder.
 */
export function filesNow(
  subject: LeaseSubject,
  inputs: PlanInputs,
  input: FilesInput,
  lastHolder: HostId | null = null,
): FilesNow | null {
  const storage = storageUnder(subject, inputs);
  const ofVolumes = dataNow(subject, inputs, { ...input, lastHolder });
  const ofStorage = storage === null ? null : storageNow(storage, subject, inputs, input);
  if (ofVolumes === null || ofStorage === null) return ofVolumes ?? ofStorage;
  const hosts = ofVolumes.hosts.intersection(ofStorage.hosts);
  const why = hosts.size > 0 ? ofVolumes.why : `${ofStorage.why}, or ${ofVolumes.why}`;
  return { hosts, why, isPassing: false };
}

function storageNow(
  storage: Storage,
  subject: LeaseSubject,
  inputs: PlanInputs,
  input: FilesInput,
): FilesNow | null {
  if (!(storage.driver === 'sync' || isHostLocal(storage))) return null;
  const isPassing = storage.driver === 'sync';
  const inSync = isPassing ? inSyncOf(storage.id, input) : null;
  if (inSync !== null)
    return { hosts: inSync, why: `has no in-sync replica of ${storage.name}`, isPassing };
  const [files] = filesOf([storage], input.storageFacts, input.storageUses);
  const { hosts, ...more } = fileOwnersOf({
    storage,
    files,
    hosts: inputs.hosts,
    isAwaited: (id) => aliveIn(inputs).has(id) && mightHold(subject, inputs, id),
    count: 1,
  });
  if (hosts === null) return null;
  const empty = isPassing ? emptyOf(files, hosts) : null;
  return { hosts, isPassing, ...more, ...(empty === null ? {} : { empty }) };
}

/**
 * Returns all hosts that report having no files for the storage. Returns null if a host in `chosen` has files or has
 * not reported yet.
 */
function emptyOf(
  files: StorageFiles | undefined,
  chosen: ReadonlySet<HostId>,
): ReadonlySet<HostId> | null {
  const reported = files?.hosts ?? [];
  const empty = new Set(reported.flatMap(({ host, hasFiles }) => (hasFiles ? [] : [host])));
  return chosen.size > 0 && [...chosen].every((host) => empty.has(host)) ? empty : null;
}

/**
 * Finds the hosts whose local volumes contain the service's data. Data left on an earlier holder counts only if the
 * last holder is not known to have any.
 */
function dataNow(
  { services }: LeaseSubject,
  inputs: PlanInputs,
  { kept, lastHolder }: Pick<FilesInput, 'kept'> & { readonly lastHolder: HostId | null },
): FilesNow | null {
  const { hosts } = inputs;
  const all = services.map((service) => {
    const { name } = service;
    const tying = kept?.hostsTying(`${name}-0`, service, storageOf(service, inputs)) ?? [];
    return { name, found: tying.filter((id) => hosts.some((host) => host.id === id)) };
  });
  const own = all.find(({ found }) => found.length > 0);
  if (own === undefined) return null;
  const found = own.found.filter((id) => id === lastHolder);
  const keepers = found.length > 0 ? found : own.found;
  const names = hosts.flatMap(({ id, name }) => (keepers.includes(id) ? [name] : []));
  const why = `does not have the data of ${own.name}, which is on ${names.join(' and ')}`;
  return { hosts: new Set(keepers), why, isPassing: false };
}

/** Returns the storage that the lease protects, or else the storage that determines where the lease's services run. */
export function storageUnder(
  { storage, services }: LeaseSubject,
  inputs: PlanInputs,
): Storage | null {
  return storage ?? services.map((service) => storageOf(service, inputs)).find(Boolean) ?? null;
}

/** Returns the hosts with an in-sync replica, or null if the storage has never had a primary and so has no replicas. */
function inSyncOf(
  storage: string,
  { storageFacts, storageEpochs }: FilesInput,
): ReadonlySet<HostId> | null {
  const copies = replicasOf(storage, storageFacts);
  // A host that was offline may still claim to be in sync with a previous primary, so accept only replicas from the
  // newest lease epoch.
  const newest = Math.max(
    storageEpochs.get(storage) ?? 0,
    ...[...copies.values()].map((copy) => copy.newest?.epoch ?? copy.epoch),
  );
  if (newest === 0) return null;
  const inSync = [...copies].filter(([, copy]) => copy.isInSync && copy.epoch >= newest);
  return new Set(inSync.map(([host]) => host));
}

/**
 * Sorts hosts by the freshness of their replica, so that the newest eligible one takes over. Unreachable hosts come
 * last.
 */
export function newestFirst(
  hosts: readonly HostId[],
  { storage }: LeaseSubject,
  inputs: PlanInputs,
  { storageFacts }: Pick<FilesInput, 'storageFacts'>,
): readonly HostId[] {
  if (storage?.driver !== 'sync') return hosts;
  const copies = replicasOf(storage.id, storageFacts);
  const alive = aliveIn(inputs);
  const rank = (host: HostId): readonly [number, number, number] => {
    const { epoch = 0, version = 0 } = copies.get(host) ?? {};
    return [Number(alive.has(host)), epoch, version];
  };
  return hosts.toSorted((a, b) => {
    const [isAAlive, epochA, versionA] = rank(a);
    const [isBAlive, epochB, versionB] = rank(b);
    return isBAlive - isAAlive || epochB - epochA || versionB - versionA;
  });
}

export function replicasOf(
  storage: string,
  facts: FilesInput['storageFacts'],
): ReadonlyMap<HostId, Replica> {
  return replicasByStorage(facts).get(storage) ?? new Map();
}

const replicasByStorage = memoized((facts: FilesInput['storageFacts']) => {
  const found = new Map<string, Map<HostId, Replica>>();
  for (const [host, fact] of facts)
    for (const row of fact.storage.toReversed())
      found.set(row.id, (found.get(row.id) ?? new Map<HostId, Replica>()).set(host, row));
  return found;
});

const aliveIn = memoized(
  ({ hosts }: PlanInputs) => new Set(hosts.flatMap(({ id, isAlive }) => (isAlive ? id : []))),
);

/** Finds what the members have kept of removed storage at a path where new storage is about to be created. */
import type { LeafReader } from '../../../crdt/document/leaves.ts';
import { type Leftover, type StorageFact, storageTopic } from '../../../crdt/facts/storage-fact.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { isProjectStorage } from '../../../crdt/projects/ownership.ts';
import { ClusterError } from '../../base/errors.ts';
import { envMembers } from '../../exclusive/members.ts';
import { rememberedNumbers, storageFactOf } from '../../exclusive/storage-facts.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import type { OperationContext } from '../operation.ts';

export interface StorageReport {
  readonly host: HostView;
  readonly fact: StorageFact;
  /** False if the host did not respond, so that `fact` is its last report. */
  readonly isCurrent: boolean;
}

export interface EarlierCopy {
  readonly host: HostView;
  /** The removed storage. */
  readonly storage: ObjectId;
  readonly kind: 'replica' | 'files' | 'quarantined data';
  readonly name?: string;
  readonly isEmpty?: true | undefined;
}

/** Returns each member's current storage status, or its last report if it does not respond. */
export async function storageReports(
  { askFact }: OperationContext,
  node: NodeApi,
): Promise<readonly StorageReport[]> {
  const reports = await Promise.all(
    envMembers(node).map(async (host) => {
      const current = (await askFact(host, storageTopic))?.value ?? null;
      const fact = current ?? storageFactOf(node, host);
      return fact === null ? [] : [{ host, fact, isCurrent: current !== null }];
    }),
  );
  return reports.flat();
}

/** Lists the copies, with the replicas of the most recently removed storage first. */
export function earlierCopies(
  reports: readonly StorageReport[],
  { path, role }: Storage,
  reader: LeafReader,
): readonly EarlierCopy[] {
  const copies = reports.flatMap(({ host, fact, isCurrent }) => {
    // A host that has not applied the removal yet, as when it is offline, still reports the storage itself.
    const rows = fact.storage
      .filter(({ hasFiles }) => hasFiles === true)
      .map((row) => ({
        storage: row.id,
        kind: row.state === 'replica' ? ('replica' as const) : ('files' as const),
        atMs: Number.MAX_SAFE_INTEGER,
      }));
    // The caller examines the path itself on the online hosts of the role.
    const isExamined = isCurrent && host.liveness === 'alive' && host.roles.includes(role);
    return [
      ...rows,
      ...(fact.replicas ?? []).map((one) => ({ ...one, kind: 'replica' as const })),
      ...(fact.left ?? []).map((one) => ({ ...one, kind: 'files' as const })),
      ...(fact.asides ?? []).map((one) => ({ ...one, kind: 'quarantined data' as const })),
    ]
      .filter((one) => isOfPath(one, path, reader) && !(isExamined && one.kind === 'files'))
      .map((one) => ({ ...one, host, storage: one.storage as ObjectId }));
  });
  return copies.toSorted((a, b) => (b.atMs ?? 0) - (a.atMs ?? 0));
}

/** Finds the storage that was removed last among those that hosts have used and that have the same path and `field`. */
export function newestRemoved<Field extends 'name' | 'role'>(
  node: NodeApi,
  reader: LeafReader,
  storage: Pick<Storage, 'path' | Field>,
  field: Field,
): ObjectId | null {
  const epochs = rememberedNumbers(node, 'epochs');
  const uses = rememberedNumbers(node, 'uses');
  const ageOf = (id: string): number => (epochs.get(id) ?? 0) + (uses.get(id) ?? 0);
  const ids = [...new Set([...epochs.keys(), ...uses.keys()])].filter((id) => {
    const leaves = reader.leaves(id as ObjectId);
    const isIt = leaves.get('/kind') === 'storage' && leaves.get('/deleted') === true;
    const isSame = (['path', field] as const).every(
      (key) => leaves.get(`/${key}`) === storage[key],
    );
    return isIt && isSame && ageOf(id) > 0;
  });
  // Epochs start again with each new storage, so they do not show which one is newer.
  const changes = ids.length > 1 ? node.changesBy(() => true) : [];
  const removedMs = (id: string): number =>
    changes.find(({ object, pointer }) => object === id && pointer === '/deleted')?.atWallMs ?? 0;
  const [newest] = ids.toSorted((a, b) => removedMs(b) - removedMs(a) || ageOf(b) - ageOf(a));
  return (newest as ObjectId | undefined) ?? null;
}

/** Whether another host was the primary of the removed storage after this host's files at the path were last used. */
export function hasOutdatedFiles(
  node: NodeApi,
  fact: StorageFact | null | undefined,
  storage: Pick<Storage, 'name' | 'path'>,
): boolean {
  const reader = node.reader(envDoc(node));
  const isHere = (one: Leftover): boolean => isOfPath(one, storage.path, reader);
  // A standby leaves files alone that were at the path before it joined.
  const standby = fact?.left?.some(isHere) === true ? fact.replicas?.find(isHere) : undefined;
  const kept = formerPrimary(fact, storage.path, reader) ?? (standby && { ...standby, epoch: 0 });
  const newest = kept === undefined ? null : newestRemoved(node, reader, storage, 'name');
  if (kept === undefined || newest === null) return false;
  const lastEpoch = rememberedNumbers(node, 'epochs').get(newest) ?? 0;
  return lastEpoch > 0 && (kept.storage !== newest || kept.epoch < lastEpoch);
}

/** Returns the removed storage and the epoch in which a host was the primary for a path, if it ever was. */
export function formerPrimary(
  fact: StorageFact | null | undefined,
  path: string,
  reader: LeafReader,
): { readonly storage: string; readonly epoch: number } | undefined {
  return [
    ...(fact?.left ?? []).map((one) => ({ ...one, epoch: one.versions?.[0]?.epoch ?? 0 })),
    ...(fact?.storage ?? []).flatMap(({ id, state, epoch }) =>
      state === 'replica' ? [] : { storage: id, epoch },
    ),
  ].find((one) => one.epoch > 0 && isOfPath(one, path, reader));
}

/** Whether a host remembers removed storage at a path, as its primary or as a standby. */
export function hasRecordOf(
  fact: StorageFact | null | undefined,
  path: string,
  reader: LeafReader,
): boolean {
  const rows = (fact?.storage ?? []).map(({ id }) => ({ storage: id }));
  return [...rows, ...(fact?.left ?? []), ...(fact?.replicas ?? [])].some((one) =>
    isOfPath(one, path, reader),
  );
}

/** Whether data belongs to removed storage at a path. Hosts resolve symbolic links, so the configured path counts too. */
function isOfPath(
  one: { readonly storage: string; readonly path?: string },
  path: string,
  reader: LeafReader,
): boolean {
  const id = one.storage as ObjectId;
  return (
    reader.leaf(id, '/deleted') === true && (one.path === path || reader.leaf(id, '/path') === path)
  );
}

export function isPinnedElsewhere({ placement }: Storage, { name }: HostView): boolean {
  return placement.policy === 'pinned' && placement.hosts?.includes(name) === false;
}

/** Builds the error for copies that no host would start the storage from. There must be at least one. */
export function ignoredCopiesError(
  { editing }: OperationContext,
  storage: Storage,
  copies: readonly EarlierCopy[],
  outdated: string | null,
): ClusterError {
  const isFromGit = editing?.commit !== undefined;
  const start = outdated === null ? 'empty' : `with ${outdated}`;
  const described = copies.map(
    ({ host, kind, name }) =>
      `${kind === 'replica' ? 'a replica' : kind}${name ? ` ${name}` : ''} on ${host.name}`,
  );
  const best = copies.find(({ name }) => name === undefined) ?? copies[0]!;
  return new ClusterError('CONFLICT', {
    reason: `storage ${storage.name} would start ${start}, but there is ${outdated === null ? 'earlier' : 'other'} data for ${storage.path}: ${firstOf(described)}`,
    todo: `to use that data, ${stepsToUse(storage, best, isFromGit)}; ${isFromGit ? 'to start without it, deploy under another project name' : 'to start without it, add --empty'}`,
  });
}

function stepsToUse(
  storage: Storage,
  { host, name: dataName }: EarlierCopy,
  isFromGit: boolean,
): string {
  const { name, role, driver, path } = storage;
  const retry = isFromGit ? `run \`trellis git sync ${name}\`` : 'apply again';
  if (!host.roles.includes(role))
    return `run \`trellis role add ${role} --host ${host.name}\` and ${retry}`;
  if (host.liveness !== 'alive') return `bring ${host.name} back online and ${retry}`;
  if (dataName !== undefined && isFromGit) return `copy it to ${path} on ${host.name} and ${retry}`;
  if (dataName !== undefined)
    return `apply with \`--empty --init-on ${host.name}\`, and then run \`trellis storage restore ${name} ${dataName} --host ${host.name}\``;
  if (isPinnedElsewhere(storage, host))
    return isFromGit || !isProjectStorage(storage)
      ? `let ${name} run on ${host.name} and ${retry}`
      : `apply with \`--init-on ${host.name}\``;
  return driver === 'sync'
    ? `move those files away and ${retry}`
    : 'apply the storage with `driver: sync`';
}

/**
 * Builds the API rows for storage: which host is the primary, how far behind the replicas are, and what data is
 * quarantined.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { volumeNamed } from '../../block/service.ts';
import { quarantineReason } from '../quarantine/text.ts';
import { directoryOf } from './find-quarantined.ts';
import { lostWrites } from './lost-writes.ts';
import type { AsideRow, StorageCopyRow, StorageRow } from './storage-answers.ts';
import { storageTopic, type ReportedQuarantine } from '../../../crdt/facts/storage-fact.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import { isoTime } from '../../../daemon/base/format-time.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { methodIn, reportsOn, servicesOn } from '../../../daemon/health/state/replicas.ts';
import { storageFactOf } from '../../../daemon/exclusive/storage-facts.ts';
import { holderOf, hostName, type LeaseWorld } from '../../../daemon/health/state/lease-view.ts';
import { quorumOf } from '../../../daemon/health/state/quorum.ts';

/** Lists the configured storage by name, followed by the remains of removed storage by path. */
export function storageRows(world: LeaseWorld): StorageRow[] {
  const configured = [...world.view.storage.values()].toSorted((a, b) =>
    compareText(a.name, b.name),
  );
  const removedPaths = pathsOfRemovedStorage(world, configured);
  return [
    ...configured.map((storage) => storageRow(world, storage)),
    ...removedPaths.map((path) => removedStorageRow(world, path)),
  ];
}

/** Lists the paths at which some host still has files or quarantined data of storage that is no longer configured. */
function pathsOfRemovedStorage(world: LeaseWorld, configured: readonly Storage[]): string[] {
  const configuredIds = new Set<string>(configured.map(({ id }) => id));
  const configuredPaths = new Set(configured.map(({ path }) => path));
  const facts = sortedHosts(world).map((host) => storageFactOf(world.node, host));
  const quarantined = facts.flatMap((fact) => fact?.asides ?? []);
  const leftoverFiles = facts
    .flatMap((fact) => fact?.left ?? [])
    .filter(({ path }) => !configuredPaths.has(path));
  const paths = [...quarantined, ...leftoverFiles]
    .filter(({ storage }) => !configuredIds.has(storage))
    .map(({ path }) => path);
  return [...new Set(paths)].toSorted(compareText);
}

function storageRow(world: LeaseWorld, storage: Storage): StorageRow {
  const { id, name, driver, role, path, dataDisk } = storage;
  const lease = world.subjects.find((subject) => subject.storage === name);
  const holder = lease === undefined ? null : holderOf(world, lease.name);
  const reported =
    driver === 'iscsi' ? blockVolumeRows(world, name) : involvedHostRows(world, storage);
  const outage: Outage = {
    isCutOff: driver === 'sync' && lacksQuorum(world),
    isStalled: holder !== null && world.hosts.get(holder.host)?.liveness === 'dead',
  };
  const hosts = storage.isExclusive
    ? reported.map((row) => withCurrentLag(row, outage))
    : withLastUserActive(reported);
  const method = driver === 'sync' ? methodIn(reportsOn(world.node, storage)) : null;
  const lost = lostWrites(world.node, storage);
  return {
    name,
    id,
    driver,
    role,
    path,
    shared: storage.isShared === true,
    lease: lease?.title ?? null,
    active: holder === null ? null : hostName(world, holder.host),
    epoch: holder?.epoch ?? 0,
    services: servicesOn(world.node, storage),
    hosts,
    ...(dataDisk !== undefined && { dataDisk }),
    ...(method !== null && { method }),
    ...(lost !== null && { lostWrites: lost }),
  };
}

/** The conditions under which the lag that a replica reported is no longer true. */
interface Outage {
  /** The primary may still be writing on the other side of a partition, so the lag is unknown. */
  readonly isCutOff: boolean;
  /** Nothing replicates while the holder's daemon is down, so a lag has grown since it was reported. */
  readonly isStalled: boolean;
}

function withCurrentLag(row: StorageCopyRow, { isCutOff, isStalled }: Outage): StorageCopyRow {
  const { state, lagMs, ageMs } = row;
  if (state !== 'replica' || lagMs === null) return row;
  if (isCutOff || !row.isAlive) return { ...row, lagMs: null };
  if (isStalled && lagMs > 0) return { ...row, lagMs: lagMs + (ageMs ?? 0) };
  return row;
}

function lacksQuorum(world: LeaseWorld): boolean {
  const { mode, hasQuorum } = quorumOf(world);
  return mode !== 'none' && !hasQuorum;
}

/**
 * Hosts report non-exclusive storage as 'absent', because no host holds a lease for it. Show it as active on the host
 * that used it last.
 */
function withLastUserActive(rows: readonly StorageCopyRow[]): readonly StorageCopyRow[] {
  const latestUse = Math.max(1, ...rows.map(({ use }) => use));
  return rows.map((row) => {
    const isLastUser = row.state === 'absent' && row.use === latestUse;
    return isLastUser ? { ...row, state: 'active' } : row;
  });
}

/** Builds the rows of the host that uses an iSCSI volume, and of the hosts that have a copy of it. */
function blockVolumeRows(world: LeaseWorld, name: string): readonly StorageCopyRow[] {
  const volume = volumeNamed(world.node, name);
  if (volume === undefined) return [];
  return sortedHosts(world).flatMap((host) => {
    const copy = volume.copies.find((candidate) => candidate.host === host.name);
    const usesVolume = host.name === volume.host;
    if (copy === undefined && !usesVolume) return [];
    const isInSync = copy?.state === 'complete';
    const volumeProblem = volume.state === 'in sync' ? null : `the volume is ${volume.state}`;
    const copyProblem = isInSync ? null : `the copy is ${copy?.state}`;
    const problem = usesVolume ? volumeProblem : copyProblem;
    return {
      ...hostRow(world.node, host, null),
      state: usesVolume ? 'active' : 'replica',
      isInSync,
      lagMs: isInSync ? 0 : null,
      bytes: volume.sizeBytes,
      reason: problem === null ? null : `${problem}; see \`trellis pool ls\``,
    };
  });
}

function removedStorageRow(world: LeaseWorld, path: string): StorageRow {
  const hosts = sortedHosts(world).flatMap((host): StorageCopyRow[] => {
    const asides = quarantineRows(world.node, host, (quarantined) => quarantined.path === path);
    const leftoverFiles = storageFactOf(world.node, host)?.left ?? [];
    const isLeft = leftoverFiles.some((files) => files.path === path);
    if (asides.length === 0 && !isLeft) return [];
    const row = hostRow(world.node, host, null);
    return [{ ...row, ...(isLeft && { hasFiles: true, isLeft }), asides }];
  });
  // The API uses '' for the settings that a removed storage no longer has.
  return {
    id: '',
    driver: '',
    role: '',
    lease: null,
    active: null,
    epoch: 0,
    services: [],
    name: path,
    path,
    shared: false,
    hosts,
  };
}

/** Builds the rows of the hosts that report on a storage, should have a copy, or have quarantined some of its data. */
function involvedHostRows(world: LeaseWorld, storage: Storage): readonly StorageCopyRow[] {
  const reporting = new Set(reportsOn(world.node, storage).map(({ host }) => host.id));
  return sortedHosts(world).flatMap((host) => {
    const row = hostRow(world.node, host, storage.id);
    const asides = quarantineRows(world.node, host, (data) => data.storage === storage.id);
    if (reporting.has(host.id)) return [{ ...row, asides }];
    return asides.length > 0 ? [{ ...row, state: 'absent', asides }] : [];
  });
}

/** Builds a row from a host's report on a storage. Without a report or a `storageId`, the row has default values. */
function hostRow(node: NodeApi, host: HostView, storageId: string | null): StorageCopyRow {
  const copy = storageFactOf(node, host)?.storage.find(({ id }) => id === storageId);
  const { verifiedAtMs } = copy?.verification ?? {};
  const entry = node.fact(storageTopic, host.node);
  const diskProblem = copy?.fullDisk === undefined ? null : `the disk of ${copy.fullDisk} is full`;
  return {
    host: host.name,
    isAlive: host.liveness !== 'dead',
    state: copy?.state ?? 'unknown',
    epoch: copy?.epoch ?? 0,
    version: copy?.version ?? 0,
    lagMs: copy?.lagMs ?? null,
    isInSync: copy?.isInSync === true && diskProblem === null,
    bytes: copy?.bytes ?? 0,
    ageMs: entry === null ? null : Math.round(entry.ageMs),
    reason: copy?.isLost === true ? 'its directory is missing' : (copy?.reason ?? diskProblem),
    hasFiles: copy?.hasFiles ?? null,
    use: copy?.use ?? 0,
    ...(copy?.progress !== undefined && { progress: copy.progress }),
    ...(verifiedAtMs !== undefined && { verifiedAt: isoTime(verifiedAtMs) }),
    asides: [],
  };
}

function quarantineRows(
  node: NodeApi,
  host: HostView,
  isWanted: (quarantined: ReportedQuarantine) => boolean,
): readonly AsideRow[] {
  return (storageFactOf(node, host)?.asides ?? []).filter(isWanted).map((quarantined) => {
    const { name, bytes, atMs } = quarantined;
    const path = directoryOf(quarantined);
    const reason = quarantineReason(name);
    return { name, bytes, at: isoTime(atMs), path, reason };
  });
}

function sortedHosts(world: LeaseWorld): HostView[] {
  return envMembers(world.node).toSorted((a, b) => compareText(a.name, b.name));
}

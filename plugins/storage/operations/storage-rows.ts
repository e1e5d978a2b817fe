/**
 * Builds the API rows for storage: which host is the primary, how far behind the replicas are, and what data is
 * quarantined.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { envMembers, isoOf, type NodeApi } from '../../../daemon/sdk/cluster.ts';
import { methodIn, reportsOn, servicesOn, storageFactOf } from '../../../daemon/sdk/storage.ts';
import { holderOf, hostName, quorumOf, type LeaseWorld } from '../../../daemon/sdk/leases.ts';
import { volumeNamed } from '../../block/service.ts';
import { quarantineReason } from '../quarantine/text.ts';
import { directoryOf } from './find-quarantined.ts';
import { lostWrites } from './lost-writes.ts';
import type { AsideRow, StorageCopyRow, StorageRow } from './storage-answers.ts';
import { storageTopic, type ReportedQuarantine } from '../../../crdt/facts/storage-fact.ts';

/** Lists the configured storage by name, followed by the remains of removed storage by path. */
export function storageRows(world: LeaseWorld): StorageRow[] {
  const wanted = [...world.view.storage.values()].toSorted((a, b) => compareText(a.name, b.name));
  const ids = new Set<string>(wanted.map(({ id }) => id));
  const facts = hostsOf(world).map((host) => storageFactOf(world.node, host));
  const asides = facts.flatMap((fact) => fact?.asides ?? []);
  const paths = new Set(wanted.map(({ path }) => path));
  const files = facts.flatMap((fact) => fact?.left ?? []).filter(({ path }) => !paths.has(path));
  const others = [...asides, ...files]
    .filter(({ storage }) => !ids.has(storage))
    .map(({ path }) => path);
  const left = [...new Set(others)].toSorted(compareText);
  return [
    ...wanted.map((storage) => storageRow(world, storage)),
    ...left.map((path) => leftRow(world, path)),
  ];
}

function storageRow(world: LeaseWorld, storage: Storage): StorageRow {
  const { id, name, driver, role, path, dataDisk } = storage;
  const lease = world.subjects.find((subject) => subject.storage === name);
  const holder = lease === undefined ? null : holderOf(world, lease.name);
  const hosts =
    driver === 'iscsi'
      ? volumeHosts(world, name)
      : hostsOf(world).flatMap((host) => copyRow(world, host, storage) ?? []);
  // The primary may still be writing on the other side of a partition.
  const isCutOff = driver === 'sync' && holder === null && lacksQuorum(world);
  // Nothing replicates while the holder's daemon is down, so a lag has grown since it was reported.
  const isStalled = holder !== null && world.hosts.get(holder.host)?.liveness === 'dead';
  const shown = hosts.map((copy) => {
    const { state, lagMs, ageMs } = copy;
    if (state !== 'replica' || lagMs === null) return copy;
    if (isCutOff) return { ...copy, lagMs: null };
    return isStalled && lagMs > 0 ? { ...copy, lagMs: lagMs + (ageMs ?? 0) } : copy;
  });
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
    hosts: storage.isExclusive ? shown : withUse(hosts),
    ...(dataDisk !== undefined && { dataDisk }),
    ...(method !== null && { method }),
    ...(lost !== null && { lostWrites: lost }),
  };
}

function lacksQuorum(world: LeaseWorld): boolean {
  const { mode, hasQuorum } = quorumOf(world);
  return mode !== 'none' && !hasQuorum;
}

/**
 * Hosts report non-exclusive storage as 'absent', because no host holds a lease for it. Show it as active on the host
 * that used it last.
 */
function withUse(hosts: readonly StorageCopyRow[]): readonly StorageCopyRow[] {
  const newest = Math.max(1, ...hosts.map(({ use }) => use));
  return hosts.map((copy) => {
    const isUsed = copy.state === 'absent' && copy.use === newest;
    return isUsed ? { ...copy, state: 'active' } : copy;
  });
}

function volumeHosts(world: LeaseWorld, name: string): readonly StorageCopyRow[] {
  const volume = volumeNamed(world.node, name);
  if (volume === undefined) return [];
  return hostsOf(world).flatMap((host) => {
    const copy = volume.copies.find((one) => one.host === host.name);
    const isUser = host.name === volume.host;
    if (copy === undefined && !isUser) return [];
    const isInSync = copy?.state === 'complete';
    const problem = isUser
      ? volume.state !== 'in sync' && `the volume is ${volume.state}`
      : !isInSync && `the copy is ${copy?.state}`;
    const state = isUser ? 'active' : 'replica';
    const own = { state, isInSync, lagMs: isInSync ? 0 : null, bytes: volume.sizeBytes };
    const reason = problem ? `${problem}; see \`trellis pool ls\`` : null;
    return { ...copyOf(world.node, host, ''), ...own, reason };
  });
}

function leftRow(world: LeaseWorld, path: string): StorageRow {
  const hosts = hostsOf(world).flatMap((host): StorageCopyRow[] => {
    const asides = asidesOf(world.node, host, (quarantined) => quarantined.path === path);
    const isLeft = storageFactOf(world.node, host)?.left?.some((one) => one.path === path) === true;
    if (asides.length === 0 && !isLeft) return [];
    return [{ ...copyOf(world.node, host, ''), ...(isLeft && { hasFiles: true, isLeft }), asides }];
  });
  const none = { id: '', driver: '', role: '', lease: null, active: null, epoch: 0, services: [] };
  return { ...none, name: path, path, shared: false, hosts };
}

/** Builds a host's row for a storage, or returns null if the host is not involved with it. */
function copyRow(world: LeaseWorld, host: HostView, storage: Storage): StorageCopyRow | null {
  const copy = copyOf(world.node, host, storage.id);
  const asides = asidesOf(world.node, host, (quarantined) => quarantined.storage === storage.id);
  const isConcerned = copy.state !== 'unknown' || host.roles.includes(storage.role);
  return isConcerned || asides.length > 0 ? { ...copy, asides } : null;
}

function copyOf(node: NodeApi, host: HostView, storage: string): StorageCopyRow {
  const copy = storageFactOf(node, host)?.storage.find(({ id }) => id === storage);
  const { verifiedAtMs } = copy?.verification ?? {};
  const entry = node.fact(storageTopic, host.node);
  const full = copy?.fullDisk === undefined ? null : `the disk of ${copy.fullDisk} is full`;
  return {
    host: host.name,
    isAlive: host.liveness !== 'dead',
    state: copy?.state ?? 'unknown',
    epoch: copy?.epoch ?? 0,
    version: copy?.version ?? 0,
    lagMs: copy?.lagMs ?? null,
    isInSync: copy?.isInSync === true && full === null,
    bytes: copy?.bytes ?? 0,
    ageMs: entry === null ? null : Math.round(entry.ageMs),
    reason: copy?.isLost === true ? 'its directory is missing' : (copy?.reason ?? full),
    hasFiles: copy?.hasFiles ?? null,
    use: copy?.use ?? 0,
    ...(copy?.progress !== undefined && { progress: copy.progress }),
    ...(verifiedAtMs !== undefined && { verifiedAt: isoOf(verifiedAtMs) }),
    asides: [],
  };
}

function asidesOf(
  node: NodeApi,
  host: HostView,
  isWanted: (quarantined: ReportedQuarantine) => boolean,
): readonly AsideRow[] {
  return (storageFactOf(node, host)?.asides ?? []).filter(isWanted).map((quarantined) => {
    const { name, bytes, atMs } = quarantined;
    const path = directoryOf(quarantined);
    const reason = quarantineReason(name);
    return { name, bytes, at: isoOf(atMs), path, reason };
  });
}

function hostsOf(world: LeaseWorld): HostView[] {
  return envMembers(world.node).toSorted((a, b) => compareText(a.name, b.name));
}

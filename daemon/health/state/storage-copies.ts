/**
 * Lists a storage's replicas with their hosts and ages, for operators who are about to take an action that may lose
 * data.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { storageTopic, rowIn, type StorageFactRow } from '../../../crdt/facts/storage-fact.ts';
import { type HostView, isOnline } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import type { NodeApi } from '../../node-api.ts';
import { storageFactOf, reportersByStorage } from '../../exclusive/storage-facts.ts';
import { copySetOf } from '../../exclusive/copy-sets.ts';
import { isoTime } from '../../base/format-time.ts';
import { envMembers } from '../../exclusive/members.ts';
import { mayHaveFiles } from '../../../crdt/replica-hosts.ts';

export interface HostReplica {
  readonly host: HostId;
  readonly name: string;
  readonly isAlive: boolean;
  readonly hasFiles: boolean;
  /** Whether the replica is recent enough for this host to take over. */
  readonly isInSync: boolean;
  /** Whether this is the primary and its host, which is online, reports that the directory is missing. */
  readonly isLost: boolean;
  /** How far behind the replica is according to its host, or null if unknown. */
  readonly lagMs: number | null;
  /** When an outdated or quarantined copy was last written to, if that is known. */
  readonly dataAtMs?: number | undefined;
  /** The name of the copy, if it is quarantined. */
  readonly aside?: string;
  /** A description of the replica and its lag for users, such as 'a replica at epoch 4, 8 s behind'. */
  readonly words: string;
  /** A sort key, compared element by element. The highest value has the newest data. */
  readonly age: readonly [number, number];
}

/** Returns a storage's replicas on current members, newest first and then by host name. */
export function replicasOf(
  node: NodeApi,
  storage: Pick<Storage, 'id' | 'driver'>,
): readonly HostReplica[] {
  const isCopied = storage.driver === 'sync';
  const set = isCopied ? copySetOf(node, storage.id) : null;
  const reporters = reportersByStorage(node.facts(storageTopic)).get(storage.id);
  return envMembers(node)
    .flatMap((host) => {
      const row = reporters?.has(host.node)
        ? rowIn(storageFactOf(node, host), storage.id)
        : undefined;
      if (row !== undefined) return [toHostReplica(node, host, row, isCopied)];
      return set?.hosts.includes(host.id) === true ? [unreportedCopy(host, set.epoch)] : [];
    })
    .toSorted((a, b) => newer(b, a) || compareText(a.name, b.name));
}

/**
 * Names the replicated storage whose latest writes may be on the given hosts. Once the voters have been replaced by
 * force, no record shows whether one of those hosts took over.
 */
export function takeoverWarnings(
  node: NodeApi,
  dead: readonly Pick<HostView, 'id'>[],
): readonly string[] {
  const isDead = (host: HostId): boolean => dead.some(({ id }) => id === host);
  return [...node.envView().storage.values()].flatMap((storage) => {
    if (storage.driver !== 'sync') return [];
    const lost = envMembers(node)
      .filter((host) => isDead(host.id) && mayHaveHadRole(node, host, storage.role))
      .filter((host) => mayHaveFiles(node.committedPlan()?.inputs, storage.id, host.id))
      .map(({ name }) => name);
    const best = replicasOf(node, storage).find(({ host, hasFiles }) => hasFiles && !isDead(host));
    if (lost.length === 0 || best === undefined) return [];
    return `storage ${storage.name} may start from the data on ${best.name} (${best.words}); any later writes on ${lost.join(', ')} are lost`;
  });
}

/** A host keeps its files when it loses a role. Every removed role counts, because it may have been a group of roles. */
export function mayHaveHadRole(node: NodeApi, { id, roles }: HostView, role: string): boolean {
  const changes = node.envView().hosts.get(id)?.roles ?? {};
  return roles.includes(role) || Object.values(changes).includes(false);
}

/** Compares two replicas. The result is positive if `a` has newer files than `b`. */
export function newer(a: HostReplica, b: HostReplica): number {
  const has = Number(a.hasFiles) - Number(b.hasFiles);
  return has || a.age[0] - b.age[0] || a.age[1] - b.age[1];
}

function toHostReplica(
  node: NodeApi,
  host: HostView,
  row: StorageFactRow,
  isCopied: boolean,
): HostReplica {
  const isAlive = isOnline(host);
  const { quarantined } = row;
  const isWhole = row.state === 'active' || row.state === 'replica' || row.epoch > 0;
  const isLost = isCopied && isAlive && row.isLost === true;
  const hasCopy = quarantined !== undefined || (isWhole && !isLost && row.hasFiles !== false);
  const hasFiles = isCopied ? hasCopy : row.hasFiles === true;
  const { epoch, version } = quarantined ?? row;
  const reportAgeMs = node.fact(storageTopic, host.node)?.ageMs ?? null;
  const since =
    isAlive || reportAgeMs === null ? '' : `, as reported ${formatSpan(reportAgeMs)} ago`;
  return {
    host: host.id,
    name: host.name,
    isAlive,
    hasFiles,
    isInSync: isCopied && row.isInSync && !isLost,
    isLost,
    lagMs: quarantined === undefined ? row.lagMs : null,
    dataAtMs: quarantined === undefined ? row.receivedAtMs : quarantined.writtenAtMs,
    ...(quarantined !== undefined && { aside: quarantined.name }),
    words: hasFiles
      ? `${contentOf(row, isCopied)}${since}`
      : isLost
        ? 'no data (its directory is missing)'
        : 'no data',
    age: isCopied ? [epoch, version] : [row.use ?? 0, 0],
  };
}

/** Describes a copy that the voters list as current, on a host that is off or no longer manages the storage. */
function unreportedCopy(host: HostView, epoch: number): HostReplica {
  const state = { hasFiles: true, isInSync: false, isLost: false, lagMs: null };
  return {
    host: host.id,
    name: host.name,
    isAlive: isOnline(host),
    ...state,
    words: `a current copy at epoch ${epoch}`,
    age: [epoch, Number.MAX_SAFE_INTEGER],
  };
}

function contentOf(row: StorageFactRow, isCopied: boolean): string {
  if (!isCopied)
    return row.use === undefined || row.use === 0 ? 'files that no service has used' : 'its files';
  const { epoch, lagMs, receivedAtMs, quarantined } = row;
  const updated = (atMs: number | undefined, unknown: string): string =>
    atMs === undefined ? unknown : `, last updated at ${isoTime(atMs)}`;
  if (quarantined !== undefined)
    return `the quarantined data ${quarantined.name}${updated(quarantined.writtenAtMs, ', age unknown')}`;
  if (row.state === 'active')
    return `the primary data at epoch ${epoch}${updated(receivedAtMs, '')}`;
  if (lagMs !== null) return `a replica at epoch ${epoch}, ${formatSpan(lagMs)} behind`;
  return `a replica at epoch ${epoch}${updated(receivedAtMs, ', lag unknown')}`;
}

export function formatSpan(ms: number): string {
  if (ms < 120_000) return `${Math.round(ms / 1_000)} s`;
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min`;
  if (ms < 172_800_000) return `${Math.round(ms / 3_600_000)} h`;
  return `${Math.round(ms / 86_400_000)} days`;
}

/** Replicated storage whose primary host is online but reports that the directory no longer exists. */
export interface LostPrimary {
  readonly storage: string;
  readonly path: string;
  readonly host: { readonly id: HostId; readonly name: string };
  /** The complete replicas on online hosts, newest first. */
  readonly copies: readonly HostReplica[];
}

/** Returns details of a lost primary, or null if the primary is intact or another host has already taken over. */
export function lostPrimary(node: NodeApi, storage: Storage): LostPrimary | null {
  if (storage.driver !== 'sync') return null;
  const all = replicasOf(node, storage);
  const original = all.find(({ isLost }) => isLost);
  if (original === undefined || all.some(({ age }) => age[0] > original.age[0])) return null;
  return {
    storage: storage.name,
    path: storage.path,
    host: { id: original.host, name: original.name },
    copies: all.filter(({ isAlive, hasFiles }) => isAlive && hasFiles),
  };
}

export function lostPrimaries(node: NodeApi): readonly LostPrimary[] {
  return [...node.envView().storage.values()].flatMap((one) => lostPrimary(node, one) ?? []);
}

/** Describes a replica's age, in words that complete 'the replica on h1 …'. */
export function formatReplicaAge({
  lagMs,
  dataAtMs,
}: Pick<HostReplica, 'lagMs' | 'dataAtMs'>): string {
  if (lagMs === null)
    return dataAtMs === undefined
      ? 'is of unknown age'
      : `was last updated at ${isoTime(dataAtMs)}`;
  return lagMs === 0 ? 'has the latest writes' : `is ${formatSpan(lagMs)} behind the last write`;
}

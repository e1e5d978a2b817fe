/** Reads the reports of all hosts on one replicated storage, and finds its primary. */
import {
  rowIn,
  storageTopic,
  type ReplicationMethod,
  type StorageFact,
} from '../../../crdt/facts/storage-fact.ts';
import { isPinnedAway } from '../../../crdt/kinds/placement.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { ClusterError, refuse } from '../../base/errors.ts';
import { storageFactOf, storageLease, reportersByStorage } from '../../exclusive/storage-facts.ts';
import type { NodeApi } from '../../node-api.ts';
import { leaseSubjects } from '../../plan/leases/leases.ts';
import { holderOfStorage, type LeaseWorld } from './lease-view.ts';
import type { StorageFactRow } from '../../../crdt/facts/storage-fact.ts';
import { isReplicaHost } from '../../../crdt/replica-hosts.ts';

export interface HostReport {
  readonly host: HostView;
  readonly fact: StorageFact | null;
  readonly row: StorageFactRow | undefined;
}

export function findStorage(node: NodeApi, name: string): Storage {
  const storage = node.envView().storage.get(name);
  if (storage !== undefined) return storage;
  throw storageNotFound(name);
}

export function storageNotFound(name: string): ClusterError {
  return new ClusterError('NOT_FOUND', { kind: 'storage', name, list: 'trellis storage ls' });
}

/** Whether a host has the storage's role, and is its primary or one of its standbys according to the plan. */
export function keepsCopy(
  node: NodeApi,
  { id, role }: Pick<Storage, 'id' | 'role'>,
  host: HostView,
): boolean {
  return host.roles.includes(role) && isReplicaHost(node.committedPlan()?.inputs, id, host.id);
}

/** Returns the reports of the hosts that should have a copy, and of any others that still manage one. */
export function reportsOn(node: NodeApi, storage: Storage): readonly HostReport[] {
  const reporters = reportersByStorage(node.facts(storageTopic)).get(storage.id);
  const inputs = node.committedPlan()?.inputs;
  const found: HostReport[] = [];
  for (const host of node.hosts()) {
    const isKeeper =
      isReplicaHost(inputs, storage.id, host.id) && host.roles.includes(storage.role);
    if (host.liveness === 'left' || !(isKeeper || reporters?.has(host.node) === true)) continue;
    const fact = storageFactOf(node, host);
    const row = rowIn(fact, storage.id);
    if (isKeeper || isInvolved(node, host, row)) found.push({ host, fact, row });
  }
  return found;
}

/** False for a host that only looks for the files of a new storage, and has none. */
function isInvolved(node: NodeApi, host: HostView, row: StorageFactRow | undefined): boolean {
  if (row === undefined) return false;
  return (
    row.state !== 'absent' ||
    row.hasFiles === true ||
    isReplicaHost(node.committedPlan()?.inputs, row.id, host.id)
  );
}

/**
 * Returns the status that the most recent primary host reported for the storage, or otherwise that of the newest
 * replica. Undefined if the storage has never been active.
 */
export function newestReport(reports: readonly HostReport[]): HostReport | undefined {
  const rank = ({ row }: HostReport): number =>
    2 * (row?.epoch ?? 0) + Number(row?.state === 'active');
  return reports
    .filter(({ row }) => (row?.epoch ?? 0) > 0)
    .toSorted((a, b) => rank(b) - rank(a))[0];
}

/** Returns a storage's placement rules, which include those of the services that use it. */
export function placementOf(
  node: NodeApi,
  { id, placement }: Storage,
): Omit<Storage['placement'], 'where'> {
  const planned = node.committedPlan()?.inputs;
  const lease = storageLease(node.env, id);
  return (planned && leaseSubjects(planned).get(lease)?.placement) ?? placement;
}

/** Whether a host keeps a copy of the storage, and neither a drain nor a pin keeps the storage off it. */
export function mayRunStorage(node: NodeApi, storage: Storage, host: HostView): boolean {
  return (
    keepsCopy(node, storage, host) &&
    !host.isDrained &&
    !isPinnedAway(placementOf(node, storage), host.name)
  );
}

/** Returns the replication method in use, or null if the storage has never been active. */
export function methodIn(reports: readonly HostReport[]): ReplicationMethod | null {
  const newest = newestReport(reports);
  if (newest?.row === undefined) return null;
  return newest.row.method ?? (newest.row.hadSnapshots ? 'snapshots' : 'rsync');
}

/** Returns one 'HOSTS: problem' line for each problem that keeps hosts from using snapshots. */
export function snapshotProblems(reports: readonly HostReport[]): readonly string[] {
  const groups = Map.groupBy(
    reports,
    ({ fact, row }) => row?.snapshotProblem ?? fact?.snapshotProblem,
  );
  return [...groups].flatMap(([problem, own]) =>
    problem === undefined ? [] : `${own.map(({ host }) => host.name).join(', ')}: ${problem}`,
  );
}

/** Returns the host that holds the storage's lease. Throws CONFLICT if there is none. */
export function requirePrimary(world: LeaseWorld, storage: Storage): HostView {
  const holder = holderOfStorage(world, storage.name);
  const primary = holder === null ? undefined : world.hosts.get(holder.host);
  if (primary !== undefined) return primary;
  refuse(
    `storage ${storage.name} is not active on any host`,
    `see \`trellis lease show storage ${storage.name}\``,
  );
}

export function assertReplicated({ name, driver }: Storage): void {
  if (driver === 'sync') return;
  refuse(
    `storage ${name} is ${driver === 'iscsi' ? 'an iSCSI volume' : 'not replicated'}`,
    'snapshots and conversion require `driver: sync`',
  );
}

export function servicesOn(node: NodeApi, { name }: Storage): readonly string[] {
  return [...node.envView().services.values()]
    .flatMap((service) => (service.follows === name ? service.name : []))
    .toSorted();
}

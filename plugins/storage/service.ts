/** What the storage plugin offers to the plugins for backups and forks. */
import { dirname } from 'node:path';
import type { HostView } from '../../crdt/model.ts';
import type { Storage } from '../../crdt/objects.ts';
import type { PluginKey } from '../api.ts';
import type { Timers } from '../timers.ts';
import { Subvolumes } from './host/btrfs/subvolumes.ts';
import { whileSpaceLasts } from './host/disk-space.ts';
import { storageKey, type RunningStorage } from './host/running-storage.ts';
import { intervalMsOf } from './host/storage-status.ts';
import { lagMsMax } from './host/version-tracker.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { reasonOf, refuse } from '../../daemon/base/errors.ts';
import { projectsDir } from '../../crdt/compose/project-name.ts';
import { pointerOf, type LeafPut } from '../../crdt/document/leaves.ts';
import type { ObjectId } from '../../crdt/ids.ts';
import type { SpecOf } from '../../crdt/kinds/kinds.ts';
import { commandSource, objectToLeaves } from '../../crdt/kinds/object.ts';
import type { StorageSpec } from '../../crdt/kinds/storage.ts';
import { awaitingRestore } from '../../crdt/restored-storage.ts';
import { projectOf } from '../../crdt/projects/project.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import {
  rememberedNumbers,
  storageFactOf,
  storageFilesOf,
  storageLease,
} from '../../daemon/exclusive/storage-facts.ts';
import { reportsOn } from '../../daemon/health/state/replicas.ts';
import type { HostTools } from '../../daemon/operations/tools.ts';
import { missingRoleReason } from '../../daemon/plan/placement/eligibility.ts';
import { instanceRows } from '../../daemon/health/state/host-rows.ts';
import { fillForkDirectory, removeForkData, spaceForFork } from './host/fork-data.ts';
import { findReadable } from './operations/find-quarantined.ts';
import { assertVolumesMatch } from './unmounted-volumes.ts';

export { assertVolumesMatch };
export type { StorageView } from './host/backup-view.ts';
export type { ForkDataRequest } from './host/fork-data.ts';
export type { KeptData } from './host/replicator.ts';

/** The directories that forks run on. They outlive the storage's presence on a host, so they are not part of its key. */
export const forkDirectories = {
  fill: fillForkDirectory,
  remove: removeForkData,
  space: spaceForFork,
  findQuarantined: findReadable,
} as const;

export const storageDataKey: PluginKey<Pick<RunningStorage, 'withView' | 'replaceData' | 'fork'>> =
  storageKey;

/**
 * Returns the online hosts that have a storage's current files, sorted by name. The list is empty if the storage has
 * not been initialized or its host is offline. It has several hosts only for storage without a lease.
 */
export function primariesOf(node: NodeApi, storage: Storage): readonly HostView[] {
  const reports = reportsOn(node, storage).filter(({ host }) => host.liveness === 'alive');
  const lease = storageLease(node.env, storage.id);
  const holder = node.leaseHolders().get(lease)?.host;
  const newest = Math.max(1, storage.begin?.use ?? 0, storageFilesOf(node, [storage])[0]?.use ?? 0);
  const found = reports.filter(({ host, row }) => {
    if (storage.isExclusive) return host.id === holder && row?.state === 'active';
    if (storage.isShared === true) return row !== undefined;
    return (
      (row?.use ?? 0) >= newest || (storage.begin?.use === newest && storage.begin.host === host.id)
    );
  });
  return found.map(({ host }) => host).toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

/**
 * Returns the hosts that can back a storage up, best first: the standbys that are in sync, the primary, and the standbys
 * that must catch up first. The list is empty if the storage waits to be initialized or has no online primary.
 */
export function backupHostsOf(node: NodeApi, storage: Storage): readonly HostView[] {
  const [primary] = primariesOf(node, storage);
  if (primary === undefined) return [];
  const replicas = reportsOn(node, storage)
    .filter(({ host, row }) => host.liveness === 'alive' && row?.state === 'replica')
    .toSorted((a, b) => (a.host.name < b.host.name ? -1 : 1));
  const standbys = (isInSync: boolean): readonly HostView[] =>
    replicas.flatMap(({ host, row }) => ((row?.isInSync === true) === isInSync ? host : []));
  return [...standbys(true), primary, ...standbys(false)];
}

/** Returns the longest period of writes that an automatic failover can lose. */
export function failoverLagMsMax(storage: Pick<Storage, 'intervalMs'>): number {
  return lagMsMax + intervalMsOf(storage);
}

export function assertMayInitialize(node: NodeApi, storage: Storage, host: HostView): void {
  const { name, role } = storage;
  if (storage.isShared === true)
    refuse(
      `storage ${name} is shared, so all hosts see the same files`,
      'it does not need to be initialized',
    );
  if (!host.roles.includes(role))
    refuse(
      `${host.name} ${missingRoleReason(role)}`,
      `run \`trellis role add ${role} --host ${host.name}\``,
    );
  const isCopied = node
    .hosts()
    .some((one) =>
      storageFactOf(node, one)?.storage.some(({ id, epoch }) => id === storage.id && epoch > 0),
    );
  if (storage.driver === 'sync' && isCopied)
    refuse(
      `${name} is already initialized and has replicas`,
      `move it with \`trellis lease switch ${name}\` or, if its holder is lost, with \`trellis lease force-active ${name}\``,
    );
}

/**
 * Returns the commands that stop these services and those that start them again. If the services make up a whole
 * Compose project, there is one command of each kind.
 */
export function stopStartCommands(
  node: NodeApi,
  project: string,
  users: readonly string[],
): readonly [stops: readonly string[], starts: readonly string[]] {
  const all = projectOf(node.envView(), project).services;
  const isProject = all.length === users.length && all.every(({ name }) => users.includes(name));
  const stop = (what: string): string => `trellis ${what.replace(' ', ' stop ')} --wait`;
  const start = (what: string): string => `trellis ${what.replace(' ', ' start ')}`;
  const work =
    isProject && users.length > 0 ? [`project ${project}`] : users.map((user) => `service ${user}`);
  return [work.map(stop), work.map(start)];
}

/** Returns the services that are running on the storage or could start at any time. */
export function usersOf(node: NodeApi, { name }: Storage): readonly string[] {
  const running = new Set(
    instanceRows(node, {}).flatMap(({ service, state }) => (state === 'running' ? [service] : [])),
  );
  return [...node.envView().services.values()]
    .filter((one) => one.follows === name && (one.isEnabled || running.has(one.name)))
    .map((one) => one.name)
    .toSorted();
}

/** Defines a storage that waits for its data, so that no service starts on it if filling it fails. */
export function awaitingStorage(node: NodeApi, name: string, role: string): StorageSpec {
  // Hosts keep the usage counter of a removed storage at this path. A lower number would activate its old files.
  const use = Math.max(0, ...rememberedNumbers(node, 'uses').values()) + 1;
  const path = `${projectsDir}/${name}`;
  const begin = { ...awaitingRestore, use };
  return { name, source: commandSource, role, path, driver: 'local', isExclusive: true, begin };
}

export function creationPuts<Kind extends 'storage' | 'service' | 'repository'>(
  kind: Kind,
  object: ObjectId,
  spec: SpecOf<Kind>,
): readonly LeafPut[] {
  return [
    ...[...objectToLeaves(kind, spec)].map(([pointer, value]) => ({ object, pointer, value })),
    { object: 'names', pointer: pointerOf(kind, spec.name), value: object },
  ];
}

/** Waits until the standbys have the data that has replaced the primary's, because a failover would otherwise undo that. */
export async function replicateReplaced(
  context: OperationContext,
  tools: HostTools,
  storage: Storage,
): Promise<void> {
  try {
    const standbys = await tools.plugin(storageKey).flush(storage.id);
    // While the services were stopping, the voters may have recorded the standbys as out of date.
    await context.timers.poll({ everyMs: 100, timeoutMs: lagMsMax }, () =>
      reportsOn(nodeOf(context), storage).every(
        ({ host, row }) => !standbys.includes(host.id) || row?.isInSync === true,
      ),
    );
  } catch (error) {
    context.progress(
      `warning: ${reasonOf(error)}; the replicas of ${storage.name} have the previous data until \`trellis storage ls\` shows them in sync`,
    );
  }
}

/** Returns a path on the disk that limits a storage's size. A btrfs image file grows next to the mount point. */
export async function backingPathOf(root: string): Promise<string> {
  return (await Subvolumes.find(root)) === null ? root : dirname(root);
}

/** Runs `work`, which adds about `bytes` to the storage at `root`, and aborts it before the disk is full. */
export async function whileGrowing<T>(
  { timers, signal }: { readonly timers: Timers; readonly signal: AbortSignal },
  { root, bytes }: { readonly root: string; readonly bytes: number },
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  if (bytes > 0) await (await Subvolumes.find(root))?.reserve(bytes);
  return await whileSpaceLasts(timers, root, signal, work);
}

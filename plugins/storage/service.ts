/** What the storage plugin offers to the backups plugin. */
import type { HostView } from '../../crdt/model.ts';
import type { Storage } from '../../crdt/objects.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { reportsOn } from '../../daemon/operations/data/replicas.ts';
import { storageFilesOf } from '../../daemon/exclusive/storage-facts.ts';
import { leaseNameOf } from '../../daemon/plan/leases/leases.ts';
import type { PluginKey } from '../api.ts';
import { storageKey, type RunningStorage } from './host/running-storage.ts';

export type { StorageView } from './host/backup-view.ts';
export type { KeptData } from './host/replicator.ts';
export { bytesIn } from './host/files.ts';
export { assertMayInitialize } from './operations/storage.ts';
export { stopStartCommands, usersOf } from './operations/storage-quarantine.ts';

export const storageDataKey: PluginKey<Pick<RunningStorage, 'withView' | 'replaceData'>> =
  storageKey;

/**
 * Returns the online hosts that have a storage's current files, sorted by name. The list is empty if the storage has
 * not been initialized or its host is offline. It has several hosts only for storage without a lease.
 */
export function primariesOf(node: NodeApi, storage: Storage): readonly HostView[] {
  const reports = reportsOn(node, storage).filter(({ host }) => host.liveness === 'alive');
  const lease = leaseNameOf(node.env, { kind: 'storage', id: storage.id });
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
 * Returns the host that should back a storage up: the first standby that is in sync, or else the primary. Null if the
 * storage waits to be initialized or has no online primary.
 */
export function backupHostOf(node: NodeApi, storage: Storage): HostView | null {
  const [primary = null] = primariesOf(node, storage);
  const standbys = reportsOn(node, storage).flatMap(({ host, row }) =>
    host.liveness === 'alive' && row?.state === 'replica' && row.isInSync ? [host] : [],
  );
  return primary && (standbys.toSorted((a, b) => (a.name < b.name ? -1 : 1))[0] ?? primary);
}

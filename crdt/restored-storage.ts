/** Marks storage whose data is not in the cluster yet, because the cluster was restored from a backup. */
import type { HostId } from './ids.ts';
import type { Storage, StorageInit } from './objects.ts';

/** Names a host that cannot exist as the one with the files, so that no host starts the storage empty. */
export const awaitingRestore: StorageInit = { host: '0'.repeat(32) as HostId, use: 1 };

/** True until `storage init` or `backup restore` has chosen a host. */
export function isAwaitingRestore({ begin }: Pick<Storage, 'begin'>): boolean {
  return begin?.host === awaitingRestore.host;
}

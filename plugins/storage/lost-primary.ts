/**
 * Reports primaries whose directory was already missing when this process started, so that other hosts still learn
 * about them.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { DesiredStorage } from '../api.ts';
import { Layout } from './layout.ts';
import { StorageStatus, type StorageRow } from './storage-status.ts';

/** Builds the status row of such a storage. Null if this host was not its primary, or if its disk is missing too. */
export async function lostRow(
  desired: DesiredStorage,
  path: string,
  self: HostId,
): Promise<StorageRow | null> {
  if (desired.driver !== 'sync') return null;
  const state = await Layout.find(path, desired.id);
  if (state?.role !== 'active' || !(await new Layout(path, desired.id).hasLostPath())) return null;
  const status = new StorageStatus({ self, desired, state });
  status.isLost = true;
  // Nothing is written there anymore, so the scan is never out of date.
  status.lookedMs = 0;
  return status.row(0);
}

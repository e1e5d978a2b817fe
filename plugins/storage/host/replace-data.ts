/**
 * Replaces a storage's data with a directory that is filled while the services still run. The present data is not
 * touched until that directory is complete and on disk. One that a crash left is deleted at the next start.
 */
import { chmod, chown, mkdir, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { deleteSubvolumes, run, syncFileSystem } from './btrfs/commands.ts';
import { SnapshotReplicator } from './btrfs/replicator.ts';
import { assertFreeSpace, whileSpaceLasts } from './disk-space.ts';
import { mountAt } from '../../shared/disks.ts';
import { hasEntries, removeIfEmpty } from './files.ts';
import type { KeptData, Replicator, StorageParts } from './replicator.ts';
import { rootsOf } from './roots.ts';
import { assertUnused } from './conversion.ts';

export interface Replacement {
  /** The size of the new data, which is checked against the free space first. */
  readonly bytes: number;
  readonly signal: AbortSignal;
  /** Writes the new data to an empty directory, which has the owner and mode of the storage's directory. */
  fill(directory: string, signal: AbortSignal): Promise<void>;
  /** Called right before the services are stopped. Throw to cancel. */
  beforeSwap(): void;
}

export async function replaceData(
  parts: StorageParts,
  replicator: () => Replicator,
  replacement: Replacement,
): Promise<KeptData> {
  const { layout, status, ports, alone, stopped } = parts;
  const method = replicator();
  const subvolumes = method instanceof SnapshotReplicator ? method.subvolumes : null;
  const directory = subvolumes?.restored ?? layout.restored;
  const wasPrimary = status.desired.epoch !== null;
  const remove = async (): Promise<void> => {
    if (subvolumes !== null) return await deleteSubvolumes([directory]);
    await rm(directory, { recursive: true, force: true });
    if (status.desired.driver === 'local') await removeIfEmpty(dirname(directory));
  };
  if (subvolumes === null && (await mountAt(layout.path)) !== null)
    throw new Error(`${layout.path} is a mount point, so it cannot be swapped for other data`);
  await remove();
  try {
    if (subvolumes === null) await mkdir(directory, { recursive: true, mode: 0o700 });
    else await run(['btrfs', 'subvolume', 'create', directory]);
    await (subvolumes?.reserve(replacement.bytes) ?? assertFreeSpace(directory, replacement.bytes));
    const { uid, gid, mode } = await stat(layout.path);
    await chown(directory, uid, gid);
    await chmod(directory, mode);
    const signal = AbortSignal.any([replacement.signal, stopped]);
    await whileSpaceLasts(parts.context.timers, directory, signal, (full) =>
      replacement.fill(directory, full),
    );
    await syncFileSystem(directory);
    signal.throwIfAborted();
    replacement.beforeSwap();
    const isLeased = wasPrimary || status.desired.epoch !== null;
    const swap = async (): Promise<KeptData> => {
      signal.throwIfAborted();
      const isReplicated = status.desired.driver === 'sync' && status.newest.epoch > 0;
      if (replicator() !== method || (isReplicated && !(isLeased && status.activeEpoch > 0)))
        throw new Error('the storage has moved or was converted in the meantime');
      if (!isLeased) await assertUnused(layout.path);
      if (method instanceof SnapshotReplicator) return await method.replaceWith(directory);
      await method.stop();
      return await swapDirectory(parts, directory);
    };
    return await (isLeased
      ? ports.whileStopped(status.desired.id, () => alone(swap))
      : alone(swap));
  } finally {
    await remove();
  }
}

/** Moves a directory to the storage's path, and quarantines the files that were there. */
export async function swapDirectory(
  { layout, status }: StorageParts,
  directory: string,
): Promise<KeptData> {
  // After a crash between the two renames the path is missing, so the services wait instead of starting empty.
  const kept = (await hasEntries(layout.path))
    ? await layout.quarantined.add(layout.path, 'replaced')
    : null;
  try {
    await rename(directory, layout.path);
  } catch (error) {
    if (kept !== null) await rename(kept, layout.path);
    throw error;
  }
  await syncFileSystem(layout.path);
  if (status.state.role === 'active') {
    // Without a fingerprint, the next scan assigns a new version, which the standbys then copy.
    status.state = { ...status.state, roots: await rootsOf(layout.path, []), fingerprint: '' };
    await layout.write(status.state);
  }
  return kept === null ? {} : { quarantined: basename(kept) };
}

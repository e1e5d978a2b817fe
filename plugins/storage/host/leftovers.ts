/** Describes the data that this host has kept from storage that it no longer has, and whether it may be deleted. */
import type { Leftover, StorageFact, StorageVersion } from '../../../crdt/facts/storage-fact.ts';
import { primaryIncludes } from '../includes-version.ts';
import { Subvolumes } from './btrfs/subvolumes.ts';
import { hasEntries } from './files.ts';
import { Layout } from './layout.ts';
import type { PathRegistry } from './path-registry.ts';
import type { StorageState } from './state.ts';

export type Leftovers = Pick<StorageFact, 'left' | 'replicas'>;

/** Examines the paths, because users may delete or reuse them. */
export async function findLeftovers(places: PathRegistry['former']): Promise<Leftovers> {
  const left: Leftover[] = [];
  const replicas: Leftover[] = [];
  for (const { path, id, sinceMs } of places) {
    const layout = new Layout(path, id);
    const state = await Layout.find(path, id);
    const isUnknown = state === null && (await layout.hasUnknownState());
    const found = { storage: id, path, atMs: Math.round(sinceMs) };
    const versioned = state === null ? found : { ...found, versions: versionsOf(state) };
    // An unreadable directory counts as not empty.
    if (await hasEntries(path).catch(() => true))
      left.push(state?.role === 'active' ? versioned : found);
    else {
      await layout.releaseIfEmptied();
      // A primary whose files were deleted must not replicate its empty directory if the storage is recreated.
      if (state?.role === 'active' && (await Subvolumes.find(path)) === null)
        await layout.purge({ isSpare: false });
    }
    if (isUnknown || state?.role === 'copy' || state?.role === 'adopting') replicas.push(versioned);
  }
  return { ...(left.length > 0 && { left }), ...(replicas.length > 0 && { replicas }) };
}

function versionsOf({ epoch, version, since, past = [] }: StorageState): readonly StorageVersion[] {
  return [{ epoch, version, ...(since !== undefined && { since }) }, ...past];
}

/** Whether a path has a replica, and another host confirms now that its primary data includes that replica. */
export async function isReplicaElsewhere(
  { path, id }: { readonly path: string; readonly id: string },
  askOthers: () => Promise<readonly StorageFact[]>,
): Promise<boolean> {
  const state = await Layout.find(path, id);
  if (state?.role !== 'copy') return false;
  const { epoch, version } = state;
  return (await askOthers()).some((fact) => primaryIncludes(fact, { storage: id, epoch, version }));
}

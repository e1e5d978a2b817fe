/**
 * Converts a primary's data between a plain directory and a btrfs subvolume. The previous files are quarantined, never
 * deleted.
 */
import { mkdir, rename, rm } from 'node:fs/promises';
import { deleteSubvolumes, syncFileSystem } from './btrfs/commands.ts';
import { setFstabEntry } from '../../shared/fstab.ts';
import { copyFirstPass, copyVerified, prepareImport } from './btrfs/import.ts';
import { Subvolumes } from './btrfs/subvolumes.ts';
import { processUsing } from '../../shared/disks.ts';
import type { StorageParts } from './replicator.ts';
import { assertFreeSpace } from './disk-space.ts';
import { bytesIn } from '../../../daemon/system/disk-usage.ts';

/** The name under which the files from before the conversion are quarantined. */
const asideName = 'before-convert';

/** One conversion. `prepare` may run while services are writing, but they must be stopped for `finish`. */
export interface Conversion {
  prepare(): Promise<void>;
  /** Resolves to the subvolumes that the path uses from now on, or to null for a plain directory. */
  finish(): Promise<Subvolumes | null>;
  /** Deletes the partial copy after a failure. */
  cancel(): Promise<void>;
}

export async function toSnapshots(parts: StorageParts): Promise<Conversion> {
  const { layout } = parts;
  const { path } = layout;
  const linked = await Subvolumes.find(path);
  const subvolumes = linked ?? (await Subvolumes.create(path));
  // The subvolume may already contain data, left over from an interrupted conversion or from a storage whose state file
  // was deleted. Quarantine it first.
  if (await subvolumes.hasLive()) await subvolumes.removeLive('found-in-pool');
  return {
    prepare: async () => copyFirstPass(parts, path, await prepareImport(path, subvolumes)),
    finish: async () => {
      await assertUnused(path);
      const target = await prepareImport(path, subvolumes);
      await copyVerified(parts, path, target);
      await rename(target, subvolumes.live);
      if (linked === null) await subvolumes.link();
      try {
        await subvolumes.mount(asideName);
      } catch (error) {
        await layout.quarantined.putBack(asideName, path);
        await rename(subvolumes.live, target);
        throw error;
      }
      await rm(layout.snapshot, { recursive: true, force: true });
      return subvolumes;
    },
    cancel: async () => {
      await deleteSubvolumes([subvolumes.imported]);
      if (linked === null) await subvolumes.release();
    },
  };
}

export function toRsync(parts: StorageParts, subvolumes: Subvolumes): Conversion {
  const { path, next: target } = parts.layout;
  return {
    prepare: async () => {
      await mkdir(target, { recursive: true, mode: 0o700 });
      await assertFreeSpace(target, await bytesIn(subvolumes.live));
      await copyFirstPass(parts, subvolumes.live, target);
    },
    finish: async () => {
      await assertUnused(path);
      await copyVerified(parts, subvolumes.live, target);
      await setFstabEntry(path, null);
      await subvolumes.unmount();
      await rename(target, path);
      await syncFileSystem(path);
      await subvolumes.unlink();
      await subvolumes.removeLive(asideName);
      await subvolumes.release();
      return null;
    },
    cancel: () => rm(target, { recursive: true, force: true }),
  };
}

/** Rejects if a process is using the path, because its writes to the previous files would be lost. */
export async function assertUnused(path: string): Promise<void> {
  const user = await processUsing(path);
  if (user !== null) throw new Error(`${path} is in use by ${user}`);
}

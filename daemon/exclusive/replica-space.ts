/** Finds the disk space that a host has for replicas, from its inventory. */
import { freeAt, type InventoryFact } from '../../crdt/facts/inventory-fact.ts';

/** These constants must match `plugins/storage/host/disk-space.ts` and `plugins/storage/host/btrfs/pool.ts`. */
const floorShare = 0.05;

const floorBytesMax = 1 << 30;

/**
 * Returns the free space in Trellis's btrfs image file on the file system mounted at `mount`, or null if the host
 * reports no such file.
 */
export function poolFreeBytes(inventory: InventoryFact | undefined, mount: string): number | null {
  const isDefault = freeAt(inventory, '/var/lib')?.mount === mount;
  const path = `${isDefault ? '/var/lib/' : `${mount.replace(/\/$/, '')}/.`}trellis-pool/mnt`;
  const pool = freeAt(inventory, path);
  return pool?.mount === path ? pool.freeBytes : null;
}

/** Returns the free space of a file system, without the reserve that replicas leave alone. */
export function usableBytesOf({
  totalBytes,
  freeBytes,
}: NonNullable<InventoryFact['stateDisk']>): number {
  return Math.max(0, freeBytes - Math.min(floorBytesMax, totalBytes * floorShare));
}

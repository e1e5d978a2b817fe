/**
 * A pool is a btrfs file system in an image file. It contains all storage whose paths are on the same non-btrfs file
 * system:
 *
 * - /var/lib/trellis-pool/pool.img is the image (MOUNTPOINT/.trellis-pool/pool.img on other file systems).
 * - /var/lib/trellis-pool/mnt/ is its mount point, with one directory per storage path.
 *
 * The image is fully allocated, because a write to a sparse image on a full disk causes an I/O error. It grows online.
 */
import { mkdir, readdir, rename, rm, stat, statfs } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { formatBytes } from '../../../../daemon/base/sizes.ts';
import { defaultPoolDirectory } from '../../../storage-api.ts';
import { Disks, mountAt } from '../../../shared/disks.ts';
import { exists, removeIfEmpty } from '../files.ts';
import { oneAtATime } from '../../../../daemon/base/one-at-a-time.ts';
import { NoRoomError } from '../disk-space.ts';
import { diskSpaceAt } from '../../../../daemon/system/disk-usage.ts';
import { run, runScript } from './commands.ts';
import { setFstabEntry } from '../../../shared/fstab.ts';
import { readFileSync } from 'node:fs';
import { unlessGone } from '../../../../daemon/base/system-calls.ts';

const zfsType = 0x2fc12fc1;
const mebibyte = 1 << 20;
/**
 * The minimum size of the btrfs image file (the pool). A smaller btrfs file system runs out of metadata space too
 * easily.
 */
const imageBytesMin = 512 * mebibyte;
/** The btrfs image file is grown to keep this much space free, or a quarter of its used space if that is more. */
const headroomBytes = 2_048 * mebibyte;
/** Caps the free space kept in the btrfs image file (`headroomBytes`) at this share of the disk that the file is on. */
const headroomShareMax = 0.1;
const growthBytesMin = 16 * mebibyte;
/**
 * Discard is off because it would punch holes in the image. Data checksums are off because they add writes to each
 * commit, and ext4 has none either.
 */
const mountOptions = 'loop,noatime,nodiscard,nodatasum';

export interface PoolActivity {
  readonly transaction: number;
  readonly isWriting: boolean;
}

const pools = new Map<string, Pool>();

export class Pool {
  readonly mountPoint: string;
  readonly #directory: string;
  readonly #image: string;
  readonly #serialized = oneAtATime();
  /** The loop device of the btrfs image file, or null until this process has mounted it or found it mounted. */
  #device: string | null = null;
  /** The pool's directory in /sys/fs/btrfs, or null if sysfs is not available. */
  #sysfs: string | null = null;
  #usedBytes = Number.POSITIVE_INFINITY;

  private constructor(directory: string) {
    this.#directory = directory;
    this.#image = join(directory, 'pool.img');
    this.mountPoint = join(directory, 'mnt');
  }

  static #at(directory: string): Pool {
    const pool = pools.get(directory) ?? new Pool(directory);
    pools.set(directory, pool);
    return pool;
  }

  /** Returns the pool (btrfs image file) for storage on the file system mounted at `point`. The file may not exist yet. */
  static async on(point: string): Promise<Pool> {
    const { disk } = await (await Disks.look()).find(dirname(defaultPoolDirectory));
    return Pool.#at(disk.point === point ? defaultPoolDirectory : join(point, '.trellis-pool'));
  }

  /**
   * Returns the pool (btrfs image file) that contains a storage's directory, or null if the directory is on a btrfs
   * partition.
   */
  static holding(directory: string): Pool | null {
    const isInPool = dirname(directory).endsWith('trellis-pool/mnt');
    return isInPool ? Pool.#at(dirname(dirname(directory))) : null;
  }

  /** Returns the pools (btrfs image files) that this process has used. */
  static known(): readonly Pool[] {
    return [...pools.values()];
  }

  /** Returns why the btrfs image file cannot be created, or null if it already exists or can be created. */
  async problem(): Promise<string | null> {
    if (await exists(this.#image)) return null;
    if (!(await exists('/dev/loop-control'))) return 'the kernel has no loop devices';
    const available = await availableOn(dirname(this.#directory));
    if (available >= imageBytesMin) return null;
    return `a pool needs ${formatBytes(imageBytesMin)} in ${dirname(this.#directory)} for its btrfs image file, but only ${formatBytes(available)} is available`;
  }

  /** Whether the btrfs image file was deleted. An unmounted disk is detected earlier, when the storage path is checked. */
  async isMissing(): Promise<boolean> {
    return !(await exists(this.#image));
  }

  async open(): Promise<void> {
    await this.#serialized(() => this.#mount());
  }

  /** Creates a storage's directory inside the btrfs image file, and the image file itself if necessary. */
  async add(directory: string): Promise<void> {
    await this.#serialized(async () => {
      if (await this.isMissing()) await this.#create();
      await this.#mount();
      await mkdir(join(directory, 'snapshots'), { recursive: true, mode: 0o700 });
    });
    await this.maintain();
  }

  /** Unmounts and deletes the btrfs image file if it contains no storage. */
  async removeIfEmpty(): Promise<void> {
    await this.#serialized(async () => {
      if (!(await this.isMissing())) {
        await this.#mount();
        if ((await readdir(this.mountPoint)).length > 0) return;
      }
      await setFstabEntry(this.mountPoint, null);
      this.#device = null;
      if ((await mountAt(this.mountPoint)) !== null) await run(['umount', '-l', this.mountPoint]);
      await rm(this.#image, { force: true });
      // The directory may also hold iSCSI volumes.
      for (const directory of [this.mountPoint, this.#directory]) await removeIfEmpty(directory);
    });
  }

  /**
   * Grows the btrfs image file to fit `bytes` of new data. If the disk is too small, rejects with NoRoomError and
   * leaves the size unchanged.
   */
  async reserve(bytes: number): Promise<void> {
    const available = (await availableOn(this.mountPoint)) + (await availableOn(this.#directory));
    if (available < bytes)
      throw new NoRoomError(
        `the data needs ${formatBytes(bytes)} in the btrfs pool ${this.#directory}, but only ${formatBytes(available)} is available on that disk`,
      );
    await this.maintain(bytes);
  }

  /** Grows the btrfs image file, as far as its disk allows, until it has its usual reserve plus `extraBytes` free. */
  async maintain(extraBytes = 0): Promise<void> {
    await this.#serialized(async () => {
      const device = this.#device;
      if (device === null) return;
      const { size, blocks } = await stat(this.#image);
      // Reallocate the image, because `fstrim` punches holes in it. On ZFS, that has no effect.
      if (blocks * 512 < size - growthBytesMin && (await statfs(this.#image)).type !== zfsType)
        await run(['fallocate', '-l', `${size}`, this.#image]);
      const space = await diskSpaceAt(this.mountPoint);
      const freeBytes = space.freeBytes - this.#cachedBytes();
      const usedBytes = space.totalBytes - freeBytes;
      // Growing the image file takes time, so after a burst of writes, reserve space for several more bursts of the
      // same size.
      const burstBytes = 4 * Math.max(0, usedBytes - this.#usedBytes);
      this.#usedBytes = usedBytes;
      if (freeBytes - extraBytes >= 0.8 * Math.max(headroomBytes, usedBytes / 4, burstBytes))
        return;
      const disk = await diskSpaceAt(this.#directory);
      const least = Math.min(headroomBytes, disk.totalBytes * headroomShareMax);
      const wanted = Math.max(least, usedBytes / 4, burstBytes);
      if (freeBytes - extraBytes >= wanted * 0.8) return;
      const step = Math.min(wanted + extraBytes - freeBytes, disk.freeBytes - disk.floorBytes);
      if (step < growthBytesMin) return;
      const bytes = Math.floor((size + step) / mebibyte) * mebibyte;
      await run(['fallocate', '-l', `${bytes}`, this.#image]);
      const fillImage = 'losetup -c "$1" && btrfs filesystem resize max "$2"';
      await runScript(fillImage, [device, this.mountPoint]);
    });
  }

  /**
   * Returns the size of written data that is still in the page cache, whose space btrfs still reports as free. Programs
   * can write gigabytes of such data per second.
   */
  #cachedBytes(): number {
    return this.#counter('allocation/data/bytes_may_use') ?? 0;
  }

  /**
   * Returns the number of the latest transaction, and whether any data is on its way to the disk, which joins a
   * transaction only when it has arrived. Null if the kernel does not say, as before Linux 5.11.
   */
  activity(): PoolActivity | null {
    // Read in the order in which a write passes through, so that it cannot slip past the counters.
    const isWriting = ['bytes_may_use', 'bytes_reserved'].some(
      (name) => this.#counter(`allocation/data/${name}`) !== 0,
    );
    const transaction = this.#counter('generation');
    return transaction === null ? null : { transaction, isWriting };
  }

  #counter(name: string): number | null {
    const sysfs = this.#sysfs;
    if (sysfs === null) return null;
    return unlessGone(() => Number(readFileSync(join(sysfs, name), 'utf8')), null);
  }

  async #create(): Promise<void> {
    // If the previous image file was deleted while it was mounted, unmount it first.
    if ((await mountAt(this.mountPoint)) !== null) await run(['umount', '-l', this.mountPoint]);
    this.#device = null;
    const draft = `${this.#image}.new`;
    await mkdir(this.mountPoint, { recursive: true, mode: 0o700 });
    try {
      // Store metadata only once, because a duplicate in the same image file would only double the writes. Use the
      // smallest B-tree node size, because changing a node after a snapshot updates a reference for each of its
      // entries.
      await runScript(
        `umask 077 && rm -f "$1" && fallocate -l "$2" "$1" && page=$(getconf PAGESIZE) &&
          mkfs.btrfs -q --nodiscard --metadata single --sectorsize $page --nodesize $page "$1"`,
        [draft, `${imageBytesMin}`],
      );
      await rename(draft, this.#image);
      await run(['sync', this.#image, this.#directory, dirname(this.#directory)]);
      await this.#mount();
    } catch (error) {
      await rm(draft, { force: true });
      if ((await mountAt(this.mountPoint)) === null) await rm(this.#image, { force: true });
      throw error;
    }
  }

  async #mount(): Promise<void> {
    if ((await mountAt(this.mountPoint)) === null) {
      this.#device = null;
      await run(['mount', '-t', 'btrfs', '-o', mountOptions, this.#image, this.mountPoint]);
    }
    if (this.#device !== null) return;
    const device = (await mountAt(this.mountPoint))?.source ?? '';
    // Direct I/O avoids caching each block twice. If the file system does not support it, flushes still reach the disk.
    await runScript('losetup --direct-io=on "$1" || true', [device]);
    const options = `${mountOptions},X-fstrim.notrim`;
    await setFstabEntry(this.mountPoint, { source: this.#image, type: 'btrfs', options });
    this.#sysfs = await sysfsOf(device);
    this.#device = device;
  }
}

async function sysfsOf(device: string): Promise<string | null> {
  const root = '/sys/fs/btrfs';
  for (const name of (await exists(root)) ? await readdir(root) : [])
    if (await exists(join(root, name, 'devices', basename(device)))) return join(root, name);
  return null;
}

/** Returns how many bytes a btrfs image file may take from the file system that contains `path`. */
async function availableOn(path: string): Promise<number> {
  const { freeBytes, floorBytes } = await diskSpaceAt(path);
  return Math.max(0, freeBytes - floorBytes);
}

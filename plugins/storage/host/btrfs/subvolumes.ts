/**
 * Manages the btrfs subvolumes of one storage path. `.NAME.trellis/btrfs` next to the path links to their directory,
 * which is in a pool or, on a btrfs partition, in `.NAME.trellis/subvolumes`. The path uses snapshots on this host
 * exactly while that link exists.
 *
 * - `live`: the writable data, bind-mounted at the path on the primary only.
 * - `next`: data that is about to replace `live`.
 * - `import`: files being copied from a plain directory, which the next attempt resumes.
 * - `backup`: the snapshot that a running backup reads. `restore`: a backup that is being downloaded.
 * - `snapshots/NAME/files`: a read-only snapshot, named `NAME+partial` until it is complete.
 * - `snapshots/NAME/distrusted`: marks a snapshot that may share blocks with a replica that differed from its primary.
 * - `verify-…`: the snapshot that a running verification reads.
 * - `aside-…`: quarantined data, linked from `.NAME.trellis`.
 */
import { createHash, randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import {
  mkdir,
  readdir,
  readlink,
  rename,
  rm,
  rmdir,
  stat,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { basename, join } from 'node:path';
import { runTool } from '../../../../daemon/system/tools.ts';
import { Quarantine } from '../quarantine.ts';
import { mountAt } from '../../../shared/disks.ts';
import {
  hasEntries,
  exists,
  removeBareDirectories,
  removeIfEmpty,
  workDirectory,
} from '../files.ts';
import { assertFreeSpace } from '../disk-space.ts';
import { deleteSubvolumes, isSubvolume, run, snapshot, snapshotsDiffer } from './commands.ts';
import { setFstabEntry } from '../../../shared/fstab.ts';
import { Pool } from './pool.ts';
import { isPermanent, parseSnapshot, type Snapshot } from './snapshots.ts';
import { locate } from './support.ts';
import { orNull } from '../../../../daemon/base/system-calls.ts';

/** Marks an incomplete snapshot. Labels cannot contain this suffix. */
const partialSuffix = '+partial';
const viewPrefix = 'verify-';

export class Subvolumes {
  readonly path: string;
  readonly directory: string;
  readonly live: string;
  readonly next: string;
  readonly imported: string;
  readonly backup: string;
  readonly restored: string;
  /** The btrfs image file that contains the subvolumes, or null if they are on a btrfs partition. */
  readonly pool: Pool | null;
  readonly #snapshots: string;
  readonly #old: string;
  readonly #probe: string;
  readonly #quarantined: Quarantine;

  private constructor(path: string, directory: string) {
    this.path = path;
    this.directory = directory;
    this.live = join(directory, 'live');
    this.next = join(directory, 'next');
    this.imported = join(directory, 'import');
    this.backup = join(directory, 'backup');
    this.restored = join(directory, 'restore');
    this.#snapshots = join(directory, 'snapshots');
    this.#old = join(directory, 'old');
    this.#probe = join(directory, 'probe');
    this.pool = Pool.holding(directory);
    this.#quarantined = new Quarantine(workDirectory(path));
  }

  /** Returns a path's subvolumes, or null if it does not use snapshots on this host. */
  static async find(path: string): Promise<Subvolumes | null> {
    const directory = await orNull(readlink(linkOf(path)), ['ENOENT', 'ENOTDIR']);
    return directory === null ? null : new Subvolumes(path, directory);
  }

  /**
   * Creates the directory for a storage path's subvolumes, and a btrfs image file if the disk is not btrfs. The path
   * only uses the directory after `link` is called.
   */
  static async create(path: string): Promise<Subvolumes> {
    const { pool } = await locate(path);
    const hash = createHash('sha256').update(path).digest('hex').slice(0, 8);
    const name = `${basename(path).slice(0, 64)}-${hash}`;
    const directory =
      pool === null ? join(workDirectory(path), 'subvolumes') : join(pool.mountPoint, name);
    if (pool === null) await mkdir(join(directory, 'snapshots'), { recursive: true, mode: 0o700 });
    else await pool.add(directory);
    return new Subvolumes(path, directory);
  }

  async link(): Promise<void> {
    await run(['sync', '-f', this.directory]);
    await symlink(this.directory, linkOf(this.path));
    await run(['sync', workDirectory(this.path)]);
  }

  async unlink(): Promise<void> {
    await rm(linkOf(this.path), { force: true });
    await run(['sync', workDirectory(this.path)]);
  }

  /**
   * Mounts the btrfs image file, and completes or discards any operation that a crash interrupted. `durable` names a
   * snapshot that is known to be complete on disk.
   */
  async recover(durable?: string): Promise<void> {
    await this.pool?.open();
    await mkdir(this.#snapshots, { recursive: true, mode: 0o700 });
    if (!(await this.hasLive())) {
      // Remove the plain directory that systemd creates when the source of a bind mount is missing.
      await this.unmount();
      await removeIfEmpty(this.live);
      if (await isSubvolume(this.next)) await rename(this.next, this.live);
    }
    await deleteSubvolumes([this.next, this.#old, this.#probe, this.backup, this.restored]);
    await this.#deleteViews();
    for (const name of await readdir(this.#snapshots)) {
      if (name === `${durable}${partialSuffix}`) await this.commit(durable ?? '');
      else if (name.endsWith(partialSuffix) || !(await isSubvolume(this.filesOf(name))))
        await this.remove([name]);
    }
  }

  hasLive(): Promise<boolean> {
    return isSubvolume(this.live);
  }

  /** Mounts `live` at the path. Any files under the mount point are first quarantined as `name`. */
  async mount(name: string): Promise<void> {
    if ((await orNull(this.#isMounted())) === true) return;
    await mkdir(this.path, { recursive: true, mode: 0o700 });
    if (await this.#isMounted()) return;
    await this.unmount();
    await removeBareDirectories(this.path);
    if (await hasEntries(this.path)) {
      await this.#quarantined.add(this.path, name);
      await mkdir(this.path, { mode: 0o700 });
    }
    await run(['mount', '--bind', this.live, this.path]);
  }

  /** Adds the mount to fstab. This is separate from `mount`, because a failover should not wait for systemd to reload. */
  async mountAtBoot(): Promise<void> {
    await setFstabEntry(this.path, { source: this.live, type: 'none', options: 'bind' });
  }

  /** Unmounts the path lazily, because a shell may have its working directory there. */
  async unmount(): Promise<void> {
    while ((await mountAt(this.path))?.type === 'btrfs') await run(['umount', '-l', this.path]);
  }

  /** Deletes the live data if it is empty and not in use, and returns whether it did. */
  async unmountIfEmpty(): Promise<boolean> {
    if (!(await this.hasLive()) || (await hasEntries(this.live))) return false;
    // Do not unmount lazily here, because a user may be about to unpack a backup there.
    const isMounted = (await mountAt(this.path)) !== null;
    if (isMounted && (await runTool('umount', [this.path])).code !== 0) return false;
    await this.removeLive('in-the-way');
    return true;
  }

  /** Makes a writable snapshot of `source` the live data. The caller must have saved the previous data. */
  async replaceLive(source: string): Promise<void> {
    await deleteSubvolumes([this.next, this.#old]);
    await snapshot(source, this.next, 'writable');
    await this.unmount();
    if (await this.hasLive()) await rename(this.live, this.#old);
    await rename(this.next, this.live);
    await this.mount('in-the-way');
    await deleteSubvolumes([this.#old]);
  }

  async isLiveSameAs(name: string | undefined): Promise<boolean> {
    if (name === undefined || !(await isSubvolume(this.filesOf(name)))) return false;
    await deleteSubvolumes([this.#probe]);
    await snapshot(this.live, this.#probe, 'read-only');
    const differs = await snapshotsDiffer(this.filesOf(name), this.#probe);
    await deleteSubvolumes([this.#probe]);
    return !differs;
  }

  /** Removes the live data, after quarantining it as `asideName` unless that is null. */
  async removeLive(asideName: string | null): Promise<void> {
    if (asideName !== null && (await hasEntries(this.live)))
      await this.setAside(this.live, asideName);
    await setFstabEntry(this.path, null);
    await this.unmount();
    await deleteSubvolumes([this.live]);
  }

  /** Quarantines a writable snapshot of `source` until an operator discards it, and resolves to its name. */
  async setAside(source: string, name: string): Promise<string> {
    const target = await this.#quarantined.addLink(this.directory, name);
    await snapshot(source, target, 'writable');
    return basename(target);
  }

  /** Rejects with NoRoomError if `bytes` of new data do not fit. */
  async reserve(bytes: number): Promise<void> {
    await (this.pool === null ? assertFreeSpace(this.directory, bytes) : this.pool.reserve(bytes));
  }

  /** Lists the complete snapshots, in no particular order. */
  async list(): Promise<Snapshot[]> {
    return (await readdir(this.#snapshots)).flatMap((name) => parseSnapshot(name) ?? []);
  }

  directoryOf(name: string): string {
    return join(this.#snapshots, name);
  }

  filesOf(name: string): string {
    return join(this.#snapshots, name, 'files');
  }

  /**
   * Makes a temporary snapshot of a snapshot, which the caller deletes. It has its own page cache, so its files are read
   * from the disk, and reading them cannot disturb a `btrfs send`.
   */
  async openView(name: string): Promise<string> {
    const view = join(this.directory, `${viewPrefix}${randomBytes(4).toString('hex')}`);
    // A read-only snapshot of a replica keeps its received UUID, so `btrfs receive` could pick it as a parent.
    await snapshot(this.filesOf(name), view, 'writable');
    return view;
  }

  async #deleteViews(): Promise<void> {
    const names = (await orNull(readdir(this.directory))) ?? [];
    const views = names.filter((name) => name.startsWith(viewPrefix));
    await deleteSubvolumes(views.map((name) => join(this.directory, name)));
  }

  async distrust(names: readonly string[]): Promise<void> {
    for (const name of names) await writeFile(join(this.#snapshots, name, 'distrusted'), '');
    await run(['sync', '-f', this.directory]);
  }

  isDistrusted(name: string): boolean {
    return existsSync(join(this.#snapshots, name, 'distrusted'));
  }

  /** Creates an empty directory for a new snapshot, which is not listed until `commit` is called. */
  async begin(name: string): Promise<string> {
    const create = (): Promise<unknown> => mkdir(this.#partial(name), { mode: 0o700 });
    if ((await orNull(create(), ['EEXIST'])) === null) await this.discard(name).then(create);
    return this.#partial(name);
  }

  async commit(name: string): Promise<void> {
    await rename(this.#partial(name), join(this.#snapshots, name));
  }

  async discard(name: string): Promise<void> {
    await this.remove([`${name}${partialSuffix}`]);
  }

  async remove(names: readonly string[]): Promise<void> {
    await deleteSnapshots(names.map((name) => this.directoryOf(name)));
  }

  /**
   * Deletes the automatic snapshots and quarantines the permanent ones. Writable data stays mounted. If there is none, the
   * path becomes a plain directory again, and the btrfs image file is deleted if it is empty.
   */
  async release(): Promise<void> {
    if ((await this.pool?.isMissing()) === false) await this.pool?.open();
    if (await exists(this.#snapshots)) {
      for (const { name, kind, label, epoch, version } of (await this.list()).filter(isPermanent)) {
        const prefix = kind === 'manual' ? 'snapshot' : kind;
        await this.setAside(this.filesOf(name), `${prefix}-${label || `${epoch}-${version}`}`);
      }
      await this.remove(await readdir(this.#snapshots));
    }
    await deleteSubvolumes([this.backup, this.restored]);
    await this.#deleteViews();
    if (await this.hasLive()) return;
    await deleteSubvolumes([this.next, this.#old, this.#probe, this.imported]);
    await setFstabEntry(this.path, null);
    await this.unmount();
    await this.unlink();
    for (const directory of [this.#snapshots, this.directory]) await removeIfEmpty(directory);
    await this.pool?.removeIfEmpty();
  }

  async #isMounted(): Promise<boolean> {
    // Compare device numbers, since each subvolume has its own.
    const [atPath, live] = await Promise.all([stat(this.path), stat(this.live)]);
    return atPath.dev === live.dev;
  }

  #partial(name: string): string {
    return join(this.#snapshots, `${name}${partialSuffix}`);
  }
}

/** Deletes snapshots with one command, given their directories. They may belong to different storages. */
export async function deleteSnapshots(directories: readonly string[]): Promise<void> {
  await deleteSubvolumes(directories.map((directory) => join(directory, 'files')));
  const removals = directories.map(async (directory) => {
    if ((await orNull(rmdir(directory), ['ENOENT', 'ENOTEMPTY', 'ENOTDIR'])) === null)
      await rm(directory, { recursive: true, force: true });
  });
  await Promise.all(removals);
}

function linkOf(path: string): string {
  return join(workDirectory(path), 'btrfs');
}

/**
 * Moves a storage's files to another directory on this host, and makes the storage's path a symbolic link to it. The
 * configuration and the other hosts are not affected. The previous files are quarantined, never deleted.
 */
import { lstat, mkdir, realpath, rename, rm, symlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { needsAdmin } from '../../../crdt/privileges/host-paths.ts';
import { pathsOverlap, storagePathProblem } from '../../../crdt/storage-path.ts';
import type { DesiredStorage, PluginContext } from '../../api.ts';
import { bytesIn } from '../../../daemon/system/disk-usage.ts';
import { syncFileSystem } from './btrfs/commands.ts';
import { copyFirstPass, copyVerified } from './btrfs/import.ts';
import { Subvolumes } from './btrfs/subvolumes.ts';
import { assertUnused } from './conversion.ts';
import { assertFreeSpace } from './disk-space.ts';
import { Disks, type Disk } from '../../shared/disks.ts';
import { removeIfEmpty, workDirectory } from './files.ts';
import { Layout } from './layout.ts';
import type { MovedFiles, MoveOptions } from './running-storage.ts';
import type { PathRegistry } from './path-registry.ts';
import { orNull } from '../../../daemon/base/system-calls.ts';

export interface Move {
  readonly id: string;
  /** The storage's path, with links resolved in all but its last component. */
  readonly link: string;
  readonly from: Layout;
  readonly to: Layout;
  readonly disk: Disk;
}

/** Validates a move and changes nothing. `taken` lists the directories that the new one must not overlap. */
export async function planMove(
  { id, name, path, driver, epoch, dataDisk }: DesiredStorage,
  destination: string,
  taken: readonly string[],
): Promise<Move> {
  if (driver === 'sync' && epoch === null)
    throw new Error(
      `this host is not its primary; run \`trellis lease switch ${name} --to HOST\` first`,
    );
  const disks = await Disks.look();
  const source = await disks.find(path);
  if ((await Subvolumes.find(source.path)) !== null)
    throw new Error(
      `it uses snapshots; run \`trellis storage convert ${name} --to rsync\` first, and convert it back after the move`,
    );
  if (source.disk.point === source.path || source.below !== null)
    throw new Error(`${source.path} is or contains a mount point; copy its files manually`);
  const invalid = storagePathProblem(destination);
  if (invalid !== null) throw new Error(`${destination} ${invalid}`);
  const parent = await disks.find(dirname(destination));
  if (!parent.isThere) throw new Error(`${parent.path} does not exist; is its disk mounted?`);
  const target = join(parent.path, basename(destination));
  const link = join(await realpath(dirname(path)), basename(path));
  const other = taken.find((one) => pathsOverlap(one, target));
  if (target === source.path) throw new Error(`its files are already in ${target}`);
  if (other !== undefined) throw new Error(`${target} overlaps ${other}, which Trellis uses`);
  if (dataDisk === 'required' && parent.diskProblem !== null)
    throw new Error(`it requires a data disk, but ${target} ${parent.diskProblem}`);
  if (target !== link && (needsAdmin(target) || storagePathProblem(target) !== null))
    throw new Error(`${target} is a system directory; use a directory in /mnt or /srv`);
  if (target !== link && (await orNull(lstat(target))) !== null)
    throw new Error(`${target} already exists; name a new directory`);
  if ((await Subvolumes.find(target)) !== null)
    throw new Error(`${target} still has the snapshots of a removed storage`);
  const from = new Layout(source.path, id);
  const to = new Layout(target, id);
  return { id, link, from, to, disk: parent.disk };
}

type Section = (work: () => Promise<string>) => Promise<string>;

/** Runs one move at a time. */
export class Mover {
  readonly #registry: PathRegistry;
  readonly #context: PluginContext;
  #isMoving = false;

  constructor(registry: PathRegistry, context: PluginContext) {
    this.#registry = registry;
    this.#context = context;
  }

  /** `whileStopped` keeps the services from using the files, and `whileClosed` does the same for the plugin. */
  async move(
    move: Move,
    options: MoveOptions,
    { whileStopped, whileClosed }: Record<'whileStopped' | 'whileClosed', Section>,
  ): Promise<MovedFiles> {
    const from = move.from.path;
    const to = move.to.path;
    const copy = move.to.restored;
    if (options.dryRun) return { from, to };
    if (this.#isMoving) throw new Error('another move is in progress on this host');
    this.#isMoving = true;
    const parts = { context: this.#context, status: { progress: null }, stopped: options.signal };
    const time = new Date(this.#context.clock.wallMs()).toISOString().replaceAll(/\W|\d+Z/g, '');
    try {
      await mkdir(copy, { recursive: true, mode: 0o700 });
      await assertFreeSpace(copy, await bytesIn(from));
      options.onStep(`copying ${from} to ${to}`);
      await copyFirstPass(parts, from, copy);
      const aside = await whileStopped(async () => {
        options.onStep('copying the latest changes and verifying all files');
        await copyVerified(parts, from, copy);
        return await whileClosed(async () => {
          await this.#registry.addMoved(from, { id: move.id, path: to, disk: move.disk });
          return await switchToCopy(move, `before-move-${time}`);
        });
      });
      return { from, to, aside };
    } finally {
      this.#isMoving = false;
      await rm(copy, { recursive: true, force: true });
      await removeIfEmpty(dirname(copy));
    }
  }
}

/** Replaces the files with their verified copy in `to.restored`. Resolves to the name of the quarantined files. */
async function switchToCopy({ id, link, from, to }: Move, asideName: string): Promise<string> {
  await assertUnused(from.path);
  // Write everything that needs space first, because the previous disk may be full.
  for (const path of [from.path, link])
    await mkdir(workDirectory(path), { recursive: true, mode: 0o700 });
  await to.clearOther();
  const state = await Layout.find(from.path, id);
  // Forget the creation times and the fingerprint, so that the copy counts as the next version of the same data.
  if (state !== null) await to.write({ ...state, roots: {}, fingerprint: '' });
  const isBack = to.path === link;
  const next = isBack ? to.restored : join(workDirectory(link), 'link');
  if (!isBack) {
    await rm(next, { force: true });
    await symlink(to.path, next);
    await rename(to.restored, to.path);
  }
  await syncFileSystem(dirname(to.path));
  // After a crash between these steps the path is missing, so the services wait instead of starting empty.
  const kept = await from.quarantined.add(from.path, asideName);
  if (isBack) await rm(link);
  await rename(next, link);
  await syncFileSystem(dirname(link));
  await from.purge({ isSpare: false });
  return basename(kept);
}

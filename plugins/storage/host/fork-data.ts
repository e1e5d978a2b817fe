/**
 * Makes and deletes the writable copies of a storage's files that forks run on. A copy is a btrfs snapshot next to the
 * storage's other subvolumes, or else a directory in `.forks` next to the storage's path.
 */
import { mkdir, realpath, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { utcSecond } from '../../../daemon/base/timestamps.ts';
import { bytesIn, diskSpaceAt, type DiskSpace } from '../../../daemon/system/disk-usage.ts';
import { resolveLinks } from '../../shared/resolve-links.ts';
import type { Timers } from '../../timers.ts';
import { deleteSubvolumes, isSubvolume, noTimeoutMs, run, snapshot } from './btrfs/commands.ts';
import { Pool } from './btrfs/pool.ts';
import { assertFreeSpace, whileSpaceLasts } from './disk-space.ts';
import { removeIfEmpty } from './files.ts';
import type { ManagedStorage } from './managed.ts';

export interface ForkDataRequest {
  /** The name of the new directory. */
  readonly name: string;
  /** Selects the last snapshot at or before this time. */
  readonly atMs?: number | undefined;
  /** The directory of quarantined data to copy instead. */
  readonly quarantined?: string | undefined;
  /** Only finds out what would be copied. */
  readonly dryRun: boolean;
  readonly signal: AbortSignal;
  readonly timers: Timers;
  /** Called before the directory is created, so that the caller can delete it after a crash. */
  onDirectory(directory: string): Promise<void>;
}

export interface ForkData {
  /** The copy has every write up to this time. */
  readonly asOfMs: number;
  /** The size of a full copy. Null for a snapshot, which needs no space at first. */
  readonly bytes: number | null;
  /** Set if services may have written to the files during the copy. */
  readonly isInconsistent?: true;
}

export async function makeForkData(
  managed: ManagedStorage,
  request: ForkDataRequest,
  nowMs: number,
): Promise<ForkData> {
  const { atMs, quarantined } = request;
  if (quarantined !== undefined) {
    const from = await realpath(quarantined);
    if (!(await isSubvolume(from))) return await copyFiles(managed, from, request, nowMs);
    return await takeSnapshot(from, dirname(from), request, nowMs);
  }
  if (managed.snapshots !== undefined) return await fromSnapshots(managed, request, nowMs);
  if (atMs !== undefined)
    throw new Error('the storage has no snapshots, so it has no earlier data');
  return await managed.withView(async ({ directory, asOfMs, source, signal }) => {
    const own = { ...request, signal: AbortSignal.any([signal, request.signal]) };
    const data = await copyFiles(managed, directory, own, asOfMs);
    return source === 'live' ? { ...data, isInconsistent: true } : data;
  });
}

async function fromSnapshots(
  managed: ManagedStorage,
  request: ForkDataRequest,
  nowMs: number,
): Promise<ForkData> {
  const { atMs } = request;
  const isPrimary = managed.desired.epoch !== null;
  const isCurrent = atMs === undefined && (isPrimary || (await managed.catchUp()));
  return await managed.withSnapshots('anywhere', async (snapshots) => {
    const { subvolumes } = snapshots;
    if (isCurrent && isPrimary)
      return await takeSnapshot(subvolumes.live, subvolumes.directory, request, nowMs);
    const all = snapshots.list();
    const chosen = all.findLast((one) => one.atMs <= (atMs ?? Infinity));
    if (chosen === undefined)
      throw new Error(
        all[0] === undefined
          ? 'it has no snapshot yet'
          : `its oldest snapshot is from ${utcSecond(all[0].atMs)}`,
      );
    const asOfMs = isCurrent ? nowMs : chosen.atMs;
    return await takeSnapshot(
      subvolumes.filesOf(chosen.name),
      subvolumes.directory,
      request,
      asOfMs,
    );
  });
}

async function takeSnapshot(
  from: string,
  parent: string,
  request: ForkDataRequest,
  asOfMs: number,
): Promise<ForkData> {
  if (!request.dryRun) {
    const directory = join(await realpath(parent), request.name);
    await request.onDirectory(directory);
    await snapshot(from, directory, 'writable');
  }
  return { asOfMs, bytes: null };
}

async function copyFiles(
  { desired }: ManagedStorage,
  from: string,
  request: ForkDataRequest,
  asOfMs: number,
): Promise<ForkData> {
  const bytes = await bytesIn(from);
  if (!request.dryRun)
    await fillForkDirectory(desired.path, bytes, request, async (into, signal) => {
      const copy = ['cp', '-aT', '--reflink=auto', '--', `${from}/`, into];
      await run(copy, { signal, timeoutMs: noTimeoutMs });
    });
  return { asOfMs, bytes };
}

/** Creates a directory on the disk of the storage at `path`, and has `fill` write about `bytes` to it. */
export async function fillForkDirectory(
  path: string,
  bytes: number,
  request: Pick<ForkDataRequest, 'name' | 'signal' | 'timers' | 'onDirectory'>,
  fill: (directory: string, signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const parent = join(dirname(await resolveLinks(path)), '.forks');
  const directory = join(parent, request.name);
  await mkdir(dirname(parent), { recursive: true });
  await request.onDirectory(directory);
  await mkdir(parent, { recursive: true, mode: 0o700 });
  await mkdir(directory, { mode: 0o755 });
  await assertFreeSpace(directory, bytes);
  await whileSpaceLasts(request.timers, directory, request.signal, (signal) =>
    fill(directory, signal),
  );
}

/** Returns the space where a copy is or will be. For a pool, the disk that it can grow on comes last. */
export async function spaceForFork(directory: string): Promise<readonly DiskSpace[]> {
  const pool = Pool.holding(dirname(directory));
  const paths = [dirname(dirname(directory)), ...(pool === null ? [] : [dirname(pool.mountPoint)])];
  return await Promise.all(paths.map((path) => diskSpaceAt(path)));
}

export async function removeForkData(directory: string): Promise<void> {
  const pool = Pool.holding(dirname(directory));
  if ((await pool?.isMissing()) === false) await pool?.open();
  await deleteSubvolumes([directory]);
  await rm(directory, { recursive: true, force: true });
  // The storage may have left this host meanwhile.
  await removeIfEmpty(dirname(directory));
  await pool?.removeIfEmpty();
}

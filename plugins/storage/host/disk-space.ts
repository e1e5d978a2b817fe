/**
 * Checks the free disk space next to a storage. Replicas share a file system with other data, so a transfer is aborted
 * before the disk fills up, and its partial data is removed.
 */
import { diskSpaceAt } from '../../../daemon/system/disk-usage.ts';
import { CopyError } from './copy-error.ts';
import { workDirectory } from './files.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import type { Timers } from '../../timers.ts';
import { FollowingController } from '../../../daemon/base/following-controller.ts';

/** How often free space is checked during a transfer. A fast disk writes a few hundred megabytes in this time. */
const pollMs = 200;

/** Rejects with a CopyError if a replica of this size does not fit on the file system of `path`. */
export async function assertFreeSpace(path: string, neededBytes: number): Promise<void> {
  const { freeBytes, floorBytes } = await diskSpaceAt(path);
  if (neededBytes + floorBytes <= freeBytes) return;
  throw new NoRoomError(
    `not enough disk space at ${path}: ${formatBytes(neededBytes)} needed, ${formatBytes(Math.max(0, freeBytes - floorBytes))} available`,
  );
}

/** A takeover writes state files and starts containers, which needs a little space outside the replica. */
const takeoverBytesMin = 16 << 20;
const standbyCheckMs = 5_000;

/** Checks on a standby whether the disk is too full to receive writes or to take over, even if nothing is written. */
export class StandbyDisk {
  isFull = false;
  #dueMs = Number.NEGATIVE_INFINITY;

  /** `subvolumes` is the directory of the replica if that is a snapshot, which may be on another file system. */
  async check(nowMs: number, path: string, subvolumes?: string): Promise<void> {
    if (nowMs < this.#dueMs) return;
    this.#dueMs = nowMs + standbyCheckMs;
    const outer = await diskSpaceAt(workDirectory(path));
    const inner = subvolumes === undefined ? outer : await diskSpaceAt(subvolumes);
    this.isFull =
      inner.freeBytes < inner.floorBytes ||
      outer.freeBytes < Math.min(takeoverBytesMin, outer.floorBytes);
  }
}

export class NoRoomError extends CopyError {
  constructor(why: string) {
    super('DISK_FULL', why);
    this.name = 'NoRoomError';
  }
}

/**
 * Runs `work` while there is enough free space at `path`. Before the disk fills up, aborts it through its signal and
 * rejects with NoRoomError.
 */
export async function whileSpaceLasts<T>(
  timers: Timers,
  path: string,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const full = new FollowingController(signal);
  const check = async (): Promise<void> => {
    const { freeBytes, floorBytes } = await diskSpaceAt(path);
    if (freeBytes >= floorBytes) return;
    full.abort(
      new NoRoomError(`not enough disk space at ${path}: only ${formatBytes(freeBytes)} left`),
    );
  };
  const throwIfFull = (): void => {
    if (full.signal.reason instanceof NoRoomError) throw full.signal.reason;
  };
  // Ignore errors. If the path has disappeared, the transfer itself reports that.
  const stopChecks = timers.every(pollMs, () => void check().catch(() => undefined));
  try {
    const done = await work(full.signal);
    throwIfFull();
    return done;
  } catch (error) {
    throwIfFull();
    throw error;
  } finally {
    stopChecks();
    full.detach();
  }
}

/**
 * Room on the disk beside a storage. Copies lie on the same file system as the original, or as whatever else is on a host that
 * only keeps a copy: they end before the disk is full, and nothing half made is left.
 */
import { statfs } from 'node:fs/promises';
import { CopyError } from './copy-error.ts';
import { sizeOf } from '../shared/sizes.ts';

/** Copies leave so much free: for a workload that writes on while it is copied, and for everybody else. */
const floorShare = 0.05;
const floorBytesMax = 1 << 30;
/** A fast disk takes some hundred megabytes in that time. */
const lookEveryMs = 200;

export interface Room {
  readonly freeBytes: number;
  /** Of which copies may not use. */
  readonly floorBytes: number;
  readonly totalBytes: number;
}

export async function roomAt(path: string): Promise<Room> {
  const { bavail, blocks, bsize } = await statfs(path);
  const floorBytes = Math.min(floorBytesMax, blocks * bsize * floorShare);
  return { freeBytes: bavail * bsize, floorBytes, totalBytes: blocks * bsize };
}

/** Rejects CopyError when a copy of that size does not fit beside `path`. */
export async function assertRoom(path: string, neededBytes: number): Promise<void> {
  const { freeBytes, floorBytes } = await roomAt(path);
  if (neededBytes + floorBytes <= freeBytes) return;
  throw new NoRoomError(
    `a copy needs ${sizeOf(neededBytes)} beside ${path}, and ${sizeOf(Math.max(0, freeBytes - floorBytes))} may be used`,
  );
}

export class NoRoomError extends CopyError {
  constructor(why: string) {
    super('DISK_FULL', why);
    this.name = 'NoRoomError';
  }
}

/** Runs `work` for as long as there is room beside `path`; its signal ends it before there is none. Rejects NoRoomError then. */
export async function withinRoom<T>(
  path: string,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const full = new AbortController();
  const look = async (): Promise<void> => {
    const { freeBytes, floorBytes } = await roomAt(path);
    if (freeBytes >= floorBytes) return;
    full.abort(new NoRoomError(`only ${sizeOf(freeBytes)} were left beside ${path}`));
  };
  // Gone meanwhile: whoever copies there says so.
  const timer = setInterval(() => void look().catch(() => undefined), lookEveryMs);
  try {
    const done = await work(AbortSignal.any([signal, full.signal]));
    full.signal.throwIfAborted();
    return done;
  } catch (error) {
    full.signal.throwIfAborted();
    throw error;
  } finally {
    clearInterval(timer);
  }
}

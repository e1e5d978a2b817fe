import { statfs } from 'node:fs/promises';
import { launch } from './launcher.ts';

/** The share of the disk that transfers and reservations leave free, for services that keep writing and for everything else on the host. */
const floorShare = 0.05;
const floorBytesMax = 1 << 30;

export interface DiskSpace {
  readonly freeBytes: number;
  /** The reserved free space, which transfers must not use. */
  readonly floorBytes: number;
  readonly totalBytes: number;
}

export async function diskSpaceAt(path: string): Promise<DiskSpace> {
  const { bavail, blocks, bsize } = await statfs(path);
  const floorBytes = Math.min(floorBytesMax, blocks * bsize * floorShare);
  return { freeBytes: bavail * bsize, floorBytes, totalBytes: blocks * bsize };
}

/** Returns the disk space that a directory uses. Files that vanish during the scan are ignored. */
export async function bytesIn(path: string): Promise<number> {
  const limits = { timeoutMs: 3_600_000, charsMax: 1 << 20 };
  const { stdout, stderr } = await launch('du', ['-sk', '--', `${path}/`], limits);
  const kibibytes = Number.parseInt(stdout, 10);
  if (Number.isNaN(kibibytes)) throw new Error(`cannot measure ${path}: ${stderr.trim()}`);
  return kibibytes * 1024;
}

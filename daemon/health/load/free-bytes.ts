import { statfsSync } from 'node:fs';

/** Returns the free space on the file system that contains the directory. Throws if the directory does not exist. */
export function freeBytes(directory: string): number {
  const { bavail, bsize } = statfsSync(directory);
  return bavail * bsize;
}

/**
 * Detects whether a disk is making progress. A busy disk delays a new write but completes others, whereas a failing
 * disk completes none. This reads the kernel's I/O counters, which needs no disk access.
 */
import { readFileSync, statSync } from 'node:fs';

/** The indexes of the completed reads and writes in `/sys/dev/block/…/stat`. */
const finishedFields = [0, 4];

/**
 * Returns a function that reads the number of completed I/O operations on the directory's disk, or null if the kernel
 * reports none.
 */
export function diskProgress(directory: string): () => number | null {
  const file = statFileOf(directory);
  return () => {
    const text = file === null ? null : readFileOrNull(file);
    if (text === null) return null;
    const fields = text.trim().split(/\s+/).map(Number);
    const sum = finishedFields.reduce((total, field) => total + (fields[field] ?? Number.NaN), 0);
    return Number.isFinite(sum) ? sum : null;
  };
}

/**
 * Returns the path of the disk's statistics file, or null if the file system has no block device (tmpfs, overlay or a
 * network file system).
 */
function statFileOf(directory: string): string | null {
  try {
    const { dev } = statSync(directory, { bigint: true });
    const major = ((dev >> 8n) & 0xfffn) | ((dev >> 32n) & ~0xfffn);
    const minor = (dev & 0xffn) | ((dev >> 12n) & ~0xffn);
    return major === 0n ? null : `/sys/dev/block/${major}:${minor}/stat`;
  } catch {
    // The directory does not exist yet, so its disk is unknown.
    return null;
  }
}

function readFileOrNull(file: string): string | null {
  try {
    return readFileSync(file, 'latin1');
  } catch {
    // The statistics file may be inaccessible if the daemon runs in a container.
    return null;
  }
}

/**
 * Identifies a primary's directory, and the subdirectories that containers mount, by their creation time. A container
 * cannot replace a directory that it has mounted, so a different one was put there by a user or is on another disk.
 * Names and inode numbers are not enough, because a new directory often reuses the inode of a deleted one.
 */
import { lstat } from 'node:fs/promises';
import { join } from 'node:path';
import { orNull } from '../../../daemon/base/system-calls.ts';

/** The creation time of each directory in units of `stepNs`, by its path within the storage. '' is the storage itself. */
export type Roots = Readonly<Record<string, string>>;

/**
 * Directory creation times are rounded to this many nanoseconds, because some file systems report a more precise time
 * from their cache than they store on disk.
 */
const stepNs = 10_000_000n;
/** The value for file systems that do not report creation times. */
const unknown = '0';
/**
 * Stored in place of a creation time if the directory was found missing, so that any directory created there later
 * counts as a different one.
 */
const missing = 'gone';
/** The maximum number of mounted subdirectories tracked per storage. */
const partsMax = 256;

/** Returns the creation times of the storage's directory and of those `parts` (relative paths) that exist. */
export async function rootsOf(path: string, parts: Iterable<string>): Promise<Roots> {
  const places = ['', ...new Set(parts)].slice(0, partsMax + 1);
  const made = await Promise.all(places.map((place) => creationTimeOf(join(path, place))));
  return Object.fromEntries(places.flatMap((place, i) => (made[i] ? [[place, made[i]]] : [])));
}

/** Whether any directory in `before` is now missing or has been replaced. */
export function hasReplacedRoot(before: Roots, now: Roots): boolean {
  return Object.entries(before).some(([place, at]) => {
    const found = now[place];
    if (found === undefined || at === missing) return true;
    return at !== found && at !== unknown && found !== unknown;
  });
}

/** Marks the storage's directory as missing if the file system has no creation times to tell a new one from the old. */
export function withoutRoot(before: Roots = {}): Roots {
  const at = before[''] ?? unknown;
  return at === unknown ? { ...before, '': missing } : before;
}

/**
 * Returns a directory's creation time, or null if it is not a directory. Mounted single files and links are replaced
 * routinely, so they are not tracked.
 */
async function creationTimeOf(path: string): Promise<string | null> {
  const found = await orNull(lstat(path, { bigint: true }), ['ENOENT', 'ENOTDIR']);
  return found?.isDirectory() === true ? String(found.birthtimeNs / stepNs) : null;
}

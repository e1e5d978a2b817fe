/** File and directory helpers for the storage plugin. */
import { chown, mkdir, opendir, readFile, rename, rmdir, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { bootIdPath } from '../../../crdt/facts/boot-id.ts';
import type { PathContents } from '../../storage-api.ts';
import { orNull } from '../../../daemon/base/system-calls.ts';

const entriesMax = 1_000;

export const diskFullCodes = ['ENOSPC', 'EDQUOT'];

/** Returns the kernel's boot ID. A changed ID means that data not yet flushed to disk may have been lost. */
export async function bootId(): Promise<string> {
  return (await readFile(bootIdPath(process.env), 'utf8')).trim();
}

/** Returns the directory next to a storage path in which Trellis keeps that path's state. */
export function workDirectory(path: string): string {
  return join(dirname(path), `.${basename(path)}.trellis`);
}

/** Removes a directory, unless it is missing or not empty. */
export async function removeIfEmpty(path: string): Promise<void> {
  await orNull(rmdir(path), ['ENOENT', 'ENOTEMPTY']);
}

/** Whether a path exists. Rejects if that cannot be determined. */
export async function exists(path: string): Promise<boolean> {
  return (await orNull(stat(path))) !== null;
}

/** Whether a directory contains anything other than `lost+found`. */
export async function hasEntries(path: string): Promise<boolean> {
  for await (const { name } of (await orNull(opendir(path))) ?? [])
    if (name !== 'lost+found') return true;
  return false;
}

/**
 * Empties a directory if it holds nothing but directories. Docker creates such directories for the mounts of a container
 * that is started by hand on a standby, and they are not data.
 */
export async function removeBareDirectories(path: string): Promise<void> {
  const found = [path];
  for (const directory of found)
    for await (const entry of (await orNull(opendir(directory))) ?? []) {
      if (!entry.isDirectory() || found.length > entriesMax) return;
      if (entry.name !== 'lost+found') found.push(join(directory, entry.name));
    }
  for (const directory of found.slice(1).toReversed())
    await orNull(rmdir(directory), ['ENOENT', 'ENOTEMPTY', 'EBUSY']);
}

export async function inspectPath(path: string): Promise<PathContents> {
  return { hasFiles: await hasEntries(path), full: await fullDirectories(path) };
}

/** Returns the names of the non-empty directories among the first entries of `path`. */
async function fullDirectories(path: string): Promise<string[]> {
  const found: string[] = [];
  let examined = 0;
  for await (const entry of (await orNull(opendir(path))) ?? []) {
    if (entry.isDirectory() && (await hasEntries(join(path, entry.name)))) found.push(entry.name);
    if (++examined === entriesMax) break;
  }
  return found;
}

/**
 * Recreates an empty directory if it cannot be renamed, as happens with directories from the lower layer of an overlay
 * root (live systems, containers). `probe` is an unused path next to it.
 */
export async function makeMovable(path: string, probe: string): Promise<void> {
  try {
    await rename(path, probe);
    await rename(probe, path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EXDEV') throw error;
    const { mode, uid, gid } = await stat(path);
    await rmdir(path);
    await mkdir(path, { mode: mode & 0o7777 });
    await chown(path, uid, gid);
  }
}

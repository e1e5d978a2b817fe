/** Reads and writes small plugin files that must stay intact after a crash. */
import { mkdir, open, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { orNull } from '../base/system-calls.ts';

/** Reads a text file, or returns null if it does not exist. */
export async function readText(path: string): Promise<string | null> {
  return await orNull(readFile(path, 'utf8'));
}

/** Writes a file atomically, through a temporary file, fsync and rename. Returns false if it already has this content. */
export async function writeIfChanged(path: string, text: string, mode: number): Promise<boolean> {
  if ((await readText(path)) === text) return false;
  await writeFileAtomic(path, text, mode);
  return true;
}

/** Creates a private directory if it is missing. Checking first is much cheaper than a call on another thread. */
export async function ensureDirectory(path: string): Promise<void> {
  if (!existsSync(path)) await mkdir(path, { recursive: true, mode: 0o700 });
}

/** Like `writeDurably`, but creates the directory if it is missing. */
export async function writeFileAtomic(
  path: string,
  text: string | Uint8Array,
  mode = 0o600,
): Promise<void> {
  await ensureDirectory(dirname(path));
  await writeDurably(path, text, mode);
}

/** Replaces a file atomically and durably: writes a temporary file, syncs it, renames it and syncs the directory. */
export async function writeDurably(
  path: string,
  text: string | Uint8Array,
  mode = 0o600,
  beforeRename?: (temp: string) => Promise<unknown>,
): Promise<void> {
  const temp = `${path}.${randomBytes(4).toString('hex')}.tmp`;
  try {
    const file = await open(temp, 'wx', mode);
    try {
      // The umask may have removed the permissions of others.
      if ((mode & 0o077) !== 0) await file.chmod(mode);
      await file.writeFile(text);
      await file.sync();
    } finally {
      await file.close();
    }
    await beforeRename?.(temp);
    await rename(temp, path);
  } catch (error) {
    await rm(temp, { force: true });
    throw error;
  }
  await using dir = await open(dirname(path), 'r');
  await dir.sync();
}

/**
 * Replaces a file atomically but without fsync, for data that is written often and can be lost. A power failure may
 * lose the last 30 seconds or leave an incomplete file. Only one writer may run at a time, because the
 * temporary file has a fixed name.
 */
export async function replaceFile(path: string, text: string): Promise<void> {
  await ensureDirectory(dirname(path));
  const temp = `${path}.tmp`;
  try {
    await writeFile(temp, text, { mode: 0o600 });
    await rename(temp, path);
  } catch (error) {
    await rm(temp, { force: true });
    throw error;
  }
}

export function replaceFileSync(path: string, content: string | Uint8Array): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  writeFileSync(`${path}.tmp`, content, { mode: 0o600 });
  renameSync(`${path}.tmp`, path);
}

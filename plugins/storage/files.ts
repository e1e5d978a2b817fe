/** Small files of this plugin, replaced as a whole. */
import { randomBytes } from 'node:crypto';
import { chown, mkdir, open, opendir, readFile, rename, rm, rmdir, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { bootIdPath } from '../../crdt/facts/boot-id.ts';
import { launch } from '../shared/launcher.ts';

/** Looked at one by one. */
const entriesMax = 1_000;

/** Another one after every start of the kernel, with which is gone what was not on disk yet. */
export async function bootId(): Promise<string> {
  return (await readFile(bootIdPath(process.env), 'utf8')).trim();
}

/** The directory beside a storage path in which Trellis keeps that path's state. */
export function workDirectory(path: string): string {
  return join(dirname(path), `.${basename(path)}.trellis`);
}

/** Returns a function that runs each piece of work after the previous one has ended. */
export function oneAtATime(): <T>(work: () => Promise<T>) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  return (work) => {
    const done = last.then(work);
    // The caller handles the failure; the queue only needs to go on.
    last = done.catch(() => undefined);
    return done;
  };
}

/** Disk space that a directory uses. Files that vanish meanwhile are left out. */
export async function bytesIn(path: string): Promise<number> {
  const limits = { timeoutMs: 3_600_000, charsMax: 1 << 20 };
  const { stdout, stderr } = await launch('du', ['-sk', '--', `${path}/`], limits);
  const kibibytes = Number.parseInt(stdout, 10);
  if (Number.isNaN(kibibytes)) throw new Error(`cannot measure ${path}: ${stderr.trim()}`);
  return kibibytes * 1024;
}

/** Does nothing if the directory is missing or has entries. */
export async function removeIfEmpty(path: string): Promise<void> {
  try {
    await rmdir(path);
  } catch (error) {
    if (!['ENOENT', 'ENOTEMPTY'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
  }
}

/** Temp file, fsync, rename, fsync of the directory. */
export async function writeFileAtomic(path: string, text: string, mode = 0o600): Promise<void> {
  const temp = `${path}.${randomBytes(4).toString('hex')}.tmp`;
  try {
    const file = await open(temp, 'wx', 0o600);
    try {
      await file.chmod(mode);
      await file.writeFile(text);
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(temp, path);
  } catch (error) {
    await rm(temp, { force: true });
    throw error;
  }
  const dir = await open(dirname(path), 'r');
  try {
    await dir.sync();
  } finally {
    await dir.close();
  }
}

/** Rejects when that cannot be found out. */
export async function isThere(path: string): Promise<boolean> {
  try {
    await stat(path);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  }
}

/** Is there anything in a directory? What every file system makes for itself is nobody's file. */
export async function hasEntries(path: string): Promise<boolean> {
  try {
    for await (const { name } of await opendir(path)) if (name !== 'lost+found') return true;
    return false;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  }
}

/** Names of directories with something in them, among the first entries of `path`. */
export async function fullDirectories(path: string): Promise<string[]> {
  const found: string[] = [];
  let looked = 0;
  try {
    for await (const entry of await opendir(path)) {
      if (entry.isDirectory() && (await hasEntries(join(path, entry.name)))) found.push(entry.name);
      if (++looked === entriesMax) break;
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
  return found;
}

/**
 * Where the root is an overlay (live systems, containers), directories that came with its image cannot be renamed. An empty one is
 * made anew, which can be. `probe`: a free name beside it.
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

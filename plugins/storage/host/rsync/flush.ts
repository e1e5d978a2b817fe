/**
 * Flushes memory-mapped writes, so that the next such write updates the file's timestamp. The kernel only updates it
 * for the first write to a page after each flush. Without this, a replica could be considered current although a mapped
 * page changed after it was made.
 *
 * A file system that never flushes (tmpfs) updates the timestamp only once, so mapped files there are only copied when
 * their timestamps change.
 */
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { stampStepMs } from './scan.ts';
import { programOutput } from '../../../../daemon/system/start-program.ts';
import { plainEnv } from '../programs.ts';
import { noTimeoutMs, syncFileSystem } from '../btrfs/commands.ts';
import { orNull } from '../../../../daemon/base/system-calls.ts';

/** The maximum number of changed files to flush individually. With more, flushing the whole file system is faster. */
const filesMax = 32;
const namesBytesMax = filesMax * 4_096;
/** Limits concurrent flushes, so that a slow disk does not block the daemon's other file operations. */
const parallelMax = 2;

export class Flush {
  readonly #root: string;
  /** The wall-clock time before which all changes have been flushed. */
  #sinceMs: number | null = null;

  constructor(root: string) {
    this.#root = root;
  }

  /**
   * Flushes changed files. Resolves to a wall-clock time in milliseconds: any file changed before it gets a new
   * timestamp when it changes again. Rejects if flushing fails.
   */
  async run(): Promise<number> {
    const beganMs = Date.now() - stampStepMs;
    const paths = await this.#changed(beganMs);
    if (paths === null || paths.length > filesMax) await syncFileSystem(this.#root, noTimeoutMs);
    else
      for (let from = 0; from < paths.length; from += parallelMax)
        await Promise.all(paths.slice(from, from + parallelMax).map(writeBack));
    this.#sinceMs = beganMs;
    return beganMs;
  }

  /** Lists the files changed since the last flush, or returns null if they are unknown or too many. */
  async #changed(nowMs: number): Promise<readonly Buffer[] | null> {
    const sinceMs = this.#sinceMs;
    // The clock may have been set back since the last flush.
    if (sinceMs === null || sinceMs > nowMs) return null;
    const newer = `@${((sinceMs - 1) / 1_000).toFixed(3)}`;
    const tests = ['-type', 'f', '-newerct', newer];
    // The trailing slash makes `find` follow the root if it is a symbolic link.
    const args = [`${this.#root}/`, '-ignore_readdir_race', ...tests, '-print0'];
    const found = await programOutput('find', args, { bytesMax: namesBytesMax, env: plainEnv() });
    // If there are too many files, or some are unreadable, fall back to `sync`, which reports any real problem.
    return found.code === 0 ? pathsOf(found.stdout) : null;
  }
}

async function writeBack(path: Buffer): Promise<void> {
  const flags = constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW;
  const sync = async (): Promise<void> => {
    await using file = await open(path, flags);
    await file.datasync();
  };
  // The file may have been deleted or replaced by a link or socket in the meantime.
  await orNull(sync(), ['ENOENT', 'ELOOP', 'ENXIO']);
}

/** Splits a list of NUL-terminated names. */
function pathsOf(names: Buffer): Buffer[] {
  // Latin-1 keeps the bytes of names that are not valid UTF-8.
  const paths = names.toString('latin1').split('\0').slice(0, -1);
  return paths.map((path) => Buffer.from(path, 'latin1'));
}

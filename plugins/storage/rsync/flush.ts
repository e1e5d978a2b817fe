/**
 * Writes back what programs have written through memory to their files, so that the next such write leaves a stamp: the
 * kernel stamps the first write to a page after each write-back, and none of those that follow until the next one. Without
 * this a copy would be taken for current although a mapped page was written to after it.
 *
 * A file system that never writes back (tmpfs) stamps once only: what is mapped there is copied as its stamps say.
 */
import { execFile } from 'node:child_process';
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { promisify } from 'node:util';
import { stampStepMs } from './scan.ts';

/** Changed files that are written back one by one. Of more the whole file system is: that takes the disk less time. */
const filesMax = 32;
const namesBytesMax = filesMax * 4_096;
/** Files at a time: a slow disk must not keep everything else of this process waiting. */
const parallelMax = 2;

const run = promisify(execFile);
const env = { PATH: process.env['PATH'] ?? '', LC_ALL: 'C' };

export class Flush {
  readonly #root: string;
  /** Time of the wall clock: changes before it are written back. */
  #sinceMs: number | null = null;

  constructor(root: string) {
    this.#root = root;
  }

  /**
   * Resolves to a time of the wall clock, in milliseconds: what was changed before leaves a stamp when it changes again.
   * Rejects when it cannot be written back.
   */
  async run(): Promise<number> {
    const beganMs = Date.now() - stampStepMs;
    const paths = await this.#changed(beganMs);
    if (paths === null || paths.length > filesMax) await run('sync', ['-f', this.#root], { env });
    else
      for (let from = 0; from < paths.length; from += parallelMax)
        await Promise.all(paths.slice(from, from + parallelMax).map(writeBack));
    this.#sinceMs = beganMs;
    return beganMs;
  }

  /** Null: nobody knows, or too many. */
  async #changed(nowMs: number): Promise<readonly Buffer[] | null> {
    const sinceMs = this.#sinceMs;
    // The clock may have been set back since.
    if (sinceMs === null || sinceMs > nowMs) return null;
    const newer = `@${((sinceMs - 1) / 1_000).toFixed(3)}`;
    // The slash: should the root be a link, what is behind it.
    const args = [
      `${this.#root}/`,
      '-ignore_readdir_race',
      '-type',
      'f',
      '-newerct',
      newer,
      '-print0',
    ];
    try {
      const options = { encoding: 'buffer', maxBuffer: namesBytesMax, env } as const;
      return pathsOf((await run('find', args, options)).stdout);
    } catch {
      // Too many, or something in it cannot be looked at: `sync` says what is wrong, if it matters.
      return null;
    }
  }
}

async function writeBack(path: Buffer): Promise<void> {
  try {
    const file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW);
    try {
      await file.datasync();
    } finally {
      await file.close();
    }
  } catch (error) {
    // Deleted meanwhile, or a link or socket of its name.
    if (!['ENOENT', 'ELOOP', 'ENXIO'].includes((error as NodeJS.ErrnoException).code ?? ''))
      throw error;
  }
}

/** Names have a 0 behind each. */
function pathsOf(names: Buffer): Buffer[] {
  const paths: Buffer[] = [];
  for (let from = 0, end = 0; from < names.length; from = end + 1) {
    end = names.indexOf(0, from);
    paths.push(names.subarray(from, end));
  }
  return paths;
}

/**
 * The inventory's data sources: files under a root directory ('/' in production, a fixture in tests) and a few system
 * calls. Every read is bounded, and a failure is added to the `gaps` list instead of thrown, because a partial
 * inventory is better than none.
 */
import { readFile, readdir, statfs } from 'node:fs/promises';
import path from 'node:path';
import type { Timers } from '../timers.ts';
import { reasonOf } from '../../daemon/base/errors.ts';

export interface Source {
  /** The root directory: '/' or a test fixture. */
  readonly root: string;
  readonly gaps: string[];
}

export type TimedSource = Source & { readonly timers: Timers };

const fileBytesMax = 256 << 10;
const gapsMax = 16;

export function noteGap(source: Source, what: string, error: unknown): void {
  const reason = reasonOf(error);
  if (source.gaps.length < gapsMax) source.gaps.push(`${what}: ${reason.slice(0, 200)}`);
}

/**
 * Reads a small file below the root directory, or returns null if it is missing. A missing file is reported in `gaps`
 * only if it is `expected`.
 */
export async function readSourceFile(
  source: Source,
  file: string,
  expected = false,
): Promise<string | null> {
  try {
    const text = await readFile(path.join(source.root, file), 'utf8');
    return text.slice(0, fileBytesMax);
  } catch (error) {
    if (expected) noteGap(source, file, error);
    return null;
  }
}

/** Reads a file that holds a single value, which is empty if the file is missing. */
export async function readValue(source: Source, file: string, expected = false): Promise<string> {
  return ((await readSourceFile(source, file, expected)) ?? '').trim();
}

/** Returns the sorted names in a directory below the root, or an empty list if it is missing. */
export async function namesIn(source: Source, dir: string): Promise<string[]> {
  try {
    return (await readdir(path.join(source.root, dir))).sort();
  } catch (error) {
    noteGap(source, dir, error);
    return [];
  }
}

/**
 * Returns a file system's total space and the space available to an unprivileged process, or null after two seconds. A
 * network file system whose server is down would block forever.
 */
export async function readDiskSpace(source: TimedSource, mount: string) {
  try {
    const asked = statfs(path.join(source.root, mount));
    const { bsize, blocks, bavail } = await inTime(source.timers, asked, `statfs ${mount}`);
    return { totalBytes: bsize * blocks, freeBytes: bsize * bavail };
  } catch (error) {
    noteGap(source, mount, error);
    return null;
  }
}

/**
 * Rejects if `promise` takes too long, without canceling it. Two consecutive timers are used: after the host stalls, an
 * overdue timer fires before results that are already waiting, and the second timer gives those results time to arrive.
 */
export async function inTime<T>(
  timers: Timers,
  promise: Promise<T>,
  what: string,
  limitMs = 2_000,
): Promise<T> {
  const fail = (): never => {
    throw new Error(`${what}: timed out after ${limitMs} ms`);
  };
  return await timers.within(limitMs / 2, promise, () => timers.within(limitMs / 2, promise, fail));
}

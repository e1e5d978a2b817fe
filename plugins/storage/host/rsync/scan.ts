/**
 * Computes a fingerprint of a directory tree from file metadata, never from content. If it is the same before and after
 * a copy, nothing was written in between.
 *
 * The kernel's timestamp clock advances in steps of a few milliseconds, so a second write within one step changes no
 * timestamp. A tree that changed that recently is not settled, and its fingerprint proves nothing.
 */
import { createHash } from 'node:crypto';
import type { BigIntStats } from 'node:fs';
import { lstat, readdir, utimes } from 'node:fs/promises';
import type { Timers } from '../../../timers.ts';
import { orNull } from '../../../../daemon/base/system-calls.ts';

/** The maximum number of entries per storage. With more, scanning once a second would be too expensive. */
const entriesMax = 200_000;
/** The number of entries to stat in parallel. One at a time would be too slow on a busy host. */
const parallelMax = 64;
/** Longer than one step of the kernel's timestamp clock, which is 10 ms on the slowest kernels. */
export const stampStepMs = 20;
/** A file that changed this recently counts as being written to. */
const busyMs = 5_000;

export interface Scan {
  readonly fingerprint: string;
  /** True if any later change is guaranteed to produce a different fingerprint. */
  readonly isSettled: boolean;
  readonly bytes: number;
  readonly entries: number;
  /** The newest modification time in the tree. */
  readonly writtenAtMs: number;
  /** The total size of the files that changed in the last few seconds, and the largest of them. */
  readonly busy: {
    readonly bytes: number;
    readonly largest: string;
    readonly largestBytes: number;
  };
}

/**
 * Scans a tree. Rejects if it has more than `entriesMax` entries or cannot be read. Files changed after the wall-clock
 * time `stampedUntilMs` may change again without a new timestamp.
 */
export async function scanTree(root: string, stampedUntilMs = Infinity): Promise<Scan> {
  const hash = createHash('sha256');
  const fromMs = Math.min(Date.now() - stampStepMs, stampedUntilMs);
  const stamps: number[] = [];
  let bytes = 0;
  let writtenNs = 0n;
  const busy = { bytes: 0, largest: '', largestBytes: 0 };
  const entries = await walk(root, (path, found) => {
    const isRoot = path.length === 0;
    bytes += found.isFile() ? Number(found.size) : 0;
    if (!isRoot && found.mtimeNs > writtenNs) writtenNs = found.mtimeNs;
    const ctimeMs = Number(found.ctimeNs / 1_000_000n);
    if (ctimeMs >= fromMs) stamps.push(ctimeMs);
    if (found.isFile() && Math.abs(Date.now() - ctimeMs) < busyMs) {
      const size = Math.min(Number(found.size), Number(found.blocks) * 512);
      busy.bytes += size;
      if (size > busy.largestBytes)
        Object.assign(busy, { largest: path.toString(), largestBytes: size });
    }
    // Ignore the inode and ctime of the top directory, which differ on every host and change when the directory is
    // renamed.
    const ino = isRoot ? 0n : found.ino;
    const stamp = isRoot ? 0n : found.ctimeNs;
    hash.update(path);
    hash.update(
      `\0${ino} ${found.mode} ${found.uid} ${found.gid} ${found.size} ${found.mtimeNs} ${stamp}\n`,
    );
  });
  // Timestamps far in the future come from a clock that was set back, and new writes will get different ones.
  const untilMs = Date.now() + stampStepMs;
  const isSettled = !stamps.some((stamp) => stamp <= untilMs);
  const fingerprint = hash.digest('hex').slice(0, 32);
  const writtenAtMs = Number(writtenNs / 1_000_000n);
  return { fingerprint, isSettled, bytes, entries, writtenAtMs, busy };
}

/** Like `scanTree`, but if a file changed too recently for its timestamp to be reliable, waits briefly and scans again. */
export function scanAtRest(root: string, timers: Timers): Promise<Scan> {
  return scanFlushed(root, timers, () => Promise.resolve(Infinity));
}

/** Like `scanAtRest`, but flushes first so that memory-mapped writes are covered too. */
export async function scanFlushed(
  root: string,
  timers: Timers,
  flush: () => Promise<number>,
): Promise<Scan & { readonly flushedMs: number }> {
  for (let isLast = false; ; isLast = true) {
    const flushedMs = await flush();
    const scan = await scanTree(root, flushedMs);
    if (scan.isSettled || isLast) return { ...scan, flushedMs };
    await timers.pause(stampStepMs + 1);
  }
}

/**
 * Resets the timestamps of files that changed during a copy, so that the next pass copies them again. They may have
 * been read half-written, with a timestamp that would not reveal it.
 */
export async function invalidateRecentFiles(root: string, changedSinceMs: number): Promise<void> {
  const late = new Map<bigint, { readonly path: Buffer; linksElsewhere: bigint }>();
  await walk(root, (path, found) => {
    if (!found.isFile() || found.mtimeNs / 1_000_000n < changedSinceMs) return;
    const file = late.get(found.ino) ?? { path, linksElsewhere: found.nlink };
    file.linksElsewhere--;
    late.set(found.ino, file);
  });
  // Skip a file with hard links outside this tree, because it is shared with an earlier, complete replica and was not
  // copied now. Links inside the tree were created by the service.
  for (const { path, linksElsewhere } of late.values())
    if (linksElsewhere === 0n) await utimes(inside(root, path), 0, 0);
}

/**
 * Visits all entries, skipping directories that have disappeared, and returns their count. Names are bytes, because
 * they may not be valid text.
 */
async function walk(
  root: string,
  visit: (path: Buffer, found: BigIntStats) => void,
): Promise<number> {
  const entryAt = (path: Buffer) => orNull(lstat(inside(root, path), { bigint: true }));
  const directories: Buffer[] = [Buffer.alloc(0)];
  let entries = 0;
  const top = await entryAt(Buffer.alloc(0));
  if (top !== null) visit(Buffer.alloc(0), top);
  for (let directory = directories.pop(); directory !== undefined; directory = directories.pop()) {
    const listed = await orNull(readdir(inside(root, directory), { encoding: 'buffer' }));
    const names = (listed ?? []).toSorted((a, b) => a.compare(b));
    entries += names.length;
    if (entries > entriesMax)
      throw new Error(
        `more than ${entriesMax} files in ${root}, which is too many for rsync; see \`trellis help storage convert\``,
      );
    for (let from = 0; from < names.length; from += parallelMax) {
      const paths = names.slice(from, from + parallelMax).map((name) => below(directory, name));
      const all = await Promise.all(paths.map(entryAt));
      for (const [index, found] of all.entries()) {
        // The entry was deleted after the listing, so the next scan will differ.
        if (found === null) continue;
        const path = paths[index] ?? Buffer.alloc(0);
        if (found.isDirectory()) directories.push(path);
        visit(path, found);
      }
    }
  }
  return entries;
}

const slash = Buffer.from('/');

function below(directory: Buffer, name: Buffer): Buffer {
  return directory.length === 0 ? name : Buffer.concat([directory, slash, name]);
}

function inside(root: string, path: Buffer): Buffer {
  return path.length === 0 ? Buffer.from(root) : below(Buffer.from(root), path);
}

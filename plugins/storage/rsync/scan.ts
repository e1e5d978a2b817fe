/**
 * One number for the state of a directory tree: when it is the same before and after a copy, nothing was written
 * meanwhile. Made of what the file system says of each entry, never of contents.
 *
 * The kernel stamps files by a clock that moves in steps of some milliseconds: a second write within a step changes no stamp.
 * What was changed that recently is therefore not settled, and its number proves nothing.
 */
import { createHash } from 'node:crypto';
import { lstat, readdir, utimes } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

/** Entries of one storage. More are refused: a scan a second would cost too much. */
const entriesMax = 200_000;
/** Entries that are looked at together: one by one each would wait its turn on a busy host. */
const parallelMax = 64;
/** Longer than a step of the clock that stamps files: 10 ms on the slowest kernels. */
export const stampStepMs = 20;
/** A file that changed this recently counts as being written to. */
const busyMs = 5_000;

export interface Scan {
  readonly fingerprint: string;
  /** Any later change gives another fingerprint. */
  readonly isSettled: boolean;
  readonly bytes: number;
  readonly entries: number;
  /** The files that changed in the last seconds: their total size, and the largest one. */
  readonly busy: {
    readonly bytes: number;
    readonly largest: string;
    readonly largestBytes: number;
  };
}

type Entry = NonNullable<Awaited<ReturnType<typeof lstatOrNull>>>;

/**
 * Rejects with an Error when there are more than `entriesMax` entries or the tree cannot be read. `stampedUntilMs`: what was
 * changed after that time of the wall clock may change again without a stamp.
 */
export async function scanTree(root: string, stampedUntilMs = Infinity): Promise<Scan> {
  const hash = createHash('sha256');
  const fromMs = Math.min(Date.now() - stampStepMs, stampedUntilMs);
  const stamps: number[] = [];
  let bytes = 0;
  const busy = { bytes: 0, largest: '', largestBytes: 0 };
  const entries = await walk(root, (path, found) => {
    const isRoot = path.length === 0;
    bytes += found.isFile() ? Number(found.size) : 0;
    const ctimeMs = Number(found.ctimeNs / 1_000_000n);
    if (ctimeMs >= fromMs) stamps.push(ctimeMs);
    if (found.isFile() && Math.abs(Date.now() - ctimeMs) < busyMs) {
      const size = Math.min(Number(found.size), Number(found.blocks) * 512);
      busy.bytes += size;
      if (size > busy.largestBytes)
        Object.assign(busy, { largest: path.toString(), largestBytes: size });
    }
    // The directory itself is another one on every host, and renamed with its storage.
    const ino = isRoot ? 0n : found.ino;
    const stamp = isRoot ? 0n : found.ctimeNs;
    hash.update(path);
    hash.update(
      `\0${ino} ${found.mode} ${found.uid} ${found.gid} ${found.size} ${found.mtimeNs} ${stamp}\n`,
    );
  });
  // Stamps far in the future are of a clock that was set back; what is written now gets others.
  const untilMs = Date.now() + stampStepMs;
  const isSettled = !stamps.some((stamp) => stamp <= untilMs);
  return { fingerprint: hash.digest('hex').slice(0, 32), isSettled, bytes, entries, busy };
}

/** The same; what is at rest is settled then, even when it came to rest just now. */
export async function scanAtRest(root: string): Promise<Scan> {
  const scan = await scanTree(root);
  if (scan.isSettled) return scan;
  await sleep(stampStepMs + 1);
  return await scanTree(root);
}

/** The same, of what programs write through memory too. */
export async function scanFlushed(
  root: string,
  flush: () => Promise<number>,
): Promise<Scan & { readonly flushedMs: number }> {
  for (let isLast = false; ; isLast = true) {
    const flushedMs = await flush();
    const scan = await scanTree(root, flushedMs);
    if (scan.isSettled || isLast) return { ...scan, flushedMs };
    await sleep(stampStepMs + 1);
  }
}

/**
 * After a copy that something was written beneath: what was changed about as late as it was copied may have been read half
 * written, with a stamp that never tells. It gets one that no file has, so that the next copy takes it again.
 */
export async function distrust(root: string, changedSinceMs: number): Promise<void> {
  const late = new Map<bigint, { readonly path: Buffer; linksElsewhere: bigint }>();
  await walk(root, (path, found) => {
    if (!found.isFile() || found.mtimeNs / 1_000_000n < changedSinceMs) return;
    const file = late.get(found.ino) ?? { path, linksElsewhere: found.nlink };
    file.linksElsewhere--;
    late.set(found.ino, file);
  });
  // With links outside it is shared with an earlier copy, which is whole; those inside are the workload's own.
  for (const { path, linksElsewhere } of late.values())
    if (linksElsewhere === 0n) await utimes(inside(root, path), 0, 0);
}

/** All entries but the directories that are gone meanwhile; returns how many. Names are bytes: not all are text. */
async function walk(root: string, look: (path: Buffer, found: Entry) => void): Promise<number> {
  const directories: Buffer[] = [Buffer.alloc(0)];
  let entries = 0;
  const top = await lstatOrNull(Buffer.from(root));
  if (top !== null) look(Buffer.alloc(0), top);
  for (let directory = directories.pop(); directory !== undefined; directory = directories.pop()) {
    const names = (await namesIn(inside(root, directory))).toSorted((a, b) => a.compare(b));
    entries += names.length;
    if (entries > entriesMax)
      throw new Error(
        `more than ${entriesMax} files in ${root}, which is too many for rsync; see \`trellis help storage convert\``,
      );
    for (let from = 0; from < names.length; from += parallelMax) {
      const paths = names.slice(from, from + parallelMax).map((name) => below(directory, name));
      const all = await Promise.all(paths.map((path) => lstatOrNull(inside(root, path))));
      for (const [index, found] of all.entries()) {
        // Gone since the listing: the next scan differs.
        if (found === null) continue;
        const path = paths[index] ?? Buffer.alloc(0);
        if (found.isDirectory()) directories.push(path);
        look(path, found);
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

async function namesIn(path: Buffer): Promise<readonly Buffer[]> {
  try {
    return await readdir(path, { encoding: 'buffer' });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}

async function lstatOrNull(path: Buffer) {
  try {
    return await lstat(path, { bigint: true });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}

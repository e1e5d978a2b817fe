/** Copies a directory or file to another path in the same storage. Symbolic links are copied, but never followed. */
import type { Stats } from 'node:fs';
import { lstat, mkdir, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { orNull } from '../../../daemon/base/system-calls.ts';
import { noTimeoutMs, run, syncFileSystem } from './btrfs/commands.ts';
import { hasEntries } from './files.ts';

/** `from` and `to` are relative to `root`, which is the storage's resolved directory. */
export interface CopyPaths {
  readonly root: string;
  readonly from: string;
  readonly to: string;
}

/** Holds the copy until it is complete. One that a crash left is deleted by the next copy. */
export const stagingName = '.trellis-copy';

/** Rejects if the copy is not possible, and returns the size of a file, and whether the target has data. */
export async function inspectCopy({
  root,
  from,
  to,
}: CopyPaths): Promise<{ readonly fileBytes: number | null; readonly isTaken: boolean }> {
  const source = await statWithin(root, from);
  const target = await statWithin(root, to);
  if (source === null) throw new Error(`${from} does not exist in ${root}`);
  if (target !== null && target.isFile() !== source.isFile())
    throw new Error(`one of ${from} and ${to} is a file, and the other is a directory`);
  const isTaken = target !== null && (target.isFile() || (await hasEntries(join(root, to))));
  return { fileBytes: source.isFile() ? source.size : null, isTaken };
}

async function statWithin(root: string, path: string): Promise<Stats | null> {
  const parent = dirname(path);
  if (parent !== '.' && (await statWithin(root, parent))?.isFile() === true)
    throw new Error(`${parent} is not a directory`);
  const found = await orNull(lstat(join(root, path)));
  if (found === null || found.isDirectory() || found.isFile()) return found;
  throw new Error(`${path} is a symbolic link or a special file`);
}

interface CopyControl {
  readonly signal: AbortSignal;
  /** The name of the directory for the target's previous data. */
  readonly keptName: string;
  /** Runs the step that replaces the target. Throw to cancel. */
  swap(work: () => Promise<void>): Promise<void>;
}

/** Returns the relative path to which the target's previous data was moved, if it had any. */
export async function copyWithin(
  paths: CopyPaths,
  control: CopyControl,
): Promise<string | undefined> {
  const { root, from, to } = paths;
  const staging = join(root, stagingName);
  const target = join(root, to);
  const copy = join(staging, 'data');
  let kept: string | undefined;
  await rm(staging, { recursive: true, force: true });
  try {
    await mkdir(staging, { mode: 0o700 });
    const limits = { signal: control.signal, timeoutMs: noTimeoutMs };
    await run(['cp', '-aT', '--reflink=auto', '--', join(root, from), copy], limits);
    await syncFileSystem(root);
    await control.swap(async () => {
      if ((await inspectCopy(paths)).isTaken) {
        await mkdir(join(root, control.keptName), { mode: 0o700 });
        kept = join(control.keptName, basename(to));
        await rename(target, join(root, kept));
      }
      try {
        await mkdir(dirname(target), { recursive: true, mode: 0o755 });
        await rename(copy, target);
      } catch (error) {
        if (kept !== undefined) await rename(join(root, kept), target);
        throw error;
      }
    });
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
  await syncFileSystem(root);
  return kept;
}

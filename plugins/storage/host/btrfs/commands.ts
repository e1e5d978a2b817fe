/** Runs `btrfs` and the other programs that snapshot replication needs. */
import { lstat } from 'node:fs/promises';
import { runTool } from '../../../../daemon/system/tools.ts';
import type { Launch } from '../../../../daemon/system/launcher.ts';
import { plainEnv } from '../programs.ts';
import { orNull } from '../../../../daemon/base/system-calls.ts';

/** The default command timeout. Commands that process all of a storage's data have none. */
const commandTimeoutMs = 600_000;
/** The longest delay that a timer accepts, about 24 days. */
export const noTimeoutMs = 2 ** 31 - 1;
const outputCharsMax = 16 << 20;
/** The root directory of every subvolume has this inode number. */
const subvolumeInode = 256;

/**
 * Runs a command and resolves to its standard output. Rejects with the command's own error message. The command waits
 * for an exclusive lock on the path `lock`, and holds it until it exits.
 */
export async function run(
  [program = '', ...args]: readonly string[],
  { lock, ...options }: Partial<Launch> & { readonly lock?: string } = {},
): Promise<string> {
  const limits = { timeoutMs: commandTimeoutMs, charsMax: outputCharsMax, ...options };
  const { code, stdout, stderr } = await (lock === undefined
    ? runTool(program, args, limits)
    : runTool('flock', ['--no-fork', lock, program, ...args], limits));
  options.signal?.throwIfAborted();
  if (code === 0) return stdout;
  const lines = stderr.split('\n').filter((line) => line !== '' && !line.startsWith('Chroot to'));
  const reason = lines.join('; ').slice(0, 500) || `exit code ${code}`;
  throw new Error(`${program === 'btrfs' ? `btrfs ${args[0]}` : program} failed: ${reason}`);
}

/** Runs a fixed shell script. Paths are passed as `$1`, `$2` and so on, and never become part of the script. */
export function runScript(script: string, args: readonly string[]): Promise<string> {
  return run(['sh', '-c', script, 'sh', ...args]);
}

export async function syncFileSystem(path: string, timeoutMs = commandTimeoutMs): Promise<void> {
  await run(['sync', '-f', path], { timeoutMs, env: plainEnv() });
}

/** Takes a btrfs snapshot, which is on disk when this resolves. */
export async function snapshot(
  from: string,
  to: string,
  access: 'read-only' | 'writable',
): Promise<void> {
  const options = access === 'read-only' ? ['-r'] : [];
  await run(['btrfs', 'subvolume', 'snapshot', ...options, from, to]);
}

export async function isSubvolume(path: string): Promise<boolean> {
  const found = await orNull(lstat(path));
  return found !== null && found.isDirectory() && found.ino === subvolumeInode;
}

/** Deletes subvolumes, skipping paths that do not exist. The kernel frees the space in the background. */
export async function deleteSubvolumes(paths: readonly string[]): Promise<void> {
  const exists = await Promise.all(paths.map(isSubvolume));
  const found = paths.filter((_, index) => exists[index]);
  if (found.length > 0) await run(['btrfs', 'subvolume', 'delete', ...found]);
}

/** Whether two read-only snapshots differ in anything but timestamps. Reads no file data. */
export async function snapshotsDiffer(older: string, newer: string): Promise<boolean> {
  const dump = await runScript(
    'btrfs -q send --no-data -p "$1" "$2" | btrfs receive --dump | grep -v "^utimes " | head -n 2',
    [older, newer],
  );
  // Identical snapshots produce only the header. A failed send produces nothing, which counts as a difference.
  return !/^snapshot [^\n]*\n?$/.test(dump);
}

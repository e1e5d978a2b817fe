import { readFile } from 'node:fs/promises';
import { installCommand } from '../../daemon/system/packages.ts';
import { runTool } from '../../daemon/system/tools.ts';

/** Returns why this host cannot use btrfs, or null if it can. */
export async function btrfsProblem(): Promise<string | null> {
  if ((await runTool('btrfs', ['--version'])).code !== 0)
    return `btrfs-progs is not installed (${installCommand(['btrfs'])})`;
  const hasDriver =
    (await readFile('/proc/filesystems', 'utf8')).includes('btrfs') ||
    (await runTool('modprobe', ['btrfs'])).code === 0;
  return hasDriver ? null : 'the kernel does not support btrfs';
}

/** Measures the data at a path in a storage on this host. */
import { lstat, readdir, readFile, realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { isAtOrBelow } from '../../../crdt/files/names.ts';
import { orNull } from '../../base/system-calls.ts';
import { runTool } from '../../system/tools.ts';
import type { DataSize } from '../../answers/deployment.ts';

const measureMsMax = 5_000;

export async function measureData(storage: string, path: string): Promise<DataSize> {
  // Without its disk, an existing storage must not look empty.
  const root = await realpath(storage);
  const real = await orNull(realpath(path), ['ENOENT', 'ENOTDIR']);
  if (real === null) return { hasData: false, bytes: 0 };
  if (!isAtOrBelow(real, root)) return { hasData: true, bytes: null };
  const found = await lstat(real);
  if (!found.isDirectory())
    return {
      hasData: found.isFile() && !(await isAsDeployed(real, found.size)),
      bytes: found.size,
    };
  if ((await readdir(real)).length === 0) return { hasData: false, bytes: 0 };
  const { stdout } = await runTool('du', ['-sk', '--', `${real}/`], { timeoutMs: measureMsMax });
  return { hasData: true, bytes: Number.parseInt(stdout, 10) * 1024 || null };
}

/** Compares a writable file with the copy that `plugins/docker/volumes/writable-files.ts` keeps. */
async function isAsDeployed(path: string, size: number): Promise<boolean> {
  const seed = join(dirname(path), `.trellis-brought-${basename(path)}`);
  const found = await orNull(lstat(seed));
  if (found?.isFile() !== true || found.size !== size) return false;
  return (await readFile(seed)).equals(await readFile(path));
}

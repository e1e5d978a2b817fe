/** Measures a backup and writes its files to a directory. */
import { chmod, chown } from 'node:fs/promises';
import { restoreTo } from '../restic/actions.ts';
import type { Restic, ResticOptions } from '../restic/restic.ts';

export async function backupBytes(
  restic: Restic,
  id: string,
  options: ResticOptions,
): Promise<number> {
  const stats = await restic.run(['stats', '--no-lock', '--json', id], options);
  return (JSON.parse(stats) as { total_size: number }).total_size;
}

export async function writeBackup(
  restic: Restic,
  { id, root }: { readonly id: string; readonly root?: string | null | undefined },
  directory: string,
  options: ResticOptions,
): Promise<void> {
  await restoreTo(restic, id, directory, options);
  if (root == null) return;
  // restic does not store the owner and mode of the top directory.
  const [uid, gid, mode = ''] = root.split(':');
  await chown(directory, Number(uid), Number(gid));
  await chmod(directory, Number.parseInt(mode, 8));
}

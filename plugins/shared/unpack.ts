import { lstat } from 'node:fs/promises';
import { join } from 'node:path';
import type { PluginContext } from '../api.ts';
import type { Hash } from '../../crdt/ids.ts';
import { mustRunTool } from '../../daemon/system/tools.ts';

const unpackTimeoutMs = 60_000;

/**
 * Downloads an archive and unpacks it to `directory/content`, preserving modes and owners. Files get the current time
 * as their modification time, so that web servers can tell browsers that they changed. Rejects if the archive is
 * unavailable.
 */
export async function unpack(
  context: Pick<PluginContext, 'blobs'>,
  { blob, directory }: { blob: string; directory: string },
): Promise<string> {
  const file = await context.blobs.fetch(blob as Hash, {});
  const args = ['-x', '-m', '-p', '--numeric-owner', '-f', file, '-C', directory, '--', 'content'];
  await mustRunTool('tar', args, { timeoutMs: unpackTimeoutMs });
  const content = join(directory, 'content');
  const stats = await lstat(content);
  // The engine follows a link that it is asked to mount, and the archive comes from the project.
  if (stats.isFile() || stats.isDirectory()) return content;
  throw new Error(`the archive ${blob} is neither a file nor a directory; apply the project again`);
}

/** Resolves the symbolic links in a path. */
import { realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

/**
 * Resolves the symbolic links in a path. If the path does not exist yet, resolves its nearest existing parent
 * directory.
 */
export async function resolveLinks(path: string): Promise<string> {
  return await realpath(path).catch(async () =>
    dirname(path) === path ? path : join(await resolveLinks(dirname(path)), basename(path)),
  );
}

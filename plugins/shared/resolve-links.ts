/** Resolves the symbolic links in a path. */
import { realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

/** Also works for a path that does not exist yet, by resolving its parent directory. */
export async function resolveLinks(path: string): Promise<string> {
  return await realpath(path).catch(async () =>
    dirname(path) === path ? path : join(await resolveLinks(dirname(path)), basename(path)),
  );
}

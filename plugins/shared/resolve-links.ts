/** Follows the symbolic links of a path. */
import { realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

/** Also for a path that does not exist yet: it would be created wherever its parent leads. */
export async function resolveLinks(path: string): Promise<string> {
  return await realpath(path).catch(async () =>
    dirname(path) === path ? path : join(await resolveLinks(dirname(path)), basename(path)),
  );
}

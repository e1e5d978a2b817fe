/** Resolves the symbolic links in a path. */
import { readlink, realpath } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join } from 'node:path';

/** As many as Linux follows. */
const linksMax = 40;

/**
 * Resolves the symbolic links in a path. If the path does not exist yet, resolves its nearest existing parent
 * directory. A link whose target does not exist is followed too, because the target may be created later.
 */
export function resolveLinks(path: string): Promise<string> {
  let links = 0;
  const resolve = (at: string): Promise<string> =>
    realpath(at).catch(async () => {
      if (dirname(at) === at) return at;
      const parent = await resolve(dirname(at));
      const own = join(parent, basename(at));
      const target = await readlink(own).catch(() => null);
      if (target === null || ++links > linksMax) return own;
      return await resolve(isAbsolute(target) ? target : `${parent}/${target}`);
    });
  return resolve(path);
}

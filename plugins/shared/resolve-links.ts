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
  const resolve = (next: string): Promise<string> =>
    realpath(next).catch(async () => {
      if (dirname(next) === next) return next;
      const parent = await resolve(dirname(next));
      const own = join(parent, basename(next));
      const target = await readlink(own).catch(() => null);
      if (target === null || ++links > linksMax) return own;
      return await resolve(isAbsolute(target) ? target : `${parent}/${target}`);
    });
  return resolve(path);
}

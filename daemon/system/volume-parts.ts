/** Maps the volumes that an image declares to directories in the service's storage. No side effects. */
import { posix } from 'node:path';
import type { DesiredInstance, DesiredMount } from '../../plugins/api.ts';

/**
 * Returns storage mounts for an image's VOLUME paths. A path below an existing storage mount is kept in that storage.
 * The others are kept in the service's storage directory for image volumes, if it has one, and otherwise become Docker
 * volumes (see `volumes.ts`).
 */
export function volumeParts(
  instance: Pick<DesiredInstance, 'mounts' | 'imageVolumes' | 'settings'>,
  declared: readonly string[],
): DesiredMount[] {
  const { imageVolumes, mounts = [], settings } = instance;
  const taken = [
    ...mounts.map(({ target }) => target),
    ...Object.keys({ ...settings?.carries, ...settings?.hostPaths, ...settings?.networkVolumes }),
    ...(settings?.tmpfs?.map((text) => text.split(':')[0] ?? '') ?? []),
  ];
  return freePaths(declared, taken).flatMap((target): DesiredMount[] => {
    const around = mounts
      .filter((mount) => !mount.isReadOnly && isBelow(target, mount.target))
      .toSorted((a, b) => b.target.length - a.target.length)[0];
    if (around !== undefined) {
      const source = posix.join(around.source, posix.relative(around.target, target));
      const storage = around.part?.storage ?? around.source;
      return [{ source, target, isReadOnly: false, part: { storage, begin: 'image' } }];
    }
    if (imageVolumes === undefined) return [];
    const { storage, directory } = imageVolumes;
    const source = `${directory}/${target.slice(1).replaceAll(/[^A-Za-z0-9.-]/g, '_')}`;
    return [{ source, target, isReadOnly: false, part: { storage, begin: 'image' } }];
  });
}

/** Normalizes the declared paths as the engine does, and drops those that already have a mount. */
export function freePaths(declared: readonly string[], taken: readonly string[]): string[] {
  const plain = (path: string): string => posix.resolve('/', path);
  const mounted = new Set(taken.map(plain));
  return [...new Set(declared.map(plain))].filter((path) => path !== '/' && !mounted.has(path));
}

function isBelow(path: string, directory: string): boolean {
  return path.startsWith(`${posix.resolve('/', directory)}/`);
}

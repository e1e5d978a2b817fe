/** Where in a service's storage the directories lie that its image declares as data. Pure. */
import { posix } from 'node:path';
import type { DesiredInstance, DesiredMount } from '../api.ts';

/**
 * Places the volumes that an image declares. A volume below a mounted storage belongs to that storage; the others go into the
 * storage's part for such directories, if it has one. Volumes that are left stay with the engine: see `volumes.ts`.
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

/** Declared paths as the engine compares them, without those that something is mounted on. */
export function freePaths(declared: readonly string[], taken: readonly string[]): string[] {
  const plain = (path: string): string => posix.resolve('/', path);
  const mounted = new Set(taken.map(plain));
  return [...new Set(declared.map(plain))].filter((path) => path !== '/' && !mounted.has(path));
}

function isBelow(path: string, directory: string): boolean {
  return path.startsWith(`${posix.resolve('/', directory)}/`);
}

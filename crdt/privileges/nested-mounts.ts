/**
 * Detects mounted paths inside a directory that a container can write. That container could replace the path with a
 * link to any host file, and Docker would follow the link the next time it starts a container that mounts the path.
 */
import { parseStoragePart } from '../containers/mount-text.ts';
import { segmentsOf, type LeafMap } from '../document/leaves.ts';
import { needsAdmin, normalizePath } from './host-paths.ts';

interface UsedPath {
  readonly user: string;
  readonly path: string;
  /** Whether a container can write to the path. False for system paths, which require an admin anyway. */
  readonly isWritable: boolean;
}

/** The top-level fields of an object that determine which host paths it uses. */
export const pathLeaves: ReadonlySet<string> = new Set(
  'kind name deleted path follows hostPaths mounts keeps imageVolumes'.split(' '),
);

/**
 * Finds host paths that are used inside a directory that a container can write, given the stored fields of all objects.
 * Returns a description of each, under a key made of the inner and outer path, so that results can be compared.
 * Hosts below feature level 8 also count anonymous volumes, which `allowsAnonymous` leaves out.
 */
export function nestedPaths(
  objects: readonly LeafMap[],
  allowsAnonymous: boolean,
): ReadonlyMap<string, string> {
  const live = objects.filter((leaves) => leaves.get('/deleted') !== true);
  const storage = Map.groupBy(
    live.filter((leaves) => leaves.get('/kind') === 'storage' && leaves.has('/path')),
    (leaves) => leaves.get('/name'),
  );
  const used = live.flatMap((leaves) => {
    const roots = storage.get(leaves.get('/follows'))?.map((one) => String(one.get('/path')));
    return pathsOf(leaves, roots ?? [], allowsAnonymous);
  });
  const writers = new Map(
    used.flatMap(({ path, user, isWritable }) => (isWritable ? [[path, user]] : [])),
  );
  const nested = new Map<string, string>();
  for (const { user, path } of used)
    for (let outer = parentOf(path); outer !== ''; outer = parentOf(outer))
      if (writers.has(outer))
        nested.set(
          `${path} in ${outer}`,
          `${user} uses ${path}, which ${writers.get(outer)} can replace with a link because it writes to ${outer}`,
        );
  return nested;
}

function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')));
}

function pathsOf(
  leaves: LeafMap,
  storage: readonly string[],
  allowsAnonymous: boolean,
): readonly UsedPath[] {
  const [kind, name, own] = ['/kind', '/name', '/path'].map((pointer) => leaves.get(pointer));
  const user = `${String(kind)} ${String(name)}`;
  const use = (path: string, isWritable: boolean): UsedPath => ({
    user,
    path: normalizePath(path),
    isWritable,
  });
  if (kind !== 'service') return typeof own === 'string' ? [use(own, false)] : [];
  const textsOf = (field: string): string[] =>
    [...leaves].flatMap(([pointer, text]) =>
      segmentsOf(pointer)[0] === field ? String(text) : [],
    );
  const hostPaths = textsOf('hostPaths').map((text) => {
    const [path = '', options = ''] = text.split(':');
    return use(path, !options.split(',').includes('ro') && !needsAdmin(path));
  });
  const mounts = textsOf('mounts');
  const implied =
    leaves.get('/imageVolumes') === true
      ? [`image/${String(name)}`]
      : mounts.length === 0
        ? ['.']
        : [];
  const partsIn = (texts: readonly string[]) =>
    texts.flatMap((text) => parseStoragePart(text) ?? []);
  const written = partsIn([...mounts, ...textsOf('keeps')]);
  // An anonymous volume lies beside the image's volumes. Their directory stands for them all, but is not mounted itself.
  const isAnonymous = (part: string): boolean =>
    allowsAnonymous &&
    implied.includes(parentOf(part)) &&
    !written.some((one) => one.part === parentOf(part));
  const parts = [...written.filter(({ part }) => !isAnonymous(part)), ...partsIn(implied)];
  return [
    ...hostPaths,
    ...storage.flatMap((root) =>
      parts.map(({ part, isReadOnly }) => use(`${root}/${part}`, !isReadOnly)),
    ),
  ];
}

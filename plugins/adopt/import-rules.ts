/** Decides which host directories a project can import, and what its mounts become. */
import { stat } from 'node:fs/promises';
import { isHostSpecific } from '../../crdt/compose/host-paths.ts';
import {
  directoryContaining,
  hostPathOfPart,
  importedDirectories,
  importedPart,
} from '../../crdt/compose/imported-paths.ts';
import { plainPath } from '../../crdt/compose/paths.ts';
import { projectsDir } from '../../crdt/compose/project-name.ts';
import { formatStoragePart } from '../../crdt/containers/mount-text.ts';
import { pointerOf, type LeafPut } from '../../crdt/document/leaves.ts';
import { isAtOrBelow } from '../../crdt/files/names.ts';
import { isPinnedAway } from '../../crdt/kinds/placement.ts';
import type { Service } from '../../crdt/objects.ts';
import { isSystemPath } from '../../crdt/privileges/host-paths.ts';
import { pathsOverlap } from '../../crdt/storage-path.ts';
import { projectOf } from '../../crdt/projects/project.ts';
import { refuse } from '../../daemon/base/errors.ts';
import { resolveLinks } from '../shared/resolve-links.ts';
import { orNull } from '../../daemon/base/system-calls.ts';
import {
  bindMounts,
  importableDirectories,
  outermost,
  pinningPaths,
  storedMounts,
} from './mounts.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

export interface ImportRequest {
  readonly project: string;
  readonly paths?: readonly string[] | undefined;
  readonly undo: boolean;
}

export function choosePaths(
  services: readonly Service[],
  { project, paths: named = [], undo }: ImportRequest,
): readonly string[] {
  const [imported, pinning] = [importedDirectories(services), pinningPaths(services)];
  const usual = undo ? imported : importableDirectories(services);
  const todo =
    usual.length === 0 ? `see \`trellis project show ${project}\`` : `name ${usual.join(' or ')}`;
  const relative = named.find((path) => !path.startsWith('/'));
  if (relative !== undefined) refuse(`${relative} is not an absolute path`, todo);
  const paths = named.length === 0 ? usual : outermost(named.map(plainPath));
  if (paths.length === 0)
    refuse(`${project} has no host directory ${undo ? 'that was imported' : 'to import'}`, todo);
  for (const path of paths) {
    if (undo && imported.includes(path)) continue;
    if (undo) refuse(`${project} has not imported ${path}`, todo);
    if (isSystemPath(path) || !isHostSpecific(path))
      refuse(
        `${path} belongs to the system, and cannot be imported`,
        'move the files that the project needs next to its Compose file, and mount them with a relative path',
      );
    const earlier = imported.find((one) => pathsOverlap(one, path));
    if (earlier !== undefined) refuse(`${project} has already imported ${earlier}`, todo);
    if (!pinning.some((one) => isAtOrBelow(one, path)))
      refuse(`${project} mounts no ${path} that pins it to a host`, todo);
    const parent = pinning.find((one) => one !== path && isAtOrBelow(path, one));
    if (parent !== undefined)
      refuse(`${project} also mounts ${parent}, which contains ${path}`, 'import that instead');
  }
  return paths;
}

export function importedMountPuts(
  services: readonly Service[],
  paths: readonly string[],
): readonly LeafPut[] {
  return bindMounts(services).flatMap(({ service, target, path, options }) => {
    const directory = directoryContaining(paths, path);
    if (directory === undefined) return [];
    if (service.pathScopes?.[path] !== undefined || options.some((one) => /shared|slave/.test(one)))
      refuse(
        `${service.name} mounts ${path} with mount propagation, or as a shared or local path`,
        'remove that setting from the Compose file, and apply it first',
      );
    const part =
      importedPart(directory, path) ??
      refuse(
        `${path} cannot be mounted from a copy of ${directory}`,
        'rename it so that the rest of its path has only letters, digits and . _ @ + -',
      );
    const value = formatStoragePart({ part, isReadOnly: options.includes('ro'), begin: 'nothing' });
    return [
      { object: service.id, pointer: pointerOf('hostPaths', target), value: null },
      { object: service.id, pointer: pointerOf('mounts', target), value },
    ];
  });
}

export function originalMountPuts(
  services: readonly Service[],
  paths: readonly string[],
): readonly LeafPut[] {
  return services.flatMap(({ id: object, mounts }) =>
    storedMounts(mounts).flatMap(({ source, target, isReadOnly }) => {
      const path = hostPathOfPart(source);
      if (path === null || directoryContaining(paths, path) === undefined) return [];
      const value = isReadOnly ? `${path}:ro` : path;
      return [
        { object, pointer: pointerOf('mounts', target), value: null },
        { object, pointer: pointerOf('hostPaths', target), value },
      ];
    }),
  );
}

/** Throws if a service of another project could mount one of the paths on the same host. */
export function assertOnlyUser(
  node: NodeApi,
  { project, host }: { readonly project: string; readonly host: string },
  paths: readonly string[],
): void {
  const { services, storage } = node.envView();
  const own = new Set(projectOf(node.envView(), project).services.map(({ name }) => name));
  const others = [...services.values()].filter(
    ({ name, follows = '', placement }) =>
      !own.has(name) && !isPinnedAway(storage.get(follows)?.placement ?? placement, host),
  );
  for (const { service, path } of bindMounts(others))
    if (isHostSpecific(path) && paths.some((one) => pathsOverlap(one, path)))
      refuse(
        `${service.name} mounts ${path} too, and would no longer see the files of ${project}`,
        'remove that mount, or move both services into one project',
      );
}

/** Returns the directory without symbolic links. Throws unless a copy can replace it and the mounted paths in it. */
export async function locate(
  path: string,
  { root, services, host }: { root: string; services: readonly Service[]; host: string },
): Promise<string> {
  const real = await resolveLinks(path);
  if (isSystemPath(real) || pathsOverlap(real, root) || pathsOverlap(real, projectsDir))
    refuse(
      `${path} on ${host} leads to ${real}, which belongs to the system or to Trellis`,
      'import only directories with application data',
    );
  const found = await orNull(stat(real));
  if (found === null)
    refuse(
      `${host} has no ${path}`,
      'mount its disk, or move the project to the host that has the directory',
    );
  if (!found.isDirectory())
    refuse(
      `${path} is not a directory`,
      found.isFile()
        ? 'import the directory that contains it, or move it next to the Compose file and mount it with a relative path'
        : 'a socket or device cannot be copied; if every host has its own, declare it under `x-trellis.paths`',
    );
  const mounted = bindMounts(services).map((mount) => mount.path);
  for (const inner of mounted.filter((one) => isAtOrBelow(one, path))) {
    const kind = await orNull(stat(inner));
    const isPlain = (await resolveLinks(inner)) === real + inner.slice(path.length);
    if (!isPlain || !(kind?.isDirectory() || kind?.isFile()))
      refuse(
        `${inner} is mounted too, and is missing, a symbolic link, a socket or a device`,
        'mount a file or directory by its real path',
      );
  }
  return real;
}

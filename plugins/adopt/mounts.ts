/** Locates a service's data, in its project's storage or on the host. */
import { statSync } from 'node:fs';
import { plainPath } from '../../crdt/compose/paths.ts';
import { hostSpecificPaths } from '../../crdt/compose/pinning.ts';
import { isAtOrBelow } from '../../crdt/files/names.ts';
import { isSystemPath } from '../../crdt/privileges/host-paths.ts';
import { parseStoragePart } from '../../crdt/containers/mount-text.ts';
import type { Service } from '../../crdt/objects.ts';
import type { DesiredMount } from '../api.ts';
import { volumeParts } from '../../daemon/system/volume-parts.ts';

/** Lists the mounted directories, including the volumes that the image has `declared`. Sources are relative to the storage. */
export function storedDirectories(
  service: Service,
  declared: readonly string[],
): readonly DesiredMount[] {
  const mounts = storedMounts(service.mounts);
  const imageVolumes = service.imageVolumes === true && {
    imageVolumes: { storage: '', directory: `image/${service.name}` },
  };
  return [...mounts, ...volumeParts({ mounts, settings: service, ...imageVolumes }, declared)];
}

export function storedMounts(texts: Service['mounts'] = {}): DesiredMount[] {
  return Object.entries(texts).map(([target, text]) => {
    const { part, isReadOnly } = parseStoragePart(text)!;
    return { source: part, target, isReadOnly };
  });
}

interface BindMount {
  readonly service: Service;
  readonly target: string;
  readonly path: string;
  readonly options: readonly string[];
}

export function bindMounts(services: readonly Service[]): readonly BindMount[] {
  return services.flatMap((service) =>
    Object.entries(service.hostPaths ?? {}).map(([target, text]) => {
      const [path = '', options] = text.split(':');
      return { service, target, path: plainPath(path), options: options?.split(',') ?? [] };
    }),
  );
}

/** Lists the host paths and devices that keep the services on their host. */
export function pinningPaths(services: readonly Service[]): readonly string[] {
  return [...new Set(services.flatMap(hostSpecificPaths).map(plainPath))].toSorted();
}

/** Lists the pinning paths that `project import-dir` takes by default. A nested one is copied with its parent. */
export function importableDirectories(services: readonly Service[]): readonly string[] {
  return outermost(pinningPaths(services).filter((path) => !isSystemPath(path)));
}

/** Like `importableDirectories`, but without the paths that are not directories on this host. */
export function directoriesOnHost(services: readonly Service[]): readonly string[] {
  return importableDirectories(services).filter((path) =>
    statSync(path, { throwIfNoEntry: false })?.isDirectory(),
  );
}

export function outermost(paths: readonly string[]): readonly string[] {
  return [...new Set(paths)].filter(
    (path) => !paths.some((other) => other !== path && isAtOrBelow(path, other)),
  );
}

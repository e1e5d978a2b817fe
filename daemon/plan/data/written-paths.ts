/** Finds the host directories that services write to, keyed by their mount paths inside the container. */
import type { EnvView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import { parseStoragePart } from '../../../crdt/containers/mount-text.ts';
import { networkVolumesOf, shareName } from '../../../crdt/containers/network-volume.ts';

export function writtenPaths(view: EnvView, name: string): ReadonlyMap<string, string> {
  const service: Service | undefined = view.services.get(name);
  const storage = view.storage.get(service?.follows ?? '');
  if (service === undefined || storage === undefined) return new Map();
  const { path } = storage;
  if (service.mounts === undefined && service.imageVolumes !== true) return new Map([[path, path]]);
  return new Map(
    Object.entries(service.mounts ?? {}).flatMap(([target, text]) => {
      const part = parseStoragePart(text);
      if (part === null || part.isReadOnly) return [];
      return [[target, part.part === '' ? path : `${path}/${part.part}`] as const];
    }),
  );
}

/** Returns the directories from `writtenPaths`, plus the NFS and CIFS shares that the service can write to. */
export function writtenData(view: EnvView, name: string): readonly string[] {
  const shares = networkVolumesOf(view.services.get(name)).filter(({ isReadOnly }) => !isReadOnly);
  return [...writtenPaths(view, name).values(), ...shares.map(shareName)];
}

export interface WrittenDirectory {
  readonly path: string;
  /** The services that write to the directory, or the storage's name if this host only keeps a replica. */
  readonly writers: readonly string[];
}

/**
 * Returns the writable storage directories on this host. Read-only directories are omitted because they need no free
 * space and may be on a read-only disk. `storage` contains the names of this host's storage.
 */
export function writtenDirectories(
  view: EnvView,
  storage: ReadonlySet<string>,
): WrittenDirectory[] {
  const writers = new Map<string, Set<string>>();
  const add = (path: string, writer: string): void => {
    writers.set(path, (writers.get(path) ?? new Set<string>()).add(writer));
  };
  for (const { name, follows = '' } of view.services.values())
    if (storage.has(follows)) for (const path of writtenPaths(view, name).values()) add(path, name);
  for (const { name, path, driver } of view.storage.values())
    if (storage.has(name) && driver === 'sync') add(path, name);
  return [...writers].map(([path, names]) => ({ path, writers: [...names] }));
}

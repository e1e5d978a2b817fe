/** Where services write: directories of a host, by the places at which their containers have them. */
import type { EnvView } from '../../crdt/model.ts';
import type { Service } from '../../crdt/objects.ts';
import { parseStoragePart } from '../../crdt/containers/mount-text.ts';
import { networkVolumesOf, shareName } from '../../crdt/containers/network-volume.ts';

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

/** The directories of `writtenPaths`, and the NFS and CIFS shares that the service may write to. */
export function writtenData(view: EnvView, name: string): readonly string[] {
  const shares = networkVolumesOf(view.services.get(name)).filter(({ isReadOnly }) => !isReadOnly);
  return [...writtenPaths(view, name).values(), ...shares.map(shareName)];
}

/** A directory of a storage on this host that somebody writes to. */
export interface WrittenPlace {
  readonly path: string;
  /** Services that write there, or the storage itself where this host only keeps a copy of it. */
  readonly writers: readonly string[];
}

/**
 * Directories that are only read are left out: they need no room, and may lie on a disk that nobody can write to. `storage`:
 * names of the storages that this host has.
 */
export function writtenPlaces(view: EnvView, storage: ReadonlySet<string>): WrittenPlace[] {
  const writers = new Map<string, Set<string>>();
  const add = (path: string, writer: string): void => {
    const known = writers.get(path);
    if (known === undefined) writers.set(path, new Set([writer]));
    else known.add(writer);
  };
  for (const { name, follows = '' } of view.services.values())
    if (storage.has(follows)) for (const path of writtenPaths(view, name).values()) add(path, name);
  for (const { name, path, driver } of view.storage.values())
    if (storage.has(name) && driver === 'sync') add(path, name);
  return [...writers].map(([path, names]) => ({ path, writers: [...names] }));
}

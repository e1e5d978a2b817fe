/** Compares the data that each path in each container has before and after an edit. All functions are pure. */
import { posix } from 'node:path';
import { isHostSpecific } from '../../../crdt/compose/host-paths.ts';
import { networkVolumesOf, shareName } from '../../../crdt/containers/network-volume.ts';
import { isAtOrBelow } from '../../../crdt/files/names.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import { freePaths, volumeParts } from '../../system/volume-parts.ts';
import { mountsOf } from '../../plan/render/render-settings.ts';

/** A configuration, with the VOLUME paths of the images of the services that change. */
export interface Side {
  readonly view: EnvView;
  readonly declared: ReadonlyMap<string, readonly string[]>;
  /** The services whose images this host cannot read. */
  readonly unread?: ReadonlySet<string>;
}

export interface Difference {
  /** With `moved` and `redirected`, the data stays mounted, but the image or a variable names another path. */
  readonly kind: 'unmounted' | 'replaced-file' | 'moved' | 'redirected';
  readonly service: string;
  /** The path in the container. */
  readonly target: string;
  /** Where the data is, and its storage if it is in one. */
  readonly path: string;
  readonly storage: Storage | undefined;
  /** What the container gets in its place: another directory or, for a file, the hash of its content. */
  readonly instead: string | undefined;
}

interface Mount {
  readonly target: string;
  readonly source: string;
  /** For a writable file, the hash of the content that it starts with. */
  readonly seed?: string;
}

function mountsIn({ view, declared }: Side, service: Service | undefined): readonly Mount[] {
  if (service === undefined) return [];
  const stored = mountsOf(service, view.storage.get(service.follows ?? ''));
  const implied = volumeParts({ ...stored, settings: service }, declared.get(service.name) ?? []);
  const onHost = Object.entries(service.hostPaths ?? {}).flatMap(([target, text]) => {
    const [source = '', options = ''] = text.split(':');
    return isHostSpecific(source) && !options.split(',').includes('ro') ? { target, source } : [];
  });
  const shares = networkVolumesOf(service).filter(({ isReadOnly }) => !isReadOnly);
  return [
    ...[...(stored.mounts ?? []), ...implied].map(({ target, source, part }) => ({
      target,
      source,
      ...(part?.isBrought === true && typeof part.begin === 'object' && { seed: part.begin.blob }),
    })),
    ...onHost,
    ...shares.map((share) => ({ target: share.target, source: shareName(share) })),
  ];
}

/** Returns the place of the data at a path in the container. */
function resolve(mounts: readonly Mount[], path: string): string | undefined {
  const [closest] = mounts
    .filter(({ target }) => isAtOrBelow(path, target))
    .toSorted((a, b) => b.target.length - a.target.length);
  const rest = closest && posix.relative(closest.target, path);
  return rest ? `${closest!.source}/${rest}` : closest?.source;
}

/** Lists the data that the named services no longer find where it was, whether or not it is empty. */
export function differences(before: Side, after: Side, names: readonly string[]): Difference[] {
  const kept = [...after.view.services.values()].flatMap((one) => mountsIn(after, one));
  const found = new Map<string, Difference>();
  for (const service of names) {
    const old = before.view.services.get(service);
    const storage = before.view.storage.get(old?.follows ?? '');
    // Removing or moving a whole storage has its own confirmation.
    if (storage !== undefined && after.view.storage.get(storage.name)?.path !== storage.path)
      continue;
    const [was, now] = [mountsIn(before, old), mountsIn(after, after.view.services.get(service))];
    const add = (kind: Difference['kind'], target: string, instead: string | undefined): void => {
      const path = resolve(was, target);
      if (path === undefined || found.has(path)) return;
      const own = storage && isAtOrBelow(path, storage.path) ? storage : undefined;
      found.set(path, { kind, service, target, path, storage: own, instead });
    };
    for (const target of new Set([...was, ...now].map((one) => one.target))) {
      const [path, instead] = [resolve(was, target), resolve(now, target)];
      if (path === undefined) continue;
      const seed = was.find((one) => one.target === target)?.seed;
      // The file may now belong to another service, or have another path in the container.
      const next = kept.find((one) => one.source === path && (one.seed ?? seed) !== seed)?.seed;
      if (instead !== undefined && instead !== path) add('unmounted', target, instead);
      else if (seed !== undefined && next !== undefined) add('replaced-file', target, next);
      else if (instead === undefined && kept.every(({ source }) => !isAtOrBelow(path, source)))
        add('unmounted', target, successorOf(before, after, target));
    }
    const left = before.unread?.has(service) ? leftImageVolumes(old!, storage, after) : undefined;
    if (left !== undefined) {
      const difference = { service, target: '', path: left, storage, instead: undefined };
      found.set(left, { kind: 'unmounted', ...difference });
    }
    const [from = [], to = from] = [before, after].map(({ declared }) => declared.get(service));
    const [added] = freePaths(to, from);
    if (added !== undefined)
      for (const target of freePaths(from, to)) add('moved', target, resolve(now, added));
    const [used = from[0], wanted = to[0]] = [before, after].map(({ view }) =>
      dataDirectoryOf(view.services.get(service)),
    );
    const isNamed = [old, after.view.services.get(service)].some(dataDirectoryOf);
    if (isNamed && used && wanted && resolve(was, used) !== resolve(now, wanted))
      add('redirected', used, resolve(now, wanted));
  }
  return [...found.values()];
}

/** PostgreSQL creates an empty database in the directory that this variable names. */
export const dataVariable = 'PGDATA';

export function dataDirectoryOf(service: Service | undefined): string | undefined {
  const path = service?.env[dataVariable];
  return path?.startsWith('/') ? posix.resolve(path) : undefined;
}

/** Returns the directory with all volumes of a service's image, if the service no longer uses that. */
function leftImageVolumes(
  old: Service,
  storage: Storage | undefined,
  after: Side,
): string | undefined {
  const next = after.view.services.get(old.name);
  const was = mountsOf(old, storage).imageVolumes?.directory;
  const now = next && mountsOf(next, after.view.storage.get(next.follows ?? '')).imageVolumes;
  return was === now?.directory ? undefined : was;
}

/** Returns what a new service, which may be the old one under another name, mounts at the same path. */
function successorOf(before: Side, after: Side, target: string): string | undefined {
  const added = [...after.view.services.values()].filter(
    ({ name }) => !before.view.services.has(name),
  );
  return added.flatMap((one) => mountsIn(after, one)).find((one) => one.target === target)?.source;
}

/** Whether a Docker volume that a service without storage has at `target` is no longer used after the edit. */
export function losesVolume(after: Side, name: string, target: string): boolean {
  const service = after.view.services.get(name);
  if (service === undefined) return true;
  const declared = after.declared.get(name);
  return (
    resolve(mountsIn(after, service), target) !== undefined ||
    (declared !== undefined && freePaths([target], declared).length > 0)
  );
}

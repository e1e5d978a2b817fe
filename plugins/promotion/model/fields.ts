/** Flattens an environment's configuration to fields, and compares such snapshots. */
import { compareText } from '../../../crdt/codec.ts';
import { equalLeaves, pointerOf, type LeafValue } from '../../../crdt/document/leaves.ts';
import { localVariables } from '../../../crdt/file/project-origin.ts';
import { objectKinds, objectsOf, tableOf } from '../../../crdt/kinds/kinds.ts';
import type { ConfigObject, ObjectKind, SpecOf } from '../../../crdt/kinds/kinds.ts';
import { objectToLeaves } from '../../../crdt/kinds/object.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import {
  leafPromotion,
  objectPath,
  ownerOf,
  promotionOf,
  travels,
  imagePath,
  isImagePath,
} from './paths.ts';
import { carriedBlobs } from '../../../crdt/containers/carried-blobs.ts';
import { Reading } from '../../../crdt/document/leaf-reading.ts';
import { variantsForm } from '../../../crdt/kinds/file-body.ts';
import { ownSecretPrefix, repositorySecretPrefix } from '../../../crdt/files/secrets.ts';
import { imageOf } from '../../../crdt/stored-images.ts';
import { imageTagOf } from '../../../crdt/projects/image-tags.ts';

/** The values of fields by path. Fields that are not set are omitted. */
export type Snapshot = ReadonlyMap<string, LeafValue>;
export type Transition = readonly [from: LeafValue, to: LeafValue];
export type Fields = ReadonlyMap<string, Transition>;

/** Stands for a value that each environment sets itself. Only the fact that the field is set travels. */
export const localValue: LeafValue = [{ local: true }];

export function isLocal(value: LeafValue): boolean {
  return equalLeaves(value, localValue);
}

/** Returns an object as a file would define it, so that a default that was spelled out equals an omitted one. */
export function specOf(kind: ObjectKind, object: ConfigObject): SpecOf<ObjectKind> {
  const { fields } = tableOf(kind);
  const given = Object.entries(object).filter(([key, value]) => {
    const field = fields[key];
    return field !== undefined && field.inFile !== null && !isSameValue(value, field.default);
  });
  return { name: object.name, ...Object.fromEntries(given) };
}

const flattened = new WeakMap<ConfigObject, readonly (readonly [string, LeafValue])[]>();

function flatten(
  kind: ObjectKind,
  object: ConfigObject,
): readonly (readonly [string, LeafValue])[] {
  let entries = flattened.get(object);
  if (entries !== undefined) return entries;
  const owner = objectPath(kind, object.name);
  const leaves = objectToLeaves(kind, specOf(kind, object)).set('/source', object.source);
  leaves.delete('/kind');
  leaves.delete('/name');
  entries = [...leaves.set('', true)].map(([pointer, value]) => [
    owner + pointer,
    leafPromotion(kind, pointer, value) === 'local' ? localValue : value,
  ]);
  flattened.set(object, entries);
  return entries;
}

/** Returns all fields that files can set, and the images that services use. */
export const snapshotOf = memoized((view: EnvView): Snapshot => {
  const snapshot = new Map<string, LeafValue>();
  for (const kind of objectKinds)
    for (const object of objectsOf(view, kind).values())
      if (![ownSecretPrefix, repositorySecretPrefix].some((one) => object.name.startsWith(one)))
        for (const [path, value] of flatten(kind, object)) snapshot.set(path, value);
  for (const service of view.services.values()) {
    const { name, env } = service;
    for (const variable of localVariables(view, name))
      if (Object.hasOwn(env, variable))
        snapshot.set(objectPath('service', name) + pointerOf('env', variable), localValue);
    const stored = imageOf(service, view.images);
    if (stored === undefined) continue;
    const { manifest, imageId, sizeBytes, platform } = stored;
    const more = platform === undefined ? [] : [platform];
    snapshot.set(imagePathIn(view, service), [manifest, imageId, sizeBytes, ...more]);
  }
  return snapshot;
});

export function difference(before: Snapshot, after: Snapshot): Fields {
  const fields = new Map<string, Transition>();
  const add = (path: string): void =>
    void fields.set(path, [before.get(path) ?? null, after.get(path) ?? null]);
  for (const [path, value] of after) {
    const isNew = !before.has(ownerOf(path));
    if (!isNew && equalLeaves(before.get(path) ?? null, value)) continue;
    if (isNew ? promotionOf(path) === 'stays' : !travels(path)) continue;
    add(path);
    // The target may no longer have an image that an earlier change brought, so it is pinned again.
    const image = imagePathOf(path, value, after);
    if (image !== null && after.has(image)) add(image);
  }
  for (const path of before.keys()) {
    if (after.has(path) || isImagePath(path)) continue;
    const owner = ownerOf(path);
    if (after.has(owner) ? travels(path) : before.has(owner) && promotionOf(path) !== 'stays')
      add(path);
  }
  return sorted(fields);
}

export function imagePathIn(view: EnvView, service: Service): string {
  const { reference, project } = imageTagOf(view, service);
  return imagePath(reference, project === undefined ? undefined : service.name);
}

/** If the field is a service's image name, returns the path of that image's content: its own, if `among` has that. */
export function imagePathOf(
  path: string,
  value: LeafValue,
  among: Snapshot | Fields,
): string | null {
  if (typeof value !== 'string') return null;
  const service = /^services\/([^/]+)\/image$/.exec(path)?.[1];
  if (service === undefined) return null;
  return imagePath(value, among.has(imagePath(value, service)) ? service : undefined);
}

/** Combines successive changes: each field goes from its first old value to its last new one. */
export function compose(steps: readonly Fields[]): Fields {
  const all = new Map<string, Transition>();
  for (const step of steps)
    for (const [path, one] of step) all.set(path, [(all.get(path) ?? one)[0], one[1]]);
  return sorted(all);
}

export function where(fields: Fields, test: (path: string, step: Transition) => boolean): Fields {
  return new Map([...fields].filter(([path, step]) => test(path, step)));
}

export function sorted(fields: Iterable<readonly [string, Transition]>): Fields {
  return new Map([...fields].toSorted(([a], [b]) => compareText(a, b)));
}

/** Renames objects, given their paths. A site has another name in each environment. */
export function renamed(fields: Fields, owners: ReadonlyMap<string, string>): Fields {
  if (owners.size === 0) return fields;
  return new Map([...fields].map(([path, step]) => [renamedPath(path, owners), step]));
}

export function renamedPath(path: string, owners: ReadonlyMap<string, string>): string {
  const owner = ownerOf(path);
  return (owners.get(owner) ?? owner) + path.slice(owner.length);
}

/** Returns the hashes of the image manifests and uploaded files that the new values refer to, with their fields. */
export function blobsIn(fields: Fields): ReadonlyMap<string, string> {
  const blobs = new Map<string, string>();
  for (const [path, [, value]] of fields)
    for (const hash of value === null ? [] : blobsOfField(path, value))
      if (typeof hash === 'string' && /^[0-9a-f]{64}$/.test(hash)) blobs.set(hash, path);
  return blobs;
}

function blobsOfField(path: string, value: LeafValue): readonly unknown[] {
  if (isImagePath(path)) return Array.isArray(value) ? [value[0]] : [];
  const [section, , field] = path.split('/');
  if (section === 'services' && (field === 'carries' || field === 'mounts'))
    return carriedBlobs({ [field]: { path: String(value) } });
  if (section !== 'files') return [];
  if (field === 'blob') return [value];
  const variants = variantsForm.find(new Reading(new Map([[`/${field}`, value]])), '/variants');
  return (variants ?? []).map(({ blob }) => blob);
}

export function ownValues(view: EnvView): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  for (const { name, own } of view.values.values())
    if (own !== undefined) values.set(`${objectPath('value', name)}/own`, own);
  for (const { name, env } of view.services.values())
    for (const variable of localVariables(view, name))
      if (Object.hasOwn(env, variable))
        values.set(objectPath('service', name) + pointerOf('env', variable), env[variable]!);
  return values;
}

/** Builds the writes that keep the versions of a tag apart, so that moving it for one project changes no other. See ADR 65. */
import { segmentsOf, type LeafPut, type LeafValue } from '../../../crdt/document/leaves.ts';
import type { Service } from '../../../crdt/objects.ts';
import { imageTagOf } from '../../../crdt/projects/image-tags.ts';
import {
  imageOf,
  imagePointer,
  manifestIn,
  notStored,
  parseImageKey,
  type ImageTag,
} from '../../../crdt/stored-images.ts';
import { instancesOf } from '../../health/state/host-rows.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';

const containerStates: readonly InstanceFact['state'][] = ['created', 'running', 'exited'];

function settingOf(node: NodeApi, pointer: string): LeafValue {
  return node.reader(envDoc(node)).leaf('settings', pointer);
}

function put(pointer: string, value: LeafValue): LeafPut {
  return { object: 'settings', pointer, value };
}

/** Returns the tag whose version a write changes, or null for any other write. */
export function writtenTag({ object, pointer }: LeafPut): ImageTag | null {
  const [group, key] = object === 'settings' ? segmentsOf(pointer) : [];
  return group === 'images' && key !== undefined ? parseImageKey(key) : null;
}

/** Gives a tag the version that is stored as `from`. Without `from`, hosts will pull the image themselves. */
export function copyPuts(node: NodeApi, tag: ImageTag, from?: ImageTag): readonly LeafPut[] {
  if (from === undefined)
    return [put(imagePointer(tag), tag.project === undefined ? null : notStored)];
  return (['images', 'exposed'] as const).map((group) =>
    put(imagePointer(tag, group), settingOf(node, imagePointer(from, group))),
  );
}

/**
 * Completes writes of images. Projects that still run the shared version of a tag get a record of it before it moves,
 * and a project's new version replaces the one that was pushed for it. The last write of each field counts.
 */
export function withKeptVersions(node: NodeApi, puts: readonly LeafPut[]): readonly LeafPut[] {
  const added = puts.flatMap((one) => {
    const tag = writtenTag(one);
    if (tag === null) return [];
    if (tag.project !== undefined)
      return isPushedFor(node, tag) ? put(imagePointer(tag, 'pushed'), null) : [];
    const isSame = manifestIn(one.value) === manifestIn(settingOf(node, one.pointer));
    return isSame ? [] : keptVersionPuts(node, tag.reference);
  });
  const byField = new Map([...added, ...puts].map((one) => [one.object + one.pointer, one]));
  return [...byField.values()];
}

function keptVersionPuts(node: NodeApi, reference: string): readonly LeafPut[] {
  const view = node.envView();
  const shared = view.images.get(reference);
  const users = [...view.services.values()].filter(({ image }) => image === reference);
  return [...Map.groupBy(users, ({ source }) => source).values()].flatMap((services) => {
    const tag = imageTagOf(view, services[0]!);
    if (tag.project === undefined || settingOf(node, imagePointer(tag)) !== null) return [];
    // A project that is waiting for the image gets it.
    if (shared === undefined && !arePulledByHosts(node, services)) return [];
    return copyPuts(node, tag, shared);
  });
}

/** Whether services without a stored image are pinned to a digest, or have containers of an image that a host pulled. */
export function arePulledByHosts(node: NodeApi, services: readonly Service[]): boolean {
  const instances = node.hosts().flatMap((host) => instancesOf(node, host).instances);
  return services.some(
    ({ name, image, imageVersion }) =>
      imageVersion !== undefined ||
      instances.some(
        (one) => one.service === name && one.image === image && containerStates.includes(one.state),
      ),
  );
}

/** Whether the shared version of a tag has been pushed since the project's own was written. */
export function isPushedFor(node: NodeApi, tag: ImageTag): boolean {
  return settingOf(node, imagePointer(tag, 'pushed')) === true;
}

/** Returns the projects' tags of one name that have a setting in a group, once `puts` are written. */
export function projectTags(
  node: NodeApi,
  reference: string,
  group: 'images' | 'pushed',
  puts: readonly LeafPut[] = [],
): ReadonlyMap<ImageTag, LeafValue> {
  const settings = new Map(node.reader(envDoc(node)).leaves('settings'));
  for (const { pointer, value } of puts) settings.set(pointer, value);
  return new Map(
    [...settings].flatMap(([pointer, value]) => {
      if (value === null || !pointer.startsWith(`/${group}/`)) return [];
      const tag = parseImageKey(segmentsOf(pointer)[1]!);
      return tag.reference === reference && tag.project !== undefined ? [[tag, value]] : [];
    }),
  );
}

/** Gives the copies of services, in a new project, the versions that the originals run. */
export function clonedImagePuts(
  node: NodeApi,
  originals: readonly Service[],
  project: string,
): readonly LeafPut[] {
  const view = node.envView();
  const puts = originals.flatMap((service) =>
    imageTagOf(view, service).project === undefined
      ? []
      : copyPuts(node, { reference: service.image, project }, imageOf(service, view.images)),
  );
  return withKeptVersions(node, puts);
}

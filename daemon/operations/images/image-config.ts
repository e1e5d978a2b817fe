/**
 * Reads the exposed ports and health checks of images, from the cluster's copy or this host's container engine.
 *
 * An image's exposed ports are recorded in the configuration when it is applied or pushed, so that hosts know them
 * without having the image. Running instances cannot be the source: all hosts must agree on a cluster-wide number for
 * each port before anything runs, and keep it while daemons are down. Nothing is recorded for an image that each host
 * pulls itself, so its service must list its ports.
 */
import { readFile } from 'node:fs/promises';
import { portsInConfig } from '../../../crdt/containers/image-ports.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { equalLeaves, pointerOf, type LeafPut } from '../../../crdt/document/leaves.ts';
import { decodeManifest } from '../../../plugins/docker/images/manifest.ts';
import { asClusterError, reasonOf } from '../../base/errors.ts';
import type { ImageEntry, Service } from '../../../crdt/objects.ts';
import type { ImagesFound } from '../../answers/apply.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { hasHealthCheck } from '../../../crdt/containers/image-health.ts';
import { hasImagePorts, type Claimant } from '../../../crdt/addresses/host-claims.ts';
import { settingPut } from '../edit-document.ts';
import { isOnline, type EnvView } from '../../../crdt/model.ts';
import { envDoc } from '../../node-api.ts';
import { instancesOf } from '../../health/state/host-rows.ts';
import { runOn } from '../find-host.ts';
import { callOf } from '../../commands/call.ts';
import {
  imageKey,
  imageOf,
  manifestIn,
  versionsOf,
  type ImageTag,
} from '../../../crdt/stored-images.ts';
import { withKeptVersions, writtenTag } from './image-records.ts';

/** The hash of an image that has not been pushed yet. */
const notKnown = '0'.repeat(64);

/**
 * Completes `given`, a list of writes that add or remove images: records those images' exposed ports, and keeps other
 * projects on their versions. Also records the ports of the images of `services` if that has not been done yet.
 */
export async function completeImagePuts(
  context: OperationContext,
  given: readonly LeafPut[],
  services: readonly Service[] = [],
): Promise<readonly LeafPut[]> {
  const node = nodeOf(context);
  const { addresses, images } = node.envView();
  if (addresses === undefined) return given;
  const manifests = new Map<string, Hash>();
  for (const service of services) {
    const held = imageOf(service, images);
    if (held !== undefined && held.ports === undefined)
      manifests.set(imageKey(held), held.manifest);
  }
  for (const put of given) {
    const [tag, manifest] = [writtenTag(put), manifestIn(put.value)];
    if (tag === null) continue;
    // Record no ports for an image that is being removed from the cluster, because each host will pull it itself.
    if (manifest === undefined) manifests.delete(imageKey(tag));
    else manifests.set(imageKey(tag), manifest as Hash);
  }
  const reader = node.reader(envDoc(node));
  const found: LeafPut[] = [];
  for (const [key, manifest] of manifests) {
    // If no host can provide the config now, the next apply tries again.
    const value = await readConfig(context, { manifest, reference: key }, portsInConfig);
    const pointer = pointerOf('exposed', key);
    const now = given.findLast((put) => put.pointer === pointer)?.value;
    if (value !== null && !equalLeaves(now ?? reader.leaf('settings', pointer), value))
      found.push({ object: 'settings', pointer, value });
  }
  return withKeptVersions(node, [...given, ...found]);
}

/** Returns the exposed ports of a project's images, as far as the cluster or this host's container engine knows them. */
export function declaredPorts(
  context: OperationContext,
  images: readonly string[],
  project: string | undefined,
): Promise<ReadonlyMap<string, readonly string[]>> {
  return readEach(context, { images, project }, 'image.ports-unknown', async (image, entry) => {
    const ports = entry?.ports ?? (await context.runtime?.imagePorts(image)) ?? [];
    return ports.length > 0 ? ports : null;
  });
}

/** Reads one property of each image. An image is left out if it has no value, or if reading fails, which logs `event`. */
async function readEach<Value>(
  context: OperationContext,
  {
    images,
    project,
  }: { readonly images: readonly string[]; readonly project?: string | undefined },
  event: string,
  read: (image: string, entry: ImageEntry | undefined) => Promise<Value | null>,
): Promise<ReadonlyMap<string, Value>> {
  const held = nodeOf(context).envView().images;
  const found = new Map<string, Value>();
  for (const image of new Set(images)) {
    try {
      // A project that does not have the tag yet may start with another project's version.
      const entry = imageOf({ image, source: project }, held) ?? versionsOf(image, held)[0];
      const value = await read(image, entry);
      if (value !== null) found.set(image, value);
    } catch (error) {
      context.log.info(event, { image, reason: reasonOf(error) });
    }
  }
  return found;
}

/** Reads the config of an image stored in the cluster. Returns null if no host can provide it now. */
export async function readConfig<Result>(
  { blobs, signal, log }: OperationContext,
  { manifest, reference: image }: Pick<ImageEntry, 'manifest' | 'reference'>,
  parse: (config: Buffer) => Result,
): Promise<Result | null> {
  const read = async (hash: Hash): Promise<Buffer> =>
    await readFile(blobs.path(hash) ?? (await blobs.fetch(hash, { signal })));
  try {
    const decoded = decodeManifest(await read(manifest));
    return decoded === null ? null : parse(await read(decoded.config.hash));
  } catch (error) {
    signal.throwIfAborted();
    log.info('image.config-unknown', { image, reason: asClusterError(error).message });
    return null;
  }
}

export async function storedVersion(
  context: OperationContext,
  entry: ImageEntry | undefined,
): Promise<Pick<ImagesFound['found'][number], 'stored'>> {
  const config = entry && (await readConfig(context, entry, parseConfig));
  if (!entry || !config) return {};
  return { stored: { imageId: entry.imageId, createdMs: Date.parse(config.created ?? '') || 0 } };
}

/** Returns the `USER` of each image that the cluster or this host has, or '' for root. */
export async function imageUsers(
  context: OperationContext,
  images: readonly string[],
  project: string,
): Promise<Readonly<Record<string, string>>> {
  const found = await readEach(
    context,
    { images, project },
    'image.user-unknown',
    async (image, entry) => {
      const hints = await context.runtime?.imageHints(image);
      const stored = hints || !entry ? null : await readConfig(context, entry, parseConfig);
      return hints || stored ? (hints?.user ?? stored?.config?.User ?? '') : null;
    },
  );
  return Object.fromEntries(found);
}

/**
 * Returns the VOLUME paths of a service's image, or undefined if neither the cluster nor this host has the image.
 * `mayPull` applies to an image that is pinned to a digest, which the cluster does not store.
 */
export async function declaredVolumes(
  context: OperationContext,
  { images }: Pick<EnvView, 'images'>,
  { image, source, imageVersion = image, platform }: Service,
  mayPull = false,
): Promise<readonly string[] | undefined> {
  const found = await readEach(context, { images: [image] }, 'image.volumes-unknown', async () => {
    const entry = imageOf({ image, source }, images);
    const isStored = entry !== undefined && entry.manifest !== notKnown;
    const stored = isStored ? await readConfig(context, entry, parseConfig) : null;
    if (stored !== null) return Object.keys(stored.config?.Volumes ?? {});
    const pull = mayPull && imageVersion.includes('@') ? { platform } : undefined;
    return (await context.runtime?.imageHints(imageVersion, pull))?.volumes ?? null;
  });
  return found.get(image);
}

/** Returns the VOLUME paths of a service's image from a host that has an instance of it, or undefined if none answers. */
export async function volumesOnHosts(
  context: OperationContext,
  { name, image, imageVersion = image }: Pick<Service, 'name' | 'image' | 'imageVersion'>,
): Promise<readonly string[] | undefined> {
  const node = nodeOf(context);
  const hosts = node
    .hosts()
    .filter((host) => isOnline(host) && host.id !== node.self.host)
    .filter((host) => instancesOf(node, host).instances.some(({ service }) => service === name));
  for (const host of hosts) {
    const found = await readEach(
      context,
      { images: [image] },
      'image.volumes-unknown',
      async () => {
        const answer = await runOn(context, host, callOf('image/find', { images: [imageVersion] }));
        return answer.found[0]?.volumes ?? null;
      },
    );
    if (found.has(image)) return found.get(image);
  }
  return undefined;
}

function parseConfig(bytes: Buffer): {
  created?: string;
  config?: { User?: string; Volumes?: object | null } | null;
} {
  return JSON.parse(bytes.toString()) as ReturnType<typeof parseConfig>;
}

/** Returns whether each image defines a health check. Images that are not available on this host are omitted. */
export async function imageChecks(
  context: OperationContext,
  images: readonly string[],
  project: string,
): Promise<Readonly<Record<string, boolean>>> {
  const found = await readEach(
    context,
    { images, project },
    'image.health-unknown',
    async (image, entry) => {
      const isChecked = entry && (await checkInBlobs(context, entry.manifest));
      return isChecked ?? (await context.runtime?.imageHealth(image)) ?? null;
    },
  );
  return Object.fromEntries(found);
}

/**
 * Reads whether an image stored in the cluster defines a health check. Returns null if the image is not stored on this
 * host; it is not worth downloading just to print a hint.
 */
async function checkInBlobs({ blobs }: OperationContext, manifest: Hash): Promise<boolean | null> {
  const path = blobs.path(manifest);
  const decoded = path === null ? null : decodeManifest(await readFile(path));
  const config = decoded === null ? null : blobs.path(decoded.config.hash);
  return config === null ? null : hasHealthCheck(await readFile(config, 'utf8'));
}

/**
 * Returns a placeholder for an image that has not been pushed yet. A plan computed with the placeholder shows which
 * instances the push will recreate.
 */
export function expectedImage(tag: ImageTag): LeafPut {
  return settingPut(['images', imageKey(tag)], [notKnown, `sha256:${notKnown}`, 0]);
}

/**
 * Returns the writes of a file's images, with placeholders for those that have not been pushed yet. For images that run
 * on the host network, it adds their exposed ports so that the planner can avoid port conflicts.
 */
export async function expectedImages(
  context: OperationContext,
  {
    here,
    taken,
    services,
  }: {
    readonly here: readonly ImageTag[];
    readonly taken: readonly LeafPut[];
    readonly services: readonly Claimant[];
  },
): Promise<readonly LeafPut[]> {
  const node = nodeOf(context);
  const puts = [...taken, ...here.map(expectedImage)];
  if (node.envView().addresses === undefined) return puts;
  const used = services.filter(hasImagePorts).map(({ image }) => image);
  for (const tag of here.filter(({ reference }) => used.includes(reference)))
    for (const ports of (await declaredPorts(context, [tag.reference], tag.project)).values())
      puts.push(settingPut(['exposed', imageKey(tag)], ports));
  return withKeptVersions(node, puts);
}

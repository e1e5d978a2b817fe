/**
 * Fetches registry images once at apply time, so that a tag refers to the same image on every host from then on. If the
 * hosts have different CPU architectures, each needs its own image, so the service is pinned to the registry's
 * multi-platform digest instead.
 */
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import type { Edit, LeafPut } from '../../../crdt/document/leaves.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import { asClusterError } from '../../base/errors.ts';
import type { ImageRow } from '../../answers/image.ts';
import { referencesOf, type ImagesOfFile } from './apply-images.ts';
import { copyPuts } from './image-records.ts';
import type { StartingVersion } from './starting-versions.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { tryDocument } from '../edit-document.ts';
import { pushImage, putOf } from './image.ts';
import { haveMixedArchitectures, hostsFor, refuseUnrunnable, versionLevel } from './image-hosts.ts';
import { reportStep } from '../progress.ts';
import { callOf } from '../../commands/call.ts';
import { imageKey, type ImageTag } from '../../../crdt/stored-images.ts';

export interface ImportedImages {
  /** The images that were added to the cluster or updated in it. */
  readonly images: readonly string[];
  readonly puts: readonly LeafPut[];
  /** The file, with digests pinned for images that each host pulls itself. */
  readonly file: DesiredFile;
}

const pushesMax = 4;

/**
 * Pushes this host's images to the cluster and fetches the rest. An image that cannot be fetched now is left for the
 * hosts that run it to pull, and an existing version in the cluster or on this host is kept. Throws CONFLICT if no host
 * can run an image.
 */
export async function importImages(
  context: OperationContext,
  file: DesiredFile,
  { here, uploads = [], due, far }: ImagesOfFile,
  edit: Edit,
): Promise<ImportedImages> {
  if (here.length + due.length + far.length === 0) return { images: [], puts: [], file };
  // Validate the configuration change first, so that no images are transferred for a change that would be rejected.
  tryDocument(context, edit);
  const node = nodeOf(context);
  const rows: (ImageRow & ImageTag)[] = [];
  for (let at = 0; at < here.length; at += pushesMax) {
    const pushes = here.slice(at, at + pushesMax).map(async ({ reference, project }) => ({
      ...(uploads.find((one) => one.reference === reference) ??
        (await pushImage(context, reference))),
      project,
    }));
    // No push may outlast a failed command.
    await Promise.allSettled(pushes);
    rows.push(...(await Promise.all(pushes)));
  }
  const versions = new Map<string, string>();
  const left: LeafPut[] = [];
  for (const tag of [...due, ...far]) {
    const { reference: image, project } = tag;
    const users = file.services.filter((service) => service.image === image);
    const hosts = hostsFor(node, users);
    const { platform } = users.find((service) => service.platform !== undefined) ?? {};
    if (platform === undefined && haveMixedArchitectures(node, hosts)) {
      const version = await versionOf(context, tag);
      if (version === null) continue;
      if (version !== '') {
        versions.set(image, version);
        // Hosts will pull the image by its multi-platform digest. The cluster's copy is built for only one architecture.
        if (tag.entry !== undefined) left.push(...copyPuts(node, tag));
        continue;
      }
    }
    const row = await (due.includes(tag)
      ? refreshFromRegistry(context, tag, platform)
      : fetchOnce(context, image, platform, hosts));
    if (row !== null) rows.push({ ...row, project });
  }
  const platforms = rows.flatMap(({ reference, platform }) =>
    platform === undefined ? [] : [[reference, platform] as const],
  );
  refuseUnrunnable(context, file.services, new Map(platforms));
  // Another project may have stored the same image during the transfer, and a limited operator may not replace it.
  const own = rows.filter(
    (row) =>
      context.scope === undefined ||
      node.envView().images.get(imageKey(row))?.manifest !== row.manifest,
  );
  return {
    images: referencesOf(own),
    puts: [...own.map((row) => putOf(node, row)), ...left],
    file: withVersions(file, versions),
  };
}

/**
 * Looks up an image in its registry. Returns its digest reference if it supports several platforms, '' if it has only
 * one and can be stored in the cluster, or null if it cannot be pinned to a digest.
 */
async function versionOf(
  context: OperationContext,
  { reference: image, entry }: StartingVersion,
): Promise<string | null> {
  const node = nodeOf(context);
  // Skip the lookup if some hosts do not support pinning, or if the reference already includes a digest.
  if ((node.envView().needs ?? firstLevel) < versionLevel || image.includes('@')) return null;
  reportStep(context, `looking up ${image} in its registry`);
  let problem = `image ${image} was not found in any reachable registry`;
  const onRefused = (reason: string): void => void (problem = `cannot look up ${image}: ${reason}`);
  const found = (await context.runtime?.atRegistry(image, onRefused)) ?? null;
  if (found === null) {
    const leaves =
      entry !== undefined
        ? 'keeping the version stored in the cluster'
        : 'the hosts that run it will try to pull it themselves';
    context.progress(`${problem}; ${leaves}`);
    return null;
  }
  return found.platforms.length > 1 ? `${image}@${found.digest}` : '';
}

/**
 * Checks the registry for a newer version of an image. Returns null if the cluster's version is current, or is kept
 * because the registry is unreachable.
 */
async function refreshFromRegistry(
  context: OperationContext,
  { reference: image, entry }: StartingVersion,
  platform: string | undefined,
): Promise<ImageRow | null> {
  try {
    const row = await pushImage(context, image, { mayPull: 'always', platform });
    return row.manifest === entry?.manifest ? null : row;
  } catch (error) {
    context.signal.throwIfAborted();
    const { message } = asClusterError(error);
    if (entry !== undefined) {
      context.progress(`${message}; keeping the version stored in the cluster`);
      return null;
    }
    if ((await context.runtime?.localImageId(image)) == null) throw error;
    context.progress(`${message}; using this host's version of the image`);
    return await pushImage(context, image);
  }
}

async function fetchOnce(
  context: OperationContext,
  image: string,
  platform: string | undefined,
  hosts: readonly HostView[],
): Promise<ImageRow | null> {
  try {
    return await pushImage(context, image, { mayPull: true, platform });
  } catch (error) {
    context.signal.throwIfAborted();
    const { message } = asClusterError(error);
    const { self } = nodeOf(context);
    const others = hosts.filter(({ id, liveness }) => id !== self.host && liveness === 'alive');
    const row = await fetchElsewhere(context, others, image);
    if (row === null)
      context.progress(`${message}; the hosts that run the image will try to pull it themselves`);
    return row;
  }
}

/**
 * Fetches an image through another host, which may have a route to the registry or credentials for it. Returns null if
 * no host can.
 */
async function fetchElsewhere(
  context: OperationContext,
  hosts: readonly HostView[],
  image: string,
): Promise<ImageRow | null> {
  if (hosts.length > 0) reportStep(context, `asking other hosts for image ${image}`);
  const ask = async (host: HostView): Promise<HostView | null> => {
    try {
      const { found } = await context.remote(host.id, callOf('image/find', { images: [image] }));
      return found.length > 0 ? host : null;
    } catch (error) {
      context.log.info('image.not-asked', {
        host: host.name,
        reason: asClusterError(error).message,
      });
      return null;
    }
  };
  const [host] = (await Promise.all(hosts.map(ask))).filter((one) => one !== null);
  if (host === undefined) return null;
  reportStep(context, `${host.name} is fetching image ${image} for the cluster`);
  try {
    return await context.remote(host.id, callOf('image/fetch', { image }));
  } catch (error) {
    context.signal.throwIfAborted();
    context.progress(`${host.name}: ${asClusterError(error).message}`);
    return null;
  }
}

function withVersions(file: DesiredFile, versions: ReadonlyMap<string, string>): DesiredFile {
  if (versions.size === 0) return file;
  const services = file.services.map((service) => {
    const imageVersion = versions.get(service.image);
    return imageVersion === undefined ? service : { ...service, imageVersion };
  });
  return { ...file, services };
}

/**
 * If the file names an image without a digest, keeps the digest that the running service is pinned to, provided that
 * the image name is unchanged.
 */
export function keepVersions(
  file: DesiredFile,
  running: ReadonlyMap<string, Pick<Service, 'image' | 'imageVersion'>>,
): DesiredFile {
  const kept = file.services.flatMap(({ name, image, imageVersion }) => {
    const { imageVersion: version = '' } = running.get(name) ?? {};
    return imageVersion === undefined && version.startsWith(`${image}@`)
      ? [[image, version] as const]
      : [];
  });
  return withVersions(file, new Map(kept));
}

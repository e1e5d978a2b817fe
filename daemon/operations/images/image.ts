/** `trellis image push` and `trellis image ls`: manage the images stored in the cluster. */
import { compareText } from '../../../crdt/codec.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import { pointerOf, type LeafPut } from '../../../crdt/document/leaves.ts';
import type { ContainerRuntime } from '../../../plugins/container-runtime.ts';
import { ensureBlob, replicaHostsOf, neededBlobs } from '../../member/blob-replicas.ts';
import { asClusterError, ClusterError } from '../../base/errors.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import type { ImageRow } from '../../answers/image.ts';
import type { ImagesFound } from '../../answers/apply.ts';
import { imageWithoutTag } from '../../../crdt/containers/image-name.ts';
import { withImagePorts, expectedImage, storedVersion } from './image-config.ts';
import { uploadedImage } from './convert-image.ts';
import { commonArchitecture } from './image-hosts.ts';
import { handle } from '../handle.ts';
import { isPushedImage, pushedOrigin } from '../../../crdt/settings.ts';
import { nodeOf, sessionOf, type Operation, type OperationContext } from '../operation.ts';
import { editAndPlan, type EditOptions } from '../planning/planning.ts';
import { containerCommands } from '../../commands/core/containers.ts';
import { reportStep } from '../progress.ts';
import { callOf } from '../../commands/call.ts';
import { definedFields } from '../../base/defined.ts';

const platformLevel = 4;
const pulledFromLevel = 9;
const progressEveryMs = 3_000;

export const imageOperations: readonly Operation[] = [
  handle(containerCommands['image find'], findImages),
  handle(containerCommands['image fetch'], (context, { image }) =>
    pushImage(context, image, { mayPull: true }),
  ),
  handle(containerCommands['image keep'], async (context, { blobs }) => {
    for (const blob of blobs as Hash[]) {
      // The copy continues if the caller stops waiting, so that a repeated push finds it complete.
      void Promise.allSettled([ensureBlob(context.blobs, blob, context.timers.timeout(3_600_000))]);
      await ensureBlob(context.blobs, blob, context.signal);
    }
    return { kept: blobs.length };
  }),
  handle(containerCommands['image ls'], (context, given) => {
    const images = [...nodeOf(context, given).envView().images.values()];
    return images.toSorted((a, b) => compareText(a.reference, b.reference));
  }),
  handle(containerCommands['image push'], async (context, given) => {
    const node = nodeOf(context, given);
    sessionOf(context, 'image push');
    const { image, manifest } = given;
    if (given.dryRun && manifest === undefined) {
      const { row, puts } = await previewPush(context, node, image);
      return { ...row, ...(await recordPush(context, given, row.reference, puts)) };
    }
    const row = await (manifest === undefined
      ? pushImage(context, image)
      : uploadedImage(context, image, manifest));
    const puts = await withImagePorts(context, [putOf(node, row, true)]);
    return { ...row, ...(await recordPush(context, given, row.reference, puts)) };
  }),
];

/** Starts the message of every push in the history, which the registry reads to find the oldest tags. */
export const pushPrefix = 'push image ';

export function recordPush(
  context: OperationContext,
  given: EditOptions,
  reference: string,
  puts: readonly LeafPut[],
): ReturnType<typeof editAndPlan> {
  // Hosts run only what the committed plan contains, so a service that is waiting for this image needs a new plan.
  const services = nodeOf(context).committedPlan()?.inputs.services ?? [];
  const noPlan = !services.some(({ image }) => image === reference);
  return editAndPlan(context, { ...given, noPlan }, { message: pushPrefix + reference, puts });
}

async function findImages(
  context: OperationContext,
  given: { readonly env?: string | undefined; readonly images: readonly string[] },
): Promise<ImagesFound> {
  const { runtime } = context;
  const held = nodeOf(context, given).envView().images;
  const placeOf = async (image: string): Promise<ImagesFound['found'][number]['at'] | null> => {
    if (held.has(image)) return 'cluster';
    if (runtime === null) return null;
    if ((await runtime.localImageId(image)) !== null) return 'host';
    // Skip the progress message for calls from peers, because several hosts queried at once would all print the same
    // line.
    if (context.caller.via !== 'peer') reportStep(context, `looking up ${image} in its registry`);
    return (await runtime.atRegistry(image)) === null ? null : 'registry';
  };
  const lookUp = async (image: string): Promise<ImagesFound['found']> => {
    const at = await placeOf(image);
    if (at === null) return [];
    const isAsked = at === 'host' && context.caller.via === 'peer';
    const hints = isAsked ? await runtime?.imageHints(image) : null;
    const stored = await storedVersion(context, held.get(image));
    return [{ image, at, ...stored, ...(hints && { volumes: hints.volumes }) }];
  };
  const found = await Promise.all(given.images.map(lookUp));
  return {
    endpoint: runtime === null ? null : (await runtime.engine()).endpoint,
    architecture: commonArchitecture(nodeOf(context, given)),
    found: found.flat(),
  };
}

/**
 * Computes the configuration changes that pushing an image would make, without pushing it. Rejects with
 * IMAGE_UNAVAILABLE if this host does not have the image.
 */
async function previewPush(
  context: OperationContext,
  node: NodeApi,
  image: string,
): Promise<{ row: ImageRow; puts: readonly LeafPut[] }> {
  const runtime = runtimeOf(context);
  const imageId = await runtime.localImageId(image);
  if (imageId === null) {
    const reason = 'this host has no image with that name';
    throw new ClusterError('IMAGE_UNAVAILABLE', { image, reason });
  }
  const held = node.envView().images.get(image);
  if (held !== undefined && (await runtime.compareImage(image, held)) === 'same')
    return { row: held, puts: [] };
  const row = { reference: image, manifest: '', imageId, sizeBytes: 0 };
  return { row, puts: [expectedImage(image)] };
}

/**
 * Copies an image's layers and manifest from the container engine to Trellis's image store. The caller must then add
 * the image to the cluster's configuration.
 */
export async function pushImage(
  context: OperationContext,
  reference: string,
  options: { readonly mayPull?: boolean | 'always'; readonly platform?: string | undefined } = {},
): Promise<ImageRow> {
  const runtime = runtimeOf(context);
  if (!options.mayPull) reportStep(context, `pushing image ${reference} to the cluster`);
  else reportStep(context, `fetching image ${reference} for the cluster`);
  const isPulled =
    options.mayPull === 'always' ||
    (options.mayPull === true &&
      (reference.includes('@') || (await runtime.localImageId(reference)) === null));
  // Throttle progress messages, so that a fast push prints none.
  let reportedMs = context.clock.monotonicMs();
  const pushed = await runtime.pushImage(reference, {
    signal: context.signal,
    ...definedFields({ mayPull: options.mayPull || undefined, platform: options.platform }),
    onProgress: (what, doneBytes, totalBytes) => {
      const nowMs = context.clock.monotonicMs();
      if (nowMs - reportedMs < progressEveryMs) return;
      reportedMs = nowMs;
      reportStep(context, `${reference}: ${what} ${formatPercent(doneBytes, totalBytes)}`);
    },
  });
  const { manifest, imageId, sizeBytes, platform } = pushed;
  const row = { reference: pushed.reference, manifest, imageId, sizeBytes };
  if (platform == null) return row;
  return { ...row, platform, ...(isPulled && { pulledFrom: imageWithoutTag(reference) }) };
}

/**
 * Builds the field write that adds an image to the cluster's configuration, once its layers have been stored. An image
 * that an operator has pushed stays private until a version from a registry replaces it.
 */
export function putOf(node: NodeApi, row: ImageRow, isPushed = false): LeafPut {
  const { reference, manifest, imageId, sizeBytes, platform, pulledFrom } = row;
  const level = node.envView().needs ?? firstLevel;
  const pointer = pointerOf('images', reference);
  const isPrivate = isPushed || isPushedImage(node.reader(envDoc(node)).leaf('settings', pointer));
  const origin =
    level < pulledFromLevel ? [] : [pulledFrom ?? (isPrivate ? pushedOrigin : [])].flat();
  const isKnown = platform !== undefined && level >= platformLevel;
  const value = [manifest, imageId, sizeBytes, ...(isKnown ? [platform, ...origin] : [])];
  return { object: 'settings', pointer, value };
}

/**
 * Waits until two hosts have the images of the given services, if at least two are online. A host that cannot fetch an
 * image now is reported and retries automatically.
 */
export async function waitForCopies(
  context: OperationContext,
  services: readonly string[],
  inputs = nodeOf(context).committedPlan()?.inputs,
): Promise<void> {
  const node = nodeOf(context);
  const needed = inputs === undefined ? [] : neededBlobs(inputs, services);
  const hosts = node.hosts();
  const copies = needed.flatMap((blob) =>
    replicaHostsOf(blob, hosts).map((host) => ({ host, blob })),
  );
  await Promise.all(
    [...Map.groupBy(copies, ({ host }) => host)].map(async ([host, own]) => {
      const blobs = own.map(({ blob }) => blob);
      try {
        await context.remote(host, callOf('image/keep', { blobs }));
      } catch (error) {
        const name = hosts.find(({ id }) => id === host)?.name ?? host;
        const why = asClusterError(error).message;
        context.progress(
          `${name} does not have a copy of all images yet: ${why}; it will retry automatically`,
        );
      }
    }),
  );
}

export function runtimeOf(context: OperationContext): ContainerRuntime {
  if (context.runtime !== null) return context.runtime;
  const reason = 'this daemon is running without a container engine';
  throw new ClusterError('ENGINE_UNREACHABLE', { endpoint: '(none)', reason });
}

/** Formats progress in steps of 10%, which is enough to show that the transfer is advancing. */
function formatPercent(done: number, total: number): string {
  return total > 0 ? `${Math.floor((10 * done) / total) * 10} %` : '';
}

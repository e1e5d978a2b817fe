/** `trellis image push` and `trellis image ls`: manage the images stored in the cluster. */
import { compareText } from '../../../crdt/codec.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import type { ContainerRuntime } from '../../../plugins/container-runtime.ts';
import { ensureBlob, replicaHostsOf, neededBlobs } from '../../member/blob-replicas.ts';
import { asClusterError, ClusterError } from '../../base/errors.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import type { ImageRow, ListedImage } from '../../answers/image.ts';
import type { ImagesFound, StoredVersion } from '../../answers/apply.ts';
import { imageWithoutTag } from '../../../crdt/containers/image-name.ts';
import { completeImagePuts, expectedImage, storedVersion } from './image-config.ts';
import { uploadedImage } from './convert-image.ts';
import { commonArchitecture } from './image-hosts.ts';
import { handle } from '../handle.ts';
import { isPushedImage, pushedOrigin } from '../../../crdt/settings.ts';
import { nodeOf, sessionOf, type Operation, type OperationContext } from '../operation.ts';
import { editAndPlan, type EditOptions } from '../planning/planning.ts';
import { containerCommands } from '../../commands/core/containers.ts';
import { reportStep } from '../progress.ts';
import { callOf } from '../../commands/call.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { ImageEntry } from '../../../crdt/objects.ts';
import { definedFields } from '../../base/defined.ts';
import {
  imageLeafOf,
  imagePointer,
  manifestIn,
  versionsOf,
  type ImageTag,
} from '../../../crdt/stored-images.ts';
import { isPushedFor, projectTags, withKeptVersions } from './image-records.ts';
import { projectOf, projectsOf } from '../../../crdt/projects/project.ts';
import { commandSource } from '../../../crdt/kinds/object.ts';
import { listed } from '../../../crdt/listed.ts';
import { viewAfter } from '../planning/plan-after.ts';
import { editDocument } from '../edit-document.ts';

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
  handle(containerCommands['image ls'], (context, given) =>
    listImages(nodeOf(context, given).envView()),
  ),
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
    const puts = await completeImagePuts(context, [putOf(node, row, true)]);
    return { ...row, ...(await recordPush(context, given, row.reference, puts)) };
  }),
];

/** Lists each version of a tag once, with the projects that run it. */
function listImages(view: EnvView): readonly ListedImage[] {
  const versionOf = ({ reference, manifest }: ImageEntry): string => `${reference} ${manifest}`;
  const users = new Map<string, string[]>();
  for (const { name, images } of projectsOf(view).values())
    for (const image of name === commandSource ? [] : images)
      users.getOrInsert(versionOf(image), []).push(name);
  return [...Map.groupBy(view.images.values(), versionOf)]
    .map(([version, [entry]]) => ({ ...rowOf(entry!), projects: users.get(version) ?? [] }))
    .toSorted((a, b) => compareText(a.reference, b.reference));
}

function rowOf({ project: _project, notFor: _notFor, ...row }: ImageEntry): ImageRow {
  return row;
}

/** Starts the message of every push in the history, which the registry reads to find the oldest tags. */
export const pushPrefix = 'push image ';

/** Moves the shared version of a tag. A project keeps its own until it is deployed. */
export function recordPush(
  context: OperationContext,
  given: EditOptions,
  reference: string,
  pushed: readonly LeafPut[],
): ReturnType<typeof editAndPlan> {
  const node = nodeOf(context);
  const puts = [...withKeptVersions(node, pushed)];
  const after = viewAfter(node, puts);
  const keeping: string[] = [];
  for (const [tag, value] of projectTags(node, reference, 'images', puts)) {
    const { name, services } = projectOf(after, tag.project!);
    if (context.scope?.projects.includes(name) === false) continue;
    const isOther = manifestIn(value) !== after.images.get(reference)?.manifest;
    puts.push({ object: 'settings', pointer: imagePointer(tag, 'pushed'), value: isOther || null });
    if (isOther && services.some(({ image }) => image === reference)) keeping.push(name);
  }
  if (keeping.length > 0)
    context.progress(
      `a push does not change the version of ${reference} in ${listed(keeping)}; to deploy the pushed one, run \`trellis apply\` for the project, or \`trellis service update SERVICE --image ${reference}\``,
    );
  // Hosts run only what the committed plan contains, so a service that is waiting for this image needs a new plan.
  const services = node.committedPlan()?.inputs.services ?? [];
  const noPlan = !services.some(({ image }) => image === reference);
  return editAndPlan(context, { ...given, noPlan }, { message: pushPrefix + reference, puts });
}

/** Stores this host's image as the version of a tag that no service uses yet. */
export async function storeImage(context: OperationContext, tag: ImageTag): Promise<void> {
  const row = { ...(await pushImage(context, tag.reference)), ...tag };
  const puts = await completeImagePuts(context, [putOf(nodeOf(context), row, true)]);
  await editDocument(
    { ...context, editing: undefined },
    { message: pushPrefix + tag.reference, puts },
  );
}

async function findImages(
  context: OperationContext,
  given: { readonly env?: string | undefined; readonly images: readonly string[] },
): Promise<ImagesFound> {
  const { runtime } = context;
  const held = nodeOf(context, given).envView().images;
  const placeOf = async (image: string): Promise<ImagesFound['found'][number]['at'] | null> => {
    if (versionsOf(image, held).length > 0) return 'cluster';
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
    const versions = versionsOf(image, held);
    const stored = await storedVersion(context, versions[0]);
    const projects: Record<string, StoredVersion> = {};
    for (const one of versions) {
      if (one.project === undefined || isPushedFor(nodeOf(context), one)) continue;
      const { stored: own } = await storedVersion(context, one);
      if (own !== undefined) projects[one.project] = own;
    }
    const more = Object.keys(projects).length > 0 && { projects };
    return [{ image, at, ...stored, ...more, ...(hints && { volumes: hints.volumes }) }];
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
    return { row: rowOf(held), puts: [] };
  const row = { reference: image, manifest: '', imageId, sizeBytes: 0 };
  return { row, puts: [expectedImage(row)] };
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
export function putOf(node: NodeApi, row: ImageRow & ImageTag, isPushed = false): LeafPut {
  const { reference, manifest, imageId, sizeBytes, platform, pulledFrom } = row;
  const level = node.envView().needs ?? firstLevel;
  const pointer = imagePointer(row);
  const reader = node.reader(envDoc(node));
  const replaced = imageLeafOf({ image: reference, source: row.project }, (at) =>
    reader.leaf('settings', at),
  );
  const isPrivate = isPushed || isPushedImage(replaced);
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

/**
 * Finds the images that a file uses and that the cluster does not store yet. Images in this host's engine are pushed to
 * the cluster, and the rest are fetched once from their registries. A tag then refers to the same image on every host,
 * even if the tag or the registry later disappears.
 */
import { z } from 'zod';
import type { TagLookupPolicy } from '../../../crdt/compose/image-build.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import type { ImageTag } from '../../../crdt/stored-images.ts';
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { ContainerRuntime } from '../../../plugins/container-runtime.ts';
import { asClusterError, ClusterError, refuse } from '../../base/errors.ts';
import { previousVersionsOf } from '../../plan/rollout/rollout-records.ts';
import type { UnseenImage } from '../../answers/apply.ts';
import { uploadedImage } from './convert-image.ts';
import { storedVersion } from './image-config.ts';
import type { ImageRow } from '../../answers/image.ts';
import { dependentsOf } from '../services/dependents.ts';
import { platformWarnings, refuseUnrunnable } from './image-hosts.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import type { ImageEntry, Service } from '../../../crdt/objects.ts';
import { imagePattern } from '../../commands/core/containers.ts';
import { imageTagOf } from '../../../crdt/projects/image-tags.ts';
import { ownerOf } from '../../../crdt/projects/project.ts';
import { boundariesLevel, levelOf } from '../../../crdt/levels.ts';
import { listed } from '../../../crdt/listed.ts';
import { warningMark } from '../../answers/wire.ts';
import { startingVersions, type StartingVersion } from './starting-versions.ts';

/**
 * Pull policy overrides by image. `built` means that the image was built on this host for this apply and takes
 * precedence over any other. `later` means that it will be built at apply time, so the image that currently has its
 * name is ignored.
 */
export type PullPolicies = Readonly<Record<string, TagLookupPolicy | 'built' | 'later'>>;

export const pullPoliciesParam = z
  .record(
    z.string().regex(imagePattern),
    z.union([z.enum(['always', 'built', 'later', 'never']), z.int().min(1)]),
  )
  .optional();

/** The manifests of the images that the client has sent with `image/store`, by image. */
export const uploadedParam = z
  .record(z.string().regex(imagePattern), z.string().regex(/^[0-9a-f]{64}$/))
  .optional();

interface PullOptions {
  readonly uploaded?: z.output<typeof uploadedParam>;
  readonly looks?: PullPolicies | undefined;
  /** Check the registries again for all tags, except those for which the file sets another pull policy. */
  readonly pull?: boolean;
  readonly overwrite?: boolean;
  readonly dryRun?: boolean;
}

export interface ImagesOfFile {
  /** The file's services as they will be stored. */
  readonly services: readonly Service[];
  /** The writes that give a project the versions that were pushed for it, and those of the tags that are new to it. */
  readonly taken: readonly LeafPut[];
  /** Images in this host's engine that the cluster does not have, or has only in a version from before a rebuild. */
  readonly here: readonly StartingVersion[];
  /** Those of `here` that the client has uploaded, which are not in the engine. */
  readonly uploads?: readonly ImageRow[];
  /**
   * Images that are already in the cluster or on this host, but whose pull policy requires checking the registry for a
   * newer version.
   */
  readonly due: readonly StartingVersion[];
  /** Images that neither the cluster nor this host has. */
  readonly far: readonly StartingVersion[];
  /**
   * All images that were not found in the cluster or on this host, including those that each host will pull itself.
   * Registries were not checked.
   */
  readonly unseen: readonly string[];
  /** The OS and CPU architecture of each image in the file, if the cluster or this host knows it. */
  readonly platforms: ReadonlyMap<string, string>;
  /** Whether this host's container engine was queried. */
  readonly isLookedFor: boolean;
}

export const noImages: ImagesOfFile = {
  services: [],
  taken: [],
  here: [],
  due: [],
  far: [],
  unseen: [],
  platforms: new Map(),
  isLookedFor: false,
};

export function referencesOf(tags: readonly ImageTag[]): readonly string[] {
  return [...new Set(tags.map(({ reference }) => reference))];
}

/**
 * Classifies a file's images by where they are available. Throws CONFLICT if no host can run one of them. An image that
 * hosts have pulled themselves and are already running is skipped, because storing it in the cluster would recreate
 * their containers.
 */
export async function imagesOf(
  context: OperationContext,
  file: DesiredFile,
  after: EnvView,
  { looks = {}, pull = false, uploaded = {}, overwrite = false, dryRun = false }: PullOptions,
): Promise<ImagesOfFile> {
  const [node, { runtime }] = [nodeOf(context), context];
  const services = file.services.flatMap(({ name }) => after.services.get(name) ?? []);
  const { tags, taken } = await startingVersions(context, services, after);
  const sent = await changedUploads(context, tags, { uploaded, overwrite });
  const [here, uploads] = [[...sent.keys()], [...sent.values()]];
  const due: StartingVersion[] = [];
  const platforms = new Map(uploads.map(({ reference, platform }) => [reference, platform!]));
  const far: StartingVersion[] = [];
  const open = tags.filter(
    ({ reference }) => looks[reference] !== 'later' && !Object.hasOwn(uploaded, reference),
  );
  const unseen = (): readonly string[] =>
    referencesOf(open.filter((tag) => !tag.entry && !tag.isPlanned && !here.includes(tag)));
  const all = { services, taken, here, uploads, due, far, platforms };
  if (runtime === null) return { ...all, unseen: unseen(), isLookedFor: false };
  let isLookedFor = true;
  try {
    for (const tag of open) {
      const { reference: image, entry } = tag;
      const declared = looks[image];
      const look =
        pull && (declared === undefined || typeof declared === 'number') ? 'always' : declared;
      const isPulled = entry === undefined && tag.isPlanned;
      if (tag.project === undefined && isSharedWithOthers(context, image, look === 'always'))
        continue;
      if (look === 'always' || (typeof look === 'number' && (await isDue(context, look, entry)))) {
        due.push(tag);
        continue;
      }
      if (entry?.platform !== undefined) platforms.set(image, entry.platform);
      if (isPulled && hasRegistry(image) && look !== 'built') continue;
      const id = await runtime.localImageId(image);
      if (id !== null) {
        const local = { tag, id, look, isForced: overwrite && look === 'built' };
        if (!(await shouldPushLocalImage(context, runtime, local))) continue;
        here.push(tag);
        const platform = await runtime.imagePlatform(image);
        if (platform !== null) platforms.set(image, platform);
      } else if (look === 'built')
        throw new ClusterError('IMAGE_UNAVAILABLE', { image, reason: builtImageMissing });
      else if (look === 'never' && entry === undefined && !isPulled)
        refuse(
          `neither this host nor the cluster has image ${image}, and its pull_policy is never`,
          'run the apply on a host that has the image, or build or load it here first',
        );
      else if (entry === undefined && !isPulled) far.push(tag);
    }
  } catch (error) {
    // A host without a container engine can still apply files for other hosts to run.
    if (asClusterError(error).code !== 'ENGINE_UNREACHABLE') throw error;
    context.progress(engineUnreachable);
    isLookedFor = false;
  }
  refuseUnrunnable(context, file.services, platforms);
  if (dryRun) reportDueImages(context, all, after);
  for (const words of platformWarnings(node, file.services, platforms))
    context.progress(
      context.editing?.commit
        ? words
        : `${words}; run \`trellis apply\` with \`--pull\` to fetch both platforms from the registry`,
    );
  return { ...all, unseen: unseen(), isLookedFor };
}

/** A dry run does not ask the registries, so its plan cannot show what a newer image would do. */
function reportDueImages(
  context: OperationContext,
  { services, due }: Pick<ImagesOfFile, 'services' | 'due'>,
  view: EnvView,
): void {
  for (const image of referencesOf(due)) {
    const users = [...view.services.values()].filter((one) => one.image === image);
    const own = users.filter((one) => services.includes(one)).map(({ name }) => name);
    context.progress(
      `${image} would be checked in its registry, and a newer image deployed to ${listed(own)}`,
    );
    const others = users.filter((one) => !services.includes(one) && one.imageVersion === undefined);
    if (others.length === 0 || levelOf(view.needs) >= boundariesLevel) continue;
    const projects = [...new Set(others.map((one) => ownerOf(view, one).name))];
    context.progress(
      `${warningMark}a newer ${image} is also deployed to ${listed(projects, projectsShownMax)}, because projects share a tag below feature level ${boundariesLevel}`,
    );
  }
}

/** An operator who is limited to projects cannot replace the shared version of an image that another project uses. */
function isSharedWithOthers(context: OperationContext, image: string, isDue: boolean): boolean {
  const isShared = context.scope?.othersImages().includes(image) === true;
  if (isShared && isDue)
    context.progress(`${image} is not updated, because another project uses it`);
  return isShared;
}

/** Throws STALE for an image that was rolled back: a previous version that is newer than the current one. */
async function changedUploads(
  context: OperationContext,
  tags: readonly StartingVersion[],
  { uploaded = {}, overwrite = false }: PullOptions,
): Promise<ReadonlyMap<StartingVersion, ImageRow>> {
  const createdMs = async (entry: ImageEntry | undefined): Promise<number> =>
    (await storedVersion(context, entry)).stored?.createdMs ?? NaN;
  const rows = new Map<StartingVersion, ImageRow>();
  for (const tag of tags.filter(({ reference }) => Object.hasOwn(uploaded, reference))) {
    const { reference: image, entry: current } = tag;
    const hash = uploaded[image]!;
    if (current?.manifest === hash) continue;
    const previous = previousImages(context, tag).find(
      (one) => one.reference === image && one.manifest === hash,
    );
    if (!overwrite && previous && (await createdMs(previous)) > (await createdMs(current)))
      throw new ClusterError('STALE', {
        what: `image ${image} was rolled back, so it has`,
        since: 'this build was applied',
        look: 'trellis history',
        override: '--overwrite',
      });
    rows.set(tag, await uploadedImage(context, image, hash));
  }
  return rows;
}

/** Returns the earlier images of the services that resolve their tags in the same project as `tag`. */
function previousImages(context: OperationContext, tag: ImageTag): readonly ImageEntry[] {
  const node = nodeOf(context);
  return (node.committedPlan()?.inputs.changes ?? [])
    .flatMap(previousVersionsOf)
    .filter(({ former }) => imageTagOf(node.envView(), former).project === tag.project)
    .flatMap(({ formerImage }) => formerImage ?? []);
}

/** Whether an image's tag is due to be checked again. Also true if the time of the last check is unknown. */
async function isDue(
  { runtime, clock }: OperationContext,
  everyMs: number,
  entry: ImageEntry | undefined,
): Promise<boolean> {
  const sinceMs = entry === undefined ? null : await runtime?.imageSinceMs(entry);
  return sinceMs == null || clock.wallMs() - sinceMs >= everyMs;
}

/** Lists, for a plan, the images that were not found and the services that cannot start without them. */
export function unseenOf(
  { services }: EnvView,
  { unseen, isLookedFor }: ImagesOfFile,
): readonly UnseenImage[] {
  const enabled = [...services.values()].filter(({ isEnabled }) => isEnabled);
  return unseen.slice(0, unseenShownMax).flatMap((image) => {
    const users = enabled.filter((service) => service.image === image).map(({ name }) => name);
    const waiting = dependentsOf(enabled, users);
    return users.length === 0 ? [] : [{ image, services: users, waiting, isLookedFor }];
  });
}

const [unseenShownMax, projectsShownMax] = [20, 20];
const engineUnreachable =
  'the container engine on this host is not responding; skipping the check for local images';
const builtImageMissing = "the image was built, but this host's container engine does not have it";

interface LocalImage {
  readonly tag: StartingVersion;
  readonly id: string;
  readonly look: PullPolicies[string] | undefined;
  readonly isForced: boolean;
}

async function shouldPushLocalImage(
  context: OperationContext,
  runtime: ContainerRuntime,
  { tag, id, look, isForced }: LocalImage,
): Promise<boolean> {
  const { reference: image, entry } = tag;
  if (entry === undefined) return true;
  if (id === entry.imageId) return false;
  const how = await runtime.compareImage(image, entry);
  if (how === 'same') return false;
  if (tag.isBorrowed) return true;
  const push = `\`trellis image push ${image}\`${tag.project === undefined ? '' : ' and apply again'}`;
  // Do not push a local image that is older than the cluster's. Otherwise two hosts with different versions would keep
  // overwriting each other.
  if (how === 'older' && look !== 'built') {
    context.progress(
      `this host's ${image} is older than the cluster's version, which is kept; run ${push} to replace it`,
    );
    return false;
  }
  // Do not push a newer local image if a service was deliberately rolled back from it.
  for (const one of how === 'newer' && !isForced ? previousImages(context, tag) : []) {
    const isSame = one.reference === image && (await runtime.compareImage(image, one)) === 'same';
    if (!isSame && one.imageId !== id) continue;
    context.progress(
      `this host's ${image} is the version that was rolled back, so the cluster's version is kept; run ${push} to deploy it${tag.project === undefined ? ' again' : ''}`,
    );
    return false;
  }
  context.progress(`${image} was rebuilt: ${shortId(id)} replaces ${shortId(entry.imageId)}`);
  return true;
}

function shortId(id: string): string {
  return id.replace('sha256:', '').slice(0, 12);
}

export function hasRegistry(image: string): boolean {
  if (image.includes('@')) return true;
  const [first = '', ...rest] = image.split('/');
  return rest.length > 0 && (first === 'localhost' || /[.:]/.test(first));
}

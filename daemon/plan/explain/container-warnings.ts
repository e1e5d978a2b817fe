/** Warns about containers that a plan would leave unable to start or likely to be killed. */
import { matchesPlatform, architectureIn } from '../../../crdt/containers/platforms.ts';
import type { PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import type { Service } from '../../../crdt/objects.ts';
import { inMiB } from '../../../crdt/mebibytes.ts';
import { isComposeService } from '../../../crdt/projects/ownership.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

/**
 * Warns about hosts that have just received a role but cannot run its images, because the cluster stores them for a
 * different CPU architecture.
 */
export function incompatibleImageWarnings(
  inputs: PlanInputs,
  before: PlanInputs | null,
): readonly string[] {
  const platforms = [...new Set(inputs.images?.flatMap(({ platform }) => platform ?? []))];
  const isFit = ({ processors }: PlanHost): boolean =>
    processors === undefined ||
    platforms.every((platform) => matchesPlatform(platform, processors));
  if (inputs.hosts.every(isFit)) return [];
  // Skip services that are new or have a new image, because the command that applies them already warns about
  // incompatible hosts.
  const previous = new Map(before?.services.map(({ id, image }) => [id, image]));
  const unfitBefore = before === null ? () => [] : incompatibleImagesFor(before);
  const hostsBefore = new Map(before?.hosts.map((host) => [host.id, host]));
  const services = inputs.services.filter(({ id, image }) => previous.get(id) === image);
  const incompatible = incompatibleImagesFor({ ...inputs, services });
  return inputs.hosts.flatMap((host) => {
    const images = incompatible(host);
    if (images.length === 0) return [];
    const was = hostsBefore.get(host.id);
    const known = was === undefined ? [] : unfitBefore(was);
    const fresh = images.filter((image) => !known.includes(image));
    if (fresh.length === 0) return [];
    return `${host.name} is ${host.processors?.[0]} and cannot run ${fresh.join(', ')}: run \`trellis apply --pull\` to fetch compatible images from their registries`;
  });
}

/**
 * Returns a function that lists the images that a host's roles need but that it cannot run, such as 'x:1, which is
 * built for amd64'. It iterates over images, of which there are far fewer than services.
 */
function incompatibleImagesFor({
  services,
  images: stored,
}: Pick<PlanInputs, 'services' | 'images'>): (host: PlanHost) => readonly string[] {
  /** The roles that use each image, grouped by the image's platform. */
  const used = new Map<string, Map<string, Set<string>>>();
  for (const { role, image, source, platform: chosen } of services) {
    const platform = imageOf({ image, source }, stored)?.platform;
    if (chosen !== undefined || platform === undefined) continue;
    const images = used.get(platform) ?? new Map<string, Set<string>>();
    used.set(platform, images.set(image, (images.get(image) ?? new Set()).add(role)));
  }
  return ({ roles, processors }) => {
    if (processors === undefined) return [];
    return [...used].flatMap(([platform, images]) => {
      if (matchesPlatform(platform, processors)) return [];
      const wanted = [...images].filter(([, running]) => roles.some((role) => running.has(role)));
      return wanted.map(([image]) => `${image}, which is built for ${architectureIn(platform)}`);
    });
  };
}

/** Warns about services whose shared memory size newly exceeds their memory limit. */
export function sharedMemoryWarnings(
  { services }: Pick<PlanInputs, 'services'>,
  before: Pick<PlanInputs, 'services'> | null,
): readonly string[] {
  const known = new Set(before?.services.flatMap((one) => sharedMemoryWarning(one) ?? []));
  return services
    .flatMap((one) => sharedMemoryWarning(one) ?? [])
    .filter((words) => !known.has(words));
}

function sharedMemoryWarning(service: Service): string | null {
  const { name, shmSize = 0, resources } = service;
  const { memoryBytes = Number.POSITIVE_INFINITY } = resources;
  if (shmSize <= memoryBytes) return null;
  const [shared, all] = isComposeService(service)
    ? ['shm_size', 'mem_limit']
    : ['shmSize', 'resources.memory'];
  return `${name} can write ${inMiB(shmSize, Math.round)} to /dev/shm but has a memory limit of ${inMiB(memoryBytes, Math.round)}: it will be killed before /dev/shm is full; raise \`${all}\` or lower \`${shared}\``;
}

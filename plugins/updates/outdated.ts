/** Compares the images of services with their registries. */
import { apiDomains } from '../../crdt/addresses/api-site.ts';
import { compareText } from '../../crdt/codec.ts';
import { isContainer } from '../../crdt/containers/host-services.ts';
import { imageWithoutTag } from '../../crdt/containers/image-name.ts';
import { isRegistrySecret, registryOf } from '../../crdt/containers/registries.ts';
import { isOnline, type HostView } from '../../crdt/model.ts';
import type { Service } from '../../crdt/objects.ts';
import { reasonOf } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { Limiter } from '../docker/queues.ts';
import { vaultHosts } from '../secrets/service.ts';
import type { OutdatedRow } from './answers.ts';
import { RegistryClient, RegistryMemory } from './registry-client.ts';
import { hasVersionTag, newerTags, tagOf } from './versions.ts';
import { runtimeOf } from '../../daemon/operations/images/image.ts';
import { nearestHost } from '../../daemon/operations/find-host.ts';
import { reportStep } from '../../daemon/operations/progress.ts';
import { imageOf } from '../../crdt/stored-images.ts';
import { findProject } from '../../daemon/operations/projects/find-project.ts';

/** How many registries are asked at once for one project, and for how long a call begins new checks. */
const [registriesMax, callMsMax] = [4, 600_000];

export async function outdatedImages(
  context: OperationContext,
  /** With null, the images are only listed. */
  memory: RegistryMemory | null,
  only?: string,
): Promise<readonly OutdatedRow[]> {
  const node = nodeOf(context);
  const view = node.envView();
  const ownRegistries = apiDomains(node.committedPlan()?.inputs);
  const services = (
    only === undefined ? [...view.services.values()] : findProject(node, only).services
  )
    .filter((one) => isContainer(one) && context.scope?.owns('service', one.name) !== false)
    // A built image must not be compared with whatever a registry has under its name.
    .filter(({ image, source }) => !(image.startsWith(`${source}-`) && !/[/:]/.test(image)))
    .filter(({ image }) => !ownRegistries.includes(registryOf(image)));
  const rows: OutdatedRow[] = [];
  const byVersion = Map.groupBy(services, (one) =>
    [one.imageVersion ?? one.image, imageOf(one, view.images)?.manifest].join(' '),
  );
  const endMs = context.clock.monotonicMs() + callMsMax;
  const check = async (service: Service) => {
    const { image } = service;
    if (memory === null)
      return { ...noNews(image), error: 'updates.check is off', isSkipped: true as const };
    return await memory.turns.run(registryOf(image), async () => {
      context.signal.throwIfAborted();
      if (context.clock.monotonicMs() < endMs) return await checkImage(context, memory, service);
      return {
        ...noNews(image),
        error: 'not checked, because earlier checks took over 10 minutes',
      };
    });
  };
  const checkInOrder = async (images: readonly Service[][]): Promise<void> => {
    for (const users of images) {
      const found = await check(users[0]!);
      for (const project of new Set(users.map(({ source }) => source)))
        rows.push({ project, ...found, window: view.autoUpdates?.get(project)?.window ?? null });
    }
  };
  const byProject = Map.groupBy(byVersion.values(), ([first]) => first!.source);
  await Promise.all(
    [...byProject.values()].flatMap((images) => {
      const limiter = new Limiter(registriesMax);
      const byRegistry = Map.groupBy(images, ([first]) => registryOf(first!.image));
      return [...byRegistry.values()].map((own) => limiter.run(() => checkInOrder(own)));
    }),
  );
  return rows.toSorted(
    (a, b) => compareText(a.project, b.project) || compareText(a.image, b.image),
  );
}

function noNews(image: string): Omit<OutdatedRow, 'project' | 'window'> {
  return { image, movedTo: null, newerTags: [], isFromRegistry: true, error: null };
}

async function checkImage(
  context: OperationContext,
  memory: RegistryMemory,
  { image, source, imageVersion = image }: Service,
) {
  const { clock, signal } = context;
  reportStep(context, `checking ${image}`);
  let row = noNews(image);
  try {
    const access = await runtimeOf(context).registryAccess(image);
    const registry = new RegistryClient(image, { ...access, memory, clock, signal });
    const [digest, [, pinned]] = [await registry.digest(), imageVersion.split('@')];
    const node = nodeOf(context);
    const stored = imageOf({ image, source }, node.envView().images);
    const planned = imageOf({ image, source }, node.committedPlan()?.inputs.images);
    if (stored !== undefined && planned !== undefined && planned.imageId !== stored.imageId)
      row = { ...row, error: 'another version is saved but not deployed; see `trellis plan`' };
    else if (stored !== undefined) {
      // Some registries delete an image soon after its tag has moved.
      const isPulled = stored.pulledFrom === imageWithoutTag(image);
      if ((await registry.imageId(digest, stored.platform ?? 'linux/amd64')) !== stored.imageId)
        row = {
          ...row,
          movedTo: digest,
          isFromRegistry: isPulled || (await registry.hasImage(stored.imageId)),
        };
    } else if (pinned === undefined)
      row = { ...row, error: 'each host has pulled its own version; run `trellis apply --pull`' };
    else if (pinned !== digest) row = { ...row, movedTo: digest };
    return hasVersionTag(image)
      ? { ...row, newerTags: newerTags(tagOf(image), await registry.tags()) }
      : row;
  } catch (error) {
    return { ...row, error: reasonOf(error) };
  }
}

/** Returns a host that has the credentials of every registry, and this one if possible. */
export function registryHost(context: OperationContext): HostView {
  const node = nodeOf(context);
  const isNeeded =
    context.caller.session !== null && [...node.envView().secrets.keys()].some(isRegistrySecret);
  const vault = (isNeeded ? (vaultHosts(node, context.leases) ?? []) : []).filter(isOnline);
  return vault.find(({ id }) => id === node.self.host) ?? vault[0] ?? nearestHost(node);
}

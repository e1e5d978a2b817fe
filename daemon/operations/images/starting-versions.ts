/** Finds the stored version that each tag of a file starts from, before this host's engine and the registries are asked. */
import { compareText } from '../../../crdt/codec.ts';
import { isContainer } from '../../../crdt/containers/host-services.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { ImageEntry, Service } from '../../../crdt/objects.ts';
import { imageTagOf } from '../../../crdt/projects/image-tags.ts';
import { imageKey, imageOf, versionsOf, type ImageTag } from '../../../crdt/stored-images.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { storedVersion } from './image-config.ts';
import { arePulledByHosts, copyPuts, isPushedFor } from './image-records.ts';

export interface StartingVersion extends ImageTag {
  readonly entry: ImageEntry | undefined;
  /** Whether `entry` is another project's version, which is used only if this host has none. */
  readonly isBorrowed: boolean;
  /** Whether the active plan already has a service with this tag. */
  readonly isPlanned: boolean;
}

/** `taken` stores the versions that are not the tags' own yet. `after` is the configuration that has the services. */
export async function startingVersions(
  context: OperationContext,
  services: readonly Service[],
  after: EnvView,
): Promise<{ readonly tags: readonly StartingVersion[]; readonly taken: readonly LeafPut[] }> {
  const node = nodeOf(context);
  const view = node.envView();
  const keyOf = (service: Service): string => imageKey(imageTagOf(after, service));
  const planned = Map.groupBy(node.committedPlan()?.inputs.services ?? [], keyOf);
  const existing = new Set(view.services.values().map(keyOf));
  const wanted = Map.groupBy(services.filter(isContainer), keyOf);
  const [tags, taken]: [StartingVersion[], LeafPut[]] = [[], []];
  for (const key of [...wanted.keys()].toSorted(compareText)) {
    const service = wanted.get(key)![0]!;
    const tag = imageTagOf(after, service);
    const pushed = isPushedFor(node, tag) ? view.images.get(tag.reference) : undefined;
    const held = pushed ?? imageOf(service, view.images);
    const mayBorrow = held === undefined && !arePulledByHosts(node, planned.get(key) ?? []);
    const borrowed = mayBorrow ? await newestVersion(context, tag.reference) : undefined;
    // A project that has run the shared version since before it could have its own needs no record until that moves.
    const from = pushed ?? borrowed ?? (existing.has(key) ? undefined : held);
    if (from !== undefined && imageKey(from) !== key) taken.push(...copyPuts(node, tag, from));
    const isBorrowed = borrowed !== undefined;
    tags.push({ ...tag, entry: held ?? borrowed, isBorrowed, isPlanned: planned.has(key) });
  }
  return { tags, taken };
}

async function newestVersion(
  context: OperationContext,
  reference: string,
): Promise<ImageEntry | undefined> {
  const versions = versionsOf(reference, nodeOf(context).envView().images);
  if (new Set(versions.map(({ manifest }) => manifest)).size < 2) return versions[0];
  const times = await Promise.all(
    versions.map(async (one) => (await storedVersion(context, one)).stored?.createdMs ?? 0),
  );
  return versions[times.indexOf(Math.max(...times))];
}

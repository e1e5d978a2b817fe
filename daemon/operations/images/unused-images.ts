/**
 * Removes images from the cluster's image list. Each host then deletes the layers that no other image uses (see
 * `blob-collection.ts`).
 */
import type { Edit, LeafPut } from '../../../crdt/document/leaves.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { invalid, refuse } from '../../base/errors.ts';
import { envDoc, type EditReceipt, type NodeApi } from '../../node-api.ts';
import { previousVersionsOf } from '../../plan/rollout/rollout-records.ts';
import { handle } from '../handle.ts';
import { editDocument } from '../edit-document.ts';
import { nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { viewAfter } from '../planning/plan-after.ts';
import { editAndPlan } from '../planning/planning.ts';
import { containerCommands } from '../../commands/core/containers.ts';
import { apiDomains } from '../../../crdt/addresses/api-site.ts';
import { createYielder } from '../yielding.ts';
import { notFound } from '../../base/only-match.ts';
import {
  imageKey,
  imageOf,
  imagePointer,
  parseImageKey,
  versionsOf,
  type ImageTag,
} from '../../../crdt/stored-images.ts';
import { projectTags } from './image-records.ts';

/** How many recent edits are searched for images that services used to run. */
const searchedEditsMax = 500;

export const imageRemoveOperation: Operation = handle(
  containerCommands['image rm'],
  async (context, given) => {
    const node = nodeOf(context, given);
    if (given.unused === given.images.length > 0)
      throw invalid('specify either image names or --unused');
    const { images } = node.envView();
    const users = imageUsers(node);
    const keysOf = (name: string): readonly string[] => versionsOf(name, images).map(imageKey);
    for (const name of given.images) {
      if (keysOf(name).length === 0) throw notFound('image', name);
      const used = keysOf(name).find((key) => users.has(key));
      if (used !== undefined)
        refuse(
          `image ${name} is needed by ${users.get(used)}`,
          'update or remove that service first',
        );
    }
    const keys = given.unused
      ? [...images.keys()].filter((key) => !users.has(key))
      : given.images.flatMap(keysOf);
    const removed = [...new Set(keys.map((key) => parseImageKey(key).reference))];
    const partly = removed.filter((one) => keysOf(one).some((key) => users.has(key)));
    const actions = removed.map(
      (image) => `remove ${partly.includes(image) ? 'the unused versions of ' : ''}image ${image}`,
    );
    const message = removed.length === 1 ? actions.join('') : `remove ${removed.length} images`;
    const edit = { message, puts: removalPuts(node, keys) };
    const answer = await editAndPlan(context, { ...given, actions, noPlan: true }, edit);
    return { ...answer, removed, ...(partly.length > 0 && { partly }) };
  },
);

/**
 * Returns the keys of the images of earlier service versions that no service or rollback will need after a configuration change.
 * `puts` is the change, and `next` contains the inputs of the resulting plan. Images pushed for later use are kept, as
 * are the images of removed services, which `history undo` may restore.
 */
async function supersededImages(
  node: NodeApi,
  next: PlanInputs,
  puts: readonly LeafPut[],
): Promise<readonly string[]> {
  const before = node.committedPlan()?.inputs;
  // Keep all old images if the environment's feature level does not support rollouts. The only way to roll back is then
  // `history undo`, which needs them.
  if (before === undefined || next.changes === undefined) return [];
  const remaining = new Set(next.services.map(({ id }) => id));
  const after = viewAfter(node, puts);
  const used = usersOf(
    { ...before, services: before.services.filter(({ id }) => remaining.has(id)) },
    node.envView(),
  );
  const needed = usersOf(next, after);
  const changed = new Set(
    puts.flatMap(({ object, pointer }) => (pointer === '/image' ? object : [])),
  );
  const earlier = changed.size > 0 ? await formerImages(node, next.services, changed) : [];
  const found = [...new Set([...used.keys(), ...earlier])].filter(
    (key) => !needed.has(key) && after.images.has(key),
  );
  if (found.length === 0) return [];
  // Also check the current configuration, because another operator may have changed a service's image since the plan
  // was computed.
  const current = viewAfter(node, puts);
  const named = usersOf({ services: [...current.services.values()] }, current);
  // The cluster's registry has its own rule for old tags, and a pushed version waits for the projects' next deployments.
  const isKept = ({ reference, project }: ImageTag): boolean =>
    project === undefined &&
    (apiDomains(next).includes(reference.split('/')[0]!) ||
      projectTags(node, reference, 'pushed', puts).size > 0);
  return found.filter((key) => !named.has(key) && !isKept(parseImageKey(key)));
}

/**
 * Returns the unused images that one of these services was given after their last push. The plan forgets such an image
 * in any later rollout, such as that of a new secret, so only the history has it. A project's own versions count only
 * if one of its services is among the `changed` ones.
 */
async function formerImages(
  node: NodeApi,
  services: readonly Service[],
  changed: ReadonlySet<string>,
): Promise<string[]> {
  const users = imageUsers(node);
  const projects = new Set(services.flatMap(({ id, source }) => (changed.has(id) ? source : [])));
  const sources = new Map<string, string>(services.map(({ id, source }) => [id, source]));
  const open = new Set(
    [...node.envView().images].flatMap(([key, image]) =>
      users.has(key) || (image.project !== undefined && !projects.has(image.project))
        ? []
        : imagePointer(image),
    ),
  );
  const found: string[] = [];
  const turn = createYielder();
  for (const edit of node.past.edits().slice(0, searchedEditsMax)) {
    if (open.size === 0) break;
    const writes = node.past.writes(edit);
    for (const { object, pointer, value: reference } of writes) {
      if (pointer !== '/image' || typeof reference !== 'string') continue;
      for (const tag of [{ reference }, { reference, project: sources.get(object) }])
        if (open.delete(imagePointer(tag)) && sources.has(object)) found.push(imageKey(tag));
    }
    for (const { pointer } of writes) open.delete(pointer);
    await turn(edit.opCount);
  }
  return found;
}

/** Like `supersededImages`, but leaves out those that the caller may not remove. */
export async function removableImages(
  context: OperationContext,
  next: PlanInputs,
  puts: readonly LeafPut[],
): Promise<readonly string[]> {
  const node = nodeOf(context);
  const all = await supersededImages(node, next, puts);
  return all.filter((one) => !context.scope?.violations(removalPuts(node, [one])).length);
}

/**
 * Writes the configuration change of an `apply` and removes the images that are no longer needed as a result. `next`
 * contains the inputs of the resulting plan, or is null if no plan is created.
 */
export async function editAndRemoveImages(
  context: OperationContext,
  edit: Edit,
  next: PlanInputs | null,
): Promise<EditReceipt> {
  const node = nodeOf(context);
  const unused = next === null ? [] : await removableImages(context, next, edit.puts);
  const receipt = await editDocument(context, {
    ...edit,
    puts: [...edit.puts, ...removalPuts(node, unused)],
  });
  for (const image of new Set(unused.map((key) => parseImageKey(key).reference)))
    if (versionsOf(image, node.envView().images).length === 0)
      context.progress(`removed unused image ${image} from the cluster`);
  return receipt;
}

export function imageUsers(node: NodeApi): ReadonlyMap<string, string> {
  const view = node.envView();
  return new Map([
    ...usersOf(node.committedPlan()?.inputs ?? { services: [] }, view),
    ...usersOf({ services: [...view.services.values()] }, view),
  ]);
}

/** Removes the versions with these keys. */
export function removalPuts(node: NodeApi, keys: readonly string[]): readonly LeafPut[] {
  const reader = node.reader(envDoc(node));
  const pointers = keys.map(parseImageKey).flatMap((tag) => {
    const waiting =
      tag.project === undefined ? projectTags(node, tag.reference, 'pushed').keys() : [tag];
    const notes = [...waiting].map((one) => imagePointer(one, 'pushed'));
    return [imagePointer(tag), imagePointer(tag, 'exposed'), ...notes];
  });
  return [...new Set(pointers)]
    .filter((pointer) => reader.leaf('settings', pointer) !== null)
    .map((pointer) => ({ object: 'settings', pointer, value: null }));
}

/**
 * Maps the key of each stored version to one service or rollback that uses it, for error messages. The shared version of
 * a tag is in use as long as a project has the same one.
 */
function usersOf(
  { services, changes = [] }: Pick<PlanInputs, 'services' | 'changes'>,
  { images }: EnvView,
): ReadonlyMap<string, string> {
  const ids = new Set(services.map(({ id }) => id));
  const previous = changes.filter(({ service }) => ids.has(service)).flatMap(previousVersionsOf);
  const users = new Map<string, string>();
  const add = (service: Service, user: string): void => {
    const own = imageOf(service, images);
    for (const one of own === undefined ? [] : [own, images.get(service.image)])
      if (one !== undefined && one.manifest === own?.manifest) users.set(imageKey(one), user);
  };
  for (const { former } of previous) add(former, `a rollback of service ${former.name}`);
  for (const service of services) add(service, `service ${service.name}`);
  return users;
}

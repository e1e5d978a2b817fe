/**
 * Removes images from the cluster's image list. Each host then deletes the layers that no other image uses (see
 * `blob-collection.ts`).
 */
import { pointerOf, type Edit, type LeafPut } from '../../../crdt/document/leaves.ts';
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
    const removed = given.unused
      ? [...images.keys()].filter((image) => !users.has(image))
      : [...new Set(given.images)];
    for (const name of removed) {
      if (!images.has(name)) throw notFound('image', name);
      if (users.has(name))
        refuse(
          `image ${name} is needed by ${users.get(name)}`,
          'update or remove that service first',
        );
    }
    const actions = removed.map((image) => `remove image ${image}`);
    const message = removed.length === 1 ? actions.join('') : `remove ${removed.length} images`;
    const edit = { message, puts: removalPuts(node, removed) };
    return { ...(await editAndPlan(context, { ...given, actions, noPlan: true }, edit)), removed };
  },
);

/**
 * Returns the images of earlier service versions that no service or rollback will need after a configuration change.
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
  const used = usersOf({
    ...before,
    services: before.services.filter(({ id }) => remaining.has(id)),
  });
  const needed = usersOf(next);
  const earlier = puts.some(({ pointer }) => pointer === '/image')
    ? await formerImages(node, remaining)
    : [];
  const found = [...used.keys(), ...earlier].filter(
    (image) => !needed.has(image) && node.envView().images.has(image),
  );
  if (found.length === 0) return [];
  // Also check the current configuration, because another operator may have changed a service's image since the plan
  // was computed.
  const named = usersOf({ services: [...viewAfter(node, puts).services.values()] });
  // The cluster's registry has its own rule for old tags.
  const registries = apiDomains(next);
  return found.filter((image) => !named.has(image) && !registries.includes(image.split('/')[0]!));
}

/**
 * Returns the unused images that one of these services was given after their last push. The plan forgets such an image
 * in any later rollout, such as that of a new secret, so only the history has it.
 */
async function formerImages(node: NodeApi, services: ReadonlySet<string>): Promise<string[]> {
  const users = imageUsers(node);
  const unused = [...node.envView().images.keys()].filter((image) => !users.has(image));
  const open = new Set(unused.map((image) => pointerOf('images', image)));
  const found: string[] = [];
  const turn = createYielder();
  for (const edit of node.past.edits().slice(0, searchedEditsMax)) {
    if (open.size === 0) break;
    const writes = node.past.writes(edit);
    for (const { object, pointer, value } of writes) {
      if (pointer !== '/image' || typeof value !== 'string') continue;
      if (open.delete(pointerOf('images', value)) && services.has(object)) found.push(value);
    }
    for (const { pointer } of writes) open.delete(pointer);
    await turn(edit.opCount);
  }
  return found;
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
  const all = next === null ? [] : await supersededImages(node, next, edit.puts);
  const unused = all.filter((one) => !context.scope?.violations(removalPuts(node, [one])).length);
  const receipt = await editDocument(context, {
    ...edit,
    puts: [...edit.puts, ...removalPuts(node, unused)],
  });
  for (const image of unused) context.progress(`removed unused image ${image} from the cluster`);
  return receipt;
}

export function imageUsers(node: NodeApi): ReadonlyMap<string, string> {
  return new Map([
    ...usersOf(node.committedPlan()?.inputs ?? { services: [] }),
    ...usersOf({ services: [...node.envView().services.values()] }),
  ]);
}

export function removalPuts(node: NodeApi, images: readonly string[]): readonly LeafPut[] {
  const reader = node.reader(envDoc(node));
  return images
    .flatMap((image) => [pointerOf('images', image), pointerOf('exposed', image)])
    .filter((pointer) => reader.leaf('settings', pointer) !== null)
    .map((pointer) => ({ object: 'settings', pointer, value: null }));
}

/** Maps each image to one service or rollback that uses it, for error messages. */
function usersOf({
  services,
  changes = [],
}: Pick<PlanInputs, 'services' | 'changes'>): ReadonlyMap<string, string> {
  const ids = new Set(services.map(({ id }) => id));
  const previous = changes.filter(({ service }) => ids.has(service)).flatMap(previousVersionsOf);
  return new Map([
    ...previous.map(
      ({ former }) => [former.image, `a rollback of service ${former.name}`] as const,
    ),
    ...services.map(({ image, name }) => [image, `service ${name}`] as const),
  ]);
}

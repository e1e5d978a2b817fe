/** Removes services, files and storage that were created by a command and therefore cannot be removed by editing a file. */
import { deletionPuts } from '../../../crdt/document/deletion.ts';
import { pointerOf, type LeafPut } from '../../../crdt/document/leaves.ts';
import { objectsOf, type ObjectKind } from '../../../crdt/kinds/kinds.ts';
import { commandSource } from '../../../crdt/kinds/object.ts';
import { listed } from '../../../crdt/listed.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import { refuse } from '../../base/errors.ts';
import type { EditAnswer } from '../../answers/edit.ts';
import { nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { viewAfter } from '../planning/plan-after.ts';
import { editAndPlan, type EditOptions } from '../planning/planning.ts';
import { newFileErrors } from './file-edits.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { handle } from '../handle.ts';
import { serviceCommands } from '../../commands/core/services.ts';
import { notFound } from '../../base/only-match.ts';

type Removed = 'service' | 'file' | 'storage';

export const removeOperations: readonly Operation[] = [
  handle(serviceCommands['service rm'], (context, given) =>
    removeObject(context, given, { kind: 'service', name: given.service }),
  ),
];

/** Removes an object. Throws NOT_FOUND, or CONFLICT if a file defines it or other objects depend on it. */
export async function removeObject(
  context: OperationContext,
  given: EditOptions,
  { kind, name }: { readonly kind: Removed; readonly name: string },
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const view = node.envView();
  const puts = removalPuts(view, kind, name);
  const users = usersOf(view, kind, name);
  const reason =
    users.length > 0
      ? `${kind} ${name} is used by ${listed(users)}`
      : newFileErrors(node, viewAfter(node, puts));
  if (reason !== '') refuse(reason, 'remove or update the dependent objects first');
  const message = `remove ${kind} ${name}`;
  return await editAndPlan(context, { ...given, actions: [message] }, { message, puts });
}

/** Returns the writes that remove an object. Throws NOT_FOUND, or CONFLICT if a file defines it. */
export function removalPuts(view: EnvView, kind: ObjectKind, name: string): readonly LeafPut[] {
  const object = objectsOf(view, kind).get(name);
  if (object === undefined) throw notFound(kind, name);
  if (object.source !== commandSource)
    refuse(
      `${kind} ${name} belongs to ${object.source}`,
      'delete it from the file and run `trellis apply --prune`, or run `trellis down` to remove the whole project',
    );
  return [
    ...deletionPuts(object.id, view.problems),
    { object: 'names', pointer: pointerOf(kind, name), value: null },
  ];
}

function usersOf(view: EnvView, kind: Removed, name: string): readonly string[] {
  if (kind === 'storage')
    return [...view.services.values()].flatMap((one) =>
      one.follows === name ? `service ${one.name}` : [],
    );
  const uses = (one: Service): boolean =>
    kind === 'file'
      ? (one.files ?? []).some(({ file }) => file === name)
      : one.dependsOn.some(({ service }) => service === name) ||
        Object.hasOwn(one.waitFor ?? {}, name) ||
        [one.networkMode, one.pidMode, one.ipcMode].includes(`service:${name}`);
  return [
    ...operationHooks.flatMap((hooks) => hooks.dependents?.(view, kind, name) ?? []),
    ...[...view.services.values()].flatMap((one) => (uses(one) ? `service ${one.name}` : [])),
  ];
}

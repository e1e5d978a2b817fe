/** The operations behind the `trellis address` commands. */
import { addressFault, addressHookFault } from '../../crdt/kinds/role.ts';
import { commandSource } from '../../crdt/kinds/object.ts';
import type { Role } from '../../crdt/objects.ts';
import commands from './commands.ts';
import { addressRows, addressConflicts, waitForHolders } from './status.ts';
import { invalid, refuse, notFound, type EditAnswer } from '../../daemon/sdk/basics.ts';
import {
  nodeOf,
  handle,
  assertRole,
  editAndPlan,
  newRolePuts,
  objectIds,
  type Operation,
  type OperationContext,
  type ParamsOf,
} from '../../daemon/sdk/operations.ts';
import type { NodeApi } from '../../daemon/sdk/cluster.ts';

export const addressOperations: readonly Operation[] = [
  handle(commands['address ls'], (context, given) => addressRows(nodeOf(context, given))),
  handle(commands['address set'], set),
  handle(commands['address rm'], (context, given) => {
    const role = editable(nodeOf(context, given), given.role);
    if (role?.address === undefined)
      throw notFound('address of role', given.role, 'trellis address ls');
    const puts = ['/address', '/addressHook'].map((pointer) => ({
      object: role.id,
      pointer,
      value: null,
    }));
    const message = `remove the address ${role.address} from role ${role.name}`;
    return editAndPlan(context, given, { message, puts });
  }),
];

async function set(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['address set']>,
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const { role: name, address } = given;
  const role = editable(node, name);
  assertRole(node, name);
  const hook = given.hook === 'off' ? undefined : (given.hook ?? role?.addressHook);
  const fault = addressFault(address);
  if (fault !== null) throw invalid(`the address ${fault}`);
  const hookFault = hook === undefined ? null : addressHookFault(hook);
  if (hookFault !== null) throw invalid(`--hook ${hookFault}`);
  const others = [...node.envView().roles.values()].filter((one) => one !== role);
  const conflict = addressConflicts(node, [...others, { name, address }]).find(
    (one) => one.role === name,
  );
  if (conflict !== undefined) throw invalid(conflict.reason);
  const puts =
    role === undefined
      ? newRolePuts(objectIds(context, node)('role', name), {
          name,
          address,
          ...(hook !== undefined && { addressHook: hook }),
        })
      : [
          { object: role.id, pointer: '/address', value: address },
          { object: role.id, pointer: '/addressHook', value: hook ?? null },
        ];
  const answer = await editAndPlan(context, given, {
    message: `set the address of role ${name} to ${address}`,
    puts,
  });
  if (given.wait && !given.dryRun) await waitForHolders(context, [{ name }], given.timeoutMs);
  return answer;
}

/** Finds a role that commands may change. Throws CONFLICT if a file declares it. */
function editable(node: NodeApi, name: string): Role | undefined {
  const role = node.envView().roles.get(name);
  if (role === undefined || role.source === commandSource) return role;
  refuse(
    `role ${name} belongs to ${role.source}`,
    'change its `address` in that file, and run `trellis apply`',
  );
}

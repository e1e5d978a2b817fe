/** Reports addresses without exactly one holder, and makes addresses take part in `apply`. */
import { addressRows, holderProblem, addressConflicts, waitForHolders } from './status.ts';
import { invalid } from '../../daemon/sdk/basics.ts';
import { nodeOf } from '../../daemon/sdk/operations.ts';
import { defineHooks } from '../../daemon/sdk/hooks.ts';

export default defineHooks({
  checks: [
    {
      code: 'floating-address',
      find: (node) => [
        ...addressRows(node).flatMap((row) => holderProblem(row) ?? []),
        ...addressConflicts(node, node.committedPlan()?.inputs.roles ?? []).map(
          ({ role, reason }) => ({
            subject: `address conflict of role ${role}`,
            text: `the address of role ${role} is not usable: ${reason}`,
            todo: 'give the role another address',
          }),
        ),
      ],
    },
  ],
  validate: async (context, { roles }, fileName) => {
    const node = nodeOf(context);
    const before = node.envView().roles;
    // Judge only the addresses that change, so that an existing conflict does not block other files.
    const kept = roles.filter(({ name, address }) => before.get(name)?.address === address);
    const changed = roles.filter((role) => !kept.includes(role));
    const found = addressConflicts(node, [...kept, ...changed]).find(({ role }) =>
      changed.some(({ name }) => name === role),
    );
    if (found !== undefined)
      throw invalid(`${fileName}: roles.${found.role}.address: ${found.reason}`);
  },
  waitUntilReady: (context, { roles }, timeoutMs) => waitForHolders(context, roles, timeoutMs),
});

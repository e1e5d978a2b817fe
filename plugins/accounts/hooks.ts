/** Makes accounts take part in `apply --wait`, `history undo --wait`, `leave` and `operator rm`. */
import { commandSource } from '../../crdt/kinds/object.ts';
import { accountsOnHosts, waitForAccounts } from './operations/hosts.ts';
import { firstOf } from '../../crdt/listed.ts';
import { isOnHost } from './schema/kind.ts';
import { nodeOf } from '../../daemon/sdk/operations.ts';
import { defineHooks } from '../../daemon/sdk/hooks.ts';

export default defineHooks({
  waitUntilReady: (context, { accounts = [] }, timeoutMs) => {
    const node = nodeOf(context);
    const pruned = accountsOnHosts(node).filter((name) => !node.envView().accounts.has(name));
    return waitForAccounts(context, [...accounts.map(({ name }) => name), ...pruned], timeoutMs);
  },
  waitAfterUndo: (context, before, timeoutMs) => {
    const after = nodeOf(context).envView().accounts;
    const changed = [...new Set([...before.accounts.keys(), ...after.keys()])].filter(
      (name) => JSON.stringify(before.accounts.get(name)) !== JSON.stringify(after.get(name)),
    );
    return waitForAccounts(context, changed, timeoutMs);
  },
  previewLeave: (node, { roles }) => {
    const { accounts = [] } = node.committedPlan()?.inputs ?? {};
    const names = accounts.flatMap((one) => (isOnHost(one, roles) ? one.name : [])).toSorted();
    if (names.length === 0 || node.exclusion() !== null) return [];
    return [
      `remove the SSH keys and sudo rules of ${firstOf(names)}: make sure that you can log in another way`,
    ];
  },
  remainingAccess: ({ accounts }, name) => {
    const source = accounts.get(name)?.source;
    if (source === undefined) return [];
    const text = `${name} can still log in to hosts with SSH`;
    return source === commandSource
      ? [{ text: `${text}: run \`trellis account rm ${name}\``, command: ['account', 'rm', name] }]
      : [{ text: `${text}: delete the account from ${source}, and run \`trellis apply --prune\`` }];
  },
});

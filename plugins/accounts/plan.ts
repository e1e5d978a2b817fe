/** Gives each host its accounts, and describes the changes to accounts in a plan. */
import { missingRoleAdvice } from '../../crdt/held-hosts.ts';
import { count, firstOf, listed } from '../../crdt/listed.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { keyLabel, storedKeys } from './schema/keys.ts';
import { describeHosts, isOnHost, type Account } from './schema/kind.ts';
import { definePlanHooks } from '../../daemon/sdk/plan.ts';

export default definePlanHooks({
  render: ({ self, committed: { inputs } }) => {
    if (inputs.accounts === undefined) return {};
    const roles = inputs.hosts.find(({ id }) => id === self)?.roles ?? [];
    const accounts = inputs.accounts
      .filter((account) => isOnHost(account, roles))
      .map(({ name, hasSudo, keys }) => ({ name, hasSudo, keys }));
    return accounts.length === 0 ? {} : { accounts };
  },
  explain: (before, after) => {
    const [was, is] = [before, after].map((one) => new Map(one?.accounts?.map((a) => [a.name, a])));
    return [...new Set([...was!.keys(), ...is!.keys()])].toSorted().flatMap((name) => {
      const [old, next] = [was!.get(name), is!.get(name)];
      const [from, to] = [hostsOf(old, before), hostsOf(next, after)];
      const what = describeChange(old, next);
      const added = to.filter((host) => !from.includes(host));
      const removed = from.filter((host) => !to.includes(host));
      const how: string[] = [];
      if (added.length > 0) how.push(`added to ${firstOf(added)}`);
      if (removed.length > 0) how.push(`removed from ${firstOf(removed)}`);
      if (what === '' && how.length === 0) return [];
      return { name: `account ${name}`, what: what || 'changes hosts', how: how.join('; ') };
    });
  },
  warnings: (before, after) => {
    const [had, has] = [hostsWithRootKey(before), hostsWithRootKey(after)];
    const lost = after.hosts.flatMap(({ name }) => (had.has(name) && !has.has(name) ? name : []));
    const lockout = `no key that Trellis manages will have root access to ${listed(lost)}: make sure that you can log in another way`;
    return [...unusableWarnings(before, after), ...(lost.length === 0 ? [] : [lockout])];
  },
});

function hostsOf(account: Account | undefined, inputs: PlanInputs | null): readonly string[] {
  if (account === undefined || inputs === null) return [];
  return inputs.hosts
    .flatMap(({ name, roles }) => (isOnHost(account, roles) ? name : []))
    .toSorted();
}

function describeChange(was: Account | undefined, is: Account | undefined): string {
  if (is === undefined) return 'is removed';
  if (was === undefined)
    return `is new, with ${count(is.keys.length, 'key')}${is.hasSudo ? ' and sudo' : ''}`;
  const onlyIn = (one: Account, other: Account): readonly string[] =>
    storedKeys(one.keys.filter((line) => !other.keys.includes(line))).map(keyLabel);
  return [
    ...onlyIn(was, is).map((label) => `loses key ${label}`),
    ...onlyIn(is, was).map((label) => `gets key ${label}`),
    ...(was.hasSudo === is.hasSudo ? [] : [is.hasSudo ? 'gets sudo' : 'loses sudo']),
    ...(was.role === is.role ? [] : [`moves to ${describeHosts(is)}`]),
  ].join(', ');
}

/** Warns about the accounts that the plan makes unusable, with one line for each cause. */
function unusableWarnings(before: PlanInputs | null, after: PlanInputs): readonly string[] {
  const known = new Map(before?.accounts?.map((one) => [one.name, lackOf(one, before)]));
  const changed = (after.accounts ?? []).filter(
    (one) => lackOf(one, after) !== known.get(one.name),
  );
  const warnings = [...Map.groupBy(changed, (one) => lackOf(one, after))].flatMap(
    ([lack, accounts]) => {
      if (lack === null) return [];
      const { name, role } = accounts[0]!;
      const names = listed(accounts.map((one) => one.name).toSorted());
      const [subject, has, is, example] =
        accounts.length === 1
          ? [`account ${name}`, 'has', 'is', name]
          : [`accounts ${names}`, 'have', 'are', 'NAME'];
      if (lack === 'keys')
        return `${subject} ${has} no keys: add one with \`trellis account add ${example} FILE\``;
      const todo = missingRoleAdvice(after.hosts, `run \`trellis role add ${role} --host HOST\``);
      return `${subject} ${is} on no host, because none has the role ${role}: ${todo}`;
    },
  );
  return warnings.toSorted();
}

/** Returns what an account lacks in order to be used, or null. */
function lackOf(account: Account, inputs: PlanInputs): 'keys' | `role ${string}` | null {
  if (account.keys.length === 0) return 'keys';
  const { role } = account;
  return role === undefined || hostsOf(account, inputs).length > 0 ? null : `role ${role}`;
}

function hostsWithRootKey(inputs: PlanInputs | null): ReadonlySet<string> {
  const accounts = (inputs?.accounts ?? []).filter(
    ({ name, hasSudo, keys }) => (hasSudo || name === 'root') && keys.length > 0,
  );
  return new Set(accounts.flatMap((account) => hostsOf(account, inputs)));
}

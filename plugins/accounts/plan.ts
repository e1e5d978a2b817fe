/** Gives each host its accounts, and describes the changes to accounts in a plan. */
import { count, firstOf, listed } from '../../crdt/listed.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { definePlanHooks } from '../../daemon/plan/plan-hooks.ts';
import { keyLabel, storedKeys } from './schema/keys.ts';
import { describeHosts, isOnHost, type Account } from './schema/kind.ts';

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
      const moves = [
        ['added to', to.filter((host) => !from.includes(host))],
        ['removed from', from.filter((host) => !to.includes(host))],
      ] as const;
      const how = moves.flatMap(([verb, hosts]) =>
        hosts.length === 0 ? [] : `${verb} ${firstOf(hosts)}`,
      );
      if (what === '' && how.length === 0) return [];
      return { name: `account ${name}`, what: what || 'changes hosts', how: how.join('; ') };
    });
  },
  warnings: (before, after) => {
    const known = new Set(before === null ? [] : warningsOf(before));
    const [had, has] = [hostsWithRootKey(before), hostsWithRootKey(after)];
    const lost = after.hosts.flatMap(({ name }) => (had.has(name) && !has.has(name) ? name : []));
    return [
      ...warningsOf(after).filter((warning) => !known.has(warning)),
      ...(lost.length === 0
        ? []
        : [
            `no key that Trellis manages will have root access to ${listed(lost)}: make sure that you can log in another way`,
          ]),
    ];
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

function warningsOf(inputs: PlanInputs): readonly string[] {
  return (inputs.accounts ?? []).flatMap((account) => {
    const { name, role, keys } = account;
    if (keys.length === 0)
      return `account ${name} has no keys: add one with \`trellis account add ${name} FILE\``;
    return role === undefined || hostsOf(account, inputs).length > 0
      ? []
      : `account ${name} is on no host, because none has the role ${role}: run \`trellis role add ${role} --host HOST\``;
  });
}

function hostsWithRootKey(inputs: PlanInputs | null): ReadonlySet<string> {
  const accounts = (inputs?.accounts ?? []).filter(
    ({ name, hasSudo, keys }) => (hasSudo || name === 'root') && keys.length > 0,
  );
  return new Set(accounts.flatMap((account) => hostsOf(account, inputs)));
}

import { afterAll, beforeAll, expect, test } from 'vitest';
import type { PlanHost } from '../../../crdt/plan.ts';
import { providerKey } from '../../../crdt/rented-hosts.ts';
import { needsOf } from '../../../plugins/capacity/renting/needs.ts';
import { PageWorld } from '../../page/world.ts';
import { runLine } from '../cli/simulated-cli.ts';
import { contextKey } from '../../../plugins/capacity/operations.ts';
import { capacityTopic, emptyFact } from '../../../plugins/capacity/fact.ts';
import { grantsFor } from '../../../plugins/capacity/renting/rentals.ts';
import { makePlan } from '../../../daemon/health/plans/proposal.ts';

let world: PageWorld;
const apply = (text: string, actor = {}) =>
  world.call(
    'desired/apply',
    { text: `apiVersion: trellis/v1\n${text}`, prune: true, source: 'shop', overwrite: true },
    actor,
  );
const service = (fields: string) =>
  `roles: { web: {} }\nservices: { shop: { role: web, image: 'shop:1', ${fields} } }`;
const range = 'count: { perRole: { min: 1, max: 4 } }';
const rented = { meta: { [providerKey]: 'dev' } };
function planned(...changes: Partial<PlanHost>[]) {
  const now = world.host(0).node.planInputs();
  const inputs = {
    ...now,
    previous: [],
    hosts: changes.map((one, index) => ({ ...now.hosts[index]!, ...one })),
  };
  const plan = makePlan(inputs);
  return { inputs: { ...inputs, previous: plan.placements }, plan };
}

beforeAll(async () => {
  world = await PageWorld.make('shop', { hostCount: 2, roles: ['web'], startWallMs: Date.now() });
});

afterAll(() => world.stop());

test.each([
  [service('scale: { cpu: 70% }'), 'needs a range'],
  [service(`${range}, scale: { cpu: 70% }`), 'resources.cpu'],
  [service(`${range}, scale: { cpu: 0.7 }`), '5% to 85%'],
  [service(`${range}, scale: { requests: 5 }`), 'site'],
  [service('run: once, scale: { requests: 5 }'), 'for a job'],
  [service('exclusive: true, scale: { requests: 5 }'), 'exclusive service'],
  [service('count: { perRole: { min: 0, max: 3 } }, scale: { requests: 5 }'), 'at least 1'],
  ['roles: { web: { provider: { name: dev, size: a } } }', 'max'],
  ['roles: { web: { provider: { name: dev, size: a, max: 101 } } }', '100'],
  ['roles: { web: { provider: { name: ../sh, size: a, max: 1 } } }', 'provider.name'],
  ['roles: { web: { provider: { name: hetzner, size: a, max: 1 } } }', 'needs `region`'],
  ['roles: { web: { provider: { name: dev, size: a, max: 1, secret: x } } }', 'secret put'],
  ['roles: { a: { includes: [b] }, b: { includes: [c] }, c: {} }', 'nested'],
])('refuses %s', async (text, reason) => {
  await expect(
    apply(text).catch((error) => `${error.code} ${JSON.stringify(error.details)}`),
  ).resolves.toMatch(new RegExp(`FILE_INVALID.*${reason}`));
});

test('only an admin can add a provider', async () => {
  world.addOperator('ben', [{ right: 'operator' }]);
  await expect(
    apply('roles: { web: { provider: { name: dev, size: a, max: 1 } } }', { operator: 'ben' }),
  ).rejects.toThrow('rents machines');
});

test('warns about a range that nothing uses', async () => {
  expect(JSON.stringify(await apply(service(range)))).toContain('has no `scale`');
});

test.each(['spread', 'pack'])('%s counts disk reservations', async (policy) => {
  await apply(
    service(
      `count: 4, relocatable: yes, resources: { disk: 4Gi }, placement: { policy: ${policy} }`,
    ),
  );
  const { plan } = planned({ diskBytes: 9 * 2 ** 30 }, { diskBytes: 4 * 2 ** 30 });
  expect(plan.placements).toHaveLength(3);
  expect(plan.unplaceable[0]!.perHost[0]!.reason).toContain('of disk space');
});

test('rents only as many machines as help, and keeps a fifth of the CPUs free', async () => {
  await apply(service('count: 3, resources: { cpu: 1 }'));
  const role = {
    ...world.host(0).node.envView().roles.get('web')!,
    provider: { name: 'dev', size: 'a', max: 9 },
  };
  const size = {
    cpu: 2,
    memoryBytes: 1e9,
    diskBytes: 1e9,
    platform: 'linux/amd64',
    pricePerHour: 1,
    currency: 'EUR',
  };
  const short = planned({ cpu: 1 });
  expect(needsOf(short, role, size, 0).shortage?.reason).toBe('for shop-1 and shop-2');
  expect(needsOf(short, role, size, 1).shortage).toBeNull();
  expect(needsOf(short, role, { ...size, cpu: 0.5 }, 0).shortage).toBeNull();
  expect(needsOf(planned({ cpu: 9 }), { ...role, minHosts: 2 }, size, 0).shortage?.waitMs).toBe(
    300_000,
  );
  await apply(service('resources: { cpu: 1 }'));
  const { inputs, plan } = planned({ cpu: 0.5 }, { cpu: 1, ...rented });
  const useWith = (cpu: number) => [
    ...needsOf(
      { plan, inputs: { ...inputs, hosts: inputs.hosts.with(0, { ...inputs.hosts[0]!, cpu }) } },
      role,
      size,
      0,
    ).uses.values(),
  ];
  expect([useWith(1), useWith(2)]).toEqual([['it runs shop-0'], ['']]);
});

test.each([
  ['exclusive: true', 'lease switch'],
  ['count: { perHost: 1 }', 'shop-'],
  ['count: 2', 'shop-0'],
])('does not move a service with %s', async (fields, reason) => {
  await apply(service(fields));
  await expect(world.call('service/move', { instance: 'shop', to: 'h2' })).rejects.toThrow(reason);
});

test('moves a service with relocatable: no after confirmation, and leaves it there', async () => {
  const { node } = world.host(0);
  const placed = (): string[] => node.committedPlan()!.plan.placements.map(({ host }) => host);
  await apply(service('relocatable: no'));
  const before = placed();
  const target = node.hosts().find(({ id }) => id !== before[0])!;
  const line = `service move shop --to ${target.name}`;
  expect((await runLine(world, line, { answers: ['n'] })).output).toContain('REFUSED_UNCONFIRMED');
  expect(placed()).toEqual(before);
  expect(await runLine(world, line, { answers: ['y'] })).toMatchObject({ exit: 0 });
  await apply(service('relocatable: no, env: { A: b }'));
  expect(placed()).toEqual([target.id]);
});

test('a group gives its hosts the included roles on every node, except those that were removed', async () => {
  await apply('roles: { web: { includes: [db, cache] }, db: {}, cache: {} }');
  await world.call('role/rm', { roles: ['cache'], hosts: ['h2'], wait: true });
  expect(
    world
      .host(1)
      .node.hosts()
      .map(({ roles }) => roles.join()),
  ).toEqual(['cache,db,web', 'db,web']);
});

test.each([
  service('exclusive: true'),
  service('hostPaths: { /data: /mnt/data }'),
  `${service('follows: data')}\nstorage: { data: { role: web, path: /srv/trellis/data, driver: sync, exclusive: true } }`,
])('keeps off rented hosts: %s', async (text) => {
  await apply(text);
  const { plan } = planned(rented, rented);
  expect(plan.placements).toEqual([]);
  expect(plan.unplaceable[0]!.perHost[0]!.reason).toContain('is rented');
});

test('a provider with machines cannot be removed, but another file can use its role', async () => {
  const { node, daemon } = world.host(0);
  world.services.set(contextKey, { member: daemon.access });
  const applyAs = (source: string, role: string) =>
    world.call('desired/apply', {
      source,
      text: `apiVersion: trellis/v1\nroles: { burst: ${role} }`,
    });
  await applyAs('cloud', '{ provider: { name: dev, size: local, max: 0 } }');
  const machines = [
    { name: 'burst-1', host: '', state: 'starting' as const, reason: '', todo: '' },
  ];
  node.publishFact(capacityTopic, {
    ...emptyFact,
    roles: { burst: { price: '', machines, problem: null, isStopped: false, advice: '' } },
  });
  world.pass(2_000);
  await applyAs('other', '{}');
  await expect(applyAs('cloud', '{}')).rejects.toThrow('rents burst-1');
  await expect(world.call('role/delete', { role: 'burst' })).rejects.toThrow('rents burst-1');
  expect(grantsFor(daemon.access.roster, node.env, 'burst')).toHaveLength(1);
});

/** Tests the lists of instances and hosts in templates against a simulated cluster. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import { PageWorld } from '../../page/world.ts';

const loop = (list: string): string =>
  `{% for i in ${list} %}{{ i.name }} {{ i.address }} {{ i.meta.dc | default: '-' }};{% endfor %}`;
const both = `${loop('roles.web.hosts')}|${loop('services.shop.instances')}`;
let world: PageWorld;

function apply(pool: object, shop: object, dryRun = false): Promise<ApplyAnswer> {
  const base = { role: 'web', image: 'demo/app:1' };
  const proxy = { ...base, count: { perHost: 1 }, files: [{ file: 'pool', mount: '/pool' }] };
  const file = {
    apiVersion: 'trellis/v1',
    files: { pool },
    services: { shop: { ...base, ...shop }, proxy },
  };
  return world.call('desired/apply', { text: JSON.stringify(file), dryRun });
}

function poolOn(index: number): string {
  const { instances } = world.host(index).node.desiredView('192.0.2.1')!;
  return (instances.find(({ files }) => files)!.files!.files[0]!.content as { text: string }).text;
}

beforeAll(async () => {
  world = await PageWorld.make('shop', { hostCount: 3, roles: ['web'], startWallMs: Date.now() });
});

afterAll(() => world.stop());

test('apply warns if scaling would restart the consumer, or if a role has no hosts', async () => {
  const scaled = {
    count: { perRole: { min: 1, max: 3 } },
    resources: { cpu: 0.1 },
    scale: { cpu: '70%' },
  };
  const warnings = async (pool: object, shop: object) =>
    (await apply(pool, shop, true)).plan!.warnings.join();
  expect(await warnings({ template: both }, scaled)).toContain(
    'proxy restarts whenever shop scales',
  );
  expect(await warnings({ template: both, onChange: 'reload' }, scaled)).not.toContain('restarts');
  expect(await warnings({ template: both }, {})).not.toContain('restarts');
  expect(await warnings({ template: loop('roles.wbe.hosts') }, {})).toContain(
    'no host has the role wbe',
  );
});

test('a mistake inside a loop is refused before the service has instances', async () => {
  const template = loop('services.shop.instances').replace('address', 'ip');
  await expect(apply({ template }, {})).rejects.toThrow('i.ip is not defined');
});

test('lists follow the plan without changing the consumer, and outlast a failover and a restart', async () => {
  const proxy = () =>
    world
      .host(0)
      .node.committedPlan()!
      .inputs.services.find(({ name }) => name === 'proxy');
  await world.call('host/set', { host: 'h2', pairs: ['dc=west'] });
  await apply({ template: both }, { count: 1 });
  world.pass(3_000);
  expect(poolOn(0)).toMatch(/^h1 [\d.]+ -;h2 [\d.]+ west;h3 [\d.]+ -;\|shop-0 [^;]+;$/);
  const before = proxy();
  await apply({ template: both }, { count: 3 });
  world.pass(5_000);
  const pool = poolOn(0);
  expect(pool).toMatch(/\|shop-0 .*;shop-1 .*;shop-2 /);
  expect(poolOn(1)).toBe(pool);
  expect(proxy()).toEqual(before);
  world.sim.crash(2);
  world.pass(60_000);
  expect(poolOn(0)).toBe(pool);
  world.sim.isolate(0);
  world.sim.restart(0);
  world.pass(5_000);
  expect(poolOn(0)).toBe(pool);
});

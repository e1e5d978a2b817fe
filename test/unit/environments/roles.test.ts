import { expect, test } from 'vitest';
import type { PageWorld } from '../../page/world.ts';
import { worldWith } from './world.ts';

function apply(world: PageWorld, roles: string): Promise<unknown> {
  const text = `apiVersion: trellis/v1\nroles: { ${roles} }\nservices: { site: { role: web, image: demo/site:1 } }`;
  return world.call('desired/apply', { text, noPush: true });
}

test('a strict role with too few hosts refuses deployments before they are written, but not changes of hosts', async () => {
  const world = await worldWith(['prod', 'prod', 'staging']);
  const { node } = world.host(0);
  await expect(apply(world, 'web: { minHosts: 3, strict: true }')).rejects.toThrow(
    'role web requires 3 hosts, but has 2 in prod',
  );
  expect(node.envView().services.size).toBe(0);
  await apply(world, 'web: { minHosts: 2, strict: true }');
  await world.call('role/rm', { roles: ['web'], hosts: ['h2'] });
  await expect(
    world.call('service/update', { service: 'site', image: 'demo/site:2' }),
  ).rejects.toThrow('requires 2 hosts');
  expect(node.envView().services.get('site')?.image).toBe('demo/site:1');
  await world.call('service/stop', { service: 'site' });
});

test('an identical role refuses deployments until its hosts have the same hardware', async () => {
  const world = await worldWith(['prod', 'prod', 'staging', 'prod']);
  await expect(apply(world, 'web: { identical: true }')).rejects.toThrow(
    'h2 has 8 CPUs with 32.0 GiB',
  );
  await world.call('role/rm', { roles: ['web'], hosts: ['h2'] });
  await apply(world, 'web: { identical: true }');
});

test('a role that is named like an environment gets a warning, from a file and from a command', async () => {
  const world = await worldWith(['prod', 'qa']);
  const warningOf = (name: string): object => ({
    warnings: [expect.stringContaining(`role ${name} is named like an environment`)],
  });
  expect(await apply(world, 'web: {}, staging: {}')).toMatchObject({ plan: warningOf('staging') });
  expect(await world.call('role/create', { role: 'qa' })).toMatchObject(warningOf('qa'));
});

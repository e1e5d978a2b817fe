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

test('a role is not deployed while a role that it requires has no host, or a host has a conflicting role', async () => {
  const world = await worldWith(['prod', 'prod']);
  await expect(apply(world, 'web: { requires: [cache] }')).rejects.toThrow('requires role cache');
  await world.call('role/add', { roles: ['cache'], hosts: ['h2'] });
  await apply(world, 'web: { requires: [cache] }');
  await expect(apply(world, 'web: { conflicts: [cache] }')).rejects.toThrow('h2 has both');
});

test('role add refuses conflicting roles, --all-but skips them, and info gives the reasons', async () => {
  const world = await worldWith(['prod']);
  await apply(
    world,
    'web: { conflicts: [build] }, build: {}, ci: { includes: [build] }, edge: { dedicated: true }, mail: {}',
  );
  for (const role of ['build', 'ci'])
    await expect(world.call('role/add', { roles: [role] })).rejects.toThrow(
      'role web conflicts with role build',
    );
  expect(await world.call('role/add', { allBut: ['ci'] })).toMatchObject({
    warnings: [
      expect.stringMatching(/^skipped role build: /),
      expect.stringMatching(/^skipped role edge: .*dedicated/),
    ],
  });
  expect(world.host(0).node.hosts()[0]!.roles).toContain('mail');
  await world.call('role/rm', { roles: ['mail'] });
  expect(await world.call('cluster/info', {})).toMatchObject({
    availableRoles: ['mail'],
    unavailableRoles: {
      build: expect.stringContaining('conflicts'),
      edge: expect.stringContaining('dedicated'),
    },
  });
  expect(await world.call('role/add', { roles: ['mial'] })).toMatchObject({
    warnings: [expect.stringContaining('existing roles: build, ci')],
  });
});

test.each([
  ['storage', '/srv/a', 'storage', 'driver: local'],
  ['storage', '/srv/a/b', 'storage', 'driver: local'],
  ['files', '/srv/a', 'file', 'content: x'],
])(
  'a plan warns if two roles on one host have %s at /srv/a and %s',
  async (section, path, kind, field) => {
    const world = await worldWith(['prod', 'prod']);
    const applyAt = (own: string, dryRun: boolean): Promise<unknown> => {
      const text = `apiVersion: trellis/v1\nroles: { web: {}, db: {} }\n${section}:
      a: { role: web, path: /srv/a, ${field} }
      b: { role: db, path: ${own}, ${field} }`;
      return world.call('desired/apply', { text, dryRun });
    };
    const addRole = (dryRun: boolean): Promise<unknown> =>
      world.call('role/add', { roles: ['db'], hosts: ['h2'], dryRun });
    const warnings = [
      expect.stringContaining(`${path} of ${kind} b overlaps /srv/a of ${kind} a on h2:`),
    ];
    expect(JSON.stringify(await applyAt(path, false))).not.toContain('overlaps');
    expect(await addRole(true)).toMatchObject({ warnings });
    await applyAt('/srv/ab', false);
    expect(JSON.stringify(await addRole(false))).not.toContain('overlaps');
    expect(await applyAt(path, true)).toMatchObject({ plan: { warnings } });
  },
);

/** Runs commands across environments on simulated hosts: h1 is in prod, and h2 and h3 are in staging. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { ClusterError } from '../../../daemon/base/errors.ts';
import { eventually } from '../../await.ts';
import { PageWorld } from '../../page/world.ts';

const env = 'staging';
const onStaging = { host: 1 };
const fileOf = (tag: string): string => `
apiVersion: trellis/v1
roles: { web: {} }
services:
  site: { role: web, image: 'demo/site:${tag}', count: { perHost: 1 }, ports: [{ name: http, container: 80 }] }
  db: { role: web, image: 'demo/db:${tag}', follows: data }
storage:
  data: { role: web, driver: sync, exclusive: true, path: /srv/data }
`;

let world: PageWorld;

beforeAll(async () => {
  const envs = ['prod', env, env];
  world = await PageWorld.make('shop', {
    hostCount: 3,
    envs,
    roles: ['web'],
    startWallMs: Date.now(),
  });
  await world.call('desired/apply', { text: fileOf('live'), noPush: true, wait: true });
  await world.call('env/chain', { names: [env, 'prod'] });
  await world.call('desired/apply', { text: fileOf('next'), noPush: true, wait: true, env });
  for (const params of [{ service: 'site' }, { service: 'site', env }])
    await eventually(
      async () => /\bh\d\b/.test(JSON.stringify(await world.call('service/load', params))),
      { withinMs: 60_000, what: 'the first sample of the load' },
    );
}, 120_000);

afterAll(() => world.stop());

describe('a production host with --env staging', () => {
  test.each([
    ['host/ls', {}],
    ['role/ls', {}],
    ['service/ps', {}],
    ['service/show', { service: 'site' }],
    ['service/load', { service: 'site' }],
    ['lease/ls', {}],
    ['lease/show', { name: 'db' }],
    ['storage/ls', {}],
    ['storage/snapshots', { name: 'data', all: true }],
    ['secret/vault', {}],
    ['env/show', {}],
    ['upgrade/status', {}],
  ])('shows only staging in %s, and only production without it', async (name, params) => {
    const hostsIn = async (more: object): Promise<string> =>
      [...new Set(JSON.stringify(await world.call(name, { ...params, ...more })).match(/\bh\d\b/g))]
        .toSorted()
        .join();
    expect(await hostsIn({ env })).toMatch(/^(h2|h3|h2,h3)$/);
    expect(await hostsIn({})).toBe('h1');
  });

  test.each([
    'cluster/findings',
    'alert/ls',
    'service/ls',
    'desired/export',
    'plan/show',
    'history/ls',
    'names/show',
  ])('answers %s like a staging host', async (name) => {
    expect(await world.call(name, { env })).toEqual(await world.call(name, {}, onStaging));
  });

  test('refuses only the reports that are about one host', async () => {
    const reports = world
      .host(0)
      .daemon.bus.operations.filter(
        (one) =>
          !one.isMutation &&
          !one.isStream &&
          one.otherEnv !== 'forward' &&
          one.params.safeParse({ env }).success,
      );
    const refused: string[] = [];
    for (const { group, command } of reports)
      await world.call(`${group}/${command}`, { env }).catch(({ code }: ClusterError) => {
        if (['WRONG_ENVIRONMENT', 'INTERNAL', 'DAEMON_STARTING'].includes(code))
          refused.push(`${group} ${command}: ${code}`);
      });
    expect(reports.length).toBeGreaterThan(30);
    expect(refused).toEqual(
      [
        'cluster info',
        'display ls',
        'host show',
        'host rescan',
        'host sole-copies',
        'host load',
        'audit ls',
        'project preview-isolation',
        'network routes',
        'task report',
        'project adoptable',
      ].map((name) => `${name}: WRONG_ENVIRONMENT`),
    );
  });

  test.each([
    ['cluster/leave', {}],
    ['role/add', { roles: ['other'] }],
    ['lease/yield', {}],
    ['lease/park', {}],
    ['secret/store', { secrets: [] }],
    ['backup/write', {}],
    ['display/add', { name: 'wall' }],
  ])('does not run %s on itself', async (name, params) => {
    await expect(world.call(name, { ...params, env })).rejects.toMatchObject({
      code: 'WRONG_ENVIRONMENT',
    });
  });

  test('changes staging, and leaves the plan and history of production alone', async () => {
    const { node } = world.host(0);
    const before = [node.committedPlan(), node.past.edits()];
    await world.call('service/update', { service: 'site', image: 'demo/site:3', wait: true, env });
    expect(await world.call('service/ps', { service: 'site' }, onStaging)).toMatchObject([
      { image: 'demo/site:3' },
      { image: 'demo/site:3' },
    ]);
    await world.call('service/rollback', { service: 'site', wait: true, env });
    const { from, to } = await world.call<{ from: string; to: string }>('lease/switch', {
      name: 'db',
      env,
    });
    expect([from, to].toSorted()).toEqual(['h2', 'h3']);
    await world.call('host/drain', { host: 'h3', wait: true, env });
    expect(world.sim.engines[2]?.running()).toEqual([]);
    await world.call('host/undrain', { host: 'h3', env });
    expect([node.committedPlan(), node.past.edits()]).toEqual(before);
  });

  test("stores a secret only on staging's vault hosts", async () => {
    const stored = await world.call('secret/put', { name: 'token', secretValue: 'abc', env });
    expect(stored).toMatchObject({ storedOn: ['h2', 'h3'] });
    expect(world.host(0).node.envView().secrets.size).toBe(0);
  });

  test('checks the permission in staging', async () => {
    world.addOperator('sam', [{ right: 'operator', env }]);
    world.addOperator('pat', [{ right: 'operator', env: 'prod' }]);
    await world.call('role/create', { role: 'a', env }, { operator: 'sam' });
    await expect(
      world.call('role/create', { role: 'a' }, { operator: 'sam' }),
    ).rejects.toMatchObject({ code: 'FORBIDDEN' });
    for (const params of [{ env }, { name: env }])
      await expect(world.call('env/show', params, { operator: 'pat' })).rejects.toThrow(
        'not allowed to call env show in environment staging',
      );
  });
});

describe('a staging host', () => {
  test.each([
    ['service/ps', { env: 'prod' }],
    ['service/stop', { service: 'site', env: 'prod' }],
    ['upgrade/cancel', { env: 'prod' }],
    ['invite/create', { env: 'prod' }],
    ['env/show', { name: 'prod' }],
    ['env/chain', { names: ['prod', env] }],
    ['env/chain', { names: [env] }],
    ['env/create', { name: 'top', after: 'prod' }],
  ])('refuses and audits %s %j, even for an admin', async (name, params) => {
    await expect(world.call(name, params, onStaging)).rejects.toThrow(
      'run the command on a host in prod',
    );
    expect(world.host(1).audited.at(-1)).toMatchObject({
      command: name.split('/')[1],
      outcome: 'WRONG_ENVIRONMENT',
    });
  });

  test('does not find a host of production', async () => {
    await expect(world.call('host/remove', { host: 'h1', force: true }, onStaging)).rejects.toThrow(
      'no host in staging named h1',
    );
  });

  test("is not admitted by production's firewall", () => {
    expect(world.host(0).node.desiredView('')?.firewall?.members).toMatchObject([{ name: 'h1' }]);
  });
});

test('production neither waits for staging nor reports its loss', async () => {
  for (const index of [1, 2]) world.sim.crash(index, 'power');
  expect(
    await world.call('host/set', { host: 'h1', pairs: ['rack=1'], wait: true, timeoutMs: 500 }),
  ).toMatchObject({
    seenBy: ['h1'],
  });
  world.pass(60_000);
  expect(await world.call('alert/ls')).toEqual([]);
  expect(
    world
      .host(0)
      .node.events()
      .map(({ kind }) => kind),
  ).not.toContain('host.dead');
  expect(await world.call('cluster/status', { env })).toMatchObject({ ok: false });
  await expect(world.call('cluster/doctor', { env })).rejects.toThrow('none is online');
});

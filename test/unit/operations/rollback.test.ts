import { beforeEach, describe, expect, test } from 'vitest';
import type { Hash } from '../../../crdt/ids.ts';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { exportOperations } from '../../../daemon/operations/desired/export.ts';
import { rollbackOperations } from '../../../daemon/operations/services/rollback.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import { FakeCluster } from '../live/fake-cluster.ts';
import { runOperation } from './fake-node.ts';

let world: FakeCluster;
beforeEach(async () => {
  world = await FakeCluster.make();
});

const operations = [
  ...applyOperations,
  ...exportOperations,
  ...serviceOperations,
  ...rollbackOperations,
];
const run = <T>(name: string, given: object): Promise<T> =>
  runOperation(operations, name, given, { node: world.node, leases: world.leases }) as Promise<T>;
/** Marks all instances as running and all rollouts as done. */
const settle = (): void => {
  world.settle();
  world.node.completeChanges();
};
const update = async (service: string, given: object): Promise<void> => {
  await run('service/update', { service, ...given });
  settle();
};
const imageOf = (name: string): string | undefined =>
  world.node.envView().services.get(name)?.image;

describe('service rollback', () => {
  test('restores the previous version and keeps the instance count, and a second rollback undoes the first', async () => {
    await update('site', { image: 'demo/site:2', variables: { LOG: 'debug' } });
    await run('service/scale', { service: 'site', count: '2' });
    const reported = await run<EditAnswer>('service/rollback', { service: 'site', dryRun: true });
    expect(reported.plan?.[0]).toBe('roll back site to :1');
    expect(reported.planned?.services).toMatchObject([
      { name: 'site', what: 'image demo/site:2 → :1, env LOG' },
    ]);
    expect(imageOf('site')).toBe('demo/site:2');
    await run('service/rollback', { service: 'site' });
    const service = world.node.envView().services.get('site');
    expect(service).toMatchObject({
      image: 'demo/site:1',
      env: {},
      count: { perRole: { min: 2 } },
    });
    const { text } = await run<{ text: string }>('desired/export', {});
    expect(text).toContain('demo/site:1');
    settle();
    await run('service/rollback', { service: 'site' });
    expect(world.node.envView().services.get('site')).toMatchObject({
      image: 'demo/site:2',
      env: { LOG: 'debug' },
    });
  });

  test('makes apply reject the file with the bad version, but accept a newer version', async () => {
    const file = (version: number) => ({
      text: `apiVersion: trellis/v1
services: { site: { role: web, image: "demo/site:${version}", count: { perRole: 3 } } }
`,
    });
    for (const version of [1, 2]) {
      await run('desired/apply', file(version));
      settle();
    }
    await run('service/rollback', { service: 'site' });
    await expect(run('desired/apply', file(2))).rejects.toMatchObject({ code: 'STALE' });
    await run('desired/apply', file(3));
    expect(imageOf('site')).toBe('demo/site:3');
    settle();
    await run('service/update', { service: 'site', image: 'demo/site:4' });
    await expect(run('desired/apply', file(5))).rejects.toMatchObject({ code: 'STALE' });
  });

  test('without a service name rolls back all services of the latest rollout', async () => {
    await update('db', { image: 'demo/db:2' });
    await run('desired/apply', {
      text: `apiVersion: trellis/v1
services:
  site: { role: web, image: demo/site:2, count: { perRole: 3 } }
  agent: { role: web, image: demo/agent:2, count: { perHost: 1 } }
`,
    });
    settle();
    const { plan } = await run<EditAnswer>('service/rollback', { dryRun: true });
    expect(plan?.[0]).toBe('roll back agent and site');
    await run('service/rollback', {});
    expect(['site', 'agent', 'db'].map(imageOf)).toEqual([
      'demo/site:1',
      'demo/agent:1',
      'demo/db:2',
    ]);
  });

  test('suggests a next command if there is no previous version', async () => {
    await expect(run('service/rollback', { service: 'site' })).rejects.toThrow(
      'site has no previous version to roll back to; list its changes with `trellis history service site`',
    );
    await expect(run('service/rollback', {})).rejects.toThrow('no service has a previous version');
    await run('service/restart', { service: 'site' });
    await expect(run('service/rollback', { service: 'site' })).rejects.toMatchObject({
      code: 'CONFLICT',
    });
  });

  test('skips restarts, with or without a service name', async () => {
    await update('agent', { image: 'demo/agent:2' });
    await update('site', { image: 'demo/site:2' });
    for (const service of ['site', 'site', 'agent']) {
      await run('service/restart', { service });
      settle();
    }
    await run('service/rollback', {});
    expect(['site', 'agent'].map(imageOf)).toEqual(['demo/site:1', 'demo/agent:2']);
    await run('service/rollback', { service: 'agent' });
    expect(imageOf('agent')).toBe('demo/agent:1');
  });

  test('points an image name back to the previous image', async () => {
    const push = (digit: string): void => {
      const value = [digit.repeat(64) as Hash, `sha256:${digit}`, 5];
      const put = { object: 'settings' as const, pointer: '/images/demo~1site:1', value };
      world.node.doc.edit('5e'.repeat(16) as never, 'push', [put]);
    };
    push('a');
    await run('service/restart', { service: 'db' });
    settle();
    push('b');
    await run('service/restart', { service: 'db' });
    settle();
    await run('service/rollback', { service: 'site' });
    expect(world.node.envView().images.get('demo/site:1')?.manifest).toBe('a'.repeat(64));
  });
});

describe('rollouts with --now', () => {
  const isNow = (): readonly unknown[] =>
    (world.node.committed?.inputs.changes ?? []).map((change) => change.isNow);

  test.each([
    ['service/restart', { service: 'site' }],
    ['service/update', { service: 'site', image: 'demo/site:2' }],
    [
      'desired/apply',
      {
        text: 'apiVersion: trellis/v1\nservices: { site: { role: web, image: demo/site:2, count: { perRole: 3 } } }',
      },
    ],
  ])('%s replaces all instances at once, and shows that in the plan', async (name, given) => {
    const answer = await run<EditAnswer & ApplyAnswer>(name, { ...given, now: true, dryRun: true });
    const { services = [] } = answer.planned ?? answer.plan ?? {};
    expect(services.map(({ how }) => how)).toEqual(['3 instances, all at once']);
    await run(name, given);
    expect(isNow()).toEqual([undefined]);
    await run('service/update', { service: 'site', now: true });
    expect(isNow()).toEqual([true]);
  });

  test('rejects an update that changes nothing', async () => {
    await expect(run('service/update', { service: 'site' })).rejects.toThrow('--image');
  });
});

test('stopping a job cancels its requested run', async () => {
  const text =
    "apiVersion: trellis/v1\nservices: { backup: { role: web, image: x, run: '@daily' } }";
  await run('desired/apply', { text, source: 'jobs' });
  const { id } = world.node.envView().services.get('backup')!;
  world.node.doc.edit('5e'.repeat(16) as never, 'run', [
    { object: id, pointer: '/runAsked', value: 5 },
  ]);
  await run('service/stop', { service: 'backup' });
  expect(world.node.envView().services.get('backup')?.runAsked).toBeUndefined();
});

test('service update removes variables and leaves all other settings unchanged', async () => {
  await update('site', { variables: { A: '1', B: '2' } });
  await update('site', { variables: { A: null } });
  expect(world.node.envView().services.get('site')).toMatchObject({
    image: 'demo/site:1',
    env: { B: '2' },
    source: 'file',
    count: { perRole: { min: 3, max: 3 } },
  });
});

test('service update supports every kind of service', async () => {
  const text = `apiVersion: trellis/v1
services:
  app:
    role: db
    image: demo/app:1
    follows: shopdata
    mounts: { /data: 'app/data', /conf: 'app/conf:ro' }
    waitFor: { shop: started }
    ports: [{ name: web, container: 80, host: 8080 }]
    env: { URL: 'http://{{services.site.host}}' }
    health: { exec: [pg_isready, -q], interval: 30s }
    networks: { back: [app] }
    labels: { a: b }
`;
  await run('desired/apply', { text: text, source: 'more' });
  settle();
  const names = ['app', 'wiki', 'db', 'queue', 'agent'];
  const before = names.map((name) => world.node.envView().services.get(name));
  for (const name of names) await update(name, { image: 'demo/other:3' });
  expect(names.map((name) => world.node.envView().services.get(name))).toEqual(
    before.map((one) => ({ ...one, image: 'demo/other:3' })),
  );
});

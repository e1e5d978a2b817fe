/** Tests the output of dry runs. test/property/dry-run.test.ts checks that real runs match it. */
import { beforeEach, describe, expect, test } from 'vitest';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { allOperations } from '../../../daemon/operations/all-operations.ts';
import type { OperationsDeps } from '../../../daemon/operations/all-operations.ts';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import type { ProjectRow } from '../../../daemon/answers/project.ts';
import { stepLines } from '../../../daemon/commands/views/format-steps.ts';
import { FakeNode, runOperation } from './fake-node.ts';
import type { RunOptions } from './fake-node.ts';
import { propose } from '../../../daemon/health/plans/proposal.ts';

const operations = allOperations({
  clock: { monotonicMs: () => 0 },
  tools: { removeMember: () => Promise.resolve() },
} as unknown as OperationsDeps);

let node: FakeNode;
beforeEach(async () => {
  node = new FakeNode(['h1', 'h2', 'h3']);
  for (const name of ['h1', 'h2']) node.host(name).roles = ['web'];
  const text = `apiVersion: trellis/v1
roles: { web: {} }
services:
  site: { role: web, image: 'site:1', count: { perHost: { min: 1, max: 1 } } }
  mail: { role: web, image: 'mail:1' }
`;
  await run('desired/apply', { text });
  node.runEverything();
});

function run(name: string, params: object, options: RunOptions = {}): Promise<EditAnswer> {
  return runOperation(operations, name, params, { node, ...options }) as Promise<EditAnswer>;
}

const heads = () => JSON.stringify([node.doc.heads(), node.committed?.pointerHash]);

/** Runs an operation as a dry run, asserts that nothing changed, and returns the lines of its plan. */
async function dryRunLines(name: string, params: object): Promise<readonly string[]> {
  const before = heads();
  const answer = await run(name, { ...params, dryRun: true, wait: true });
  expect(heads()).toBe(before);
  expect(answer).toMatchObject({ hash: null, dryRun: true });
  return answer.plan ?? [];
}

test('removing a dead host lists the services that fit on no other host', async () => {
  const text = `apiVersion: trellis/v1
services: { wiki: { role: web, image: x, placement: { where: { disk: fast } } } }`;
  node.host('h2').meta = { disk: 'fast' };
  await run('desired/apply', { text });
  node.host('h2').liveness = 'dead';
  const lines = await dryRunLines('host/remove', { host: 'h2' });
  expect(lines.at(-1)).toMatch(/; wiki does not fit on any host, no other downtime$/);
});

describe('a dry run', () => {
  test.each<[string, object, readonly string[]]>([
    [
      'host/drain',
      { host: 'h1' },
      [
        'drain host h1',
        'move mail-0 from h1 to h2: h1 is drained',
        'remove site-111111-0 on h1: h1 is drained',
        '1 instance moves, 1 is removed; no downtime',
      ],
    ],
    [
      'role/rm',
      { roles: ['web'], hosts: ['h1'] },
      [
        'role rm web on h1',
        'move mail-0 from h1 to h2: h1 no longer has the role web',
        'remove site-111111-0 on h1: h1 no longer has the role web',
        '1 instance moves, 1 is removed; no downtime',
      ],
    ],
    [
      'role/add',
      { roles: ['web'], hosts: ['h3'] },
      [
        'role add web on h3',
        'add site-333333-0 on h3: the host now has the role web',
        '1 instance is new; no downtime',
      ],
    ],
    [
      'host/remove',
      { host: 'h2', force: true },
      [
        `remove host h2 (${'2'.repeat(32)}), alive`,
        'remove site-222222-0 on h2: the host was removed',
        '1 instance is removed; no downtime',
      ],
    ],
    [
      'service/restart',
      { service: 'site' },
      [
        'restart site',
        'recreate site-111111-0 on h1: a restart was requested',
        'recreate site-222222-0 on h2: a restart was requested',
        '2 instances are recreated; no downtime',
      ],
    ],
    ['service/scale', { service: 'mail', count: 3, noPlan: true }, ['scale mail to 3']],
    ['host/rename', { host: 'h1', name: 'web-1' }, ['rename host h1 to web-1']],
    ['env/set', { key: 'frozen', value: 'on' }, ['environment prod: frozen on']],
  ])('describes what %s would do with %j', async (name, params, lines) => {
    expect(await dryRunLines(name, params)).toEqual(lines);
  });

  test('reports an instance that would become unplaceable once, with the reasons', async () => {
    await run('role/rm', { roles: ['web'], hosts: ['h2'] });
    const rm = { roles: ['web'], hosts: ['h1'] };
    const lines = await dryRunLines('role/rm', rm);
    expect(lines.slice(-2)).toEqual([
      'mail-0 cannot be placed on any host; h1: has no role web; h2: has no role web; h3: has no role web',
      '2 instances are removed; mail and site stop, no other downtime',
    ]);
    await run('role/rm', rm);
    expect(await dryRunLines('role/create', { role: 'db' })).toEqual(['create role db']);
  });

  test('a stopped role is shown on its host until it is started', async () => {
    const web = { roles: ['web'], hosts: ['h1'] };
    expect(await dryRunLines('role/stop', web)).toContain(
      'move mail-0 from h1 to h2: h1 no longer has the role web',
    );
    await run('role/stop', web);
    expect(await run('host/show', { host: 'h1' })).toMatchObject({
      roles: [],
      notes: [{ label: 'web stopped' }],
    });
    await expect(run('role/start', { ...web, hosts: ['h3'] })).rejects.toThrow(
      'does not have the role',
    );
    await run('role/start', web);
    const shown = await run('host/show', { host: 'h1' });
    expect(shown).toMatchObject({ roles: ['web'] });
    expect(shown).not.toHaveProperty('notes');
  });

  test('shows the effect of picking a value in a conflict', async () => {
    const value = { operator: 'ada', session: 's' as never, hash: 'h' as never, atWallMs: 0 };
    node.conflictList.push({
      id: 'abcdef012345',
      doc: 'env/prod',
      object: node.envView().services.get('mail')?.id ?? 'names',
      subject: 'service mail',
      pointer: '/image',
      values: ['mail:1', 'mail:2'].map((image) => ({ ...value, value: image })),
    });
    expect(await dryRunLines('conflicts/pick', { id: 'abcdef', choice: 2 })).toEqual([
      'pick "mail:2" for service mail /image',
      'recreate mail-0 on h1: changed: image',
      '1 instance is recreated; no downtime',
    ]);
    expect(node.picked).toEqual([]);
  });

  test('inspects an image without pushing it', async () => {
    const runtime: RunOptions['runtime'] = {
      localImageId: (image) => Promise.resolve(image === 'mail:1' ? 'sha256:1' : null),
      pushImage: () => Promise.reject(new Error('unexpected image push')),
    };
    const look = (image: string) => run('image/push', { image, dryRun: true }, { runtime });
    expect(await look('mail:1')).toMatchObject({
      imageId: 'sha256:1',
      changed: 1,
      plan: [
        'push image mail:1',
        'recreate mail-0 on h1: mail:1 was pushed to the cluster',
        '1 instance is recreated; no downtime',
      ],
    });
    await expect(look('none:1')).rejects.toMatchObject({ code: 'IMAGE_UNAVAILABLE' });
  });

  test('is rejected for the same reasons as the real operation', async () => {
    const drain = { host: 'h1', dryRun: true };
    const nobody = run('host/drain', drain, { isLoggedOut: true });
    await expect(nobody).rejects.toMatchObject({ code: 'LOGIN_REQUIRED' });
    node.refusal = new ClusterError('EDIT_TOO_LARGE', { bytes: 2, max: 1 });
    await expect(run('host/drain', drain)).rejects.toMatchObject({ code: 'EDIT_TOO_LARGE' });
  });
});

test('includes the plan in the response of a real run', async () => {
  const { planned, dryRun } = await run('host/set', { host: 'h1', pairs: ['zone=a'] });
  expect([planned?.steps, dryRun]).toEqual([[], undefined]);
  expect(await run('host/remove', { host: 'h3', force: true })).toMatchObject({
    removed: 'h3',
    planned: { steps: [] },
  });
});

test('truncates a plan with thousands of steps', () => {
  const step = { kind: 'start', service: 's', slot: '0', host: 'h1', reason: 'new' } as const;
  const steps = Array.from({ length: 3_000 }, () => step);
  const lines = stepLines({ ...propose(node).answer, steps, summary: 'all of it' }, null);
  expect([lines.length, ...lines.slice(-2)]).toEqual([202, 'and 2800 more', 'all of it']);
});

describe('a plan that an operator has reviewed', () => {
  const seen = async (name: string, params: object): Promise<string> =>
    (await run(name, { ...params, dryRun: true })).planned?.id ?? '';

  test('is the plan that is applied', async () => {
    const stop = { service: 'mail' };
    const seenPlan = await seen('service/stop', stop);
    const { planned } = await run('service/stop', { ...stop, seenPlan });
    expect(planned?.id).toBe(seenPlan);
  });

  test.each<[string, object]>([
    ['service/stop', { service: 'mail' }],
    ['host/drain', { host: 'h1' }],
    ['host/remove', { host: 'h3', force: true }],
  ])(
    'makes %s fail without changes if the configuration was edited since',
    async (name, params) => {
      const seenPlan = await seen(name, params);
      await run('service/scale', { service: 'mail', count: 2, noPlan: true });
      const before = heads();
      await expect(run(name, { ...params, seenPlan })).rejects.toMatchObject({ code: 'STALE' });
      expect(heads()).toBe(before);
    },
  );

  test('is also checked when applying a file', async () => {
    const text = `apiVersion: trellis/v1
services: { cache: { role: web, image: 'cache:1' } }
`;
    const { plan } = (await run('desired/apply', { text, dryRun: true })) as unknown as ApplyAnswer;
    const file = { text, seenPlan: plan?.id };
    await run('service/scale', { service: 'mail', count: 2, noPlan: true });
    await expect(run('desired/apply', file)).rejects.toMatchObject({ code: 'STALE' });
    const again = (await run('desired/apply', { text, dryRun: true })) as unknown as ApplyAnswer;
    expect(await run('desired/apply', { text, seenPlan: again.plan?.id })).toMatchObject({
      plan: { id: again.plan?.id },
    });
  });
});

describe('a project', () => {
  const text = `apiVersion: trellis/v1
services:
  shop-web: { role: web, image: 'shop:1' }
  shop-db: { role: web, image: 'db:1' }
`;
  const spec = (name: string) => node.envView().services.get(name);
  beforeEach(() => run('desired/apply', { text, source: '/srv/shop.yaml' }));

  test('is stopped or started in one edit, with one plan', async () => {
    const stop = { project: '/srv/shop.yaml' };
    const { planned } = await run('project/stop', { ...stop, dryRun: true });
    expect(planned?.steps.map(({ service }) => service).toSorted()).toEqual([
      'shop-db',
      'shop-web',
    ]);
    await run('project/stop', { ...stop, seenPlan: planned?.id });
    expect(['shop-web', 'shop-db', 'site'].map((name) => spec(name)?.isEnabled)).toEqual([
      false,
      false,
      true,
    ]);
    await run('project/start', stop);
    expect(spec('shop-db')?.isEnabled).toBe(true);
  });

  test('is listed with its hosts and the status of its services', async () => {
    const rows = async () => (await run('project/ls', {})) as unknown as ProjectRow[];
    const [shop] = await rows();
    expect(shop).toEqual({
      name: '/srv/shop.yaml',
      state: 'down',
      hosts: [],
      services: ['shop-db', 'shop-web'].map((name) => ({ name, condition: 'starting' })),
      protection: { project: '/srv/shop.yaml', state: 'protected', standbys: [], reasons: [] },
    });
    await run('service/stop', { service: 'shop-db' });
    const placed = node.committed?.plan.placements.find((one) => one.serviceName === 'shop-web');
    const host = node.hostList.find(({ id }) => id === placed?.host)?.name ?? '';
    node.setInstances(host, [{ instance: 'shop-web-0', service: 'shop-web', slot: '0' }]);
    const [after] = await rows();
    expect(after?.hosts).toEqual([host]);
    expect(after?.services.map(({ condition }) => condition)).toEqual(['stopped', 'running']);
  });

  test('can be restarted by file name, which skips its stopped services', async () => {
    await run('service/stop', { service: 'shop-db' });
    await run('project/restart', { project: 'shop.yaml' });
    expect(['shop-web', 'shop-db', 'site'].map((name) => spec(name)?.restarts)).toEqual([1, 0, 0]);
  });

  test('that does not exist causes NOT_FOUND', async () => {
    await expect(run('project/stop', { project: 'zoo' })).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
  });
});

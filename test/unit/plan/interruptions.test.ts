import { beforeEach, describe, expect, test } from 'vitest';
import type { EditAnswer, PlanAnswer } from '../../../daemon/answers/edit.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { hostOperations } from '../../../daemon/operations/hosts/host.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import { runOperation, session } from '../operations/fake-node.ts';
import { FakeCluster } from '../live/fake-cluster.ts';
import { isPlanStale, stepsWaiting } from '../../../daemon/health/plans/waiting-steps.ts';

let world: FakeCluster;
beforeEach(async () => {
  world = await FakeCluster.make();
});

const operations = [...applyOperations, ...serviceOperations, ...hostOperations({} as never)];
const run = (name: string, given: object): Promise<unknown> =>
  runOperation(operations, name, given, { node: world.node, leases: world.leases });
const plan = async (services = ''): Promise<PlanAnswer> => {
  const text = `apiVersion: trellis/v1\n${services}`;
  return (await run('plan/show', services === '' ? {} : { text })) as PlanAnswer;
};
/** Makes h1 run an older release, so that every host replaces its instances at once instead of in rollout steps. */
const withOlderRelease = (): void => {
  world.node.host('h1').level = 4;
};
const shown = async (services: string): Promise<readonly unknown[]> =>
  (await plan(services)).interrupts.map(({ service, stops, of, standsStill, comesBack }) => [
    service,
    `${stops} of ${of}`,
    standsStill,
    comesBack,
  ]);

test('a plan without changes stops nothing', async () => {
  expect(await plan()).toMatchObject({ interrupts: [], summary: 'nothing changes' });
});

test('all instances of a changed service stop together while a host runs an older release', async () => {
  withOlderRelease();
  const next = 'services: { site: { role: web, image: demo/site:2, count: { perRole: 3 } } }';
  expect(await plan(next)).toMatchObject({
    interrupts: [
      {
        service: 'site',
        stops: 3,
        of: 3,
        standsStill: true,
        comesBack: true,
        forMs: null,
        why: 'changed: image',
      },
    ],
    summary: '3 instances are recreated; site is down, no other downtime',
  });
});

describe('a service in a rolling update', () => {
  const site = (more: string): string =>
    `services: { site: { role: web, image: demo/site:2, count: { perRole: 3 }, ${more} } }`;

  test('keeps all instances available with start-first', async () => {
    expect(await plan(site(''))).toMatchObject({
      interrupts: [],
      summary: '3 instances are recreated; no downtime',
    });
  });

  test('loses up to maxUnavailable instances with stop-first', async () => {
    expect(await shown(site('update: { order: stop-first }'))).toEqual([
      ['site', '1 of 3', false, true],
    ]);
    expect(await shown(site('update: { order: stop-first, maxUnavailable: 3 }'))).toEqual([
      ['site', '3 of 3', true, true],
    ]);
  });
});

describe('a service of which one instance is recreated', () => {
  const zone = (host: string): object => ({ host, pairs: ['zone=b'], dryRun: true });
  const agent = `apiVersion: trellis/v1
services: { agent: { role: web, image: x, count: { perHost: 1 }, env: { ZONE: "{{host.meta.zone}}" } } }`;

  test.each([
    ['starting', 'agent is down, no other downtime'],
    ['healthy', 'no downtime'],
  ] as const)('is summarized correctly while the others are %s: %s', async (health, still) => {
    withOlderRelease();
    await run('desired/apply', { text: agent });
    world.node.runEverything();
    for (const host of ['h2', 'h4', 'h5']) {
      const { id } = world.node.host(host);
      const own = world.node
        .effectivePlacements()
        .find((one) => one.host === id && one.serviceName === 'agent');
      world.node.setInstances(host, [{ instance: `agent-${own?.slot}`, health }]);
    }
    const { planned } = (await run('host/set', zone('h3'))) as EditAnswer;
    expect(planned?.summary).toBe(`1 instance is recreated; ${still}`);
  });

  test('is unavailable if its only other instance is added by the same plan', async () => {
    withOlderRelease();
    const wiki = (more: string): string =>
      `services: { wiki: { role: web, image: demo/wiki:1, ${more} } }`;
    await run('desired/apply', {
      text: `apiVersion: trellis/v1\n${wiki('count: { perRole: 1 }')}`,
    });
    world.node.runEverything();
    const { summary } = await plan(wiki('count: { perRole: 2 }, env: { A: b }'));
    expect(summary).toBe('1 instance is recreated, 1 is new; wiki is down, no other downtime');
  });
});

test('a change that needs no new container stops nothing', async () => {
  const next =
    'services: { site: { role: web, image: demo/site:1, count: { perRole: 3 }, stopGrace: 40s } }';
  expect(await plan(next)).toMatchObject({
    interrupts: [],
    summary: '3 instances are updated in place; no downtime',
  });
});

test('a plan shows which services are scaled down and which stop', async () => {
  const fewer = 'services: { site: { role: web, image: demo/site:1, count: { perRole: 2 } } }';
  expect(await shown(fewer)).toEqual([['site', '1 of 3', false, false]]);
  await run('service/stop', { service: 'db', noPlan: true });
  expect(await plan()).toMatchObject({
    interrupts: [{ service: 'db', stops: 1, of: 1, standsStill: true, comesBack: false }],
    summary: '1 instance stops; db stops, no other downtime',
  });
});

test('does not mistake the time between a start and a later status report for downtime', async () => {
  const home = world.homeOf('db-0');
  const db = { instance: 'db-0', health: 'healthy' as const, sinceMs: 10_000 };
  const next = 'services: { db: { role: db, image: demo/db:2, exclusive: true } }';
  world.node.setInstances(home, [{ instance: 'agent-0' }, db]);
  expect(await plan(next)).toMatchObject({
    interrupts: [{ service: 'db', forMs: null }],
    summary: '1 instance is recreated; db is down, no other downtime',
  });
});

test('stopping and starting a service recreates nothing', async () => {
  const dryRun = async (action: string): Promise<EditAnswer> =>
    (await run(`service/${action}`, { service: 'site', dryRun: true })) as EditAnswer;
  const stop = await dryRun('stop');
  expect(stop.planned?.steps).toHaveLength(3);
  for (const step of stop.planned?.steps ?? [])
    expect(step).toMatchObject({ kind: 'stop', effect: 'stop', reason: 'the service is stopped' });
  expect(stop.plan?.slice(1)).toEqual([
    ...[0, 1, 2].map(
      (slot) => `stop site-${slot} on ${world.homeOf(`site-${slot}`)}: the service is stopped`,
    ),
    '3 instances stop; site stops, no other downtime',
  ]);
  await run('service/stop', { service: 'site' });
  world.node.runEverything();
  // A change to a stopped service has no effect until the service is started.
  const next = 'services: { site: { role: web, image: demo/site:2, count: { perRole: 3 } } }';
  expect((await plan(next)).steps[0]).toMatchObject({
    effect: 'change',
    reason: 'changed: image; the service is stopped',
  });
  const start = await dryRun('start');
  expect(start.planned?.steps).toMatchObject(
    [0, 1, 2].map(() => ({
      kind: 'start',
      effect: 'start',
      reason: 'the service was previously stopped',
    })),
  );
  expect(start.planned?.summary).toBe('3 instances start again; no downtime');
});

test('recreates a service when host metadata that it uses changes', async () => {
  withOlderRelease();
  const agent =
    'services: { agent: { role: web, image: x, count: { perHost: 1 }, env: { ZONE: "{{host.meta.zone}}" } } }';
  await run('desired/apply', { text: `apiVersion: trellis/v1\n${agent}` });
  world.node.runEverything();
  const set = { host: 'h3', pairs: ['zone=b'], dryRun: true };
  const { planned } = (await run('host/set', set)) as EditAnswer;
  expect(planned?.steps).toMatchObject([{ service: 'agent', effect: 'anew', host: 'h3' }]);
  expect(planned?.interrupts).toMatchObject([{ service: 'agent', stops: 1, of: 4 }]);
});

test('describes changed fields with readable names', async () => {
  const next = `services: { site: { role: web, image: demo/site:1, count: { perRole: 3 }, stopGrace: 40s, env: { A: b },
    health: { tcp: { port: http } }, ports: [{ name: http, container: 80 }] } }`;
  expect((await plan(next)).steps[0]?.reason).toBe(
    'changed: environment variables, health check, ports, stop grace period',
  );
});

describe('draining a host', () => {
  test('counts each step once in the summary, wherever the leases are held', async () => {
    // The leases, not the plan, decide where db and shopdata run, so put shopdata on another host than db.
    world.hold('shopdata', world.homeOf('db-0') === 'h2' ? 'h3' : 'h2');
    for (const host of ['h2', 'h3', 'h4', 'h5']) {
      const params = { host, dryRun: true, partly: true };
      const { planned } = (await run('host/drain', params)) as EditAnswer;
      const [counts = ''] = planned?.summary.split(';') ?? [];
      const sum = [...counts.matchAll(/\d+/g)].reduce((total, [count]) => total + Number(count), 0);
      expect([host, sum]).toEqual([host, planned?.steps.length]);
      const held = planned?.steps.filter(({ lease }) => lease === 'storage shopdata');
      const isHolder =
        world.node.holders.get(world.leaseOf('shopdata'))?.host === world.node.host(host).id;
      const move = {
        kind: 'move',
        effect: 'move',
        from: host,
        host: '',
        reason: `${host} is drained`,
      };
      expect(held).toMatchObject(
        isHolder
          ? [
              { service: 'queue', ...move },
              { service: 'shop', ...move },
            ]
          : [],
      );
    }
  });

  test('keeps regular services running until their replacement is ready, and hands over exclusive ones', async () => {
    const home = world.homeOf('site-0');
    // The service db runs on its lease holder, regardless of the plan.
    world.hold('db', home);
    for (const { name } of world.node.hostList) {
      const here = world.node.effectivePlacements().filter(({ host, serviceName }) => {
        return host === world.node.host(name).id && serviceName !== 'db';
      });
      const instances = here.map(({ serviceName, slot }) => `${serviceName}-${slot}`);
      const all = name === home ? [...instances, 'db-0'] : instances;
      world.node.setInstances(
        name,
        all.map((instance) => ({ instance })),
      );
    }
    const pointer = `/hosts/${world.node.host(home).id}/drained`;
    world.node.doc.edit(session.id, 'drain', [{ object: 'settings', pointer, value: true }]);
    const { steps, interrupts } = await plan();
    const moved = steps.flatMap(({ kind, service }) => (kind === 'move' ? [service] : []));
    expect(moved).toContain('site');
    expect(interrupts.find(({ service }) => service === 'db')).toMatchObject({ standsStill: true });
    expect(interrupts.map(({ service }) => service)).not.toContain('site');
  });
});

test('recreates a service in a separate step when the path of its storage changes', async () => {
  const next = 'storage: { pages: { role: web, driver: local, path: /srv/other } }';
  const { steps, interrupts, summary } = await plan(next);
  expect(steps).toMatchObject([
    { service: 'pages', effect: 'change' },
    { service: 'wiki', slot: '0', kind: 'update', effect: 'anew', host: world.homeOf('wiki-0') },
  ]);
  expect(summary).toBe(
    '1 instance is recreated, 1 storage changes; wiki is down, no other downtime',
  );
  expect(interrupts).toMatchObject([{ service: 'wiki', standsStill: true }]);
});

test('recreates a service together with the service whose address it uses', async () => {
  withOlderRelease();
  const front = (image: string): string => `services:
  front: { role: web, image: demo/front:1, env: { BACK: '{{services.back.address}}' }, dependsOn: [{ service: back, onChange: restart }] }
  back: { role: web, image: '${image}' }
`;
  await run('desired/apply', { text: `apiVersion: trellis/v1\n${front('x:1')}` });
  world.settle();
  expect(await shown(front('x:2'))).toEqual([
    ['back', '1 of 1', true, true],
    ['front', '1 of 1', true, true],
  ]);
});

describe('pending plan steps', () => {
  test('are counted without replanning while nothing changes', async () => {
    expect([stepsWaiting(world.node), isPlanStale(world.node)]).toEqual([0, false]);
    const text =
      'apiVersion: trellis/v1\nservices: { mail: { role: web, image: x, count: { perRole: 2 } } }\n';
    await run('desired/apply', { text, noPlan: true });
    expect([stepsWaiting(world.node), isPlanStale(world.node)]).toEqual([2, true]);
    world.node.planInputs = () => {
      throw new Error('it was planned again');
    };
    expect(stepsWaiting(world.node)).toBe(2);
    // A change in host liveness does not cause replanning.
    world.node.kill('h4');
    expect(stepsWaiting(world.node)).toBe(2);
    world.node.host('h5').roles = ['web'];
    expect(() => stepsWaiting(world.node)).toThrow('planned again');
  });
});

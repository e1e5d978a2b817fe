import { beforeEach, describe, expect, test } from 'vitest';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { ServiceChange } from '../../../crdt/plan.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import { statusOf } from '../../../daemon/health/status.ts';
import type { ChangeAnswer } from '../../../daemon/answers/rollout.ts';
import { rollbackOperations } from '../../../daemon/operations/services/rollback.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import type { InstanceRow, ServiceDetails } from '../../../daemon/answers/service.ts';
import { watchedServices } from '../../../daemon/health/alerts/service-problems.ts';
import { revisionOf } from '../../../daemon/plan/rollout/revisions.ts';
import { assertRolledOut } from '../../../plugins/adopt/eject.ts';
import { eventually } from '../../await.ts';
import { FakeCluster } from '../live/fake-cluster.ts';
import { runOperation } from './fake-node.ts';

const text = (image: string, more = ''): string => `apiVersion: trellis/v1
roles: { web: {} }
services: { site: { role: web, image: '${image}', count: { perRole: 3 }, ${more} } }
`;

let world: FakeCluster;
beforeEach(async () => {
  world = await FakeCluster.make(text('demo/site:1'));
});

const operations = [...applyOperations, ...serviceOperations, ...rollbackOperations];
const run = <T>(name: string, given: object = {}): Promise<T> =>
  runOperation(operations, name, given, { node: world.node, leases: world.leases }) as Promise<T>;

const revision = (image: string): string => {
  const service = world.node.envView().services.get('site') as Service;
  return revisionOf({ ...service, image }, null, (bytes) => systemCrypto.sha256(bytes));
};
/** Makes site-0 to site-2 report the given images, or the given instance status. */
const runs = (...images: readonly (string | Partial<InstanceFact>)[]): void => {
  for (const [slot, reported] of images.entries()) {
    const instance = `site-${slot}`;
    const fact = typeof reported === 'string' ? { revision: revision(reported) } : reported;
    world.node.setInstances(world.homeOf(instance), [{ instance, ...fact }]);
  }
};
/** Dates the last edit 5 s after all instances started. */
const dateLastEdit = (): void => {
  const { node } = world;
  const object = node.envView().services.get('site')?.id ?? 'names';
  const [edit] = node.historyList;
  if (edit !== undefined) node.historyList[0] = { ...edit, atWallMs: 6_000 };
  node.past.writes = () => [{ object, pointer: '/image', value: 'demo/site:2' }];
};
const turns = (next: string | null): void => {
  const id = world.node.envView().services.get('site')?.id;
  const given = next === null ? [] : [[`${id}/${next}`, revision('demo/site:2'), '1']];
  const gives = { term: [3, 1], turns: given };
  world.node.setFact('turns', 'h1', { v: 1, heeds: [3, 1], ticket: '1', busy: [], gives });
};
const gone = { id: '9'.repeat(32), node: 'n9', name: 'h9', liveness: 'dead' } as const;
const record = (reported: Partial<ServiceChange>): void => {
  const { committed } = world.node;
  if (committed === null) throw new Error('nothing is committed');
  const changes = committed.inputs.changes?.map((one) => ({ ...one, ...reported }));
  world.node.committed = { ...committed, inputs: { ...committed.inputs, changes: changes ?? [] } };
};
const markRolledBack = (): void => record({ isBack: true });
const progress = async (): Promise<ChangeAnswer | undefined> =>
  (await run<ChangeAnswer[]>('service/progress'))[0];

describe('a rollout in progress', () => {
  beforeEach(async () => {
    await run('desired/apply', { text: text('demo/site:2') });
    runs('demo/site:2', 'demo/site:1', 'demo/site:1');
    turns('1');
    dateLastEdit();
  });

  test('is reported per instance, with the coordinating host and the rollback command', async () => {
    expect(await progress()).toMatchObject({
      service: 'site',
      what: 'image demo/site:1 → :2',
      state: 'going',
      turnsFrom: 'h1',
      since: '1970-01-01T00:00:06.000Z',
      slots: [
        { instance: 'site-0', state: 'there', version: ':2' },
        { instance: 'site-1', state: 'replacing', version: ':1' },
        { instance: 'site-2', state: 'waiting', version: ':1' },
      ],
      cause: `site is updating from :1 to :2: 1 of 3 done, replacing site-1 on ${world.homeOf('site-1')}`,
      back: 'trellis service rollback site',
    });
    const { change } = await run<ServiceDetails>('service/show', { service: 'site' });
    expect(change?.state).toBe('going');
  });

  test('appears in ps and status, and is not treated as a failure', async () => {
    const rows = await run<InstanceRow[]>('service/ps');
    expect(rows.map(({ condition, isDue }) => [condition, isDue])).toEqual([
      ['running', false],
      ['starting', true],
      ['outdated', true],
    ]);
    expect(rows[2]?.cause).toMatch(
      /^site-2 on h\d is running the old version and waiting for its turn in the rollout$/,
    );
    expect(statusOf(world.node, 0).differences[0]).toContain('1 of 3 done');
    const [problem] = watchedServices(world.node, null);
    expect(problem).toMatchObject({
      isTrying: true,
      awaits: `site-1 on ${world.homeOf('site-1')}`,
    });
  });

  test('is rolled back by a plan that skips the instances it has not reached', async () => {
    const how = async (): Promise<string | undefined> =>
      (await run<EditAnswer>('service/rollback', { dryRun: true })).planned?.services?.[0]?.how;
    expect(await how()).toBe(
      '1 instance, start-first; the rollout halts if it does not become ready; 2 are unchanged',
    );
    runs('demo/site:1', 'demo/site:1', 'demo/site:1');
    expect(await how()).toBe('no restart is needed');
  });

  test('is sped up by --now, whose plan shows the instances replaced at once', async () => {
    const given = { service: 'site', now: true, dryRun: true };
    const { plan } = await run<ApplyAnswer>('service/update', given);
    expect(plan?.services).toMatchObject([{ name: 'site', how: '2 instances, all at once' }]);
  });

  test('has no coordinator or rollout steps after --now', async () => {
    await run('service/update', { service: 'site', now: true });
    const change = await progress();
    expect([change?.turnsFrom, change?.slots.map(({ state }) => state)]).toEqual([
      null,
      ['there', 'replacing', 'replacing'],
    ]);
  });

  test('keeps its start time when the service is scaled', async () => {
    const { node } = world;
    const [object, edit] = [node.envView().services.get('site')!.id, node.historyList[0]!];
    node.historyList.unshift({ ...edit, atWallMs: 9_000 });
    node.past.writes = ({ atWallMs }) => [
      { object, pointer: atWallMs === 9_000 ? '/count/perRole/min' : '/image', value: 3 },
    ];
    expect((await progress())?.since).toBe('1970-01-01T00:00:06.000Z');
  });

  test('finishes only when all instances are replaced and the plan marks it as done', async () => {
    const steady = { revision: revision('demo/site:2'), sinceMs: 1 };
    runs(steady, steady, steady);
    turns(null);
    for (const { name } of world.node.hostList) world.node.setHostFact(name, {});
    const wait = () =>
      run('desired/apply', { text: text('demo/site:2'), wait: true, watchMs: 0, timeoutMs: 1_000 });
    expect(await progress()).toMatchObject({
      state: 'going',
      cause: 'site is updating from :1 to :2: 3 of 3 done, monitoring for failures',
    });
    await expect(wait()).rejects.toThrow('site (3/3 replaced)');
    record({ isDone: true });
    const [change] = await run<ChangeAnswer[]>('service/progress', { service: 'site' });
    expect(change).toMatchObject({ state: 'done', cause: null });
    expect(statusOf(world.node, 0).ok).toBe(true);
    await wait();
  });

  test('keeps --wait waiting if an old instance crash-loops, but fails it if a new one does', async () => {
    const serviceId = world.node.envView().services.get('site')!.id;
    const lastEnd = { atMs: 1, exitCode: 1, text: 'exit code 1', runsMs: [5, 5, 5, 5] };
    const reason = 'CRASH_LOOP: exit code 1; the container engine is restarting it';
    const waitWith = (image: string): Promise<unknown> => {
      const ending = { serviceId, state: 'exited', restarts: 4, reason, lastEnd } as const;
      runs('demo/site:2', 'demo/site:2', { ...ending, revision: revision(image) });
      turns(null);
      for (const { name } of world.node.hostList) world.node.setHostFact(name, {});
      return run('desired/apply', { text: text('demo/site:2'), wait: true, timeoutMs: 8_000 });
    };
    await expect(waitWith('demo/site:2')).rejects.toMatchObject({ code: 'SERVICE_FAILED' });
    await expect(waitWith('demo/site:1')).rejects.toMatchObject({ code: 'TIMED_OUT' });
  }, 60_000);

  test('makes --wait report the service as stopped if it is stopped meanwhile', async () => {
    for (const { name } of world.node.hostList) world.node.setHostFact(name, {});
    const reported: string[] = [];
    const given = { text: text('demo/site:2'), wait: true, watchMs: 0, timeoutMs: 30_000 };
    const around = {
      node: world.node,
      leases: world.leases,
      onProgress: (line: string) => reported.push(line),
    };
    const waiting = runOperation(operations, 'desired/apply', given, around);
    await eventually(() => reported.some((line) => line.startsWith('waiting for')), {
      withinMs: 10_000,
    });
    await run('service/stop', { service: 'site' });
    for (const { name } of world.node.hostList) {
      world.node.setFact('docker', name, { v: 1, instances: [] });
      world.node.setHostFact(name, {});
    }
    expect(await waiting).toMatchObject({ stopped: ['site'] });
  });

  test('finishes when all instances are replaced if no host can mark it as done in the plan', async () => {
    runs('demo/site:2', 'demo/site:2', 'demo/site:2');
    world.node.setFact('turns', 'h1', null);
    expect(await progress()).toMatchObject({ state: 'done', cause: null });
    expect(statusOf(world.node, 0).ok).toBe(true);
  });

  test.each([
    ['there is no coordinator', () => world.node.setFact('turns', 'h1', null), 'no quorum'],
    [
      'an instance is missing',
      () => runs('demo/site:2', 'demo/site:1', { state: 'exited' }),
      'site-2',
    ],
    [
      'a host died while replacing an instance that was later scaled away',
      () => {
        const busy = [[`${world.node.envView().services.get('site')?.id}/3`, 'x']];
        world.node.hostList.push({ ...world.node.hostList[0], ...gone } as never);
        world.node.setFact('turns', gone.name, { v: 1, heeds: [3, 1], ticket: '9', busy });
      },
      'h9 became unreachable while replacing an instance',
    ],
    [
      'the coordinator is dead',
      () => (world.node.host('h1').liveness = 'dead'),
      'h1, which coordinates the rollout, is unreachable',
    ],
    ['no specific cause is known', () => undefined, 'waiting to replace the next instance'],
  ])('explains why it is waiting when %s', async (_what, happens, words) => {
    turns(null);
    happens();
    const change = await progress();
    expect([change?.state, change?.isHeld]).toEqual(['waiting', undefined]);
    expect(change?.cause).toContain(words);
  });

  test('pauses without an alert in a frozen environment', async () => {
    turns(null);
    const frozen = { object: 'settings' as const, pointer: '/frozen', value: true };
    world.node.doc.edit('5e'.repeat(16) as never, 'freeze', [frozen]);
    expect(await progress()).toMatchObject({ state: 'waiting', isHeld: true });
    expect(watchedServices(world.node, null)).toMatchObject([{ isTrying: true }]);
    expect(watchedServices(world.node, null)[0]?.awaits).toBe(undefined);
    expect(statusOf(world.node, 0).differences[0]).toMatch(/^service site: outdated .* frozen off/);
    const { plan } = await run<ApplyAnswer>('desired/apply', {
      text: text('demo/site:3'),
      dryRun: true,
    });
    expect(plan?.services?.[0]?.how).toContain('waits while the environment is frozen');
    for (const { name } of world.node.hostList) world.node.setHostFact(name, {});
    const waited = { text: text('demo/site:2'), wait: true, watchMs: 0, timeoutMs: 30_000 };
    expect(await run<ApplyAnswer>('desired/apply', waited)).toMatchObject({ held: ['site'] });
  });
});

describe('a version that fails to become ready', () => {
  const refused = () => ({
    revision: revision('demo/site:1'),
    refused: { revision: revision('demo/site:2'), reason: '500 for /' },
  });

  test('is rolled out again from the running version when its `update` settings are corrected', async () => {
    await run('desired/apply', { text: text('demo/site:2') });
    runs(refused(), 'demo/site:1', 'demo/site:1');
    markRolledBack();
    const corrected = text('demo/site:2', 'update: { healthTimeout: 5m }');
    const { plan } = await run<ApplyAnswer>('desired/apply', { text: corrected, dryRun: true });
    expect(plan?.services).toMatchObject([
      { what: 'image demo/site:1 → :2', how: expect.stringMatching(/^3 instances, one at a time/) },
    ]);
  });

  test('is rolled back, and reported with the reason and the next command', async () => {
    await run('desired/apply', { text: text('demo/site:2') });
    runs(refused(), 'demo/site:1', 'demo/site:1');
    markRolledBack();
    dateLastEdit();
    const home = world.homeOf('site-0');
    const change = await progress();
    expect(change).toMatchObject({ state: 'back', turnsFrom: null });
    const others = [world.homeOf('site-1'), world.homeOf('site-2')].join(' and ');
    expect(change?.cause).toBe(
      `site was rolled back to :1: :2 did not become ready on ${home} (500 for /); the new version never ran on ${others}`,
    );
    expect(change?.todo).toContain('`trellis service rollback site`');
    expect(statusOf(world.node, 0).differences[0]).toContain('site was rolled back to :1');
    expect(watchedServices(world.node, null)).toMatchObject([{ service: 'site', isLasting: true }]);
    const waiting = run('desired/apply', { text: text('demo/site:2'), wait: true });
    await expect(waiting).rejects.toMatchObject({ code: 'SERVICE_FAILED' });
    await expect(waiting).rejects.toThrow('site was rolled back to :1');
  });

  test('is not reported as having skipped any host if all hosts tried it at once', async () => {
    await run('desired/apply', { text: text('demo/site:2') });
    runs(refused(), 'demo/site:1', 'demo/site:1');
    record({ isBack: true, isNow: true });
    dateLastEdit();
    expect((await progress())?.cause).toMatch(/did not become ready on h\d \(500 for \/\)$/);
  });

  test('fails a waiting apply immediately, even if all instances have been up for a long time', async () => {
    await run('desired/apply', { text: text('demo/site:2') });
    const old = { revision: revision('demo/site:1'), sinceMs: 1 };
    runs({ ...refused(), sinceMs: 1 }, old, old);
    markRolledBack();
    const given = { text: text('demo/site:2'), wait: true, watchMs: 0 };
    await expect(run('desired/apply', given)).rejects.toThrow('site was rolled back to :1');
  });

  test('prevents `eject`, even of a stopped service, until the configuration is reverted', async () => {
    const check = (): void =>
      assertRolledOut(world.node, [...world.node.envView().services.values()]);
    await run('desired/apply', { text: text('demo/site:2') });
    runs('demo/site:2', 'demo/site:1', 'demo/site:1');
    expect(check).toThrow('the latest rollout of site is not complete');
    markRolledBack();
    expect(check).toThrow('the latest rollout of site failed');
    await world.stop('site');
    expect(check).toThrow('the latest rollout of site failed');
    await run('service/rollback', { service: 'site' });
    expect(check).not.toThrow();
  });

  test('does not hide the result of a later rollout from a waiting apply', async () => {
    const both = (site: string, worker: string): string =>
      text(site).replace('services: {', `services: { worker: { role: web, image: '${worker}' },`);
    world = await FakeCluster.make(both('demo/site:1', 'demo/worker:1'));
    await run('desired/apply', { text: both('demo/site:2', 'demo/worker:1') });
    markRolledBack();
    turns(null);
    const given = { text: both('demo/site:2', 'demo/worker:2'), wait: true };
    const onProgress = (line: string): void => {
      if (line.startsWith('waiting for') && line.includes('worker')) markRolledBack();
    };
    await expect(
      runOperation(operations, 'desired/apply', given, { node: world.node, onProgress }),
    ).rejects.toMatchObject({ code: 'SERVICE_FAILED', details: { services: ['worker', 'site'] } });
  });

  test('halts the rollout with `onFailure: halt`', async () => {
    await run('desired/apply', { text: text('demo/site:2', 'update: { onFailure: halt }') });
    runs(refused(), 'demo/site:1', 'demo/site:1');
    expect(await progress()).toMatchObject({
      state: 'halted',
      cause: expect.stringContaining('rollout of site from :1 to :2 stopped'),
    });
  });
});

test('reports a rollout as halted if the rollback version also fails to become ready', async () => {
  await run('desired/apply', { text: text('demo/site:2') });
  markRolledBack();
  const refused = { revision: revision('demo/site:1'), reason: '404 for /' };
  runs({ revision: 'earlier', refused }, 'demo/site:1', 'demo/site:1');
  const announced = await progress();
  expect(announced?.state).toBe('halted');
  expect(announced?.cause).toContain(`and neither did :1 on ${world.homeOf('site-0')}`);
});

test('fails with the reason when neither the new version nor any earlier one was ever ready', async () => {
  const serviceId = world.node.envView().services.get('site')!.id;
  const unhealthy = { serviceId, revision: revision('demo/site:1'), health: 'unhealthy' } as const;
  runs(unhealthy, unhealthy, unhealthy);
  await run('desired/apply', { text: text('demo/site:2') });
  const { committed } = world.node;
  world.node.committed = { ...committed!, inputs: { ...committed!.inputs, changes: [] } };
  const refused = { revision: revision('demo/site:2'), reason: '404 for /' };
  runs(
    { ...unhealthy, isDue: true },
    { ...unhealthy, isDue: true, refused },
    { ...unhealthy, isDue: true },
  );
  for (const { name } of world.node.hostList) world.node.setHostFact(name, {});
  expect(watchedServices(world.node, null)).toMatchObject([{ service: 'site', isLasting: true }]);
  const waiting = run('desired/apply', {
    text: text('demo/site:2'),
    wait: true,
    timeoutMs: 30_000,
  });
  await expect(waiting).rejects.toThrow(
    /the new version did not become ready \(404 for \/\).*there is no working version/s,
  );
});

test('shows the new version for a replaced instance that has become unhealthy', async () => {
  await run('desired/apply', { text: text('demo/site:2') });
  const unhealthy = { health: 'unhealthy', healthAnswer: '404 for /', isDue: true } as const;
  runs({ revision: revision('demo/site:2'), ...unhealthy }, 'demo/site:1', 'demo/site:1');
  expect((await progress())?.slots[0]).toMatchObject({
    state: 'missing',
    version: ':2',
    why: '404 for /',
  });
});

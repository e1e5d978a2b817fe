import { expect, test } from 'vitest';
import { instancesIn, snapshotOf } from '../../../daemon/health/live/snapshot.ts';
import type { LiveMessage } from '../../../daemon/answers/live.ts';
import { instanceRows } from '../../../daemon/health/state/host-rows.ts';
import { hostOperations } from '../../../daemon/operations/hosts/host.ts';
import { liveOperations } from '../../../daemon/operations/overview/live.ts';
import { RowCache } from '../../../daemon/health/state/row-cache.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import type { Display } from '../../../daemon/trust/displays.ts';
import { situationOf } from '../../../daemon/health/situation.ts';
import { eventually } from '../../await.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import { FakeCluster, FakeClusterNode } from './fake-cluster.ts';

function follow(
  node: FakeNode,
  params: Record<string, unknown> = {},
  taken: Promise<void> = Promise.resolve(),
  display?: Display,
) {
  const messages: LiveMessage[] = [];
  const ending = new AbortController();
  const io = {
    input: (async function* () {})(),
    send: (message: unknown) => {
      messages.push(message as LiveMessage);
      return taken;
    },
  };
  const done = runOperation(liveOperations, 'cluster/live', params, {
    node,
    io,
    signal: ending.signal,
    ...(display === undefined ? {} : { display }),
  });
  return {
    messages,
    done,
    ending,
    end: async () => {
      ending.abort();
      await done;
    },
  };
}

function siteOnTwoHosts(): FakeNode {
  const node = new FakeNode(['h1', 'h2']);
  node.setInstances('h1', [{ instance: 'site-0' }]);
  node.setInstances('h2', [{ instance: 'site-1' }]);
  return node;
}

const first = (messages: readonly LiveMessage[]) =>
  eventually(() => messages[0], { withinMs: 5_000, what: 'the first message' });

test('sends a subscriber a full snapshot, and then only changes', async () => {
  const node = siteOnTwoHosts();
  const live = follow(node);
  const whole = await first(live.messages);
  expect(whole.isWhole).toBe(true);
  expect(Object.keys(whole.set.hosts ?? {})).toHaveLength(2);
  expect(whole.set.cluster?.['cluster']).toMatchObject({ host: 'h1', hosts: 2, hostsSeen: 2 });

  node.host('h2').liveness = 'dead';
  node.changed();
  const change = await eventually(() => live.messages[1], { withinMs: 5_000 });
  expect(change.isWhole).toBe(false);
  expect(Object.values(change.set.hosts ?? {})).toEqual([
    expect.objectContaining({ name: 'h2', state: 'dead' }),
  ]);
  await live.end();
});

test('sends a display the hosts and services, but not events or instance details', async () => {
  const display = { name: 'hall', gone: new AbortController().signal };
  const live = follow(
    siteOnTwoHosts(),
    { service: 'site', topics: ['events'] },
    undefined,
    display,
  );
  const { set } = await first(live.messages);
  expect(Object.keys(set).toSorted()).toEqual(['cluster', 'hosts']);
  await live.end();
});

test('sends the web UI the addresses of other hosts, listing its own environment first', async () => {
  const node = new FakeNode(['h1', 'h2', 'h3']);
  for (const name of ['h2', 'h3']) node.setHostFact(name, {});
  node.host('h2').env = 'staging';
  const live = follow(node, { topics: ['cluster'] });
  const { set } = await first(live.messages);
  expect(set.cluster?.['cluster']?.peers).toMatchObject([
    { host: 'h3', env: 'prod' },
    { host: 'h2', env: 'staging' },
  ]);
  await live.end();
});

test('sends only the missed changes to a subscriber that reconnects with its last mark', async () => {
  const node = siteOnTwoHosts();
  const before = follow(node);
  const { mark } = await first(before.messages);
  await before.end();
  node.host('h2').liveness = 'dead';
  node.changed();

  const back = follow(node, { after: mark });
  const missed = await first(back.messages);
  expect(missed.isWhole).toBe(false);
  expect(Object.values(missed.set.hosts ?? {}).map(({ name }) => name)).toEqual(['h2']);
  await back.end();

  const outsider = follow(node, { after: 'another.12' });
  expect((await first(outsider.messages)).isWhole).toBe(true);
  await outsider.end();
});

test('closes open streams with the error when a poll fails, and accepts new streams afterward', async () => {
  const node = siteOnTwoHosts();
  const live = follow(node);
  const failed = expect(live.done).rejects.toThrow('Invalid time value');
  await first(live.messages);
  // This timestamp is beyond the range of a JavaScript Date.
  node.setInstances('h2', [{ instance: 'site-1', sinceMs: 9e15 }]);
  await failed;
  node.setInstances('h2', [{ instance: 'site-1' }]);
  const next = follow(node);
  expect((await first(next.messages)).isWhole).toBe(true);
  await next.end();
});

test('limits the number of streams, and releases an unread stream when its call is aborted', async () => {
  const node = siteOnTwoHosts();
  const never = new Promise<void>(() => {});
  const unread = Array.from({ length: 64 }, () => follow(node, { topics: ['cluster'] }, never));
  await expect(follow(node).done).rejects.toMatchObject({ code: 'BUSY' });
  for (const { ending } of unread) ending.abort();
  const next = follow(node);
  await first(next.messages);
  await next.end();
});

test('sends instances only for the selected service', async () => {
  const node = siteOnTwoHosts();
  const live = follow(node, { service: 'site', topics: ['cluster'] });
  const whole = await first(live.messages);
  expect(Object.keys(whole.set)).toEqual(['cluster', 'instances']);
  expect(Object.keys(whole.set.instances ?? {})).toEqual(['site-0/h1', 'site-1/h2']);

  node.setInstances('h2', []);
  const change = await eventually(
    () => live.messages.find(({ gone }) => (gone.instances ?? []).length > 0),
    { withinMs: 5_000 },
  );
  expect(change.gone.instances).toEqual(['site-1/h2']);
  await live.end();
});

test('sends findings and pending plan steps, but not changes in progress', async () => {
  const world = await FakeCluster.make();
  world.node.kill('h4');
  world.say('site', { health: 'starting' });
  await world.edit('apiVersion: trellis/v1\nservices: { mail: { role: web, image: x } }\n');
  const live = follow(world.node, { topics: ['findings', 'cluster'] });
  const { set } = await first(live.messages);
  const found = Object.values(set.findings ?? {}).map(({ kind, subject }) => [kind, subject]);
  expect(found).toContainEqual(['host', 'h4']);
  expect(found).toContainEqual(['plan', 'plan']);
  expect(found.map(([kind]) => kind)).not.toContain('under-way');
  expect(set.cluster?.['cluster']?.stepsWaiting).toBe(1);
  await live.end();
});

test('reuses the object of an unchanged row on the next poll, so that it is not sent again', async () => {
  const { node, leases } = await FakeCluster.make();
  const memory = new RowCache();
  const look = () =>
    snapshotOf(node, situationOf(node, node.wallMs, leases, memory), memory).services;
  const before = look();
  node.setInstances('h2', []);
  const after = look();
  const same = [...after].filter(([name, row]) => before.get(name) === row).map(([name]) => name);
  expect(same).toContain('wiki');
  expect(same).not.toContain('agent');
});

test("keeps service and instance rows consistent, even when only a host's guard is reachable", async () => {
  const world = await FakeCluster.make();
  const { node, leases } = world;
  const home = world.homeOf('db-0');
  const holder = { owner: { host: node.host(home).id, session: 's' }, remainMs: 900 };
  leases.lease(world.leaseOf('db'), { epoch: 4, holder: { ...holder, state: 'active' } });
  const states = () => {
    const seen = world.look();
    const row = snapshotOf(node, seen).services.get('db');
    const instances = [...instancesIn(seen, { service: 'db' }).values()];
    return [row?.running, instances.map(({ host, state }) => [host, state])];
  };
  expect(states()).toEqual([1, [[home, 'running']]]);
  node.kill(home);
  expect(states()).toEqual([1, [[home, 'running']]]);
  leases.leases.length = 0;
  expect(states()).toEqual([0, [[home, 'unknown']]]);
});

test('caches instance rows by the names of the services that guards keep running, not by their count', () => {
  const node = new FakeClusterNode(['h1', 'h2']);
  node.setInstances('h1', [{ instance: 'site-0' }]);
  node.setInstances('h2', [{ instance: 'site-1' }]);
  node.host('h2').liveness = 'dead';
  const memory = new RowCache();
  const seen = (service: string) => {
    const guarded = new Map([[service, { host: node.host('h2').id, epoch: 4 }]]);
    return instanceRows(node, { guarded, memory }).map(({ instance }) => instance);
  };
  expect(seen('site')).toEqual(['site-0', 'site-1']);
  expect(seen('mail')).toEqual(['site-0']);
});

test('shows the instances left on a drained host and when the drain ends', async () => {
  const node = siteOnTwoHosts();
  const drained = (): readonly unknown[] =>
    [...snapshotOf(node, situationOf(node, Date.now())).hosts.values()].map(({ drain }) => drain);
  expect(drained()).toEqual([undefined, undefined]);
  node.setHostFact('h2', { bootId: 'boot-1' });
  const given = { host: 'h2', untilBoot: true };
  await runOperation(hostOperations({} as HostTools), 'host/drain', given, { node });
  node.host('h2').isDrained = true;
  expect(drained()).toEqual([
    undefined,
    {
      since: expect.any(String) as string,
      endsWithBoot: true,
      left: [
        {
          instance: 'site-1',
          stays: false,
          code: 'draining',
          reason: 'is draining its connections',
        },
      ],
    },
  ]);
});

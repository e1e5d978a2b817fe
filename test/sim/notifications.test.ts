/** Runs the senders on simulated nodes, through crashes, partitions and failing receivers. */
import { expect, onTestFinished, test } from 'vitest';
import { encode } from '../../crdt/codec.ts';
import { hash32 } from '../../crdt/hash32.ts';
import { defaultConfig } from '../../daemon/base/config.ts';
import { findingsIn } from '../../daemon/health/findings/findings.ts';
import { situationOf } from '../../daemon/health/situation.ts';
import type { Finding } from '../../daemon/answers/finding.ts';
import { silentLog } from '../../daemon/base/logger.ts';
import type { ChannelRow } from '../../plugins/notifications/answers.ts';
import type { Failure, Message } from '../../plugins/notifications/delivery/message.ts';
import { Sender } from '../../plugins/notifications/sender.ts';
import { PageWorld } from '../page/world.ts';
import { testSize } from '../run/test-size.ts';
import { Timers } from '../../plugins/timers.ts';

function finding(id: string, more: Partial<Finding> = {}): Finding {
  return {
    id,
    kind: 'alert',
    severity: 'warn',
    rank: 7,
    subject: id,
    objects: [],
    text: 'is broken',
    todo: '',
    since: null,
    acknowledged: null,
    ...more,
  };
}

/** Three senders. `order` has their indexes, first sender first. */
async function setUp(channels: Record<string, object> = { phone: {} }) {
  const world = await PageWorld.make('shop', {
    hostCount: 3,
    roles: ['web'],
    startWallMs: Date.UTC(2026, 0, 1),
  });
  onTestFinished(() => world.stop());
  for (const [name, more] of Object.entries(channels))
    await world.call('channel/add', {
      name,
      type: 'ntfy',
      secretUrl: 'https://ntfy.test/x',
      noTest: true,
      ...more,
    });
  // The alarm events of the simulator's setup last for a minute.
  world.setWall(world.clock.wallMs() + 60_000);
  const timers: Timers[] = [];
  const names = (await world.call<ChannelRow[]>('channel/ls'))[0]!.senders;
  const rig = {
    world,
    names,
    order: names.map((one) => world.indexOf(one)) as [number, number, number],
    sent: [] as Message[],
    disks: [] as string[],
    /** Findings in addition to those of the simulated cluster. */
    extra: (_index: number): Finding[] => [],
    fail: (_message: Message, _index: number): Failure | null => null,
    start(index: number) {
      if (!world.sim.isUp(index)) world.sim.start(index);
      const { node, leaseApi } = world.host(index);
      const clock = { ...world.clock, monotonicMs: () => world.sim.nowMs };
      timers[index] = new Timers(clock);
      const sender = new Sender({
        timers: timers[index],
        node,
        clock,
        log: { ...silentLog, error: (...all) => expect.fail(JSON.stringify(all)) },
        findings: () => [
          ...findingsIn(situationOf(node, clock.wallMs(), leaseApi)),
          ...rig.extra(index),
        ],
        deliver: async (_, message) => {
          const failure = rig.fail(message, index);
          if (failure === null) rig.sent.push(message);
          return failure;
        },
        save: (fact) => (rig.disks[index] = JSON.stringify(fact)),
      });
      sender.start(JSON.parse(rig.disks[index] ?? '{"channels":{}}'));
    },
    crash(index: number) {
      timers[index]!.stop();
      world.sim.crash(index, 'power');
    },
    /** Lets time pass, and returns the messages of that time. */
    async pass(seconds: number) {
      const from = rig.sent.length;
      for (let second = 0; second < seconds; second++) {
        world.pass(1_000);
        await new Promise(setImmediate);
      }
      return rig.sent
        .slice(from)
        .map(({ items }) => items.map(({ reason, id }) => `${reason} ${id}`).join(', '));
    },
  };
  for (const index of rig.order) rig.start(index);
  expect((await rig.pass(10)).join('')).toBe('');
  return rig;
}

test('a dead host with fifty services is one message, and its return another', async () => {
  const { world, order, names, ...rig } = await setUp();
  const services = Array.from(
    { length: 50 },
    (_, i) => `  s${i}: { role: web, image: 'site:1', count: { perHost: { min: 1, max: 1 } } }\n`,
  );
  await world.call('desired/apply', {
    text: `apiVersion: trellis/v1\nroles: { web: {} }\nservices:\n${services.join('')}`,
    source: 'a.yaml',
    noPush: true,
  });
  expect(await rig.pass(60)).toEqual([]);
  rig.crash(order[0]);
  expect(await rig.pass(45)).toEqual([`new daemon-down:${names[0]}`]);
  expect(await rig.pass(200)).toEqual([]);
  rig.start(order[0]);
  expect(await rig.pass(110)).toEqual([]);
  expect(await rig.pass(120)).toEqual([`resolved daemon-down:${names[0]}`]);
});

test('an outage of ten seconds sends nothing, and neither does a drained host', async () => {
  const { world, ...rig } = await setUp();
  world.sim.isolate(1);
  await rig.pass(10);
  world.sim.heal();
  await rig.pass(180);
  await world.call('host/drain', { host: 'h3' });
  rig.crash(2);
  await rig.pass(100);
  expect(rig.sent).toEqual([]);
});

test('each side of a partition reports once, and one message resolves both', async () => {
  const rig = await setUp();
  const { world, order } = rig;
  world.sim.isolate(order[0]);
  await rig.pass(13);
  // A real guard reports the lost quorum by now, but a simulated one only when its connections time out.
  rig.extra = (index) =>
    index === order[0] ? [finding('no-quorum:prod', { rank: 1, severity: 'bad' })] : [];
  await rig.pass(25);
  rig.extra = () => [];
  await rig.pass(160);
  expect(rig.sent.map(({ reached }) => reached.length).toSorted((a, b) => a - b)).toEqual([1, 2]);
  const reported = rig.sent.flatMap(({ items }) => items.map(({ id }) => `resolved ${id}`));
  world.sim.heal();
  expect((await rig.pass(300)).map((one) => one.split(', ').toSorted())).toEqual([
    reported.toSorted(),
  ]);
});

test('a sender that was cut off from the receiver too sends nothing afterwards', async () => {
  const rig = await setUp();
  rig.fail = (_, index) => (index === rig.order[0] ? { reason: 'no route' } : null);
  rig.world.sim.isolate(rig.order[0]);
  expect(await rig.pass(200)).toHaveLength(1);
  rig.world.sim.heal();
  rig.fail = () => null;
  expect(await rig.pass(400)).toEqual([`resolved daemon-down:${rig.names[0]}`]);
});

test('a finding is sent again when it worsens or is due to repeat, and escalates unless acknowledged', async () => {
  const rig = await setUp({
    phone: { repeatMs: 600_000 },
    boss: { severity: 'bad', afterMs: 300_000 },
  });
  rig.extra = () => [finding('a'), finding('b')];
  expect(await rig.pass(60)).toEqual(['new a, new b']);
  const bad = { rank: 2, severity: 'bad' } as const;
  rig.extra = () => [
    finding('a', bad),
    finding('b', { ...bad, acknowledged: { at: '', operator: 'anna' } }),
  ];
  expect(await rig.pass(700)).toEqual(['worse a', 'new a', 'repeat a']);
  expect(rig.sent.map(({ channel }) => channel)).toEqual(['phone', 'phone', 'boss', 'phone']);
});

test('a finding is not resolved while one sender sees it, or while its host is silent', async () => {
  const rig = await setUp();
  const disk = finding('disk', { objects: [{ kind: 'host', name: rig.names[2]! }] });
  rig.extra = (index) => (index === rig.order[2] ? [disk] : []);
  expect(await rig.pass(300)).toEqual(['new disk']);
  rig.crash(rig.order[2]);
  expect(await rig.pass(300)).toEqual([`new daemon-down:${rig.names[2]}`]);
});

test('a failing receiver is reported to other channels, is left alone for Retry-After, and hears what it missed', async () => {
  const rig = await setUp({ phone: {}, chat: {} });
  let attempts = 0;
  rig.fail = ({ channel }) =>
    channel === 'phone' && ++attempts <= 3 ? { reason: '429', retryAfterMs: 300_000 } : null;
  rig.extra = () => [finding('a')];
  expect(await rig.pass(150)).toEqual(['new a', 'new channel-failing:phone']);
  rig.extra = () => [];
  expect(await rig.pass(150)).toEqual(['resolved a']);
  expect(attempts).toBe(3);
  expect(await rig.pass(250)).toEqual(['missed a', 'resolved channel-failing:phone']);
});

test('after twelve messages in an hour, one announces the limit, and the rest arrives as a summary', async () => {
  const rig = await setUp();
  for (let length = 1; length <= 15; length++) {
    rig.extra = () => Array.from({ length }, (_, i) => finding(`f${i}`));
    await rig.pass(40);
  }
  expect(rig.sent.map(({ isAtLimit }) => isAtLimit)).toEqual([...Array(12).fill(false), true]);
  rig.world.setWall(rig.world.clock.wallMs() + 3_100_000);
  expect(await rig.pass(60)).toEqual(['new f13, new f14']);
});

test('a thousand findings are one message in each of twenty channels, and the ledger fits a fact', async () => {
  const rig = await setUp(Object.fromEntries(Array.from({ length: 20 }, (_, i) => [`c${i}`, {}])));
  const all = Array.from({ length: 1_000 }, (_, i) =>
    finding(`service-down:${'x'.repeat(60)}${i}`, { text: 'é'.repeat(500) }),
  );
  rig.extra = () => all;
  expect(await rig.pass(80)).toHaveLength(20);
  expect(rig.sent[0]!.items.at(-1)!.text).toContain('985 more problems');
  expect(encode(JSON.parse(rig.disks[0]!)).length).toBeLessThan(defaultConfig.factBytesMax);
});

test('a heartbeat is sent every minute, also after the first sender dies', async () => {
  const rig = await setUp({ beat: { type: 'heartbeat' } });
  expect(await rig.pass(180)).toHaveLength(3);
  rig.crash(rig.order[0]);
  expect(await rig.pass(180)).toHaveLength(3);
});

const seeds = Array.from({ length: testSize({ quick: 2, full: 6 }) }, (_, seed) => seed);

test.each(seeds)(
  'with random faults (seed %i), a finding is delivered and resolved, and only a partition duplicates it',
  async (seed) => {
    const rig = await setUp();
    const hasPartitions = seed % 2 === 1;
    for (let round = 0; round < 10; round++) {
      rig.extra = () => (round < 5 ? [finding('a')] : []);
      const index = hash32(`${seed} host ${round}`) % 3;
      if (hasPartitions) rig.world.sim.isolate(index);
      else rig.crash(index);
      await rig.pass(1 + (hash32(`${seed} time ${round}`) % 50));
      if (hasPartitions) rig.world.sim.heal();
      else rig.start(index);
      await rig.pass(35);
      // Stay clear of the hourly limit.
      rig.world.setWall(rig.world.clock.wallMs() + 900_000);
    }
    await rig.pass(200);
    const reasons = rig.sent
      .flatMap(({ items }) => items.flatMap(({ id, reason }) => (id === 'a' ? reason : [])))
      .join();
    expect(reasons).toMatch(hasPartitions ? /^new(,new)?(,resolved){1,2}$/ : /^new,resolved$/);
  },
);

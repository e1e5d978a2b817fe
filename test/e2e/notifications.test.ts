/** Sends notifications from real daemons, through a power cut of the first sender. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ChannelRow } from '../../plugins/notifications/answers.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { counterImage, counterService } from '../testbed/counter.ts';
import { makeImage } from '../testbed/image.ts';
import { startReceivers } from '../testbed/receiver-host.ts';
import { receiverPaths } from '../testbed/receivers.mjs';

const options = { timeout: 400_000 };
const types = ['ntfy', 'slack', 'discord', 'telegram', 'webhook'];
let cluster: TestCluster;
let outside: Awaited<ReturnType<typeof startReceivers>>;
let victim: number;

const add = (type: string, path: string) =>
  cluster.bed
    .host(0)
    .exec(
      `printf '%s\\r\\n' '${outside.base}${path}' | trellis channel add ${type} --type ${type}`,
      { timeoutMs: 120_000 },
    );
const texts = (type: string) => outside.received(type).map(({ text }) => text);

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, roles: [['data'], ['data'], ['data']] });
  await cluster.waitVoters(3);
  outside = await startReceivers(cluster.bed);
  await counterImage(cluster.bed.host(0));
  await makeImage(cluster.bed.host(0), 'idle:1');
  await cluster.mustApply(
    0,
    `apiVersion: trellis/v1
services:
  moving: { role: data, image: 'idle:1', count: { perRole: { min: 3, max: 3 } } }
  agent: { role: data, image: 'idle:1', count: { perHost: { min: 1, max: 1 } } }${counterService({ isStored: false })}\n`,
  );
  await cluster.waitAsDesired(0);
}, 400_000);

afterAll(() => cluster?.destroy());

test('adding a channel sends a test, and its URL is never shown', options, async () => {
  expect(await add('slack', '/wrong/TOKEN')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('400 Bad Request'),
  });
  for (const [type, path] of Object.entries(receiverPaths))
    expect(await add(type, path)).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('delivered a test message'),
    });
  for (const type of types)
    expect(texts(type)).toEqual([expect.stringContaining(`channel ${type} works`)]);
  const shown = await cluster.bed
    .host(0)
    .mustExec('for c in "channel ls" audit history export events; do trellis $c --json; done');
  expect(shown + cluster.log(0)).not.toContain('TOKEN');
});

test(
  'a power cut of the first sender, which holds a lease, is one message in each channel',
  options,
  async () => {
    const name = (await cluster.json<ChannelRow[]>(0, ['channel', 'ls']))[0]!.senders[0]!;
    victim = cluster.bed.hosts.findIndex((one) => one.name === name);
    if ((await cluster.holders('service counter'))[0]?.index !== victim)
      await cluster.json(0, ['lease', 'switch', 'service counter', '--to', name, '--yes']);
    await cluster.waitAsDesired(0);
    await cluster.bed.host(victim).powerCut();
    const beats = texts('heartbeat').length;
    await eventually(
      () => types.every((type) => texts(type).length > 1) && texts('heartbeat').length > beats,
      { withinMs: 120_000 },
    );
    for (const type of types)
      expect(texts(type).slice(1)).toEqual([expect.stringContaining(`${name} is unreachable`)]);
  },
);

test('its return is reported once as an unclean boot, and once as resolved', options, async () => {
  await cluster.powerOn(victim);
  const resolved = `Resolved: h${victim + 1} is unreachable`;
  await eventually(() => texts('ntfy').join().includes(resolved), { withinMs: 300_000 });
  expect(texts('ntfy').slice(2)).toEqual([
    expect.stringContaining('without a clean shutdown'),
    expect.stringContaining(resolved),
  ]);
});

test('an outage that ends as soon as the lease has moved sends nothing', options, async () => {
  const before = texts('ntfy');
  const { index } = (await cluster.holders('service counter'))[0]!;
  await cluster.bed.switch.cut(index);
  await eventually(
    async () => (await cluster.holders('service counter')).some((one) => one.index !== index),
    { withinMs: 30_000 },
  );
  await cluster.bed.switch.heal(index);
  // Two heartbeats are a minute apart, which is twice the delay of a notification.
  const beats = texts('heartbeat').length;
  await eventually(() => texts('heartbeat').length >= beats + 2, { withinMs: 200_000 });
  expect(texts('ntfy')).toEqual(before);
});

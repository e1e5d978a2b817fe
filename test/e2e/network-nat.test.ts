/** One public host and two behind separate NAT routers, which have the same private address. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { DoctorAnswer } from '../../daemon/answers/doctor.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { counterImage, counterService, counterStorage, Tenures } from '../testbed/counter.ts';
import {
  capture,
  fetchFrom,
  inRouter,
  inService,
  marker,
  natRules,
  putBehindNat,
  quietImage,
  quietService,
  soon,
  waitForPaths,
} from '../testbed/private-network.ts';
import { Testbed } from '../testbed/testbed.ts';

const home = '192.168.1.10';
const names = ['one', 'two', 'three'];
const relayed = { 'h1 h2': 'direct', 'h1 h3': 'direct', 'h2 h3': 'via h1' };
const desired = `apiVersion: trellis/v1
roles: { one: {}, two: {}, three: {}, data: {} }
services:${quietService('one', 'one')}${quietService('two', 'two')}${quietService('three', 'three', 'ports: [{ name: http, container: 80 }]')}
`;

let cluster: TestCluster;
const host = (index: number) => cluster.bed.host(index);

async function allReachEachOther(indexes = [0, 1, 2]) {
  for (const from of indexes)
    for (const to of indexes.filter((one) => one !== from))
      expect(await fetchFrom(host(from), names[from]!, `${names[to]}:8000`)).toBe(`h${to + 1}`);
  return true;
}

beforeAll(async () => {
  cluster = new TestCluster(await Testbed.create({ hosts: 3 }));
  for (const index of [1, 2]) await putBehindNat(cluster.bed, index, 'symmetric', home);
  await cluster.found(['one']);
  for (const index of [1, 2]) await cluster.join(index, [names[index]!, 'data']);
  await Promise.all([quietImage(host(0)), counterImage(host(0))]);
}, 300_000);

afterAll(() => cluster?.destroy());

describe('hosts behind NAT', { timeout: 300_000 }, () => {
  it('join with outgoing connections only, and vote before anything is deployed', async () => {
    await waitForPaths(cluster, relayed);
    await cluster.waitReady(3);
    await cluster.waitVoters(3);
  });

  it('serve on declared and undeclared ports, and a capture shows no plain text', async () => {
    await cluster.mustApply(0, `${desired}sites: { ':8080': { service: three, lb: one } }`);
    await eventually(allReachEachOther, soon);
    const packets = await capture(host(0), async () => {
      await allReachEachOther();
      expect(await fetchFrom(host(1), 'two', 'three:80')).toBe('h3');
      expect(await host(0).mustExec('curl -fsS 127.0.0.1:8080')).toContain('h3');
    });
    expect(packets).toContain('.7442: UDP');
    expect(packets).not.toMatch(new RegExp(`${marker}|GET /`));
    expect(await host(1).mustExec(`${inService('two')} wget -qO- three:8000/large | wc -c`)).toBe(
      '5000000\n',
    );
  });

  it('pass doctor, which shows each path', async () => {
    const { checks } = await cluster.json<DoctorAnswer>(0, ['doctor', '--host', 'h2']);
    expect(Object.fromEntries(checks.map(({ name, detail }) => [name, detail]))).toMatchObject({
      'tunnel to h1': 'direct; packets of 1420 bytes arrive',
      'tunnel to h3': 'relayed through h1; packets of 1420 bytes arrive',
      'address from container': expect.stringContaining(`reaches ${home}`),
    });
  });

  it('keep serving with all daemons dead, and after booting without them', async () => {
    await Promise.all([0, 1, 2].map((index) => cluster.signalDaemon(index, 'KILL')));
    await allReachEachOther();
    for (const index of [0, 2]) {
      await host(index).powerCut();
      await host(index).boot();
      await host(index).mustExec('sh /var/lib/trellis/plugins/names/restore.sh');
      await host(index).startEngine();
    }
    await eventually(allReachEachOther, soon);
    await Promise.all([0, 1, 2].map((index) => cluster.startDaemon(index)));
    await cluster.login(0);
    await cluster.waitReady(3);
    await waitForPaths(cluster, relayed);
  });

  it('reconnect after a router gets another address', async () => {
    await host(1).mustExec(
      `${inRouter} sh -ec 'ip address flush eth0; ip address add 10.44.0.102/24 dev eth0; conntrack -F'`,
    );
    await eventually(allReachEachOther, soon);
    await cluster.waitReady(3);
  });

  it('replicate storage across the relay, and fail over with it', async () => {
    await cluster.mustApply(
      0,
      `${desired}${counterService({ isStored: true })}\nstorage:${counterStorage}`,
      ['--wait', '--yes'],
    );
    const tenures = new Tenures(cluster.bed.hosts);
    await eventually(() => tenures.look().some(({ to }) => to > 30), soon);
    await eventually(async () => {
      const [row] = await cluster.ask<StorageRow[]>(0, 'storage/ls');
      const isReady = row?.hosts.some(({ state, isInSync }) => state === 'replica' && isInSync);
      expect(isReady, JSON.stringify(row?.hosts)).toBe(true);
      return true;
    }, soon);
    const { index, epoch } = (await cluster.holders('storage numbers'))[0]!;
    await host(index).powerCut();
    const next = await eventually(() => tenures.look().find((one) => one.epoch > epoch), soon);
    expect(next.from).toBeGreaterThan(1);
    tenures.expectNoOverlap();
    await cluster.powerOn(index);
    await waitForPaths(cluster, relayed);
  });

  it('find a cloud host that knows only its private address, and change relays when one fails', async () => {
    await cluster.bed.grow({ engine: false });
    await putBehindNat(cluster.bed, 3, 'cloud', '172.31.5.10');
    await cluster.join(3);
    await waitForPaths(cluster, { 'h1 h4': 'direct', 'h2 h4': 'direct', 'h3 h4': 'direct' });
    await cluster.waitReady(4);
    for (const [lost, other] of [
      [0, 3],
      [3, 0],
    ] as const) {
      await cluster.bed.switch.cut(lost);
      await waitForPaths(cluster, { 'h2 h3': `via h${other + 1}` }, other);
      await eventually(() => allReachEachOther([1, 2]), soon);
      await cluster.bed.switch.heal(lost);
      await cluster.waitReady(4);
    }
  });

  it('connect directly if the routers keep source ports', async () => {
    for (const index of [1, 2]) await host(index).mustExec(natRules('cone', home));
    await waitForPaths(cluster, { 'h2 h3': 'direct' });
    await eventually(allReachEachOther, soon);
  });

  it('can join through the public address of a cloud host', async () => {
    await cluster.bed.switch.cut(0);
    await cluster.login(3);
    await cluster.json(3, ['host', 'set', 'h4', 'public-address=10.44.0.4']);
    await cluster.bed.grow({ engine: false });
    await putBehindNat(cluster.bed, 4, 'symmetric', '192.168.7.10');
    await cluster.join(4, [], 3);
    const { pairs } = await waitForPaths(cluster, { 'h4 h5': 'direct', 'h2 h5': 'via h4' }, 4);
    expect(pairs).toHaveLength(10);
  });
});

/**
 * Runs many hosts with their daemons and guards through joins, edits, a rollout and a partition, and prints their idle
 * usage. Only three hosts have a container engine. The tests share the cluster and run in order.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually, measureFor } from '../await.ts';
import { processUsage } from '../bench/daemons.ts';
import { testSize } from '../run/test-size.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { webImage } from '../testbed/image.ts';
import { Testbed } from '../testbed/testbed.ts';
import { macAddress } from '../../bootstrap/local-cluster/lan-switch.ts';

const count = testSize({ quick: 20, full: 20, soak: 50 });
/** On two cores, each of 50 hosts gets a twenty-fifth of a core. */
const timeoutFactor = count > 20 ? 10 : 1;
const all = Array.from({ length: count }, (_, index) => index);
const servers = [0, 1, 2];
const patiently = { withinMs: 240_000, everyMs: 1_000 };
let cluster: TestCluster;

beforeAll(async () => {
  const bed = await Testbed.create({ hosts: count, engines: false });
  cluster = new TestCluster(bed, { TRELLIS_TIMEOUT_FACTOR: `${timeoutFactor}` });
  // All hosts share this kernel's limit of 1,024 ARP entries, which permanent ones do not count against.
  const input = bed.hosts
    .map(({ ip, index }) => `neigh replace ${ip} lladdr ${macAddress(index)} dev eth0\n`)
    .join('');
  for (const host of bed.hosts) await host.mustExec('ip -batch -', { input });
  for (const index of servers) await cluster.bed.host(index).startEngine();
  await cluster.found(['web']);
  await cluster.ask(0, 'env/set', { key: 'network.encrypt', value: ['off'] });
});

afterAll(() => cluster?.destroy());

async function onEvery(
  indexes: readonly number[],
  what: string,
  check: (index: number) => Promise<boolean>,
) {
  for (const index of indexes)
    await eventually(() => check(index), { ...patiently, what: `h${index + 1} ${what}` });
}

const untilReady = (group: readonly number[]) =>
  onEvery(
    group,
    `sees ${group.length} hosts`,
    async (index) =>
      (await cluster.hosts(index)).filter(({ state }) => state === 'ready').length === group.length,
  );

const untilRole = (role: string) =>
  onEvery(all, `has the role ${role}`, async (index) =>
    (await cluster.ask<{ name: string }[]>(index, 'role/ls')).some(({ name }) => name === role),
  );

const runningOn = async (index: number) =>
  (await cluster.ps(index, 'site'))
    .flatMap(({ state, host }) => (state === 'running' ? host : []))
    .toSorted()
    .join();

describe(`${count} hosts`, { timeout: count * 30_000 }, () => {
  it('join and discover each other', async () => {
    for (let first = 1; first < count; first += 3)
      await Promise.all(all.slice(first, first + 3).map((index) => cluster.startDaemon(index)));
    for (const index of all.slice(1))
      await cluster.admit(index, servers.includes(index) ? ['web'] : []);
    await untilReady(all);
  });

  it('all receive an edit', async () => {
    await cluster.json(0, ['role', 'create', 'first']);
    await untilRole('first');
  });

  it('roll out a new version', async () => {
    for (const version of ['1', '2']) {
      await webImage(cluster.bed.host(0), `demo/site:${version}`, version);
      cluster.bed.host(0).writeFile(
        '/run/site.yaml',
        `apiVersion: trellis/v1
roles: { web: {} }
services: { site: { role: web, image: 'demo/site:${version}', count: 3 } }`,
      );
      const wait = ['--wait', '--timeout', `${2 * timeoutFactor}m`];
      await cluster.json(0, ['apply', '-f', '/run/site.yaml', ...wait], timeoutFactor * 150_000);
    }
    await onEvery(
      servers,
      'runs only version 2',
      async (index) =>
        (await cluster.bed
          .host(index)
          .mustExec('docker exec $(docker ps -q) cat /www/index.html')) === '2\n',
    );
    await onEvery(
      all,
      'sees the instances',
      async (index) => (await runningOn(index)) === 'h1,h2,h3',
    );
  });

  it('report the new containers, but not the forwarding rules of every host', async () => {
    const { stdout } = await cluster.trellis(0, ['events', '--max', '1000']);
    expect(stdout).toContain('docker.changed');
    expect(stdout).not.toContain('names.changed');
  });

  it('stay ready while idle', async () => {
    const host = cluster.bed.host(count - 1);
    const pid = Number(await host.mustExec("pgrep -nf '[d]aemon(/main.ts|.mjs) daemon'"));
    const read = async () => ({
      ...(await processUsage(host, pid)),
      ...(await cluster.bed.switch.traffic(host.index)),
    });
    const [before, seconds] = [await read(), 30];
    await measureFor(seconds * 1_000);
    const after = await read();
    console.table({
      'anonymous memory of a daemon (MB)': Math.round(after.anonymousMegabytes),
      'its CPU time (ms/s)': Math.round((after.cpuMs - before.cpuMs) / seconds),
      'sent by its host (B/s)': Math.round((after.sentBytes - before.sentBytes) / seconds),
    });
    expect((await cluster.hosts(host.index)).filter(({ state }) => state !== 'ready')).toEqual([]);
  });

  it('fail over in a partition, and merge the edits of both sides', async () => {
    const minority = [2, ...all.slice(-4)];
    const majority = all.filter((index) => !minority.includes(index));
    await cluster.login(2);
    await cluster.bed.switch.partition([minority, majority]);
    await untilReady(majority);
    await cluster.json(0, ['role', 'create', 'left']);
    await cluster.json(2, ['role', 'create', 'right']);
    await eventually(
      async () => (await cluster.containers(0)).length + (await cluster.containers(1)).length === 3,
      patiently,
    );
    await cluster.bed.switch.healAll();
    await untilReady(all);
    for (const role of ['left', 'right']) await untilRole(role);
    await onEvery(
      all,
      'sees each instance once',
      async (index) => (await runningOn(index)) === 'h1,h2,h3',
    );
  });
});

/**
 * Cuts the power of a host. Its services fail over: the regular ones, and the exclusive one with its storage, which
 * never runs twice. The host then boots without reaching any peer, runs from its own disk, and rejoins the cluster.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ServiceDetails } from '../../../daemon/answers/service.ts';
import type { StorageRow } from '../../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../../await.ts';
import type { TestCluster } from '../../testbed/cluster.ts';
import { areReplicasCurrent } from '../../testbed/replicas.ts';
import { counterImage, counterService, counterStorage, Tenures } from '../../testbed/counter.ts';
import { requestLoop } from '../../testbed/request-loop.ts';
import { applyAndWait, sharedCluster } from '../../testbed/shared-cluster.ts';

const objects = `
services:
  site:
    role: web
    image: demo/site:1
    count: { perRole: { min: 3, max: 3 } }
    ports: [ { name: http, container: 80 } ]
    stopGrace: 1s
  page:
    role: web
    image: demo/site:1
    count: { perHost: { min: 1, max: 1 } }
    ports: [ { name: http, container: 80, host: 8080 } ]
    stopGrace: 1s${counterService({ isStored: true })}
storage:${counterStorage}
`;

const timings: Record<string, number> = {};
let cluster: TestCluster;
let tenures: Tenures;
/** Index of the host whose power is cut. */
let victim: number;
let observer: number;

const urlOf = async (service: string): Promise<string> => {
  const { address, ports } = await cluster.json<ServiceDetails>(observer, [
    'service',
    'show',
    service,
  ]);
  return `http://${address}:${ports[0]?.number}/`;
};
const runningOn = async (service: string): Promise<string[]> =>
  (await cluster.ps(observer, service))
    .filter(({ state }) => state === 'running')
    .map(({ host }) => host)
    .toSorted();

beforeAll(async () => {
  cluster = await sharedCluster();
  tenures = new Tenures(cluster.bed.hosts);
  await counterImage(cluster.bed.host(0));
  await applyAndWait(cluster, 0, objects);
  await cluster.waitVoters(3);
  const held = async () => (await cluster.holders('storage numbers'))[0];
  victim = (await eventually(held, { withinMs: 30_000, everyMs: 100, what: 'a lease holder' }))
    .index;
  observer = (victim + 1) % 3;
});
afterAll(() => console.log('a host dies, ms:', timings));

it('the services of a dead host fail over, and the exclusive one continues from its replicated files and never runs twice', async () => {
  const counted = tenures.look().at(-1)?.to ?? 0;
  const countedMs = performance.now();
  /** Wait until both replicas are reported to contain everything written so far. */
  const haveIt = async (): Promise<boolean> => {
    const askedMs = performance.now();
    const [row] = await cluster.ask<StorageRow[]>(observer, 'storage/ls');
    if (areReplicasCurrent(row, { count: 2, writtenMs: countedMs, askedMs })) return true;
    throw new Error(JSON.stringify(row));
  };
  await eventually(haveIt, { withinMs: 60_000, everyMs: 200, what: 'two up-to-date replicas' });

  const loop = await requestLoop(cluster.bed.host(observer), { url: await urlOf('site') });
  const cutMs = performance.now();
  await cluster.bed.host(victim).powerCut();
  const before = tenures.look().at(-1);
  const next = await eventually(
    () => tenures.look().find(({ epoch }) => epoch > (before?.epoch ?? 0)),
    {
      withinMs: 30_000,
      everyMs: 50,
      what: 'the counter runs on another host',
    },
  );
  timings['exclusive service'] = Math.round(performance.now() - cutMs);
  expect(next.host).not.toBe(before?.host);
  expect(next.from).toBeGreaterThan(counted);
  tenures.expectNoOverlap();

  const dead = cluster.bed.host(victim).name;
  await eventually(
    async () => {
      const hosts = await runningOn('site');
      return hosts.length === 3 && !hosts.includes(dead);
    },
    { withinMs: 60_000, everyMs: 200, what: 'three instances run again' },
  );
  timings['regular service'] = Math.round(performance.now() - cutMs);
  const answered = loop.peek().ok;
  await eventually(() => loop.peek().ok > answered + 20, { withinMs: 20_000 });
  await loop.stop();
});

it('a host that reboots while disconnected runs from its own disk, without its daemon or peers', async () => {
  const host = cluster.bed.host(victim);
  const url = await urlOf('page');
  await cluster.bed.switch.cut(victim);
  await host.boot();
  // On an installed host, a systemd unit runs this script at boot.
  await host.mustExec('/var/lib/trellis/plugins/names/restore.sh');
  await host.startEngine();
  for (const to of [url, `http://${host.ip}:8080/`])
    await eventually(
      async () => (await host.exec(['curl', '-fsS', '-m', '3', to])).stdout === 'site\n',
      {
        withinMs: 20_000,
        everyMs: 100,
        what: to,
      },
    );
  // The exclusive service must not run, because no voter has granted this host the lease.
  expect((await cluster.containers(victim)).filter((name) => name.includes('-counter-'))).toEqual(
    [],
  );
});

it('the host rejoins the cluster, and everything reaches the desired state', async () => {
  await cluster.startDaemon(victim);
  await cluster.login(victim);
  await cluster.bed.switch.heal(victim);
  await cluster.waitReady(3);
  await eventually(
    async () => {
      expect(await runningOn('site')).toEqual(['h1', 'h2', 'h3']);
      return true;
    },
    { withinMs: 60_000, everyMs: 100, what: 'one on each host' },
  );
  await cluster.waitAsDesired(observer);
  tenures.expectNoOverlap();
});

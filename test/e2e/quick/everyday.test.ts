/**
 * Tests everyday tasks from any host. An image from one host runs on all of them, and its service is reached by name,
 * inspected, scaled, restarted and moved.
 */
import { beforeAll, expect, it } from 'vitest';
import type { InstanceRow, ServiceDetails } from '../../../daemon/answers/service.ts';
import { eventually } from '../../await.ts';
import type { TestCluster } from '../../testbed/cluster.ts';
import { webImage } from '../../testbed/image.ts';
import { applyAndWait, sharedCluster } from '../../testbed/shared-cluster.ts';

const everywhere = [0, 1, 2];
const objects = `
services:
  shop:
    role: web
    image: demo/shop:1
    count: { perRole: { min: 2, max: 3 } }
    relocatable: yes
    ports: [ { name: http, container: 80 } ]
    health: { http: { port: http, path: / }, interval: 1s, timeout: 1s, retries: 2, startPeriod: 5s }
    stopGrace: 1s
`;

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await sharedCluster();
  await webImage(cluster.bed.host(1), 'demo/shop:1', 'shop');
  await applyAndWait(cluster, 1, objects);
});

const running = async (from = 0): Promise<InstanceRow[]> =>
  (await cluster.ps(from, 'shop')).filter(({ state }) => state === 'running');
/** The host that ran the command has waited for the result, but other hosts may lag slightly. */
const runs = (count: number): Promise<boolean> =>
  eventually(async () => (await running()).length === count, {
    withinMs: 20_000,
    everyMs: 100,
    what: `${count} run`,
  });
const idsOn = (index: number): Promise<string> =>
  cluster.bed.host(index).mustExec('docker ps -q --no-trunc | sort');

it('an image from one host runs on the others, and its service has the same name everywhere', async () => {
  await runs(2);
  const { address, ports } = await cluster.json<ServiceDetails>(0, ['service', 'show', 'shop']);
  const ask = ['curl', '-fsS', '--max-time', '5', `http://${address}:${ports[0]?.number}/`];
  for (const index of everywhere)
    await eventually(async () => (await cluster.bed.host(index).mustExec(ask)) === 'shop\n', {
      withinMs: 20_000,
      everyMs: 100,
      what: `h${index + 1} reaches it`,
    });
});

it('a second apply changes nothing, and a killed container is restarted', async () => {
  const [one] = await running();
  const index = everywhere.find((at) => `h${at + 1}` === one?.host) ?? 0;
  const host = cluster.bed.host(index);
  await host.mustExec(
    'docker run -d --name trellis-lookalike $(docker images -q | head -1) sleep 1000',
  );
  const before = await Promise.all(everywhere.map(idsOn));
  await applyAndWait(cluster, 2, objects);
  expect(await Promise.all(everywhere.map(idsOn))).toEqual(before);
  const started = `docker inspect -f '{{.State.Running}} {{.State.StartedAt}}' ${one?.containerId}`;
  const then = await host.mustExec(started);
  await host.mustExec(`docker kill ${one?.containerId}`);
  await eventually(
    async () => {
      const now = await host.mustExec(started);
      return now.startsWith('true') && now !== then;
    },
    { withinMs: 30_000, everyMs: 100, what: 'it runs again' },
  );
  // This container is named like a Trellis container but is not managed by Trellis, so it must still exist.
  expect(await host.mustExec('docker rm -f trellis-lookalike')).toContain('trellis-lookalike');
});

it('logs and exec with stdin work for an instance on any host from any other host', async () => {
  const [one] = await running();
  const from = everywhere.find((at) => `h${at + 1}` !== one?.host) ?? 0;
  const instance = ['--instance', one?.instance ?? ''];
  const wc = [
    'trellis',
    'exec',
    'shop',
    ...instance,
    '--',
    'sh',
    '-c',
    'wc -c; echo err >&2; exit 7',
  ];
  const output = await cluster.bed.host(from).exec(wc, { input: 'x'.repeat(300_000) });
  expect([output.code, output.stdout.trim(), output.stderr]).toEqual([7, '300000', 'err\n']);
  await cluster.json(from, [
    'exec',
    'shop',
    ...instance,
    '--',
    'sh',
    '-c',
    'echo hello >/proc/1/fd/1',
  ]);
  const hears = async (): Promise<boolean> =>
    (await cluster.json<{ host: string; line: string }[]>(from, ['logs', 'shop'])).some(
      ({ host, line }) => host === one?.host && line === 'hello',
    );
  await eventually(hears, { withinMs: 20_000, everyMs: 100, what: 'its output' });
});

it('a service can be scaled, stopped, started and restarted, and moves off a drained host', async () => {
  await cluster.json(1, ['service', 'scale', 'shop', '3', '--wait']);
  await runs(3);
  await cluster.json(2, ['service', 'stop', 'shop', '--wait']);
  await runs(0);
  await cluster.json(0, ['service', 'start', 'shop', '--wait']);
  await runs(3);
  const before = new Set((await running()).map(({ containerId }) => containerId));
  await cluster.json(0, ['service', 'restart', 'shop', '--wait']);
  await runs(3);
  expect((await running()).filter(({ containerId }) => before.has(containerId))).toEqual([]);

  await cluster.json(0, ['host', 'drain', 'h3', '--wait', '--timeout', '60s']);
  await eventually(
    async () => {
      const hosts = (await running()).map(({ host }) => host);
      return hosts.length === 3 && !hosts.includes('h3');
    },
    { withinMs: 20_000, everyMs: 100, what: 'no instance is left on h3' },
  );
  await cluster.json(1, ['host', 'undrain', 'h3']);
  await cluster.waitAsDesired(1);
  expect((await cluster.trellis(1, ['status'])).code).toBe(0);
});

it('every host returns errors with the right codes', async () => {
  expect((await cluster.trellis(1, ['service', 'show', 'nope'])).code).toBe(4);
  expect((await cluster.trellis(2, ['host', 'remove', 'h1', '--json'])).data).toMatchObject({
    error: { code: 'CONFLICT' },
  });
});

/**
 * Drains a host and scales a service down while every host sends requests: on new connections, on a keep-alive
 * connection, and as consecutive 20 s requests. No request may be lost, even though the service has no health check and
 * each host runs only one instance.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { DrainAnswer } from '../../daemon/answers/host.ts';
import type { StatusAnswer } from '../../daemon/answers/overview.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { Load } from '../testbed/load.ts';
import { siteImage } from '../testbed/site-image.ts';

const reference = 'demo/site:1';
const file = (count: number): string => `
apiVersion: trellis/v1
services:
  site: { role: web, image: "${reference}", count: { perRole: ${count} }, ports: [ { name: http, container: 80 } ] }
`;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, roles: Array.from({ length: 3 }, () => ['web']) });
  const host = cluster.bed.host(0);
  await siteImage(host, reference, { version: '1' });
  await cluster.json(0, ['image', 'push', reference]);
}, 240_000);

afterAll(() => cluster?.destroy());

const homes = async (): Promise<readonly string[]> =>
  (await cluster.ps(0, 'site')).flatMap(({ host, state }) => (state === 'running' ? [host] : []));

async function load(): Promise<Load> {
  const shown = await cluster.ask<{ address: string; ports: { number: number }[] }>(
    0,
    'service/show',
    { service: 'site' },
  );
  const url = `http://${shown.address}:${shown.ports[0]?.number}/`;
  return await Load.on(cluster.bed.hosts, { url });
}

it('no request is lost while the only instance of a service moves off a drained host', async () => {
  await cluster.mustApply(0, file(1), ['--wait']);
  const [home = ''] = await homes();
  const requests = await load();
  const { left } = await cluster.json<DrainAnswer>(0, ['host', 'drain', home]);
  const after = await homes();
  const { complaints, lost, ok } = await requests.stop();
  await cluster.json(0, ['host', 'undrain', home]);
  expect(left).toEqual([]);
  expect(complaints).toEqual([]);
  expect(lost).toBe(0);
  expect(ok).toBeGreaterThan(100);
  expect(after).toHaveLength(1);
  expect(after).not.toContain(home);
}, 300_000);

it('no request is lost while a service is scaled down', async () => {
  await cluster.mustApply(0, file(3), ['--wait']);
  const requests = await load();
  await cluster.mustApply(0, file(1), ['--wait']);
  const after = await homes();
  const { complaints, lost } = await requests.stop();
  expect(complaints).toEqual([]);
  expect(lost).toBe(0);
  expect(after).toHaveLength(1);
}, 300_000);

it('undrain cancels a move whose new instance never becomes ready, and the old instance keeps serving', async () => {
  const names = ['h1', 'h2', 'h3'];
  for (const name of names) await cluster.json(0, ['host', 'set', name, 'conduct=serves']);
  const picky = `${file(1)}  picky:
    role: web
    image: "${reference}"
    count: { perRole: 1 }
    command: [ /run/testbed/site-server, "1", "{{host.meta.conduct}}" ]
    ports: [ { name: http, container: 80 } ]
    health: { http: { port: http, path: / }, interval: 1s, timeout: 1s, retries: 2, startPeriod: 1s }
`;
  await cluster.mustApply(0, picky, ['--wait']);
  const instances = async () =>
    (await cluster.ps(0, 'picky')).map(({ host, health, containerId }) => ({
      host,
      health,
      containerId,
    }));
  const before = await instances();
  const home = before[0]?.host ?? '';
  for (const name of names)
    if (name !== home) await cluster.json(0, ['host', 'set', name, 'conduct=refuses']);
  await cluster.ask(0, 'host/drain', { host: home });
  const differences = async (): Promise<string> =>
    (await cluster.ask<StatusAnswer>(0, 'cluster/status', {})).differences.join('\n');
  const hint = `\`trellis host undrain ${home}\` cancels the move`;
  await eventually(async () => (await differences()).includes(hint), {
    withinMs: 60_000,
    everyMs: 250,
    what: 'status to name the failing new instance',
  });
  await cluster.json(0, ['host', 'undrain', home]);
  await eventually(async () => (await instances()).length === 1, {
    withinMs: 60_000,
    everyMs: 250,
    what: 'the new instance to stop',
  });
  expect(await instances()).toEqual(before);
}, 300_000);

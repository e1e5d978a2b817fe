import { beforeEach, expect, test } from 'vitest';
import type { MapAnswer, MapBox, MapFile } from '../../../daemon/answers/map.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { mapOperations } from '../../../daemon/operations/overview/map.ts';
import { FakeLeases } from './fake-leases.ts';
import { FakeNode, runOperation } from './fake-node.ts';

const file = `apiVersion: trellis/v1
roles: { web: {}, database: {} }
services:
  site: { role: web, image: x, count: { perHost: { min: 1, max: 1 } }, dependsOn: [{ service: db }] }
  db: { role: database, image: x, follows: data }
storage:
  data: { role: database, driver: sync, path: /srv/data, exclusive: true }
`;

let node: FakeNode;
let leases: FakeLeases;

function run<T = MapAnswer>(given: object = {}, name = 'cluster/map'): Promise<T> {
  const all = [...mapOperations, ...applyOperations];
  return runOperation(all, name, given, { node, leases }) as Promise<T>;
}

function boxOf(map: MapAnswer, id: string): MapBox | undefined {
  return map.boxes.find((box) => box.id === id);
}

beforeEach(async () => {
  node = new FakeNode(['h1', 'h2', 'h3']);
  node.host('h1').roles = ['database', 'web'];
  node.host('h2').roles = ['database', 'web'];
  leases = new FakeLeases(node, ['h1', 'h2', 'h3']);
  await run({ text: file }, 'desired/apply');
  node.setInstances('h1', [{ instance: 'site-0' }, { instance: 'db-0' }]);
  node.setInstances('h2', [{ instance: 'site-0' }]);
  const id = node.envView().storage.get('data')?.id ?? '';
  const lease = `storage/prod/${id}`;
  leases.hold(lease, 3, {
    title: 'storage data',
    candidates: node.hostList.map((host) => host.id),
  });
  node.holders.set(lease, { host: node.host('h1').id, epoch: 3 });
});

test('places hosts, services and storage on the map, with links to their dependencies', async () => {
  const map = await run();
  expect(map).toMatchObject({ cluster: 'shop', env: 'prod', seenBy: 'h1' });
  expect(map.lanes.map(({ name }) => name)).toEqual(['10.0.0.0/24', 'role database', 'role web']);
  expect(boxOf(map, 'host/h1')).toMatchObject({ state: 'ready', address: '10.0.0.1' });
  const links = map.links.map(({ from, relation, to }) => `${from} ${relation} ${to}`);
  for (const link of [
    'service/site uses service/db',
    'service/db uses storage/data',
    'service/site runs host/h2',
    'service/db holds host/h1',
    'storage/data holds host/h1',
    'storage/data files host/h1',
  ])
    expect(links).toContain(link);
});

test('keeps an unreachable host in its position and marks it as absent', async () => {
  const before = boxOf(await run(), 'host/h2');
  node.host('h2').liveness = 'dead';
  const after = boxOf(await run(), 'host/h2');
  expect([after?.x, after?.y, after?.height]).toEqual([before?.x, before?.y, before?.height]);
  expect(after).toMatchObject({ isAbsent: true, address: '10.0.0.2' });
  expect(after?.state).toMatch(/^dead: last seen \d\d:\d\d UTC$/);
});

test('renders the map as SVG or PDF', async () => {
  const svg = await run<MapFile>({ format: 'svg', theme: 'dark', select: 'db' });
  expect(svg).toMatchObject({
    format: 'svg',
    text: expect.stringMatching(/^<svg [^]*holds it/) as string,
  });
  const pdf = await run<MapFile & { format: 'pdf' }>({ format: 'pdf', paper: 'a3' });
  expect(pdf.pages).toBe(1);
  expect(Buffer.from(pdf.base64, 'base64').toString('latin1')).toMatch(/^%PDF-1\.7\n[^]*%%EOF\n$/);
});

test('rejects unknown and ambiguous names with a reason', async () => {
  await expect(run({ lane: '10.9.9.0/24' })).rejects.toMatchObject({ code: 'NOT_FOUND' });
  await expect(run({ select: 'nobody' })).rejects.toMatchObject({ code: 'NOT_FOUND' });
  await expect(run({ by: 'floor' })).rejects.toMatchObject({
    code: 'INVALID',
    message: expect.stringContaining('no host has the metadata key floor') as string,
  });
  await expect(run({ format: 'pdf', select: 'db' })).rejects.toMatchObject({ code: 'INVALID' });
  node.host('h2').name = 'db';
  await expect(run({ select: 'db' })).rejects.toMatchObject({
    code: 'AMBIGUOUS',
    details: { choices: ['host/db', 'service/db'] },
  });
  expect((await run({ select: 'host/db' })).links.every(({ to }) => to === 'host/db')).toBe(true);
});

test('refuses to draw a map on a removed host', async () => {
  node.excluded = { how: 'removed', reason: 'sold' };
  await expect(run()).rejects.toMatchObject({ code: 'HOST_REMOVED' });
});

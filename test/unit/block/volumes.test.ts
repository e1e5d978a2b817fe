/** Tests how volumes follow from files and commands, and what hosts derive from their state. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { declaredListeners } from '../../../daemon/plan/listeners.ts';
import hooks from '../../../plugins/block/hooks.ts';
import type { Reservation } from '../../../plugins/block/pool-server.ts';
import { blockRecords, type BlockFact } from '../../../plugins/block/records.ts';
import { soleCopyBlocker } from '../../../plugins/block/service.ts';
import { blockWorld, volumeFile } from '../../page/block-world.ts';
import type { PageWorld } from '../../page/world.ts';
import { runLine } from '../cli/simulated-cli.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';

let world: PageWorld;
let reserved: Reservation[];
const node = () => world.host(0).node;
const volume = (name: string) => blockRecords(node().envView()).volumes.get(name);
const output = async (line: string) => (await runLine(world, line)).output;

beforeAll(async () => {
  ({ world, reserved } = await blockWorld());
});

afterAll(() => world.stop());

test('a new volume reserves fresh copies in the two freest pools, whose hosts admit only members', () => {
  expect(reserved).toMatchObject(
    ['h1', 'h2'].map((pool) => ({ pool, isFresh: true, sizeBytes: 2 ** 30 })),
  );
  const listeners = declaredListeners(node().planInputs(), node().envView());
  expect(listeners).toMatchObject([{ ports: [7444], allow: [], hosts: { length: 3 } }]);
});

test('the host with the last complete copy is neither drained nor removed', async () => {
  const { copies, sizeBytes } = volume('pg')!;
  const preview = (params: object) => ({ ...params, dryRun: true });
  const published = node().fact('block' as Topic, node().self.node)!.value as BlockFact;
  const setComplete = (complete: readonly string[]): void => {
    const volumes = published.volumes.map((one) => ({ ...one, complete }));
    node().publishFact('block' as Topic, { ...published, volumes });
  };
  const stored = { volume: 'pg', sizeBytes, epoch: 1, generation: 1, attached: [], isFresh: false };
  const other = world.host(1).node;
  const before = other.fact('block' as Topic, other.self.node)!.value as BlockFact;
  other.publishFact('block' as Topic, { ...before, copies: [{ ...stored, ...copies[1] }] });
  world.pass(3_000);
  await expect(world.call('host/drain', preview({ host: 'h1' }))).rejects.toThrow(
    'only copy of iSCSI volume pg',
  );
  expect(await output('host sole-copies h1')).toContain('trellis storage repair pg');
  setComplete(copies.map(({ id }) => id));
  await world.call('host/drain', preview({ host: 'h1' }));

  setComplete([copies[1]!.id]);
  await expect(world.call('host/remove', preview({ host: 'h2', drain: true }))).rejects.toThrow(
    'only copy of iSCSI volume pg',
  );
  node().publishFact('block' as Topic, published);
  other.publishFact('block' as Topic, before);
  world.pass(3_000);
});

test('a service is protected only while both copies of its volume are complete', () => {
  const [first, second] = volume('pg')!.copies.map(({ id }) => id);
  const published = node().fact('block' as Topic, node().self.node)!.value as BlockFact;
  onTestFinished(() => node().publishFact('block' as Topic, published));
  const reasons = (state: object) => {
    const volumes = published.volumes.map((one) => ({ ...one, ...state }));
    node().publishFact('block' as Topic, { ...published, volumes });
    const services = [{ name: 'db', follows: 'pg' }];
    return hooks.protection!(node(), { services } as never);
  };
  expect(reasons({ complete: [first], rebuilding: [second] })).toMatchObject([
    { service: 'db', text: expect.stringContaining('is being rebuilt') },
  ]);
  expect(reasons({ complete: [first] })).toMatchObject([
    { service: 'db', remedy: expect.stringContaining('trellis storage repair pg') },
  ]);
  expect(reasons({ complete: [first, second] })).toEqual([]);
});

test('a degraded volume is reported, does not grow, and keeps its last copy from rebooting', async () => {
  const found = hooks.checks!.flatMap((check) => check.find(node(), 0));
  expect(found).toMatchObject([{ todo: expect.stringContaining('trellis storage repair pg') }]);
  expect(await output('storage ls')).toMatch(/pg +iscsi +h1 +primary.*the volume is degraded/);
  await expect(
    world.call('desired/apply', { text: volumeFile('size: 2Gi'), source: 'pg.yaml' }),
  ).rejects.toThrow('is degraded');
  const blocked = node()
    .hosts()
    .filter((host) => soleCopyBlocker(node(), host) !== null);
  expect(blocked.map(({ name }) => name)).toEqual(['h1']);
  expect(await output('storage init pg --on h2 --yes')).toContain('needs no help');
});

test('one line puts a Compose project on a volume, which outlives the project and an undo', async () => {
  const text =
    "x-trellis: { volume: 2GB }\nname: shop\nservices: { db: { image: 'demo/db:1', volumes: ['data:/data'] } }\nvolumes: { data: {} }";
  const dir = mkdtempSync(join(tmpdir(), 'trellis-volume-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, 'compose.yaml'), text);
  const apply = () => output(`apply -f ${dir}/compose.yaml --role web --yes`);
  await apply();
  const [{ hash }] = await world.call<[{ hash: string }]>('history/ls');
  expect(await output('export --source shop --format compose')).toContain('volume: 1908Mi');
  const made = volume('shop');
  expect([node().envView().storage.get('shop'), made]).toMatchObject([
    { driver: 'iscsi', isExclusive: true },
    { sizeBytes: 1_908 * 2 ** 20, copies: [{}, {}] },
  ]);
  await output(`history undo ${hash} --yes`);
  expect([node().envView().storage.has('shop'), volume('shop')]).toEqual([false, made]);
  await apply();
  expect(volume('shop')).toEqual(made);
});

test('a change of copies cannot be undone', async () => {
  await output('storage repair pg --yes');
  const [{ hash }] = await world.call<[{ hash: string }]>('history/ls');
  expect(await output(`history undo ${hash} --yes`)).toContain('cannot be undone');
});

/** Tests replication with btrfs snapshots between storage plugins, using real pools. */
import { randomBytes } from 'node:crypto';
import { readFileSync, readdirSync } from 'node:fs';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { measureFor } from '../../await.ts';
import { quarantinedDirs, PoolRig, replicated, replicaOf } from './pools.ts';
import { sh, snapshotsOf, workOf } from './pools.ts';
import { get, put, storageId, until } from './two-hosts.ts';

let rig: PoolRig;
beforeEach(() => void (rig = new PoolRig()));
afterEach(() => rig.dispose());

const large = (): Buffer => randomBytes(16 << 20);

test('transfers only changes, never pauses services and takes no snapshots while idle', async () => {
  const [a, b] = [await rig.addHost('aaaa'), await rig.addHost('bbbb')];
  await rig.begin(a);
  writeFileSync(join(a.path, 'large'), large());
  sh('cd "$1"; chown 7:8 . large; chmod 751 .; ln large hard; ln -s large soft', a.path);
  put(a, 'mark', 'one');
  await replicated([b], 'mark', 'one');

  const before = rig.sentBytes;
  sh('printf changed | dd of="$1/large" bs=1 seek=5000000 conv=notrunc', a.path);
  put(a, 'mark', 'two');
  await replicated([b], 'mark', 'two');
  expect(rig.sentBytes - before).toBeLessThan(100_000);
  expect(sh('rsync -naHci "$1/" "$2/"', a.path, replicaOf(b))).toBe('');
  expect(a.pauses).toBe(0);

  const { version } = a.row()!;
  await measureFor(2_500);
  expect(a.row()?.version).toBe(version);
  // An overwrite that is still in the page cache has changed no metadata on disk.
  sh('printf TWO | dd of="$1/mark" conv=notrunc', a.path);
  await replicated([b], 'mark', 'TWO');
  expect(snapshotsOf(a).length).toBeLessThanOrEqual(5);
});

test('lets the old primary keep and restore its unreplicated writes after a failover, and catch up incrementally', async () => {
  const [a, b] = [await rig.addHost('aaaa'), await rig.addHost('bbbb')];
  await rig.begin(a);
  writeFileSync(join(a.path, 'large'), large());
  put(a, 'mark', 'replicated');
  await replicated([b], 'mark', 'replicated');
  await a.running?.stop();
  rig.cut.add(a.id);
  put(a, 'mark', 'unreplicated');

  // Docker creates the directories of a container's mounts when someone starts it on a standby.
  mkdirSync(join(b.path, 'volumes/data'), { recursive: true });
  await rig.promote(b, 2);
  expect(get(b, 'mark')).toBe('replicated');
  expect(quarantinedDirs(b)).toEqual([]);
  expect(b.row()?.failover).toMatchObject({ host: a.id, epoch: 1, missingMs: expect.any(Number) });
  put(b, 'mark', 'after');

  const before = rig.sentBytes;
  rig.cut.clear();
  await a.restart();
  await rig.hold(b, 2);
  await replicated([a], 'mark', 'after');
  expect(rig.sentBytes - before).toBeLessThan(100_000);
  expect(readFileSync(join(workOf(a), 'aside-1', 'mark'), 'utf8')).toBe('unreplicated');

  await rig.move(b, a, 3);
  await a.running?.restoreAside(storageId, 'aside-1');
  await replicated([b], 'mark', 'unreplicated');
  expect(readFileSync(join(workOf(a), 'aside-replaced', 'mark'), 'utf8')).toBe('after');
  expect(await a.running?.removeAside(a.path, 'aside-replaced')).toBe(true);
  expect(readdirSync(join(workOf(a), 'btrfs')).toSorted()).toEqual(['live', 'snapshots']);
});

test('replicates manual snapshots, keeps them during pruning and can undo a rollback', async () => {
  const [a, b] = [await rig.addHost('aaaa'), await rig.addHost('bbbb')];
  await rig.begin(a);
  put(a, 'mark', 'start');
  await replicated([b], 'mark', 'start');
  a.isServing = false;
  put(a, 'mark', 'good');
  const good = await a.running!.takeSnapshot(storageId, 'good');
  await expect(a.running!.takeSnapshot(storageId, 'good')).rejects.toThrow('already exists');
  await expect(b.running!.takeSnapshot(storageId, 'x')).rejects.toThrow(
    "not the storage's primary",
  );
  put(a, 'mark', 'bad');
  await until(() => expect(a.row()?.version ?? 0).toBeGreaterThan(good.version));
  a.isServing = true;
  await replicated([b], 'mark', 'bad');
  expect(snapshotsOf(b)).toContainEqual({ ...good, reason: 'manual' });

  await rig.move(a, b, 2);
  const before = await b.running!.rollBack(storageId, good.name);
  expect([get(b, 'mark'), b.restarts]).toEqual(['good', 1]);
  await replicated([a], 'mark', 'good');
  await b.running!.rollBack(storageId, before.name);
  await replicated([a], 'mark', 'bad');
  expect([a, b].flatMap(quarantinedDirs)).toEqual([]);
  expect(await b.running!.removeSnapshot(storageId, good.name)).toBe(true);
  expect(snapshotsOf(b).map(({ name }) => name)).not.toContain(good.name);
});

test('lets a former primary delete the snapshots that it sent', async () => {
  const [a, b] = [await rig.addHost('aaaa'), await rig.addHost('bbbb')];
  await rig.begin(a);
  put(a, 'mark', 'start');
  await replicated([b], 'mark', 'start');
  await rig.move(a, b, 2);
  for (const mark of ['one', 'two', 'three', 'four']) {
    put(b, 'mark', mark);
    await replicated([a], 'mark', mark);
  }
  expect(
    snapshotsOf(a).filter(({ epoch, reason }) => epoch === 1 && reason === 'replication'),
  ).toEqual([]);
});

test('keeps the base for a former primary that reports no storage while it boots', async () => {
  const [a, b] = [await rig.addHost('aaaa'), await rig.addHost('bbbb')];
  for (const host of [a, b])
    host.settings = { ...host.settings, retention: { hourly: 0, daily: 0 } };
  await rig.begin(a);
  writeFileSync(join(a.path, 'large'), large());
  put(a, 'mark', 'start');
  await replicated([b], 'mark', 'start');
  await a.running?.stop();
  a.isServing = false;
  await rig.promote(b, 2);
  await b.running!.takeSnapshot(storageId, 'promoted');

  await a.restart();
  for (const mark of ['one', 'two', 'three', 'four']) {
    put(b, 'mark', mark);
    await expect.poll(() => sh('cat "$1/mark"', replicaOf(b)), { timeout: 30_000 }).toBe(mark);
  }
  const before = rig.sentBytes;
  await rig.hold(b, 2);
  await replicated([a], 'mark', 'four');
  expect(rig.sentBytes - before).toBeLessThan(100_000);
});

test('takes one snapshot per rollout, even if only a service without a mount gets a new image', async () => {
  const a = await rig.addHost('aaaa');
  const update = (job: string, db: string, label: string, earlierSnapshot = '') =>
    a.running!.beforeUpdate(
      { instances: [{ service: 'db', image: db, mounts: [{ source: a.path }] }] } as never,
      () => ({ images: new Map([['migrate', job]]), label, earlierSnapshot }),
    );
  const reported = () => a.row()?.updateSnapshots?.map(({ label }) => label);
  await rig.begin(a);
  await update('job:1', 'db:1', '');
  expect(reported()).toBeUndefined();
  await update('job:2', 'db:1', 'update-7');
  expect(reported()).toEqual(['update-7']);
  // The database is replaced later in the same rollout, and is rolled back.
  for (const db of ['db:2', 'db:1']) await update('job:2', db, 'update-7');
  await update('job:3', 'db:1', 'update-9');
  expect(reported()).toEqual(['update-7', 'update-9']);
  // A deployment that only adds a job has no rollout.
  await update('job:4', 'db:1', 'update-9', a.row()!.updateSnapshots!.at(-1)!.id);
  expect(reported()).toEqual(['update-7', 'update-9', 'update-9']);
});

test('takes a snapshot before a service switches to a new image', async () => {
  const a = await rig.addHost('aaaa');
  const service = (image: string) => ({ service: 'db', image, mounts: [{ source: a.path }] });
  const update = (image: string) =>
    a.running!.beforeUpdate({ instances: [service(image)] } as never, () => ({
      images: new Map(),
      label: '',
    }));
  const taken = () => snapshotsOf(a).filter(({ kind }) => kind === 'before-update');
  await rig.begin(a);
  for (const image of ['db:1', 'db:1']) await update(image);
  expect(taken()).toEqual([]);
  await a.restart();
  await rig.hold(a, 1);
  put(a, 'mark', 'old schema');
  await update('db:2');
  put(a, 'mark', 'new schema');
  await a.running!.rollBack(storageId, taken()[0]!.name);
  expect(get(a, 'mark')).toBe('old schema');
});

/** Replication with btrfs snapshots between storage plugins, on real pools. */
import { randomBytes } from 'node:crypto';
import { closeSync, existsSync, openSync, readFileSync, readdirSync } from 'node:fs';
import { rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { ObjectId } from '../../../crdt/ids.ts';
import { measureFor } from '../../await.ts';
import { asidesOf, diskOf, poolOf, PoolRig, replicated, replicaOf } from './pools.ts';
import { sh, snapshotsOf, workOf } from './pools.ts';
import { get, put, storageId, until } from './two-hosts.ts';

let rig: PoolRig;
beforeEach(() => void (rig = new PoolRig()));
afterEach(() => rig.dispose());

const large = (): Buffer => randomBytes(16 << 20);

test('a transfer carries only the change, services are never paused, and idle storage takes no snapshots', async () => {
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

test('hosts exchange roles incrementally and lose nothing, also while a third host is off', async () => {
  const [a, b, c] = [
    await rig.addHost('aaaa'),
    await rig.addHost('bbbb'),
    await rig.addHost('cccc'),
  ];
  await rig.begin(a);
  writeFileSync(join(a.path, 'large'), large());
  put(a, 'mark', '1');
  await replicated([b, c], 'mark', '1');
  await c.running?.stop();

  const before = rig.sentBytes;
  c.running = null;
  for (const [epoch, from, to] of [
    [2, a, b],
    [3, b, a],
    [4, a, b],
    [5, b, a],
  ] as const) {
    sh('cp --reflink=always "$1/large" "$1/clone-$2"', from.path, `${epoch}`);
    put(from, 'mark', `${epoch}`);
    await rig.move(from, to, epoch);
    expect(get(to, 'mark')).toBe(`${epoch}`);
    expect(to.row()?.failover).toBeUndefined();
    put(to, 'moved', `${epoch}`);
    await replicated([from], 'moved', `${epoch}`);
    expect(readdirSync(from.path)).toEqual([]);
  }
  await c.start();
  await rig.hold(a, 5);
  await replicated([c], 'moved', '5');
  expect(sh('rsync -naHci "$1/" "$2/"', a.path, replicaOf(c))).toBe('');
  expect(rig.sentBytes - before).toBeLessThan(1_000_000);
  expect([a, b, c].flatMap(asidesOf)).toEqual([]);
});

test('after a failover the old primary keeps its unreplicated writes, catches up incrementally, and can restore them', async () => {
  const [a, b] = [await rig.addHost('aaaa'), await rig.addHost('bbbb')];
  await rig.begin(a);
  writeFileSync(join(a.path, 'large'), large());
  put(a, 'mark', 'replicated');
  await replicated([b], 'mark', 'replicated');
  await a.running?.stop();
  rig.cut.add(a.id);
  put(a, 'mark', 'unreplicated');

  await rig.promote(b, 2);
  expect(get(b, 'mark')).toBe('replicated');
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

test('a transfer that is cut leaves the previous replica, and the next one completes', async () => {
  const [a, b] = [await rig.addHost('aaaa'), await rig.addHost('bbbb')];
  await rig.begin(a);
  put(a, 'mark', 'old');
  await replicated([b], 'mark', 'old');
  rig.cutAtBytes = rig.sentBytes + (4 << 20);
  writeFileSync(join(a.path, 'large'), large());
  put(a, 'mark', 'new');
  await until(() => expect(b.row()?.reason).not.toBeNull());
  expect(readFileSync(join(replicaOf(b), 'mark'), 'utf8')).toBe('old');
  expect(readdirSync(join(workOf(b), 'btrfs', 'snapshots')).join()).not.toContain('partial');
  rig.cutAtBytes = Infinity;
  await replicated([b], 'mark', 'new');
  sh('cmp "$1/large" "$2/large"', a.path, replicaOf(b));
});

test('manual snapshots reach standbys, survive pruning, and a rollback can itself be undone', async () => {
  const [a, b] = [await rig.addHost('aaaa'), await rig.addHost('bbbb')];
  await rig.begin(a);
  put(a, 'mark', 'start');
  await replicated([b], 'mark', 'start');
  a.isServing = false;
  put(a, 'mark', 'good');
  const good = await a.running!.takeSnapshot(storageId, 'good');
  await expect(a.running!.takeSnapshot(storageId, 'good')).rejects.toThrow('already exists');
  await expect(b.running!.takeSnapshot(storageId, 'x')).rejects.toThrow('not active here');
  put(a, 'mark', 'bad');
  await until(() => expect(a.row()?.version).toBeGreaterThan(good.version));
  a.isServing = true;
  await replicated([b], 'mark', 'bad');
  expect(snapshotsOf(b)).toContainEqual({ ...good, reason: 'manual' });

  await rig.move(a, b, 2);
  const before = await b.running!.rollBack(storageId, good.name);
  expect([get(b, 'mark'), b.restarts]).toEqual(['good', 1]);
  await replicated([a], 'mark', 'good');
  await b.running!.rollBack(storageId, before.name);
  await replicated([a], 'mark', 'bad');
  expect([a, b].flatMap(asidesOf)).toEqual([]);
  expect(await b.running!.removeSnapshot(storageId, good.name)).toBe(true);
  expect(snapshotsOf(b).map(({ name }) => name)).not.toContain(good.name);
});

test('a new image for a service takes a snapshot first', async () => {
  const a = await rig.addHost('aaaa');
  const service = (image: string) => ({ service: 'db', image, mounts: [{ source: a.path }] });
  a.instances = [service('db:1')];
  await rig.begin(a);
  await rig.hold(a, 1);
  const beforeUpdate = () => snapshotsOf(a).filter(({ kind }) => kind === 'before-update');
  expect(beforeUpdate()).toEqual([]);
  a.instances = [service('db:2')];
  await rig.hold(a, 1);
  await until(() => expect(beforeUpdate()).toHaveLength(1));
});

test('rsync storage stays as it is until it is converted, in either direction, and its files are kept', async () => {
  const [a, b] = [await rig.addHost('aaaa'), await rig.addHost('bbbb')];
  a.settings = b.settings = {};
  await rig.begin(a);
  put(a, 'mark', 'one');
  await until(() => expect(readFileSync(join(workOf(b), 'copy', 'mark'), 'utf8')).toBe('one'));
  a.settings = b.settings = { replication: 'snapshots' };
  await a.restart();
  await rig.hold(a, 2);
  expect([a.row()?.method, existsSync(poolOf(a))]).toEqual(['rsync', false]);

  await a.running!.convert(storageId, 'snapshots');
  put(a, 'second', 'two');
  await replicated([b], 'second', 'two');
  expect(readdirSync(join(workOf(a), 'aside-before-convert'))).toEqual(['mark']);
  await until(() => expect(asidesOf(b)).toEqual([]));

  await a.running!.convert(storageId, 'rsync');
  put(a, 'mark', 'three');
  await until(() => expect(readFileSync(join(workOf(b), 'copy', 'mark'), 'utf8')).toBe('three'));
  expect(get(a, 'second')).toBe('two');
  await until(() => expect(existsSync(poolOf(b))).toBe(false));
  await a.running!.removeAside(a.path, 'aside-before-convert.2');
  expect([existsSync(poolOf(a)), readFileSync(rig.fstab, 'utf8')]).toEqual([false, '']);
});

test('new storage takes over files that are there, unless a program still has them open', async () => {
  const a = await rig.addHost('aaaa');
  sh('mkdir "$1"; echo early > "$1/mark"', a.path);
  const open = openSync(join(a.path, 'mark'), 'r+');
  await rig.begin(a);
  expect(a.row()).toMatchObject({
    method: 'rsync',
    snapshotProblem: expect.stringContaining('in use'),
  });
  await expect(a.running!.convert(storageId, 'snapshots')).rejects.toThrow('in use');
  expect(existsSync(poolOf(a))).toBe(false);
  closeSync(open);

  a.storageId = 'cd'.repeat(16) as ObjectId;
  await rig.begin(a);
  expect([a.row()?.method, get(a, 'mark')]).toEqual(['snapshots', 'early\n']);
  expect(asidesOf(a)).toEqual(['aside-before-convert']);
});

test('new storage uses rsync if one of its hosts cannot use snapshots', async () => {
  const [a, b] = [
    await rig.addHost('aaaa'),
    await rig.addHost('bbbb', { type: 'ext4', megabytes: 100 }),
  ];
  await rig.begin(a);
  put(a, 'mark', 'one');
  await until(() => expect(readFileSync(join(workOf(b), 'copy', 'mark'), 'utf8')).toBe('one'));
  expect([a.row()?.method, b.row()?.snapshotProblem]).toEqual([
    'rsync',
    expect.stringContaining('a pool needs'),
  ]);
});

test('a path on btrfs needs no pool', async () => {
  const disk = { type: 'btrfs', megabytes: 1_000 } as const;
  const [a, b] = [await rig.addHost('aaaa', disk), await rig.addHost('bbbb', disk)];
  await rig.begin(a);
  for (const text of ['one', 'two']) {
    put(a, 'mark', text);
    await replicated([b], 'mark', text);
  }
  await rig.move(a, b, 2);
  put(b, 'mark', 'three');
  await replicated([a], 'mark', 'three');
  expect([a, b].map((host) => existsSync(poolOf(host)))).toEqual([false, false]);
});

test('mounts return from fstab without the daemon, and a missing pool never becomes an empty directory', async () => {
  const a = await rig.addHost('aaaa');
  writeFileSync(rig.fstab, '# mine\r\nproc /proc proc defaults 0 0');
  await rig.begin(a);
  put(a, 'mark', 'one');
  await until(() => expect(readFileSync(rig.fstab, 'utf8')).toContain(` ${a.path} `));
  expect(readFileSync(rig.fstab, 'utf8')).toMatch(/^# mine\r\nproc \/proc proc defaults 0 0\n/);
  const reboot = async (): Promise<void> => {
    await a.running?.stop();
    for (const point of rig.mounts(diskOf(a))) sh('umount -l "$1"', point);
  };
  await reboot();
  sh('mount -a -T "$1"', rig.fstab);
  expect(get(a, 'mark')).toBe('one');

  await reboot();
  await a.start();
  await rig.hold(a, 2);
  await rig.promote(a, 2);
  expect(get(a, 'mark')).toBe('one');

  await reboot();
  rmSync(join(poolOf(a), 'pool.img'));
  await a.start();
  await rig.hold(a, 3);
  await expect(a.running!.activate(storageId, 3)).rejects.toThrow('is missing');
});

test('after leaving, the primary keeps its files mounted, and a standby keeps nothing', async () => {
  const [a, b] = [await rig.addHost('aaaa'), await rig.addHost('bbbb')];
  await rig.begin(a);
  put(a, 'mark', 'one');
  await replicated([b], 'mark', 'one');
  const { signal } = new AbortController();
  await b.running!.purge(signal);
  expect([existsSync(poolOf(b)), existsSync(workOf(b))]).toEqual([false, false]);
  await a.running!.purge(signal);
  expect(get(a, 'mark')).toBe('one');
  expect(readFileSync(rig.fstab, 'utf8').trim().split('\n')).toHaveLength(2);
});

test('storage that is removed and created again continues incrementally; deleting its files frees the pool', async () => {
  const [a, b] = [await rig.addHost('aaaa'), await rig.addHost('bbbb')];
  await rig.begin(a);
  writeFileSync(join(a.path, 'large'), large());
  put(a, 'mark', 'one');
  await replicated([b], 'mark', 'one');
  for (const host of [a, b]) await host.drop();

  const before = rig.sentBytes;
  a.storageId = b.storageId = 'cd'.repeat(16) as ObjectId;
  await rig.begin(a);
  put(a, 'second', 'two');
  await replicated([b], 'second', 'two');
  expect(rig.sentBytes - before).toBeLessThan(100_000);
  await until(() => expect([a, b].flatMap(asidesOf)).toEqual([]));

  await a.drop();
  sh('rm "$1"/*', a.path);
  await until(() => expect(existsSync(poolOf(a))).toBe(false));
  expect(rig.mounts(diskOf(a))).toEqual([]);
});

test('a pool grows with its data, and on a full disk old snapshots give way and nothing is lost', async () => {
  const [a, b] = [
    await rig.addHost('aaaa', { type: 'ext4', megabytes: 1_000 }),
    await rig.addHost('bbbb', { type: 'ext4', megabytes: 640 }),
  ];
  await rig.begin(a);
  put(a, 'mark', 'kept');
  await replicated([b], 'mark', 'kept');
  const image = join(poolOf(a), 'pool.img');
  const fill = (index: number): string =>
    sh('head -c 20M /dev/zero | tr "\\0" x > "$1/fill-$2"; sync "$1/fill-$2"', a.path, `${index}`);
  // Until the disk is full, a write that fails succeeds once the pool has grown.
  for (let index = 0; index < 36; index++) await until(() => void fill(index));
  await until(() => expect(b.row()?.reason).toMatch(/DISK_FULL|No space/), 30_000);
  expect(readFileSync(join(replicaOf(b), 'mark'), 'utf8')).toBe('kept');

  expect(() => sh('head -c 400M /dev/zero > "$1/too-much"', a.path)).toThrow('No space left');
  sh('fallocate -l 1G "$1/rest" || true; sync -f "$2"', diskOf(a), a.path);
  expect(statSync(image).blocks * 512).toBeGreaterThanOrEqual(statSync(image).size);
  expect(get(a, 'mark')).toBe('kept');

  sh('rm "$1/rest" "$2/too-much" "$2"/fill-*', diskOf(a), a.path);
  await until(() => put(a, 'mark', 'recovered'), 45_000);
  await until(
    () => expect(readFileSync(join(replicaOf(b), 'mark'), 'utf8')).toBe('recovered'),
    60_000,
  );
}, 180_000);

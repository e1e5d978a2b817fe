/** Tests btrfs pools and their mounts: growth, full disks, reboots and removal of a storage. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { ObjectId } from '../../../crdt/ids.ts';
import { quarantinedDirs, diskOf, poolOf, PoolRig, replicated, replicaOf } from './pools.ts';
import { sh, workOf } from './pools.ts';
import { get, put, storageId, until } from './two-hosts.ts';

let rig: PoolRig;
beforeEach(() => void (rig = new PoolRig()));
afterEach(() => rig.dispose());

const large = (): Buffer => randomBytes(16 << 20);

test('uses no pool for a path that is already on btrfs', async () => {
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

test('restores mounts from fstab without the daemon, and never replaces a missing pool with an empty directory', async () => {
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

test("keeps the primary's files mounted and removes a standby's files when the hosts leave the cluster", async () => {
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

test('replicates incrementally after a storage is removed and recreated, and frees the pool when its files are deleted', async () => {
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
  await until(() => expect([a, b].flatMap(quarantinedDirs)).toEqual([]));

  await a.drop();
  sh('rm "$1"/*', a.path);
  await until(() => expect(existsSync(poolOf(a))).toBe(false));
  expect(rig.mounts(diskOf(a))).toEqual([]);
});

test('grows a pool with its data, and deletes old snapshots on a full disk without losing data', async () => {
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
  await until(() => expect(b.row()?.reason ?? '').toMatch(/DISK_FULL|No space/), 30_000);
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

test('grows a pool ahead of a burst of writes that is still in the page cache', async () => {
  const a = await rig.addHost('aaaa', { type: 'ext4', megabytes: 30_000 });
  await rig.begin(a);
  await promisify(execFile)('dd', ['if=/dev/zero', `of=${a.path}/burst`, 'bs=1M', 'count=4000']);
  expect(statSync(join(a.path, 'burst')).size).toBe(4_000 * 2 ** 20);
}, 180_000);

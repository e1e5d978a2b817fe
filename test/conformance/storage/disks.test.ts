/**
 * Tests storage on disks that are small, unmounted, swapped or behind a symlink. Trellis must never fill a disk, start
 * with empty data or replace data.
 */
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { ObjectId } from '../../../crdt/ids.ts';
import { whileSpaceLasts } from '../../../plugins/storage/host/disk-space.ts';
import { get, put, storageId, StorageRig, until, type RigHost } from './two-hosts.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { Timers } from '../../../plugins/timers.ts';

const timers = new Timers(systemClock);

let rig: StorageRig;
let mounted: string[];

beforeEach(() => {
  rig = new StorageRig();
  mounted = [];
});

afterEach(async () => {
  await rig.stop();
  for (const point of mounted.toReversed()) execFileSync('umount', ['-l', point]);
  await rig.dispose();
});

function mount(point: string, megabytes: number): void {
  mkdirSync(point, { recursive: true });
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${megabytes}m`, `disk-${megabytes}`, point]);
  mounted.push(point);
}

function unmount(point: string): void {
  execFileSync('umount', [point]);
  mounted = mounted.filter((one) => one !== point);
}

const workOf = (host: RigHost): string => join(dirname(host.path), '.db.trellis');
const fill = (host: RigHost, megabytes: number): void =>
  writeFileSync(join(host.path, 'large'), Buffer.alloc(megabytes << 20, 1));

describe('replication without enough disk space', () => {
  test('does not start, and uses no space', async () => {
    const a = await rig.add('aaaa');
    mount(join(rig.dir, 'bbbb'), 32);
    const b = await rig.add('bbbb');
    await rig.hold(a, 1);
    fill(a, 40);
    await until(
      () =>
        expect(b.row()?.reason ?? '').toMatch(
          /DISK_FULL: not enough disk space at .*: 41.9 MB needed/,
        ),
      20_000,
    );
    expect(b.row()).toMatchObject({ state: 'failed', isInSync: false });
    expect(existsSync(join(workOf(b), 'next'))).toBe(false);
  });

  test('does not stage a copy next to a busy workload, and sends its files during a pause', async () => {
    mount(join(rig.dir, 'aaaa'), 64);
    const a = await rig.add('aaaa');
    const b = await rig.add('bbbb');
    await rig.hold(a, 1);
    fill(a, 40);
    let isRunning = true;
    const writer = (async () => {
      for (let i = 0; isRunning; i++) {
        if (!a.isPaused) put(a, 'busy', String(i));
        await new Promise((done) => setImmediate(done));
      }
    })();
    try {
      await until(() => {
        expect(existsSync(join(workOf(b), 'copy', 'busy'))).toBe(true);
        expect(a.pauses).toBeGreaterThan(0);
      }, 60_000);
      expect(existsSync(join(workOf(a), 'snapshot'))).toBe(false);
    } finally {
      isRunning = false;
      await writer;
    }
  }, 80_000);

  test('is aborted before the disk is full if other files fill it meanwhile', async () => {
    const disk = join(rig.dir, 'small');
    mount(disk, 32);
    const work = (signal: AbortSignal): Promise<never> =>
      new Promise((_, reject) => {
        signal.addEventListener('abort', () => reject(signal.reason as Error));
        writeFileSync(join(disk, 'of somebody else'), Buffer.alloc(31 << 20, 1));
      });
    await expect(
      whileSpaceLasts(timers, disk, new AbortController().signal, work),
    ).rejects.toMatchObject({
      code: 'DISK_FULL',
    });
  });
});

describe('an unmounted disk', () => {
  test.each(['local', 'sync'] as const)(
    'blocks the storage from starting (%s) until the disk is mounted again',
    async (driver) => {
      const disk = join(rig.dir, 'aaaa', 'disk');
      mount(disk, 16);
      const a = await rig.add('aaaa', 'disk/db');
      a.driver = driver;
      await rig.hold(a, 1);
      put(a, 'row', 'on its disk');
      await until(() => expect(a.row()).toMatchObject({ hasFiles: true, use: 1 }));
      await a.running?.stop();
      // Move the disk away, as if the host had booted without it.
      execFileSync('mount', ['--move', disk, away()]);
      await a.restart();
      await rig.hold(a, 2);
      expect(a.failures[0]?.message).toMatch(/was on the disk at .*\/disk, which is not mounted/);
      await expect(a.running?.activate(storageId, 2)).rejects.toThrow(/not mounted/);
      expect(a.running?.fitness(storageId)).toMatchObject({ isFit: false });
      expect(readdirSync(disk)).toEqual([]);
      const asked = a.reconciles;
      execFileSync('mount', ['--move', away(), disk]);
      await until(() => expect(a.reconciles).toBeGreaterThan(asked));
      await rig.hold(a, 2);
      expect(a.failures).toEqual([]);
      await a.running?.activate(storageId, 2);
      expect(get(a, 'row')).toBe('on its disk');
    },
  );

  const away = (): string => {
    const point = join(rig.dir, 'away');
    mkdirSync(point, { recursive: true });
    return point;
  };

  test('blocks the storage from starting on a different disk until an operator accepts it', async () => {
    const disk = join(rig.dir, 'aaaa', 'disk');
    mount(disk, 16);
    const a = await rig.add('aaaa', 'disk/db');
    a.driver = 'local';
    await rig.hold(a, 1);
    put(a, 'row', 'on its disk');
    unmount(disk);
    mount(disk, 17);
    await rig.hold(a, 1);
    expect(a.failures[0]?.message).toMatch(/was on a different disk than the one now mounted/);
    expect(await a.running?.accept(storageId)).toBe(true);
    await rig.hold(a, 1);
    expect(a.failures).toEqual([]);
  });
});

test('does not recreate a missing storage directory automatically', async () => {
  const a = await rig.add('aaaa');
  a.driver = 'local';
  await rig.hold(a, 1);
  put(a, 'row', 'written');
  await until(() => expect(a.row()).toMatchObject({ hasFiles: true, use: 1 }));
  rmSync(a.path, { recursive: true });
  await a.restart();
  await rig.hold(a, 1);
  expect(a.failures[0]?.message).toMatch(/is gone: restore it, or start empty with `mkdir /);
  expect(existsSync(a.path)).toBe(false);
  mkdirSync(a.path);
  await rig.hold(a, 1);
  expect(a.failures).toEqual([]);
});

test('creates the directory for a new storage if it was deleted after the old storage was removed', async () => {
  const a = await rig.add('aaaa');
  await rig.hold(a, 1);
  put(a, 'row', 'written');
  await until(() => expect(a.row()).toMatchObject({ hasFiles: true, use: 1 }));
  await a.drop();
  rmSync(a.path, { recursive: true });
  a.storageId = 'cd'.repeat(16) as ObjectId;
  await rig.hold(a, 1);
  expect(a.failures).toEqual([]);
  expect(readdirSync(a.path)).toEqual([]);
});

describe('a storage path that is a symlink', () => {
  test("stays a symlink, and has its replicas on the target's disk", async () => {
    const a = await rig.add('aaaa');
    const b = await rig.add('bbbb');
    for (const host of [a, b]) {
      mkdirSync(join(dirname(host.path), 'big', 'pg'), { recursive: true });
      symlinkSync(join('big', 'pg'), host.path);
    }
    await rig.hold(a, 1);
    put(a, 'row', 'behind the link');
    await until(() => expect(b.row()).toMatchObject({ isInSync: true, version: a.row()?.version }));
    await rig.hold(b, 2);
    expect(get(b, 'row')).toBe('behind the link');
    await until(() => expect(a.row()).toMatchObject({ state: 'replica', epoch: 2 }));
    for (const host of [a, b]) {
      expect(lstatSync(host.path).isSymbolicLink()).toBe(true);
      expect(existsSync(workOf(host))).toBe(false);
      expect(existsSync(join(dirname(host.path), 'big', '.pg.trellis'))).toBe(true);
    }
  });

  test('is rejected with a reason if it is dangling', async () => {
    const a = await rig.add('aaaa');
    mkdirSync(dirname(a.path), { recursive: true });
    symlinkSync('/nowhere/at/all', a.path);
    await rig.hold(a, 1);
    expect(a.failures[0]?.message).toMatch(
      /is a symbolic link to \/nowhere\/at\/all, which does not exist/,
    );
  });
});

test('replaces a storage directory from the lower layer of an overlay with a replica', async () => {
  const [image, root] = [join(rig.dir, 'image'), join(rig.dir, 'bbbb')];
  // The layers of an overlay cannot be on another overlay, so use a tmpfs.
  mount(image, 33);
  for (const name of ['lower/db', 'upper', 'work'])
    mkdirSync(join(image, name), { recursive: true });
  mkdirSync(root);
  const layers = ['lower', 'upper', 'work'].map((name) => `${name}dir=${join(image, name)}`);
  execFileSync('mount', [
    '-t',
    'overlay',
    '-o',
    [...layers, 'redirect_dir=off'].join(),
    'overlay',
    root,
  ]);
  mounted.push(root);
  const b = await rig.add('bbbb');
  const a = await rig.add('aaaa');
  await rig.hold(b, 1);
  put(b, 'n', '1');
  await until(() => expect(a.row()).toMatchObject({ isInSync: true, version: b.row()?.version }));
  await rig.hold(a, 2);
  put(a, 'n', '2');
  // A file that changed just before a scan gets a second version at the next one.
  await until(() => {
    expect(a.row()?.version ?? 0).toBeGreaterThan(0);
    expect(b.row()).toMatchObject({ isInSync: true, epoch: 2, version: a.row()?.version });
  });
  await rig.hold(b, 3);
  expect(b.failures).toEqual([]);
  expect(get(b, 'n')).toBe('2');
});

test('rejects a storage with a mount below its path immediately, not at the first failover', async () => {
  const a = await rig.add('aaaa');
  const wal = join(a.path, 'wal');
  mount(wal, 16);
  await rig.hold(a, 1);
  expect(a.failures[0]?.message).toMatch(/contains the mount point .*\/db\/wal,/);
  await expect(a.running?.activate(storageId, 1)).rejects.toThrow(/contains the mount point/);
  a.driver = 'local';
  await rig.hold(a, 1);
  expect(a.failures).toEqual([]);
  writeFileSync(join(wal, 'log'), 'x');
  expect(readFileSync(join(a.path, 'wal', 'log'), 'utf8')).toBe('x');
});

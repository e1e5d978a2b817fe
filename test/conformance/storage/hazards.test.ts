/** Hazards for a storage that no plan foresees: names, moments and places that lose data elsewhere. */
import { execFileSync } from 'node:child_process';
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { get, put, storageId, StorageRig, until, type RigHost } from './two-hosts.ts';

let rig: StorageRig;
let a: RigHost;
let b: RigHost;

beforeEach(async () => {
  rig = new StorageRig();
  a = await rig.add('aaaa');
  b = await rig.add('bbbb');
});

afterEach(async () => {
  await rig.dispose();
});

const workOf = (host: RigHost): string => join(dirname(host.path), '.db.trellis');
const inSync = (): Promise<unknown> =>
  until(() => {
    expect(b.row()).toMatchObject({ state: 'replica', isInSync: true, epoch: a.row()?.epoch });
    expect(b.row()?.version).toBe(a.row()?.version);
  });
const remembered = (host: RigHost): { epoch: number; version: number } =>
  JSON.parse(readFileSync(join(workOf(host), 'known.json'), 'utf8'));
/** All others fetch it. */
const passive = (host: RigHost, active: RigHost, epoch: number): Promise<void> =>
  host.desire({ epoch: null, active: active.id, activeEpoch: epoch });

describe('a stale copy does not take over', () => {
  test('after a restart, when no other host knows of a newer one', async () => {
    await rig.hold(a, 1);
    put(a, 'row', '1');
    await inSync();
    a.isServing = false;
    put(a, 'row', 'never copied');
    await until(() => expect(a.row()?.version).toBeGreaterThan(b.row()?.version ?? 0));
    await until(() => expect(b.row()?.reason).toMatch(/UNREACHABLE/));
    b.aheadMs = 60_000;
    await until(() => expect(b.row()).toMatchObject({ isInSync: false }));
    const had = b.row()?.version ?? 0;
    await until(() => expect(remembered(b).version).toBeGreaterThan(had));
    rig.cut.add(a.id);
    await b.restart();
    await passive(b, a, 1);
    expect(b.running?.fitness(storageId)).toMatchObject({ isFit: false });
    expect(b.row()).toMatchObject({ isInSync: false, newest: { epoch: 1 } });
  });

  test('of an earlier epoch, after a restart', async () => {
    await rig.hold(a, 1);
    put(a, 'row', '1');
    await inSync();
    const c = await rig.add('cccc');
    await rig.hold(a, 1);
    await until(() => expect(c.row()?.isInSync).toBe(true));
    // The next original is heard of and not to be copied.
    b.isServing = false;
    await rig.hold(b, 2);
    await until(() => expect(c.running?.fitness(storageId)).toMatchObject({ isFit: false }));
    await until(() => expect(remembered(c).epoch).toBe(2));
    for (const gone of [a, b]) rig.cut.add(gone.id);
    await c.restart();
    await passive(c, b, 2);
    expect(c.running?.fitness(storageId).why).toMatch(/epoch 1, the newest is 2/);
    // Host a knows even less after its restart, and hears of the newest epoch from c.
    rig.cut.delete(a.id);
    rig.cut.add(b.id);
    await a.restart();
    await passive(a, a, 1);
    expect(a.running?.fitness(storageId)).toMatchObject({ isFit: false });
  });

  test("at a switch that came after the active host's last look at its files", async () => {
    await rig.hold(a, 1);
    put(a, 'row', '1');
    await inSync();
    put(a, 'row', 'committed just before the stop');
    // Host b has not heard yet who has the storage.
    await b.desire({ epoch: null, active: a.id, activeEpoch: 1 }, [
      { id: storageId, active: null, epoch: null },
    ]);
    expect(await b.running?.settle(storageId, a.id)).toMatchObject({ isFit: false });
    await passive(b, a, 1);
    expect(await b.running?.settle(storageId, a.id)).toEqual({ isFit: true, why: '' });
    await rig.hold(b, 2);
    expect(get(b, 'row')).toBe('committed just before the stop');
  });
});

test('nothing starts before the host knows what lies under the path', async () => {
  await rig.hold(a, 1);
  put(a, 'row', '1');
  await inSync();
  await b.restart();
  let isActive = false;
  const activated = b.running?.activate(storageId, 2).then(() => (isActive = true));
  await passive(b, a, 1);
  await activated;
  expect(isActive).toBe(true);
  expect(get(b, 'row')).toBe('1');
});

test('a storage that cannot be opened is not active, and its workload does not start', async () => {
  mkdirSync(dirname(b.path), { recursive: true });
  writeFileSync(b.path, 'a file');
  await passive(b, a, 1);
  expect(b.failures).toMatchObject([{ code: 'STORAGE_FAILED' }]);
  await expect(b.running?.activate(storageId, 2)).rejects.toThrow(/EEXIST|not a directory/);
  expect(b.running?.fitness(storageId)).toMatchObject({ isFit: false });
  expect(await b.running?.settle(storageId, a.id)).toMatchObject({ isFit: false });
});

test('files with names that are no UTF-8 are copied, too', async () => {
  await rig.hold(a, 1);
  const odd = Buffer.concat([Buffer.from(`${a.path}/caf`), Buffer.from([0xe9])]);
  writeFileSync(odd, 'one');
  put(a, '-rf\n--delete', 'odd');
  await inSync();
  const before = a.row()?.version ?? 0;
  writeFileSync(odd, 'changed');
  await until(() => expect(a.row()?.version).toBeGreaterThan(before), 6_000);
  await inSync();
  await rig.hold(b, 2);
  const there = Buffer.concat([Buffer.from(`${b.path}/caf`), Buffer.from([0xe9])]);
  expect(readFileSync(there, 'utf8')).toBe('changed');
  expect(get(b, '-rf\n--delete')).toBe('odd');
});

test('files with holes are copied with their holes', async () => {
  await rig.hold(a, 1);
  put(a, 'sparse', '');
  truncateSync(join(a.path, 'sparse'), 64 << 20);
  await inSync();
  await rig.hold(b, 2);
  const { size, blocks } = statSync(join(b.path, 'sparse'));
  expect({ size, isSparse: blocks * 512 < 1 << 20 }).toEqual({ size: 64 << 20, isSparse: true });
});

test('files that were set aside stay as they were, whatever is written afterwards', async () => {
  await rig.hold(a, 1);
  put(a, 'table', 'the same on both');
  put(a, 'row', 'copied');
  // Time stamps from longer ago than anything that is copied once more for safety.
  for (const name of ['table', 'row']) utimesSync(join(a.path, name), 1_700_000_000, 1_700_000_000);
  await inSync();
  rig.cut.add(a.id);
  put(a, 'row', 'of nobody else');
  await rig.hold(b, 2);
  rig.cut.delete(a.id);
  await rig.hold(b, 2);
  await until(() => expect(a.row()).toMatchObject({ state: 'replica', epoch: 2, isInSync: true }));
  await rig.hold(a, 3);
  // Written in place, as databases do.
  writeFileSync(join(a.path, 'table'), 'THE NEXT', { flag: 'r+' });
  const aside = join(workOf(a), 'aside-1');
  expect(readFileSync(join(aside, 'row'), 'utf8')).toBe('of nobody else');
  expect(readFileSync(join(aside, 'table'), 'utf8')).toBe('the same on both');
});

test('files that were set aside are not reused by their time stamps: after a power cut these may lack contents', async () => {
  await rig.hold(a, 1);
  const stamp = 1_700_000_000;
  put(a, 'table', 'whole');
  utimesSync(join(a.path, 'table'), stamp, stamp);
  await inSync();
  rig.cut.add(a.id);
  put(a, 'table', '\0\0\0\0\0');
  utimesSync(join(a.path, 'table'), stamp, stamp);
  await rig.hold(b, 2);
  rig.cut.delete(a.id);
  await rig.hold(b, 2);
  await until(() => expect(a.row()).toMatchObject({ state: 'replica', epoch: 2, isInSync: true }));
  await rig.hold(a, 3);
  expect(get(a, 'table')).toBe('whole');
});

test('files that come and go all the time do not keep the others from being copied', async () => {
  await rig.hold(a, 1);
  for (let i = 0; i < 3_000; i++) put(a, `file-${i}`, String(i));
  let isRunning = true;
  const churn = (async () => {
    for (let i = 0; isRunning; i++) {
      while (a.isPaused && isRunning) await new Promise((done) => setImmediate(done));
      put(a, `zz-${i % 400}`, 'x');
      rmSync(join(a.path, `zz-${(i + 200) % 400}`), { force: true });
      if (i % 8 === 0) await new Promise((done) => setImmediate(done));
    }
  })();
  try {
    await until(() => expect(b.row()).toMatchObject({ state: 'replica', reason: null }), 90_000);
  } finally {
    isRunning = false;
    await churn;
  }
}, 120_000);

test('a mount point is refused as a path at once, not at the first takeover', async () => {
  mkdirSync(b.path, { recursive: true });
  execFileSync('mount', ['-t', 'tmpfs', 'none', b.path]);
  try {
    await rig.hold(b, 1);
    expect(b.failures).toMatchObject([{ code: 'STORAGE_FAILED', isTransient: false }]);
    expect(b.failures[0]?.message).toMatch(/is a mount point/);
    await expect(b.running?.activate(storageId, 1)).rejects.toThrow(/is a mount point/);
  } finally {
    execFileSync('umount', [b.path]);
  }
});

describe(
  'a copy that is newer than what the next host began with is set aside',
  { timeout: 60_000 },
  () => {
    /** All but one have the newest row; that one becomes active, and is copied by the others. */
    const takenByTheStaleOne = async (): Promise<RigHost> => {
      const c = await rig.add('cccc');
      await rig.hold(a, 1);
      put(a, 'row', 'old');
      await inSync();
      await until(() =>
        expect(c.row()).toMatchObject({ isInSync: true, version: a.row()?.version }),
      );
      rig.cut.add(c.id);
      put(a, 'row', 'newer');
      const had = b.row()?.version ?? 0;
      await until(() => expect(b.row()?.version).toBeGreaterThan(had));
      await inSync();
      rig.cut.add(a.id);
      rig.cut.delete(c.id);
      await rig.hold(c, 2);
      expect(get(c, 'row')).toBe('old');
      await until(() => expect(b.row()).toMatchObject({ state: 'replica', epoch: 2 }));
      return c;
    };
    const asidesOf = (host: RigHost): readonly string[] =>
      readdirSync(workOf(host))
        .filter((name) => name.startsWith('aside-'))
        .map((name) => readFileSync(join(workOf(host), name, 'row'), 'utf8'));

    test('on a living host', async () => {
      await takenByTheStaleOne();
      expect(asidesOf(b)).toEqual(['newer']);
    });

    test('also when the host was away for several changes, and only then', async () => {
      const c = await takenByTheStaleOne();
      const d = await rig.add('dddd');
      await rig.hold(c, 2);
      await until(() => expect(d.row()).toMatchObject({ isInSync: true, epoch: 2 }));
      rig.cut.add(d.id);
      for (const [host, epoch] of [
        [b, 3],
        [c, 4],
      ] as const) {
        await until(() => expect(host.row()).toMatchObject({ isInSync: true }));
        await host.running?.settle(storageId, (host === b ? c : b).id);
        await rig.hold(host, epoch);
        await until(() => expect(host.row()).toMatchObject({ state: 'active', epoch }));
        await rig.hold(host, epoch);
      }
      for (const host of [a, d]) rig.cut.delete(host.id);
      await rig.hold(c, 4);
      for (const host of [a, d])
        await until(() => expect(host.row()).toMatchObject({ state: 'replica', epoch: 4 }));
      expect(asidesOf(d)).toEqual([]);
      expect(asidesOf(a)).toEqual(['newer']);
    });
  },
);

test('a changing file that is too large for rsync is named, and pauses nothing', async () => {
  await rig.hold(a, 1);
  put(a, 'row', 'small');
  await until(() => expect(b.row()).toMatchObject({ isInSync: true, state: 'replica' }));
  const large = join(a.path, 'disk.img');
  execFileSync('fallocate', ['-l', '1100M', large]);
  await until(() => {
    execFileSync('touch', [large]);
    expect(b.row()?.reason).toMatch(/disk\.img \(1\.2 GB\) keeps changing.*storage convert dbdata/);
  });
  expect(a.pauses).toBe(0);
});

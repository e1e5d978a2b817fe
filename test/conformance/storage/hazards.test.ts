/** Tests storage with unusual file names, timing and paths that commonly cause data loss. */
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
/** Makes a host a standby that replicates from `active`. */
const passive = (host: RigHost, active: RigHost, epoch: number): Promise<void> =>
  host.desire({ epoch: null, active: active.id, activeEpoch: epoch });

describe('the report to the guard', () => {
  const ageOfStandby = (): number =>
    a.confirmed?.copies.find(({ host }) => host === b.id)?.ageMs ?? Infinity;

  test('confirms an unreachable standby until the first write that it misses', async () => {
    await rig.hold(a, 1);
    put(a, 'row', '1');
    await inSync();
    a.isServing = false;
    a.aheadMs = 60_000;
    a.confirmed = null;
    await until(() => expect(ageOfStandby()).toBeLessThan(10_000));
    const { version = 0 } = a.row() ?? {};
    put(a, 'row', 'never copied');
    await until(() => expect(a.row()?.version ?? 0).toBeGreaterThan(version));
    a.aheadMs = 120_000;
    await until(() => expect(ageOfStandby()).toBeGreaterThan(60_000));
  });

  test.each([true, false])(
    'decides whether a takeover is recorded as a failover (has the last write: %s)',
    async (hasLastWrite) => {
      await rig.hold(a, 1);
      put(a, 'row', '1');
      await inSync();
      rig.cut.add(a.id);
      b.hasLastWrite = hasLastWrite;
      await rig.hold(b, 2);
      expect(b.row()?.failover === undefined).toBe(hasLastWrite);
    },
  );
});

describe('a stale replica', () => {
  test('does not take over after a restart, even if no other host knows of newer data', async () => {
    await rig.hold(a, 1);
    put(a, 'row', '1');
    await inSync();
    a.isServing = false;
    put(a, 'row', 'never copied');
    await until(() => expect(a.row()?.version ?? 0).toBeGreaterThan(b.row()?.version ?? 0));
    await until(() => expect(b.row()?.reason ?? '').toMatch(/UNREACHABLE/));
    b.aheadMs = 60_000;
    await until(() => expect(b.row()).toMatchObject({ isInSync: false }));
    rig.cut.add(a.id);
    await b.restart();
    await passive(b, a, 1);
    expect(b.running?.fitness(storageId)).toMatchObject({ isFit: false });
    expect(b.row()).toMatchObject({ isInSync: false, lagMs: null, hasReplica: true });
  });

  test('does not take over after a restart if it is from an earlier epoch', async () => {
    await rig.hold(a, 1);
    put(a, 'row', '1');
    await inSync();
    const c = await rig.add('cccc');
    await rig.hold(a, 1);
    await until(() => expect(c.row()?.isInSync).toBe(true));
    // Other hosts learn of the next primary but cannot replicate from it.
    b.isServing = false;
    await rig.hold(b, 2);
    await until(() => expect(c.running?.fitness(storageId)).toMatchObject({ isFit: false }));
    for (const gone of [a, b]) rig.cut.add(gone.id);
    await c.restart();
    await passive(c, b, 2);
    expect(c.running?.fitness(storageId)).toMatchObject({ isFit: false });
  });

  test("does not take over in a switchover until it has the writes made after the primary's last scan", async () => {
    await rig.hold(a, 1);
    put(a, 'row', '1');
    await inSync();
    put(a, 'row', 'committed just before the stop');
    // Host b does not know yet which host is the primary.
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

test('delays activation until the host knows the state of the storage path', async () => {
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

test('does not activate a storage that cannot be opened', async () => {
  mkdirSync(dirname(b.path), { recursive: true });
  writeFileSync(b.path, 'a file');
  await passive(b, a, 1);
  expect(b.failures).toMatchObject([{ code: 'STORAGE_FAILED' }]);
  await expect(b.running?.activate(storageId, 2)).rejects.toThrow(/EEXIST|not a directory/);
  expect(b.running?.fitness(storageId)).toMatchObject({ isFit: false });
  expect(await b.running?.settle(storageId, a.id)).toMatchObject({ isFit: false });
});

test('replicates files whose names are not valid UTF-8', async () => {
  await rig.hold(a, 1);
  const odd = Buffer.concat([Buffer.from(`${a.path}/caf`), Buffer.from([0xe9])]);
  writeFileSync(odd, 'one');
  put(a, '-rf\n--delete', 'odd');
  await inSync();
  const before = a.row()?.version ?? 0;
  writeFileSync(odd, 'changed');
  await until(() => expect(a.row()?.version ?? 0).toBeGreaterThan(before), 6_000);
  await inSync();
  await rig.hold(b, 2);
  const there = Buffer.concat([Buffer.from(`${b.path}/caf`), Buffer.from([0xe9])]);
  expect(readFileSync(there, 'utf8')).toBe('changed');
  expect(get(b, '-rf\n--delete')).toBe('odd');
});

test('keeps sparse files sparse', async () => {
  await rig.hold(a, 1);
  put(a, 'sparse', '');
  truncateSync(join(a.path, 'sparse'), 64 << 20);
  await inSync();
  await rig.hold(b, 2);
  const { size, blocks } = statSync(join(b.path, 'sparse'));
  expect({ size, isSparse: blocks * 512 < 1 << 20 }).toEqual({ size: 64 << 20, isSparse: true });
});

test('does not change quarantined files when the storage is written to later', async () => {
  await rig.hold(a, 1);
  put(a, 'table', 'the same on both');
  put(a, 'row', 'copied');
  // Use timestamps old enough that the files are not copied again as a precaution.
  for (const name of ['table', 'row']) utimesSync(join(a.path, name), 1_700_000_000, 1_700_000_000);
  await inSync();
  rig.cut.add(a.id);
  put(a, 'row', 'of nobody else');
  await rig.hold(b, 2);
  rig.cut.delete(a.id);
  await rig.hold(b, 2);
  await until(() => expect(a.row()).toMatchObject({ state: 'replica', epoch: 2, isInSync: true }));
  await rig.hold(a, 3);
  // Overwrite the file in place, as databases do.
  writeFileSync(join(a.path, 'table'), 'THE NEXT', { flag: 'r+' });
  const quarantined = join(workOf(a), 'aside-1');
  expect(readFileSync(join(quarantined, 'row'), 'utf8')).toBe('of nobody else');
  expect(readFileSync(join(quarantined, 'table'), 'utf8')).toBe('the same on both');
});

test('does not trust the timestamps of quarantined files, whose content a power loss may have destroyed', async () => {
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

test('replicates other files while some are constantly created and deleted', async () => {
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

test('rejects a mount point as a storage path immediately, not at the first failover', async () => {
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

describe('a replica with newer data than the new primary started with', { timeout: 60_000 }, () => {
  /** Promotes the only host that lacks the newest row, so that the others replicate from it. */
  const takenByTheStaleOne = async (): Promise<RigHost> => {
    const c = await rig.add('cccc');
    await rig.hold(a, 1);
    put(a, 'row', 'old');
    await inSync();
    await until(() => expect(c.row()).toMatchObject({ isInSync: true, version: a.row()?.version }));
    rig.cut.add(c.id);
    put(a, 'row', 'newer');
    const had = b.row()?.version ?? 0;
    await until(() => expect(b.row()?.version ?? 0).toBeGreaterThan(had));
    await inSync();
    rig.cut.add(a.id);
    rig.cut.delete(c.id);
    await rig.hold(c, 2);
    expect(get(c, 'row')).toBe('old');
    await until(() => expect(b.row()).toMatchObject({ state: 'replica', epoch: 2 }));
    return c;
  };
  const quarantinedRows = (host: RigHost): readonly string[] =>
    readdirSync(workOf(host))
      .filter((name) => name.startsWith('aside-'))
      .map((name) => readFileSync(join(workOf(host), name, 'row'), 'utf8'));

  test('is quarantined on a running host', async () => {
    await takenByTheStaleOne();
    expect(quarantinedRows(b)).toEqual(['newer']);
  });

  test('is quarantined on a host that missed several failovers, unlike a replica without newer data', async () => {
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
    expect(quarantinedRows(d)).toEqual([]);
    expect(quarantinedRows(a)).toEqual(['newer']);
  });
});

test('names a changing file that is too large for rsync, and does not pause the workload', async () => {
  await rig.hold(a, 1);
  put(a, 'row', 'small');
  await until(() => expect(b.row()).toMatchObject({ isInSync: true, state: 'replica' }));
  const large = join(a.path, 'disk.img');
  execFileSync('fallocate', ['-l', '1100M', large]);
  await until(() => {
    execFileSync('touch', [large]);
    expect(b.row()?.reason ?? '').toMatch(
      /disk\.img \(1\.2 GB\) keeps changing.*storage convert dbdata/,
    );
  });
  expect(a.pauses).toBe(0);
});

/** Tests losing the primary's directory. The replicas may then be the last copies, so no user action may destroy them. */
import { existsSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync } from 'node:fs';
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
const inSync = (host: RigHost, with_: RigHost): Promise<unknown> =>
  until(() =>
    expect(host.row()).toMatchObject({
      state: 'replica',
      isInSync: true,
      reason: null,
      epoch: with_.row()?.epoch,
      version: with_.row()?.version,
    }),
  );
/** Returns the content of the file `row` in each quarantined directory of a host. */
const quarantinedRows = (host: RigHost): readonly string[] =>
  readdirSync(workOf(host))
    .filter((name) => name.startsWith('aside-'))
    .map((name) => {
      const file = join(workOf(host), name, 'row');
      return existsSync(file) ? readFileSync(file, 'utf8') : '';
    });
/** Waits for the plugin to request a reconciliation and then runs it, as the daemon does. */
const reconcileWhenAsked = async (host: RigHost, epoch: number, before: number): Promise<void> => {
  await until(() => expect(host.reconciles).toBeGreaterThan(before));
  await rig.hold(host, epoch);
};

const begin = async (): Promise<void> => {
  await rig.hold(a, 1);
  put(a, 'row', 'precious');
  await inSync(b, a);
};

describe("when the primary's directory is deleted and recreated", () => {
  test('quarantines the replica before the empty directory is replicated', async () => {
    await begin();
    const before = a.reconciles;
    rmSync(a.path, { recursive: true });
    mkdirSync(a.path);
    await reconcileWhenAsked(a, 1, before);
    await until(() => expect(quarantinedRows(b)).toEqual(['precious']));
    expect(a.restarts).toBe(1);
    put(a, 'row', 'begun anew');
    await inSync(b, a);
    expect(readFileSync(join(workOf(b), 'copy', 'row'), 'utf8')).toBe('begun anew');
    // Later changes are replicated normally, without another quarantine.
    await rig.hold(b, 2);
    expect(get(b, 'row')).toBe('begun anew');
    await inSync(a, b);
    expect([quarantinedRows(a), quarantinedRows(b)]).toEqual([[], ['precious']]);
    // Restoring the quarantined files quarantines the current ones once, and updates the other host's replica.
    const [quarantined = ''] = readdirSync(workOf(b)).filter((name) => name.startsWith('aside-'));
    await b.running?.restoreAside(storageId, quarantined);
    expect(get(b, 'row')).toBe('precious');
    await until(() =>
      expect(readFileSync(join(workOf(a), 'copy', 'row'), 'utf8')).toBe('precious'),
    );
    expect([quarantinedRows(a), quarantinedRows(b)]).toEqual([[], ['begun anew']]);
    await expect(b.running?.restoreAside(storageId, quarantined)).rejects.toThrow(
      `quarantined data ${quarantined} not found`,
    );
  });

  test("quarantines the replica if it happened while the primary's host was down, under another epoch", async () => {
    await begin();
    await a.running?.stop();
    rmSync(a.path, { recursive: true });
    mkdirSync(a.path);
    await a.restart();
    await rig.hold(a, 2);
    await until(() => expect(quarantinedRows(b)).toEqual(['precious']));
  });

  test("quarantines the replica if it happened several epochs ago while the replica's host was offline", async () => {
    await begin();
    rig.cut.add(b.id);
    const before = a.reconciles;
    rmSync(a.path, { recursive: true });
    mkdirSync(a.path);
    await reconcileWhenAsked(a, 1, before);
    await until(() => expect(a.row()?.since ?? 0).toBeGreaterThan(0));
    for (const epoch of [2, 3]) {
      await rig.hold(a, epoch);
      await until(() => expect(a.row()?.epoch).toBe(epoch));
    }
    rig.cut.delete(b.id);
    await rig.hold(a, 3);
    await until(() => expect(quarantinedRows(b)).toEqual(['precious']));
  });

  test('uses older content restored from a backup, and quarantines the newer replica', async () => {
    await begin();
    const before = a.reconciles;
    rmSync(a.path, { recursive: true });
    mkdirSync(a.path);
    put(a, 'row', 'of last week');
    await reconcileWhenAsked(a, 1, before);
    await until(() => expect(quarantinedRows(b)).toEqual(['precious']));
    await inSync(b, a);
    expect(readFileSync(join(workOf(b), 'copy', 'row'), 'utf8')).toBe('of last week');
  });
});

test('quarantines the replica when a mounted subdirectory is deleted and recreated', async () => {
  const mount = { source: join(a.path, 'data'), target: '/x', part: { storage: a.path } };
  a.instances = [{ isEnabled: true, mounts: [mount] }];
  await rig.hold(a, 1);
  mkdirSync(mount.source);
  put(a, 'data/row', 'precious');
  put(a, 'row', 'beside it');
  await inSync(b, a);
  const before = a.reconciles;
  rmSync(mount.source, { recursive: true });
  mkdirSync(mount.source);
  await reconcileWhenAsked(a, 1, before);
  await until(() => expect(quarantinedRows(b)).toEqual(['beside it']));
  const [quarantined = ''] = readdirSync(workOf(b)).filter((name) => name.startsWith('aside-'));
  expect(readFileSync(join(workOf(b), quarantined, 'data', 'row'), 'utf8')).toBe('precious');
});

test('keeps using a primary directory that was moved away and back, and quarantines nothing', async () => {
  await begin();
  const before = a.reconciles;
  renameSync(a.path, `${a.path}.away`);
  await reconcileWhenAsked(a, 1, before);
  expect(a.failures[0]?.message).toMatch(
    /is gone: `trellis lease switch dbdata` continues with the newest replica/,
  );
  renameSync(`${a.path}.away`, a.path);
  await rig.hold(a, 1);
  put(a, 'row', 'more');
  await inSync(b, a);
  expect(quarantinedRows(b)).toEqual([]);
});

test('reports a lost primary directory after a daemon restart too', async () => {
  await begin();
  await a.running?.stop();
  rmSync(a.path, { recursive: true });
  await a.restart();
  await rig.hold(a, 1);
  expect(a.row()).toMatchObject({ state: 'active', epoch: 1, isLost: true });
  // The replica's lag does not grow, because nothing can write to the lost primary even though the lease is held.
  b.heldAgoMs = 0;
  await until(() => expect(b.row()).toMatchObject({ isInSync: true }));
  const { lagMs } = b.row() ?? {};
  b.aheadMs += 60_000;
  expect(b.row()).toMatchObject({ isInSync: true, lagMs });
});

test("resumes replication as soon as the primary's host returns, however often it failed before", async () => {
  await begin();
  a.isServing = false;
  put(a, 'row', 'newer');
  await until(() => expect(b.row()?.reason).toContain('HOST_UNREACHABLE'));
  rig.cut.add(a.id);
  let tries = 0;
  rig.onOpen = () => {
    tries++;
  };
  // With backoff, the next attempt would come after eight seconds.
  await until(() => expect(tries).toBe(3), 20_000);
  rig.cut.delete(a.id);
  a.isServing = true;
  const backMs = Date.now();
  await inSync(b, a);
  expect(Date.now() - backMs).toBeLessThan(4_000);
});

test("lets another host take over with its replica while the primary's directory is missing, and then follows it", async () => {
  await begin();
  const before = a.reconciles;
  rmSync(a.path, { recursive: true });
  await reconcileWhenAsked(a, 1, before);
  // Advance the clocks by more than the maximum replication lag.
  for (const host of [a, b]) host.aheadMs += 60_000;
  await until(() => expect(a.row()).toMatchObject({ reason: null }));
  await until(() => expect(b.running?.fitness(storageId)).toEqual({ isFit: true, why: '' }));
  expect(await b.running?.settle(storageId, a.id)).toEqual({ isFit: true, why: '' });
  await rig.hold(b, 2);
  expect(get(b, 'row')).toBe('precious');
  await until(() => expect(b.row()?.version ?? 0).toBeGreaterThan(0));
  await rig.hold(b, 2);
  await inSync(a, b);
  expect(a.failures).toEqual([]);
  expect(quarantinedRows(a)).toEqual([]);
});

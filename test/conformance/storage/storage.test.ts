import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import type { ObjectId } from '../../../crdt/ids.ts';
import { filesOf, fileOwnersOf } from '../../../daemon/plan/data/storage-files.ts';
import { senderArgs } from '../../../plugins/storage/host/wire.ts';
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

const inSync = async (host: RigHost): Promise<void> => {
  await until(() => {
    const [mine, theirs] = [host.row(), [a, b].find((one) => one !== host)?.row()];
    expect(mine).toMatchObject({ state: 'replica', isInSync: true, epoch: theirs?.epoch });
    expect(mine?.version).toBe(theirs?.version);
  }, 15_000);
};

describe('replicated storage', () => {
  test("copies the primary's files to the other host with their modes", async () => {
    await rig.hold(a, 1);
    put(a, 'one', 'first');
    mkdirSync(join(a.path, 'deep'), { mode: 0o711 });
    put(a, 'deep/two', 'second');
    await inSync(b);
    expect(b.row()).toMatchObject({ lagMs: 0, reason: null });
    // The replica is stored outside the storage path, where a standby host's workload cannot see it.
    expect(readdirSync(b.path)).toEqual([]);
    await b.running?.activate(storageId, 2);
    expect(get(b, 'deep/two')).toBe('second');
    expect(statSync(join(b.path, 'deep')).mode & 0o777).toBe(0o711);
  });

  test('may start on any host while none has files, and afterward only where it ran', async () => {
    const keepers = () => {
      const facts = [a, b].map((one) => [one.id, { v: 1, storage: [one.row()!] }] as const);
      const [files] = filesOf([{ id: storageId }], facts, new Map());
      const hosts = [a, b].map(({ id }) => ({ id, name: id, isAlive: true }));
      const storage = { id: storageId, name: 'dbdata', path: a.path };
      return fileOwnersOf({ storage, files, hosts, isAwaited: () => true, count: 1 }).hosts;
    };
    for (const one of [a, b]) await one.desire({ epoch: null, active: a.id, activeEpoch: 0 });
    await until(() => expect(keepers()).toBeNull());
    await rig.hold(a, 1);
    put(a, 'one', 'first');
    await until(() => expect(keepers()).toEqual(new Set([a.id])));
  });

  test('reports when the primary has not scanned its files for a while', async () => {
    await rig.hold(a, 1);
    expect(a.row()).toMatchObject({ state: 'active' });
    expect(a.row()).not.toHaveProperty('isLate');
    a.aheadMs += 5_000;
    expect(a.row()).toMatchObject({ state: 'active', isLate: true });
    await until(() => expect(a.row()).not.toHaveProperty('isLate'), 10_000);
    await inSync(b);
    expect(b.row()).not.toHaveProperty('isLate');
  });

  test.each([true, false])(
    'keeps its last version current without the lease only after a flush: %s',
    async (isFlushed) => {
      await rig.hold(a, 1);
      put(a, 'one', 'first');
      await until(() => expect(b.fact?.storage[0]?.state).toBe('replica'), 15_000);
      expect(await a.running?.flush(storageId)).toEqual([b.id]);
      await a.desire({ epoch: null, active: a.id, activeEpoch: 1 });
      a.running?.ended(storageId, isFlushed);
      a.aheadMs += 5_000;
      expect(a.row()?.isLate).toBe(isFlushed ? undefined : true);
      await rig.hold(a, 2);
      a.aheadMs += 5_000;
      expect(a.row()).toMatchObject({ epoch: 2, isLate: true });
    },
  );

  test('replicates deletions', async () => {
    await rig.hold(a, 1);
    put(a, 'gone', 'x');
    put(a, 'kept', 'y');
    await inSync(b);
    const { unlinkSync } = await import('node:fs');
    unlinkSync(join(a.path, 'gone'));
    await until(() => expect(a.row()?.version ?? 0).toBeGreaterThan(b.row()?.version ?? 0));
    await inSync(b);
    await b.running?.activate(storageId, 2);
    expect(readdirSync(b.path)).toEqual(['kept']);
  });

  test('loses no write in a switchover, and turns the previous primary into a replica', async () => {
    await rig.hold(a, 1);
    put(a, 'row', '1');
    await inSync(b);
    put(a, 'row', '2, just before the stop');
    expect(await b.running?.settle(storageId, a.id)).toEqual({ isFit: true, why: '' });
    await rig.hold(b, 2);
    expect(get(b, 'row')).toBe('2, just before the stop');
    await until(() => expect(b.row()).toMatchObject({ state: 'active', epoch: 2 }), 5_000);
    await rig.hold(b, 2);
    await inSync(a);
    const work = join(dirname(a.path), '.db.trellis');
    expect(readdirSync(work).filter((name) => name.startsWith('aside'))).toEqual([]);
  });

  test('flushes a demoted primary to disk, and compares it byte by byte after a power loss', async () => {
    const tools = join(rig.dir, 'tools');
    mkdirSync(tools);
    const log = join(tools, 'log');
    writeFileSync(log, '');
    writeFileSync(join(tools, 'sync'), `#!/bin/sh\necho "$@" >>${log}\n`, { mode: 0o700 });
    await rig.hold(a, 1);
    put(a, 'row', 'written');
    await inSync(b);
    expect(await b.running?.settle(storageId, a.id)).toMatchObject({ isFit: true });
    b.isServing = false;
    const { PATH } = process.env;
    process.env['PATH'] = `${tools}:${PATH}`;
    onTestFinished(() => void (process.env['PATH'] = PATH));
    await rig.hold(b, 2);
    await until(() => expect(b.row()).toMatchObject({ state: 'active', epoch: 2 }), 5_000);
    await rig.hold(b, 2);
    const work = join(dirname(a.path), '.db.trellis');
    await until(() => expect(readFileSync(log, 'utf8')).toContain(`-f ${join(work, 'copy')}`));
    const [file, state] = [join(work, 'copy', 'row'), join(work, 'state.json')];
    // Once the replica is flushed, it needs no comparison after a clean reboot.
    await until(() =>
      expect(JSON.parse(readFileSync(state, 'utf8'))).toMatchObject({ boot: null }),
    );
    await a.running?.stop();
    // Use `touch`, because `utimes` cannot set timestamps with nanosecond precision.
    const stamp = join(tools, 'stamp');
    execFileSync('touch', ['-r', file, stamp]);
    writeFileSync(file, '\0'.repeat(7));
    execFileSync('touch', ['-r', stamp, file]);
    const found = JSON.parse(readFileSync(state, 'utf8')) as object;
    writeFileSync(state, JSON.stringify({ ...found, boot: 'before' }));
    b.isServing = true;
    await a.restart();
    await rig.hold(b, 2);
    await inSync(a);
    await a.running?.activate(storageId, 3);
    expect(get(a, 'row')).toBe('written');
  });

  test('keeps its files when a host is promoted while an earlier sync request is in progress', async () => {
    await rig.hold(a, 1);
    put(a, 'rows', 'all of them');
    await inSync(b);
    const becoming = b.running?.activate(storageId, 2);
    const copying = b.running?.settle(storageId, a.id);
    await Promise.all([becoming, copying]);
    expect(get(b, 'rows')).toBe('all of them');
    expect(b.row()).toMatchObject({ state: 'active', epoch: 2 });
    expect(b.running?.facts().asides ?? []).toEqual([]);
  });

  test('quarantines unreplicated files after a failover instead of losing them', async () => {
    await rig.hold(a, 1);
    put(a, 'row', 'copied');
    await inSync(b);
    rig.cut.add(a.id);
    put(a, 'row', 'written too late');
    await rig.hold(b, 2);
    expect(get(b, 'row')).toBe('copied');
    put(b, 'row', 'the new truth');
    rig.cut.delete(a.id);
    await until(() => expect(b.row()?.version ?? 0).toBeGreaterThan(0));
    await rig.hold(b, 2);
    await inSync(a);
    const quarantined = join(dirname(a.path), '.db.trellis', 'aside-1', 'row');
    expect(readFileSync(quarantined, 'utf8')).toBe('written too late');
    await a.running?.activate(storageId, 3);
    expect(get(a, 'row')).toBe('the new truth');
  });

  test('treats a replica from an older epoch as stale', async () => {
    await rig.hold(a, 1);
    put(a, 'row', '1');
    await inSync(b);
    const c = await rig.add('cccc');
    await rig.hold(a, 1);
    await until(() => expect(c.row()?.isInSync).toBe(true), 15_000);
    rig.cut.add(c.id);
    await rig.hold(b, 2);
    put(b, 'row', '2');
    await inSync(a);
    rig.cut.delete(c.id);
    // Host c has learned of epoch 2 but has no replica of it, so it reports itself as ineligible.
    await until(
      () => expect(c.running?.fitness(storageId)).toMatchObject({ isFit: false }),
      10_000,
    );
    expect(c.running?.fitness(storageId).why).toMatch(/epoch 1, but the newest epoch is 2/);
  });

  test('does not become active on a host without a complete replica', async () => {
    await rig.hold(a, 1);
    put(a, 'row', '1');
    await inSync(b);
    const c = await rig.add('cccc');
    rig.cut.add(a.id);
    await c.desire({ epoch: null, active: a.id, activeEpoch: 1 });
    expect(c.running?.fitness(storageId)).toEqual({
      isFit: false,
      why: 'it has no complete replica',
    });
  });

  // These tests need a long timeout: the plugin retries at its own pace, and the writer uses all spare CPU time.
  describe('with constant writes', { timeout: 60_000 }, () => {
    let count = 0;
    let isRunning = true;
    let writer: Promise<void>;

    /** Writes two counters so that the second is never ahead of the first or more than one behind. */
    const write = async (): Promise<void> => {
      for (; isRunning; count++) {
        for (const name of ['first', 'second']) {
          // Do not write while the workload is paused.
          while (a.isPaused && isRunning) await new Promise((done) => setImmediate(done));
          put(a, name, String(count).padStart(9));
          await new Promise((done) => setImmediate(done));
        }
      }
    };

    beforeEach(async () => {
      isRunning = true;
      await rig.hold(a, 1);
      put(a, 'large', 'x'.repeat(1 << 20));
      writer = write();
    });

    afterEach(async () => {
      isRunning = false;
      await writer;
    });

    test('pauses the workload to replicate a consistent state', async () => {
      await until(() => expect(b.row()).toMatchObject({ state: 'replica', reason: null }), 40_000);
      expect(a.pauses).toBeGreaterThan(0);
      await b.running?.activate(storageId, 2);
      const ahead = Number(get(b, 'first')) - Number(get(b, 'second'));
      expect([0, 1]).toContain(ahead);
      expect(get(b, 'large')).toHaveLength(1 << 20);
    });

    test('shares one pause between all replicas', async () => {
      const others = [b, await rig.add('cccc'), await rig.add('eeee')];
      await rig.hold(a, 1);
      const newer = { state: 'replica', version: expect.toSatisfy((version) => version > 3) };
      await until(() => {
        for (const host of others) expect(host.row()).toMatchObject(newer);
      }, 40_000);
      const [versions, pauses] = [others.map((host) => host.row()?.version), a.pauses];
      expect(pauses).toBeLessThanOrEqual(new Set(versions).size * 3);
    });

    test('replicates files that shrink while they are read', async () => {
      const bytes = 8 << 20;
      const shrink = async (): Promise<void> => {
        while (isRunning) {
          while (a.isPaused && isRunning) await new Promise((done) => setImmediate(done));
          const isShort = statSync(join(a.path, 'large')).size === 0;
          truncateSync(join(a.path, 'large'), isShort ? bytes : 0);
          await new Promise((done) => setImmediate(done));
        }
      };
      writer = Promise.all([writer, shrink()]).then(() => undefined);
      const reasons = new Set<string>();
      await until(() => {
        reasons.add(b.row()?.reason ?? '');
        expect(b.row()).toMatchObject({ state: 'replica', reason: null });
      }, 40_000);
      expect([...reasons].join()).not.toMatch(/read errors|exited with/);
      await b.running?.activate(storageId, 2);
      expect([0, bytes]).toContain(get(b, 'large').length);
    });

    test('reports a failure and creates no replica if the workload cannot be paused', async () => {
      a.pauseWorks = false;
      await until(
        () => expect(b.row()?.reason ?? '').toMatch(/cannot pause the storage's services/),
        40_000,
      );
      expect(b.row()).toMatchObject({ state: 'failed', isInSync: false });
      // The replication failure no longer applies, because b is now the primary.
      await b.running?.activate(storageId, 2);
      expect(b.row()).toMatchObject({ state: 'active', epoch: 2, reason: null });
    });
  });

  test('replicates a large file to several hosts at once', async () => {
    const c = await rig.add('cccc');
    const bytes = randomBytes(24 << 20);
    mkdirSync(a.path, { recursive: true });
    writeFileSync(join(a.path, 'large'), bytes);
    await rig.hold(a, 1);
    for (const host of [b, c])
      await until(
        () => expect(host.row()).toMatchObject({ state: 'replica', reason: null }),
        15_000,
      );
    await c.running?.activate(storageId, 2);
    expect(readFileSync(join(c.path, 'large')).equals(bytes)).toBe(true);
  });

  test('copies a file again if it changed within the same second as its last copy', async () => {
    await rig.hold(a, 1);
    const change = (text: string, seconds: number): void => {
      put(a, 'row', text);
      utimesSync(join(a.path, 'row'), seconds, seconds);
    };
    change('before', 1_700_000_000.25);
    await inSync(b);
    change('after!', 1_700_000_000.75);
    await until(() => expect(a.row()?.version ?? 0).toBeGreaterThan(b.row()?.version ?? 0));
    await inSync(b);
    await b.running?.activate(storageId, 2);
    expect(get(b, 'row')).toBe('after!');
  });

  test("starts with the primary's existing files, and quarantines existing files on other hosts", async () => {
    mkdirSync(a.path, { recursive: true });
    mkdirSync(b.path, { recursive: true });
    put(a, 'old', 'of a');
    put(b, 'old', 'of b');
    await rig.hold(a, 1);
    await inSync(b);
    await b.running?.activate(storageId, 2);
    expect(get(b, 'old')).toBe('of a');
    const work = join(dirname(b.path), '.db.trellis');
    const quarantined = readdirSync(work).find((name) => name.startsWith('aside')) ?? '';
    expect(readFileSync(join(work, quarantined, 'old'), 'utf8')).toBe('of b');
  });

  test('sends no data to a host outside its role', async () => {
    await rig.hold(a, 1);
    put(a, 'row', 'secret');
    const outsider = await rig.add('dddd');
    rig.hosts.delete(outsider.id);
    await rig.hold(a, 1);
    rig.hosts.set(outsider.id, outsider);
    await outsider.desire({ epoch: null, active: a.id, activeEpoch: 1 });
    await until(() => expect(outsider.row()?.reason ?? '').toMatch(/FORBIDDEN/), 10_000);
  });
});

test('compares possibly lost files in full only once, however often they change meanwhile', async () => {
  const tools = join(rig.dir, 'tools');
  const log = join(tools, 'log');
  const real = execFileSync('which', ['rsync'], { encoding: 'utf8' }).trim();
  await rig.hold(a, 1);
  put(a, 'row', 'written');
  await inSync(b);
  await b.running?.stop();
  const state = join(dirname(b.path), '.db.trellis', 'state.json');
  const found = JSON.parse(readFileSync(state, 'utf8')) as object;
  writeFileSync(state, JSON.stringify({ ...found, boot: 'before' }));
  mkdirSync(tools);
  // Wrap the real rsync to simulate a workload that writes during each pass.
  const script = `#!/bin/sh
case "$*" in
*--sender*) date +%N >${join(a.path, 'busy')} ;;
*active:/*) echo "$@" >>${log} ;;
esac
exec ${real} "$@"
`;
  writeFileSync(join(tools, 'rsync'), script, { mode: 0o700 });
  const { PATH } = process.env;
  process.env['PATH'] = `${tools}:${PATH}`;
  onTestFinished(() => void (process.env['PATH'] = PATH));
  put(a, 'row', 'written once more');
  await b.restart();
  await rig.hold(a, 1);
  await until(() => expect(a.pauses).toBeGreaterThan(0));
  await until(() => expect(b.row()).toMatchObject({ isInSync: true, reason: null }));
  const passes = readFileSync(log, 'utf8').split('\n').slice(0, 3);
  expect(passes.map((pass) => pass.includes('--ignore-times'))).toEqual([true, false, false]);
});

test('reports a host that is too slow to copy within a short pause, and then uses longer pauses', async () => {
  const tools = join(rig.dir, 'tools');
  const real = execFileSync('which', ['rsync'], { encoding: 'utf8' }).trim();
  await rig.hold(a, 1);
  put(a, 'row', 'written');
  await inSync(b);
  mkdirSync(tools);
  // Simulate a workload that writes during each pass, on a machine where each pass takes longer than the maximum pause.
  const script = `#!/bin/sh
case "$*" in
*--sender*) date +%N >${join(a.path, 'row')} ;;
*active:/*) ;;
*) sleep 1.2 ;;
esac
exec ${real} "$@"
`;
  writeFileSync(join(tools, 'rsync'), script, { mode: 0o700 });
  const { PATH } = process.env;
  process.env['PATH'] = `${tools}:${PATH}`;
  onTestFinished(() => void (process.env['PATH'] = PATH));
  put(a, 'row', 'written once more');
  await until(() => expect(b.row()?.reason).toContain('cannot copy the changes within'), 60_000);
  await until(() => expect(b.row()).toMatchObject({ isInSync: true, reason: null }), 60_000);
}, 150_000);

describe('a host whose storage was removed', () => {
  const workOf = (host: RigHost): string => join(dirname(host.path), '.db.trellis');

  beforeEach(async () => {
    await rig.hold(a, 1);
    put(a, 'row', '1');
    await inSync(b);
  });

  test('keeps a replica for a day and a primary permanently', async () => {
    await b.drop();
    expect(existsSync(join(workOf(b), 'copy', 'row'))).toBe(true);
    b.aheadMs = 2 * 86_400_000;
    await b.drop();
    expect(existsSync(workOf(b))).toBe(false);
    await a.drop();
    a.aheadMs = 8 * 86_400_000;
    await a.drop();
    expect(readdirSync(workOf(a))).toEqual(['state.json', 'state.json.spare']);
    expect(get(a, 'row')).toBe('1');
  });

  test('quarantines its replica but keeps a primary when another storage takes the path', async () => {
    const other = { id: 'cd'.repeat(16) as ObjectId, driver: 'local', epoch: null } as const;
    await b.drop([{ ...other, path: b.path }]);
    expect(readdirSync(workOf(b))).toEqual([expect.stringMatching(/^aside-copy-/)]);
    await a.drop([{ ...other, path: a.path }]);
    expect(readdirSync(workOf(a))).toEqual(['state.json', 'state.json.spare']);
    expect(get(a, 'row')).toBe('1');
  });

  describe('and then recreated', () => {
    const again = async (change: () => void): Promise<void> => {
      for (const host of [a, b]) await host.drop();
      put(a, 'row', 'written at the end');
      const writtenMs = Date.now();
      await until(() => expect(Date.now()).toBeGreaterThan(writtenMs + 60));
      a.running?.ended(storageId);
      await a.drop();
      change();
      for (const host of [a, b]) host.storageId = 'cd'.repeat(16) as ObjectId;
      await rig.hold(a, 1);
      await inSync(b);
    };
    const asides = (): readonly string[] =>
      readdirSync(workOf(b)).filter((name) => name.startsWith('aside-'));

    test('deletes its old replica if the new storage started with the same files', async () => {
      await again(() => undefined);
      await until(() => expect(asides()).toEqual([]));
      expect(readFileSync(join(workOf(b), 'copy', 'row'), 'utf8')).toBe('written at the end');
    });

    test('keeps its old replica if the files were changed in between', async () => {
      await again(() => put(a, 'row', 'by hand'));
      expect(a.row()).not.toHaveProperty('inherited');
      expect(asides()).toHaveLength(1);
      expect(readFileSync(join(workOf(b), asides()[0] ?? '', 'row'), 'utf8')).toBe('1');
    });
  });

  /** Asserts that only one quarantined replica remains, and returns the content of its `row` file. */
  const kept = (host: RigHost): string => {
    const names = readdirSync(workOf(host));
    expect(names).toEqual([expect.stringMatching(/^aside-copy-1-\d+$/)]);
    return readFileSync(join(workOf(host), names[0] ?? '', 'row'), 'utf8');
  };

  test("keeps its replica if the primary's host is gone, and quarantines it after a week", async () => {
    rig.cut.add(a.id);
    b.aheadMs = 60_000;
    await b.drop();
    b.aheadMs += 2 * 86_400_000;
    await b.drop();
    expect(existsSync(join(workOf(b), 'copy', 'row'))).toBe(true);
    await b.restart();
    b.aheadMs += 8 * 86_400_000;
    await b.drop();
    expect(kept(b)).toBe('1');
    b.aheadMs += 365 * 86_400_000;
    await b.drop();
    expect(kept(b)).toBe('1');
  });

  test('keeps its replica if the primary has gone since the storage was removed', async () => {
    for (const host of [a, b]) await host.drop();
    expect(b.running?.facts().replicas).toMatchObject([{ path: b.path }]);
    rig.cut.add(a.id);
    b.aheadMs = 2 * 86_400_000;
    await b.drop();
    expect(existsSync(join(workOf(b), 'copy', 'row'))).toBe(true);
    await b.running?.purge(new AbortController().signal);
    expect(kept(b)).toBe('1');
  });

  test("keeps its replica when it leaves the cluster while the primary's host is gone", async () => {
    rig.cut.add(a.id);
    b.aheadMs = 60_000;
    await b.running?.purge(new AbortController().signal);
    expect(kept(b)).toBe('1');
  });

  test('keeps nothing when it leaves the cluster, even if the storage was removed while its daemon was down', async () => {
    await b.restart();
    await b.drop();
    expect(existsSync(workOf(b))).toBe(true);
    await b.running?.purge(new AbortController().signal);
    expect(existsSync(workOf(b))).toBe(false);
  });
});

test('keeps an active storage active after a daemon restart, even if its path has become invalid', async () => {
  await rig.hold(a, 1);
  a.reserved = [a.path];
  await a.restart();
  await a.desire({ epoch: 1, active: a.id, activeEpoch: 1 });
  expect(a.failures).toMatchObject([{ item: 'storage dbdata' }]);
  await a.running?.activate(storageId, 1);
  await expect(a.running?.activate(storageId, 2)).rejects.toThrow(/belongs to/);
  expect(a.running?.fitness(storageId)).toMatchObject({ isFit: false });
});

describe('a storage that is reconfigured while in use', () => {
  test('starts replicating when it changes from local to replicated', async () => {
    a.driver = b.driver = 'local';
    await rig.hold(a, 1);
    put(a, 'row', 'as it was');
    a.driver = b.driver = 'sync';
    await rig.hold(a, 1);
    expect(a.failures).toEqual([]);
    await inSync(b);
    expect(get(a, 'row')).toBe('as it was');
    await rig.hold(b, 2);
    expect(get(b, 'row')).toBe('as it was');
  });

  test('replicates everything that was written while replication was off', async () => {
    await rig.hold(a, 1);
    put(a, 'row', 'copied');
    await inSync(b);
    a.driver = b.driver = 'local';
    await rig.hold(b, 2);
    put(b, 'row', 'written where nothing was copied');
    a.driver = b.driver = 'sync';
    await rig.hold(b, 2);
    expect(get(b, 'row')).toBe('written where nothing was copied');
    await until(() => expect(b.row()).toMatchObject({ state: 'active', epoch: 2 }), 5_000);
    await rig.hold(b, 2);
    await inSync(a);
    const quarantined = join(dirname(a.path), '.db.trellis', 'aside-1', 'row');
    expect(readFileSync(quarantined, 'utf8')).toBe('copied');
    await rig.hold(a, 3);
    expect(get(a, 'row')).toBe('written where nothing was copied');
  });

  test('keeps replicating after its path changes, however high its old version was', async () => {
    await rig.hold(a, 1);
    for (const text of ['one', 'two', 'three']) {
      const before = a.row()?.version ?? 0;
      put(a, 'row', text);
      await until(() => expect(a.row()?.version ?? 0).toBeGreaterThan(before));
    }
    await inSync(b);
    // The replica's host learns of the change first.
    b.path = join(dirname(b.path), 'db2');
    await b.desire({ epoch: null, active: a.id, activeEpoch: 1 });
    a.path = join(dirname(a.path), 'db2');
    await rig.hold(a, 1);
    put(a, 'row', 'under the new one');
    await inSync(b);
    // If the lag kept growing, eventually no host would be allowed to take over.
    await until(() => expect(b.row()?.lagMs).toBe(0), 5_000);
    await rig.hold(b, 2);
    expect(get(b, 'row')).toBe('under the new one');
  });
});

test('keeps the existing storage when a second one on the same host has the same path', async () => {
  await rig.hold(a, 1);
  put(a, 'row', 'the first');
  // This ID sorts before that of the existing storage.
  const other = 'aa'.repeat(16) as ObjectId;
  for (const both of [() => Promise.resolve(), () => a.running?.stop().then(() => a.start())]) {
    await both();
    await a.desire({ epoch: 1, active: a.id, activeEpoch: 1 }, [{ id: other, name: 'other' }]);
    expect(a.failures).toMatchObject([{ item: 'storage other', isTransient: false }]);
    expect(a.failures[0]?.message).toContain(`overlaps ${a.path} of storage dbdata`);
    await expect(a.running?.activate(other, 5)).rejects.toThrow(/overlaps/);
    expect(a.row()).toMatchObject({ name: 'dbdata', state: 'active', epoch: 1 });
    expect(get(a, 'row')).toBe('the first');
  }
});

test("rejects a storage path inside Trellis's own files, and starts nothing on it", async () => {
  const c = await rig.add('cccc', 'state/plugins/db');
  await c.desire({ epoch: null, active: a.id, activeEpoch: 1 });
  expect(c.failures).toMatchObject([{ item: 'storage dbdata', isTransient: false }]);
  expect(c.failures[0]?.message).toMatch(/belongs to the system or to Trellis/);
  await expect(c.running?.activate(storageId, 2)).rejects.toThrow(/belongs to/);
  expect(c.running?.fitness(storageId)).toMatchObject({ isFit: false });
  expect(existsSync(c.path)).toBe(false);
});

describe('rsync arguments from another host', () => {
  const good = [
    'x',
    'rsync',
    '--server',
    '--sender',
    '-lHogDtpAXre.iLsfxCIvu',
    '--numeric-ids',
    '.',
    '/',
  ];

  test("always read from the storage's path, whichever path they name", () => {
    expect(senderArgs(good, '/srv/db')?.at(-1)).toBe('/srv/db/');
  });

  test.each([
    [[...good.slice(0, 5), '.', '/', '/etc']],
    [['x', 'rsync', '--server', '-lHogDtpAXre.iLsfxCIvu', '--numeric-ids', '.', '/']],
    [[...good.slice(0, 5), '--log-file=/etc/cron.d/x', '.', '/']],
    // These options would read more arguments from the stream, or escape the storage through links or relative names.
    ...['s', 'L', 'k', 'K', 'R'].map((letter) => [
      good.map((one) => one.replace('-lH', `-l${letter}H`)),
    ]),
    // A bare `e` has no capability list, so rsync would use the next argument as one.
    [good.map((one) => one.replace(/e\..*/, 'e'))],
    [[...good.slice(0, -1), '/a', '/etc']],
    [['x', 'rsync', '--server', '--sender', '--rsh=sh', '--numeric-ids', '.', '/']],
    [[]],
  ])('are rejected if they request anything else: %j', (args) => {
    expect(senderArgs(args, '/srv/db')).toBeNull();
  });
});

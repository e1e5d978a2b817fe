/** Tests snapshot replication across role changes, interrupted transfers and changes of the replication method. */
import { randomBytes } from 'node:crypto';
import { closeSync, existsSync, openSync, readFileSync, readdirSync } from 'node:fs';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { ObjectId } from '../../../crdt/ids.ts';
import { quarantinedDirs, diskOf, poolOf, PoolRig, replicated, replicaOf } from './pools.ts';
import { sh, workOf } from './pools.ts';
import { get, put, storageId, until } from './two-hosts.ts';

let rig: PoolRig;
beforeEach(() => void (rig = new PoolRig()));
afterEach(() => rig.dispose());

const large = (): Buffer => randomBytes(16 << 20);

test('swaps primary and replica incrementally without data loss, even while a third host is down', async () => {
  const [a, b, c] = [
    await rig.addHost('aaaa'),
    await rig.addHost('bbbb'),
    await rig.addHost('cccc'),
  ];
  await rig.begin(a);
  writeFileSync(join(a.path, 'large'), large());
  put(a, 'mark', '1');
  await replicated([b, c], 'mark', '1');
  // The other hosts keep the snapshot that c last reported.
  await until(() => expect(c.fact?.storage[0]?.version).toBe(c.row()?.version));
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
  expect([a, b, c].flatMap(quarantinedDirs)).toEqual([]);
});

test('keeps the previous replica after an interrupted transfer, and completes the next one', async () => {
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

test('changes the replication method only on conversion, and keeps the files in both directions', async () => {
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
  await until(() => expect(quarantinedDirs(b)).toEqual([]));

  await a.running!.convert(storageId, 'rsync');
  put(a, 'mark', 'three');
  await until(() => expect(readFileSync(join(workOf(b), 'copy', 'mark'), 'utf8')).toBe('three'));
  expect(get(a, 'second')).toBe('two');
  await until(() => expect(existsSync(poolOf(b))).toBe(false));
  await a.running!.removeAside(a.path, 'aside-before-convert.2');
  expect([existsSync(poolOf(a)), readFileSync(rig.fstab, 'utf8')]).toEqual([false, '']);
});

test('adopts existing files for a new storage unless a process still has them open', async () => {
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
  expect(quarantinedDirs(a)).toEqual(['aside-before-convert']);
});

test('uses rsync for a new storage if one of its hosts cannot use snapshots', async () => {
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

test("waits until the storage is active if the lease arrives before the storage's configuration", async () => {
  const a = await rig.addHost('aaaa');
  await a.drop();
  const activated = a.running!.activate(storageId, 1).then(() => a.row());
  await a.desire({ epoch: null, active: a.id, activeEpoch: 0 });
  expect(await activated).toMatchObject({ state: 'active', method: 'snapshots' });
});

test('completes a move however long its final transfer takes', async () => {
  const [a, b] = [await rig.addHost('aaaa'), await rig.addHost('bbbb')];
  await rig.begin(a);
  put(a, 'mark', 'one');
  await replicated([b], 'mark', 'one');
  // The services have stopped, the primary keeps its lease, and half a minute passes once the stream has begun.
  await a.desire({ epoch: null, active: a.id, activeEpoch: 1 });
  b.heldAgoMs = 0;
  writeFileSync(join(a.path, 'large'), large());
  const slowAtBytes = rig.sentBytes + (1 << 20);
  rig.onSend = () => {
    if (rig.sentBytes < slowAtBytes) return;
    a.aheadMs = b.aheadMs = 30_000;
    rig.cut.add(a.id);
  };
  expect(await b.running!.settle(storageId, a.id)).toEqual({ isFit: true, why: '' });
});

test('reports a nested subvolume and rejects a move that would leave it behind', async () => {
  const [a, b] = [await rig.addHost('aaaa'), await rig.addHost('bbbb')];
  await rig.begin(a);
  put(a, 'mark', 'one');
  await replicated([b], 'mark', 'one');
  sh('btrfs subvolume create "$1/inner"', a.path);
  const refusal = expect.stringContaining(`${a.path}/inner is a nested subvolume`);
  await until(() => expect(a.row()?.reason).toEqual(refusal));
  expect(await b.running!.settle(storageId, a.id)).toEqual({ isFit: false, why: refusal });
  sh('btrfs subvolume delete "$1/inner"', a.path);
  await until(() => expect(a.row()?.reason).toBeNull());
});

test('replicates unusual files unchanged after renames, links and a move', async () => {
  const [a, b] = [await rig.addHost('aaaa'), await rig.addHost('bbbb')];
  await rig.begin(a);
  sh(
    'cd "$1"; mkdir x y; echo 1 >x/f; echo 2 >y/f; mkfifo pipe; truncate -s 1G sparse; chmod 4755 x/f',
    a.path,
  );
  sh(
    'cd "$1"; touch "$(printf "new\\nline\\377")" ./-rf; mkdir cow; chattr +C cow; echo 3 >cow/f',
    a.path,
  );
  put(a, 'mark', 'one');
  await replicated([b], 'mark', 'one');
  sh('cd "$1"; mv x z; mv y x; mv z x/y; ln x/f hard; echo 4 >>cow/f; echo 5 >>sparse', a.path);
  const expected = join(diskOf(a), 'expected');
  sh('cp -a "$1" "$2"', a.path, expected);
  await rig.move(a, b, 2);
  expect(sh('rsync -naHAXci --delete "$1/" "$2/"', expected, b.path)).toBe('');
  expect(Number(sh('stat -c %b "$1/sparse"', b.path))).toBeLessThan(1_000);
});

/** Tests replication, moves and snapshots when the primary's disk has no free block left. */
import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { snapshotId } from '../../../plugins/storage/host/btrfs/snapshots.ts';
import { diskOf, PoolRig, quarantinedDirs, replicated } from './pools.ts';
import { sh, snapshotsOf, workOf } from './pools.ts';
import { get, put, storageId, until, type RigHost } from './two-hosts.ts';

let rig: PoolRig;
let a: RigHost;
let b: RigHost;

beforeEach(async () => {
  rig = new PoolRig();
  a = await rig.addHost('aaaa', { type: 'ext4', megabytes: 640 });
  b = await rig.addHost('bbbb');
});
afterEach(() => rig.dispose());

/** Fills a file system, until not even a small file fits. */
function fill(directory: string): void {
  sh(
    `cd "$1"; : >filler; for step in 64M 1M 4K; do
      while fallocate -o $(stat -c %s filler) -l $step filler; do :; done; sync -f .
    done`,
    directory,
  );
  expect(() => sh('head -c 8K /dev/zero >"$1/more"', directory)).toThrow('No space left');
}

function overwrite(name: string, text: string): void {
  const file = openSync(join(a.path, name), 'r+');
  writeSync(file, text);
  closeSync(file);
}

test('a primary with snapshots replicates and hands over on a full root disk', async () => {
  await rig.begin(a);
  put(a, 'mark', 'one');
  await replicated([b], 'mark', 'one');
  const fstab = join(diskOf(a), 'fstab');
  writeFileSync(fstab, readFileSync(rig.fstab));
  process.env['TRELLIS_FSTAB'] = fstab;
  fill(diskOf(a));
  for (const mark of ['two', 'three']) {
    put(a, 'mark', mark);
    await replicated([b], 'mark', mark);
  }
  put(a, 'mark', 'last');
  await rig.move(a, b, 2);
  expect(get(b, 'mark')).toBe('last');
  await rig.hold(b, 2);
  expect(a.failures).toEqual([]);

  sh('rm "$1/filler"', diskOf(a));
  put(b, 'mark', 'moved');
  await replicated([a], 'mark', 'moved');
  await rig.move(b, a, 3);
  expect([get(a, 'mark'), quarantinedDirs(a)]).toEqual(['moved', []]);
}, 90_000);

test('a primary hands over when its pool is full too', async () => {
  await rig.begin(a);
  put(a, 'mark', 'one');
  await replicated([b], 'mark', 'one');
  fill(diskOf(a));
  put(a, 'mark', 'last');
  expect(() => sh('cat /dev/zero >"$1/zeros"', a.path)).toThrow('No space left');
  await rig.move(a, b, 2);
  expect(get(b, 'mark')).toBe('last');
}, 120_000);

test('a primary with rsync replicates a busy file and hands over on a full disk', async () => {
  a.settings = b.settings = {};
  const copied = (): string => readFileSync(join(workOf(b), 'copy', 'mark'), 'utf8');
  await rig.begin(a);
  put(a, 'mark', '100000');
  await until(() => expect(copied()).toBe('100000'));
  // As after an upgrade from a release that kept no spare file.
  await a.running?.stop();
  sh('rm "$1/state.json.spare"', workOf(a));
  await a.restart();
  await rig.hold(a, 1);
  fill(diskOf(a));
  let count = 100_000;
  const writer = setInterval(() => a.isPaused || overwrite('mark', `${++count}`), 2);
  try {
    for (let round = 0; round < 2; round++) {
      const written = count;
      await until(() => expect(Number(copied())).toBeGreaterThan(written), 30_000);
    }
    expect([a.pauses > 0, b.row()?.isInSync]).toEqual([true, true]);
  } finally {
    clearInterval(writer);
  }
  await rig.move(a, b, 2);
  expect(get(b, 'mark')).toBe(`${count}`);
}, 90_000);

test('the snapshot that undoes a rollback survives a full disk, later rollbacks and a conversion', async () => {
  await rig.begin(a);
  put(a, 'mark', 'old');
  const old = await a.running!.takeSnapshot(storageId, 'old');
  put(a, 'mark', 'only here');
  const undo = await a.running!.rollBack(storageId, old.name);
  for (let round = 0; round < 5; round++) await a.running!.rollBack(storageId, old.name);
  await b.running?.stop();
  fill(diskOf(a));
  const free = Number(sh('stat -f -c %a "$1"', a.path)) * 4_096;
  sh(`fallocate -l ${free - (16 << 20)} "$1/filler"; sync -f "$1"`, a.path);
  await until(() => {
    a.aheadMs += 5_000;
    expect(a.row()?.snapshotsFillingDisk).toContain(snapshotId(undo));
    expect(snapshotsOf(a).filter(({ kind }) => kind === 'auto')).toHaveLength(1);
  }, 40_000);

  sh('rm "$1/filler" "$2/filler"', diskOf(a), a.path);
  await a.running!.convert(storageId, 'rsync');
  const kept = join(workOf(a), `aside-before-rollback-1-${undo.version}`, 'mark');
  expect(readFileSync(kept, 'utf8')).toBe('only here');
}, 90_000);

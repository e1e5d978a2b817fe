/**
 * Tests memory-mapped writes, which do not update timestamps. This does not work on tmpfs, which never writes pages
 * back.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { MappedWriter } from './mapped.ts';
import { get, put, storageId, StorageRig, until, type RigHost } from './two-hosts.ts';

let rig: StorageRig;
let a: RigHost;
let b: RigHost;
let writer: MappedWriter;
/** The replica's directory. It is on another file system, so that syncing it does not flush the primary. */
let elsewhere: string;

beforeEach(async () => {
  rig = new StorageRig('/var/tmp');
  elsewhere = join(rig.dir, 'bbbb');
  mkdirSync(elsewhere);
  execFileSync('mount', ['-t', 'tmpfs', 'none', elsewhere]);
  a = await rig.add('aaaa');
  b = await rig.add('bbbb');
  mkdirSync(a.path, { recursive: true });
  const file = join(a.path, 'rows');
  writeFileSync(file, 'x'.repeat(4_096));
  writer = await MappedWriter.open(file, 8);
  await writer.write('commit 0');
  const { mtimeNs, ctimeNs } = statSync(file, { bigint: true });
  await writer.write('commit 1');
  // The write changed neither timestamp, which is the case under test.
  expect(statSync(file, { bigint: true })).toMatchObject({ mtimeNs, ctimeNs });
});

afterEach(async () => {
  await writer.end();
  await rig.stop();
  execFileSync('umount', [elsewhere]);
  await rig.dispose();
});

const rows = (): string => get(b, 'rows').slice(0, 8);
const inSync = (): Promise<unknown> =>
  until(() => {
    expect(b.row()).toMatchObject({ state: 'replica', isInSync: true, epoch: 1 });
    expect(b.row()?.version).toBe(a.row()?.version);
  });

test('loses no memory-mapped write in a switchover', async () => {
  await rig.hold(a, 1);
  await inSync();
  await writer.write('commit 2');
  await writer.end();
  expect(await b.running?.settle(storageId, a.id)).toEqual({ isFit: true, why: '' });
  await rig.hold(b, 2);
  expect(rows()).toBe('commit 2');
});

test('detects and replicates a memory-mapped write', async () => {
  await rig.hold(a, 1);
  await inSync();
  const before = a.row()?.version ?? 0;
  await writer.write('commit 2');
  await until(() => expect(a.row()?.version ?? 0).toBeGreaterThan(before));
  await inSync();
  await b.running?.activate(storageId, 2);
  expect(rows()).toBe('commit 2');
});

test('copies mapped files again during each pause when other files change constantly', async () => {
  let count = 0;
  let isRunning = true;
  const busy = (async () => {
    while (isRunning) {
      while (a.isPaused && isRunning) await new Promise((done) => setImmediate(done));
      put(a, 'noise', String(count++));
      await new Promise((done) => setImmediate(done));
    }
  })();
  try {
    await rig.hold(a, 1);
    for (const commit of ['commit 2', 'commit 3', 'commit 4']) {
      const version = a.row()?.version ?? 0;
      await writer.write(commit);
      await until(() => {
        expect(b.row()).toMatchObject({ state: 'replica', reason: null, epoch: 1 });
        expect(b.row()?.version ?? 0).toBeGreaterThan(version + 1);
      }, 40_000);
    }
  } finally {
    isRunning = false;
    await busy;
  }
  await b.running?.activate(storageId, 2);
  expect(rows()).toBe('commit 4');
}, 60_000);

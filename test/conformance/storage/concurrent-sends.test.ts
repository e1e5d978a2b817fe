/** Simultaneous sends of one snapshot corrupt each other on Linux 7.3, so standbys take turns or get different snapshots. */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { PoolRig, quarantinedDirs, replicated, replicaOf, sh, snapshotsOf } from './pools.ts';
import { get, put, type RigHost } from './two-hosts.ts';

let rig: PoolRig;
let a: RigHost, b: RigHost, c: RigHost;
let resume: PromiseWithResolvers<void>;

/** Leaves b stalled in the middle of the newest snapshot, which c does not have either. */
beforeEach(async () => {
  rig = new PoolRig();
  resume = Promise.withResolvers();
  [a, b, c] = [await rig.addHost('aaaa'), await rig.addHost('bbbb'), await rig.addHost('cccc')];
  const stalled = Promise.withResolvers<void>();
  const { handle } = a;
  a.handle = async (from, stream) => {
    if (from === c.id) return await stalled.promise.then(() => handle(from, stream));
    const send = async (message: Uint8Array) => {
      if (message.length > 100_000) {
        stalled.resolve();
        await resume.promise;
      }
      await stream.send(message);
    };
    await handle(from, { ...stream, send });
  };
  a.isServing = false;
  await rig.begin(a);
  writeFileSync(join(a.path, 'large'), randomBytes(16 << 20));
  put(a, 'mark', 'one');
  await expect.poll(() => sh('cat "$1/mark"', replicaOf(a)), { timeout: 30_000 }).toBe('one');
  a.isServing = true;
  await stalled.promise;
});

afterEach(() => {
  resume.resolve();
  return rig.dispose();
});

test('locks a snapshot while it is sent, and gives another standby a new one', async () => {
  const { version } = a.row()!;
  expect(sh('flock -n "$1" true || echo locked', dirname(replicaOf(a)))).toBe('locked\n');
  await replicated([c], 'mark', 'one');
  expect(snapshotsOf(c)[0]!.version).toBeGreaterThan(version);
  expect(snapshotsOf(b)).toEqual([]);

  resume.resolve();
  await replicated([b], 'mark', 'one');
  for (const host of [b, c]) expect(sh('diff -r "$1/" "$2/"', a.path, replicaOf(host))).toBe('');
});

test('moves the storage without loss while another standby is stalled', async () => {
  await replicated([c], 'mark', 'one');
  put(a, 'mark', 'two');
  await rig.move(a, c, 2);
  expect(get(c, 'mark')).toBe('two');
  resume.resolve();
  await replicated([a, b], 'mark', 'two');
  expect([a, b, c].flatMap(quarantinedDirs)).toEqual([]);
});

test('gives a waiting standby the same snapshot, even if there is a newer one by then', async () => {
  const { version } = a.row()!;
  await a.running!.takeSnapshot(a.storageId, 'newer');
  resume.resolve();
  await replicated([b, c], 'mark', 'one');
  expect([b, c].map((host) => snapshotsOf(host)[0]!.version)).toEqual([version, version]);
});

/** Simultaneous sends of one snapshot corrupt each other on Linux 7.3, so standbys take turns or get different snapshots. */
import { randomBytes } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { parseSnapshot } from '../../../plugins/storage/host/btrfs/snapshots.ts';
import { PoolRig, quarantinedDirs, replicated, replicaOf, sh, snapshotsOf } from './pools.ts';
import { get, put, type RigHost } from './two-hosts.ts';

let rig: PoolRig;
let a: RigHost, b: RigHost, c: RigHost;
let resume: PromiseWithResolvers<void>;

beforeEach(async () => {
  rig = new PoolRig();
  resume = Promise.withResolvers();
  [a, b, c] = [await rig.addHost('aaaa'), await rig.addHost('bbbb'), await rig.addHost('cccc')];
});

/** Leaves b stalled in the middle of the newest snapshot, and c asking for it. Returns what c receives from then on. */
async function stall(): Promise<Uint8Array[]> {
  const [stalled, asked] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const received: Uint8Array[] = [];
  const { handle } = a;
  a.handle = async (from, stream) => {
    if (from === c.id) await stalled.promise.then(asked.resolve);
    const send = async (message: Uint8Array) => {
      if (from === c.id) received.push(message);
      else if (message.length > 50_000) {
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
  await asked.promise;
  return received;
}

afterEach(() => {
  resume.resolve();
  return rig.dispose();
});

test('locks a snapshot while it is sent, and gives another standby a new one', async () => {
  await stall();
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
  await stall();
  await replicated([c], 'mark', 'one');
  put(a, 'mark', 'two');
  await rig.move(a, c, 2);
  expect(get(c, 'mark')).toBe('two');
  resume.resolve();
  await replicated([a, b], 'mark', 'two');
  expect([a, b, c].flatMap(quarantinedDirs)).toEqual([]);
});

test('gives a waiting standby the same snapshot, even if there is a newer one by then', async () => {
  // The standby's wait must not end early on a slow machine.
  a.snapshotWaitMs = 25_000;
  await a.restart();
  const received = await stall();
  const { version } = a.row()!;
  await a.running!.takeSnapshot(a.storageId, 'newer');
  resume.resolve();
  await replicated([b, c], 'mark', 'one');
  const offer = JSON.parse(new TextDecoder().decode(received[0]!.subarray(1)));
  expect(parseSnapshot(offer.snapshot.name)!.version).toBe(version);
});

test('deletes a snapshot that is being sent as soon as the transfer ends', async () => {
  await stall();
  const files = replicaOf(a);
  const { name } = snapshotsOf(a).at(-1)!;
  expect(await a.running!.removeSnapshot(a.storageId, name)).toBe(true);
  expect(snapshotsOf(a).map((one) => one.name)).not.toContain(name);
  expect(existsSync(files)).toBe(true);

  resume.resolve();
  await expect.poll(() => existsSync(files), { timeout: 30_000 }).toBe(false);
  put(a, 'mark', 'two');
  await replicated([b, c], 'mark', 'two');
});

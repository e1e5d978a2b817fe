/** Tests the views that backups read and the replacement of data, with real btrfs pools and real rsync. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { Replacement } from '../../../plugins/storage/host/replace-data.ts';
import {
  PoolRig,
  quarantinedDirs,
  replicated,
  replicaOf,
  sh,
  snapshotsOf,
  workOf,
} from './pools.ts';
import { get, put, storageId, until, type RigHost } from './two-hosts.ts';

let rig: PoolRig;
beforeEach(() => void (rig = new PoolRig()));
afterEach(() => rig.dispose());

const markIn = (directory: string): string => readFileSync(join(directory, 'mark'), 'utf8');

function replacement(fill: Replacement['fill']): Replacement {
  return { bytes: 10, signal: new AbortController().signal, fill, beforeSwap: () => undefined };
}

describe.each(['snapshots', 'rsync'] as const)('with %s', (method) => {
  const home = (host: RigHost): string => join(workOf(host), method === 'rsync' ? '' : 'btrfs');
  const untilReplicated = (host: RigHost, text: string): Promise<unknown> =>
    until(() => {
      const replica = method === 'rsync' ? join(workOf(host), 'copy') : replicaOf(host);
      expect(markIn(replica)).toBe(text);
    });

  async function start(): Promise<[RigHost, RigHost]> {
    const disk = { type: 'ext4', megabytes: 800 } as const;
    const [a, b] = [await rig.addHost('aaaa', disk), await rig.addHost('bbbb', disk)];
    a.settings = b.settings = { replication: method };
    await rig.begin(a);
    put(a, 'mark', 'one');
    await untilReplicated(b, 'one');
    return [a, b];
  }

  test('a view has the last writes, does not change while replication goes on, and is deleted', async () => {
    const [a, b] = await start();
    for (const host of [a, b]) {
      put(a, 'mark', `before ${host.id}`);
      const pauses = a.pauses;
      const directory = await host.running!.withView(storageId, async (view) => {
        expect(a.pauses - pauses > 0).toBe(view.source === 'copy');
        expect(view.source).toBe(host === b ? 'replica' : method === 'rsync' ? 'copy' : 'snapshot');
        put(a, 'mark', 'during');
        await untilReplicated(b, 'during');
        expect(markIn(view.directory)).toBe(`before ${host.id}`);
        await expect(host.running!.withView(storageId, async () => 0)).rejects.toThrow(
          'in progress',
        );
        return view.directory;
      });
      expect(existsSync(directory)).toBe(false);
    }
    await b.running!.withView(storageId, async ({ directory, signal }) => {
      await rig.move(a, b, 2);
      put(b, 'mark', 'promoted');
      expect(signal.aborted ? 'aborted' : markIn(directory)).toBe(
        method === 'rsync' ? 'aborted' : 'during',
      );
    });
  });

  test('a view has the version that the primary assigned to its last write', async () => {
    const [a, b] = await start();
    for (const host of [a, b]) {
      const before = a.row()!.version;
      put(a, 'mark', `for ${host.id}`);
      const startedMs = Date.now();
      const { version, asOfMs } = await host.running!.withView(storageId, async (view) => view);
      expect(version!.epoch).toBe(1);
      expect(version!.version).toBeGreaterThan(before);
      expect(version!.version).toBeLessThanOrEqual(a.row()!.version);
      expect(Math.abs(asOfMs - startedMs)).toBeLessThan(3_000);
    }
  });

  test('a standby that cannot reach the primary provides no view', async () => {
    const [a, b] = await start();
    a.isServing = false;
    put(a, 'mark', 'two');
    const read = () => b.running!.withView(storageId, async (view) => markIn(view.directory));
    await expect(read()).rejects.toThrow('cannot fetch the latest writes');
    a.isServing = true;
    expect(await read()).toBe('two');
  });

  test('a failed download, a full disk and a crash leave the data as it is, and nothing else', async () => {
    const [a] = await start();
    const fail = replacement(async (directory) => {
      writeFileSync(join(directory, 'mark'), 'half');
      throw new Error('connection lost');
    });
    await expect(a.running!.replaceData(storageId, fail)).rejects.toThrow('connection lost');
    const huge = { ...fail, bytes: 1e10 };
    await expect(a.running!.replaceData(storageId, huge)).rejects.toThrow('available');
    expect([get(a, 'mark'), a.restarts, existsSync(join(home(a), 'restore'))]).toEqual([
      'one',
      0,
      false,
    ]);

    const left = ['backup', 'restore'].map((name) => join(home(a), name));
    for (const path of left)
      sh(method === 'rsync' ? 'mkdir "$1"' : 'btrfs subvolume create "$1"', path);
    await a.restart();
    await rig.hold(a, 1);
    expect(left.filter((path) => existsSync(path))).toEqual([]);
  });

  test('replaced data is kept, and the standby follows without quarantining its replica', async () => {
    const [a, b] = await start();
    const restored = replacement(async (directory) =>
      writeFileSync(join(directory, 'mark'), 'old'),
    );
    await expect(b.running!.replaceData(storageId, restored)).rejects.toThrow('has moved');
    const kept = await a.running!.replaceData(storageId, restored);
    expect([get(a, 'mark'), a.restarts]).toEqual(['old', 1]);
    await untilReplicated(b, 'old');
    expect(quarantinedDirs(b)).toEqual([]);
    const snapshot = snapshotsOf(a).find(({ label }) => label === kept.snapshot);
    if (method === 'rsync') await a.running!.restoreAside(storageId, kept.quarantined!);
    else await a.running!.rollBack(storageId, snapshot!.name);
    await untilReplicated(b, 'one');
  });
});

test('with snapshots, a view on a standby has writes that are not yet due for replication', async () => {
  const disk = { type: 'ext4', megabytes: 800 } as const;
  const [a, b] = [await rig.addHost('aaaa', disk), await rig.addHost('bbbb', disk)];
  a.settings = b.settings = { replication: 'snapshots', intervalMs: 10_000 };
  await rig.begin(a);
  put(a, 'mark', 'one');
  await until(() => expect(markIn(replicaOf(b))).toBe('one'));
  put(a, 'mark', 'two');
  expect(await b.running!.withView(storageId, async (view) => markIn(view.directory))).toBe('two');
});

test('with snapshots, a view on a standby has the writes made during its initial copy', async () => {
  const disk = { type: 'ext4', megabytes: 800 } as const;
  const [a, b] = [await rig.addHost('aaaa', disk), await rig.addHost('bbbb', disk)];
  a.settings = b.settings = { replication: 'snapshots', intervalMs: 10_000 };
  const viewed = Promise.withResolvers<string>();
  rig.onSend = () => {
    rig.onSend = () => undefined;
    put(a, 'mark', 'late');
    viewed.resolve(b.running!.withView(storageId, async (view) => markIn(view.directory)));
  };
  const [mark] = await Promise.all([viewed.promise, rig.begin(a)]);
  expect(mark).toBe('late');
});

test.each(['a backup', 'a move'])(
  'a standby gets the manual snapshots that were taken just before %s',
  async (event) => {
    const [a, b] = [await rig.addHost('aaaa'), await rig.addHost('bbbb')];
    await rig.begin(a);
    put(a, 'mark', 'one');
    await replicated([b], 'mark', 'one');
    a.isServing = false;
    const labels = ['first', 'second', 'third', 'fourth'];
    for (const label of labels) await a.running!.takeSnapshot(storageId, label);
    put(a, 'mark', 'two');
    a.isServing = true;
    const mark =
      event === 'a move'
        ? rig.move(a, b, 2).then(() => get(b, 'mark'))
        : b.running!.withView(storageId, async (view) => markIn(view.directory));
    expect(await mark).toBe('two');
    expect(snapshotsOf(b).filter(({ reason }) => reason === 'manual')).toMatchObject(
      labels.map((label) => ({ label })),
    );
  },
);

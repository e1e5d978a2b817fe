/** Tests the comparison of replicas with their primary, with real btrfs pools and a real rsync. */
import { randomBytes } from 'node:crypto';
import { readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { changeByteInImage, changeByteInPlace, changeByteInPool } from '../../testbed/corrupt.ts';
import {
  diskOf,
  PoolRig,
  poolOf,
  quarantinedDirs,
  replicaOf,
  replicated,
  sh,
  workOf,
} from './pools.ts';
import { put, storageId, until, type RigHost } from './two-hosts.ts';

const dayMs = 86_400_000;
const marker = 'only-the-table-has-this-text';
const table = Buffer.concat([Buffer.from(marker), randomBytes(1 << 20)]);

let rig: PoolRig;
let a: RigHost;
let b: RigHost;
let writer: NodeJS.Timeout | undefined;
afterEach(() => {
  clearInterval(writer);
  return rig.dispose();
});

const verify = (onProgress: (text: string) => void = () => undefined) =>
  b.running!.verify(storageId, { signal: new AbortController().signal, onProgress });
const isTable = (directory: string): boolean =>
  readFileSync(join(directory, 'table')).equals(table);

/** Changes and replaces files on the primary until the test ends. */
function keepWriting(): void {
  let count = 0;
  writer = setInterval(() => {
    if (a.isPaused) return;
    put(a, 'busy', `${count++}`);
    put(a, `file-${count % 50}`, `${count}`);
  }, 10);
}

describe.each(['snapshots', 'rsync'] as const)('verification with %s', (method) => {
  const replica = (): string => (method === 'rsync' ? join(workOf(b), 'copy') : replicaOf(b));
  const damage = (host: RigHost): string =>
    method === 'snapshots'
      ? sh(changeByteInPool(poolOf(host), marker))
      : sh(changeByteInPlace(join(host === a ? a.path : replica(), 'table')));

  beforeEach(async () => {
    rig = new PoolRig();
    const disk = { type: 'ext4', megabytes: 700 } as const;
    [a, b] = [await rig.addHost('aaaa', disk), await rig.addHost('bbbb', disk)];
    if (method === 'rsync') a.settings = b.settings = {};
    await rig.begin(a);
    sh(
      'cd "$1"; mkdir "a dir"; ln -s /etc link; mkfifo pipe; echo >"$(printf "x\\n\\377")"',
      a.path,
    );
    writeFileSync(join(a.path, 'table'), table);
    await until(() => {
      expect(b.row()).toMatchObject({ method, isInSync: true, version: a.row()?.version });
      expect(isTable(replica())).toBe(true);
    });
  });

  test('finds one changed byte in an idle replica, keeps that replica, and copies it again', async () => {
    expect(await verify()).toEqual({ result: 'identical', skipped: 0 });
    damage(b);
    const duringRepair: unknown[] = [];
    rig.onSend = () => duringRepair.push(b.running?.fitness(storageId));
    const { result, difference } = await verify();
    expect([result, difference?.files]).toEqual(['repaired', ['table']]);
    expect(duringRepair).toContainEqual({ isFit: false, why: 'it has no complete replica' });
    expect(quarantinedDirs(b)).toEqual([difference?.aside]);
    expect([isTable(join(workOf(b), difference!.aside)), isTable(replica())]).toEqual([
      false,
      true,
    ]);
  }, 60_000);

  test('reports no difference for writes in progress, and still finds a changed byte', async () => {
    keepWriting();
    const { version } = b.row()!;
    await until(() => expect(b.row()?.version).toBeGreaterThan(version), 40_000);
    for (let round = 0; round < 3; round++) expect((await verify()).result).toBe('identical');
    damage(b);
    const { result, reason, difference } = await verify();
    expect([result, difference?.files], reason).toEqual(['repaired', ['table']]);
  }, 150_000);

  test('keeps the good replica if the primary is the damaged side', async () => {
    damage(a);
    const { difference } = await verify();
    expect(isTable(realpathSync(join(workOf(b), difference!.aside)))).toBe(true);
  }, 60_000);

  test('runs on a schedule that survives a restart, and does not count the replica until it is repaired', async () => {
    await until(() => expect(readFileSync(join(workOf(b), 'verify.json'))).toBeDefined());
    damage(b);
    b.aheadMs = dayMs + 1;
    // Let the comparison through, and then cut the standby off.
    rig.onOpen = () => (a.isServing = b.row()?.state === 'replica');
    await b.restart();
    await rig.hold(a, 1);
    await until(() => expect(b.row()?.verification?.difference?.files).toEqual(['table']));
    await b.restart();
    await rig.hold(a, 1);
    expect(b.running?.fitness(storageId).isFit).toBe(false);
    await until(() => expect(a.confirmed?.copies).toEqual([]));

    rig.onOpen = () => (a.isServing = true);
    await until(() => expect(b.row()?.verification?.verifiedAtMs).toBeDefined(), 30_000);
    expect([isTable(replica()), quarantinedDirs(b).length]).toEqual([true, 1]);
  }, 60_000);

  if (method === 'rsync')
    test('finds a missing file, an added file and a changed mode in an idle replica', async () => {
      sh('cd "$1"; rm table; echo >extra; chmod 700 "a dir"', replica());
      expect(await verify()).toMatchObject({
        result: 'repaired',
        difference: { files: ['a dir', 'extra', 'table'] },
      });
    }, 60_000);
});

test('a read error on a standby is repaired, and one on the primary leaves the replica alone', async () => {
  rig = new PoolRig();
  // On a btrfs partition, data checksums turn a changed byte into a read error.
  const disk = { type: 'btrfs', megabytes: 300 } as const;
  [a, b] = [await rig.addHost('aaaa', disk), await rig.addHost('bbbb', disk)];
  await rig.begin(a);
  writeFileSync(join(a.path, 'table'), table);
  put(a, 'mark', 'written');
  await replicated([b], 'mark', 'written');
  sh(changeByteInImage(`${diskOf(b)}.img`, diskOf(b), marker));
  expect(await verify()).toMatchObject({ result: 'repaired', difference: { files: ['table'] } });

  sh(changeByteInImage(`${diskOf(a)}.img`, diskOf(a), marker));
  await expect(verify()).rejects.toThrow(/on the primary: .*table: Input\/output error/);
  expect([b.row()?.isInSync, quarantinedDirs(b).length]).toEqual([true, 1]);
}, 90_000);

/** Tests moving a storage's files to another directory of their host. */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import type { MovedFiles } from '../../../plugins/storage/host/running-storage.ts';
import { get, put, storageId, StorageRig, until, type RigHost } from './two-hosts.ts';

let rig: StorageRig;
let disk: string;
let a: RigHost;

beforeEach(async () => {
  // Files cannot be moved to /tmp, which is a system directory.
  rig = new StorageRig('/mnt');
  disk = join(rig.dir, 'disk');
  fs.mkdirSync(disk);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=16m', 'tmpfs', disk]);
  a = await rig.add('aaaa');
});

afterEach(async () => {
  await rig.stop();
  execFileSync('umount', ['-l', disk]);
  await rig.dispose();
});

function move(to: string, host = a, onStep = (_text: string): void => {}): Promise<MovedFiles> {
  const { signal } = new AbortController();
  return host.running!.move(storageId, to, { dryRun: false, signal, onStep });
}

const keptFile = ({ from, aside = '' }: MovedFiles): string =>
  fs.readFileSync(join(dirname(from), '.db.trellis', aside, 'file'), 'utf8');

test.each(['local', 'sync'] as const)(
  '%s storage moves with its last writes, keeps the previous files, and moves back',
  async (driver) => {
    a.driver = driver;
    await rig.hold(a, 1);
    put(a, 'file', 'early');
    const there = await move(join(disk, 'db'), a, (step) => {
      if (step.includes('verifying')) put(a, 'file', 'late');
    });
    expect([fs.readlinkSync(a.path), get(a, 'file'), keptFile(there), a.restarts]).toEqual([
      there.to,
      'late',
      'late',
      1,
    ]);
    await a.restart();
    await rig.hold(a, 1);
    expect([a.failures, a.row()?.state]).toEqual([[], 'active']);
    put(a, 'file', 'newer');
    const back = await move(there.from);
    expect([fs.lstatSync(a.path).isDirectory(), get(a, 'file')]).toEqual([true, 'newer']);
    expect([keptFile(there), keptFile(back)]).toEqual(['late', 'newer']);
    expect(a.running?.facts().asides).toHaveLength(2);
  },
);

test('a standby keeps its replica, receives later writes, and takes over with them', async () => {
  const b = await rig.add('bbbb');
  await rig.hold(a, 1);
  const copied = (text: string): Promise<unknown> => {
    put(a, 'file', text);
    const file = join(dirname(b.path), '.db.trellis/copy/file');
    return until(() => expect(fs.readFileSync(file, 'utf8')).toBe(text));
  };
  await copied('before');
  await expect(move(join(disk, 'db'), b)).rejects.toThrow('this host is not its primary');
  await move(join(disk, 'db'));
  await copied('after');
  await until(() => expect(b.row()).toMatchObject({ isInSync: true, version: a.row()?.version }));
  await rig.hold(b, 2);
  expect([get(b, 'file'), b.running?.facts().asides]).toEqual(['after', undefined]);
});

test('a move that is refused or fails leaves the storage as it was', async () => {
  await rig.hold(a, 1);
  put(a, 'file', 'data');
  for (const [to, reason] of [
    [disk, 'already exists'],
    [join(disk, 'unmounted/db'), 'does not exist'],
    [join(a.path, 'inner'), 'overlaps'],
    [a.path, 'already in'],
    ['db', 'absolute'],
    ['/var/log/db', 'system directory'],
  ] as const)
    await expect(move(to)).rejects.toThrow(reason);
  const file = fs.openSync(join(a.path, 'file'), 'r');
  onTestFinished(() => fs.closeSync(file));
  await expect(move(join(disk, 'db'))).rejects.toThrow('is in use by');
  fs.writeFileSync(join(a.path, 'large'), Buffer.alloc(20 << 20, 1));
  await expect(move(join(disk, 'db'))).rejects.toThrow('not enough disk space');
  expect([fs.readdirSync(disk), get(a, 'file'), a.row()?.state]).toEqual([[], 'data', 'active']);
});

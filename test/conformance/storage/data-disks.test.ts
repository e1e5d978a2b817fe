/** Tests which file systems count as a data disk, on real mounts. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { diskProblemAt } from '../../../plugins/storage/host/storage-paths.ts';
import { storageId, StorageRig, until } from './two-hosts.ts';

let rig: StorageRig;
let mounted: string[];

beforeEach(() => {
  rig = new StorageRig('/var/tmp');
  mounted = [];
});

afterEach(async () => {
  await rig.stop();
  for (const point of mounted.toReversed()) execFileSync('umount', ['-l', point]);
  await rig.dispose();
});

function directory(name: string): string {
  mkdirSync(join(rig.dir, name), { recursive: true });
  return join(rig.dir, name);
}

function mount(name: string, ...options: string[]): string {
  const point = directory(name);
  execFileSync('mount', [...options, point]);
  mounted.push(point);
  return point;
}

function mountDisk(name: string): string {
  const image = join(rig.dir, `disk-${mounted.length}.img`);
  execFileSync('mkfs.ext4', ['-q', image, '16M']);
  return mount(name, '-o', 'loop', image);
}

test('only a persistent file system other than the root file system is a data disk', async () => {
  const disk = mountDisk('disk');
  const layers = `lowerdir=${directory('a')}:${directory('b')}`;
  const points = [
    disk,
    mount('srv', '--bind', directory('disk/keep')),
    rig.dir,
    mount('bound', '--bind', '/usr/share'),
    mount('memory', '-t', 'tmpfs', 'tmpfs'),
    mount('layered', '-t', 'overlay', '-o', layers, 'overlay'),
  ];
  expect(await Promise.all(points.map((point) => diskProblemAt(join(point, 'db'))))).toEqual([
    null,
    null,
    'is on the root file system',
    'is on the root file system',
    'is on tmpfs',
    'is on overlay',
  ]);
});

describe.each(['local', 'sync'] as const)('%s storage on the root file system', (driver) => {
  test('waits for a required data disk, and creates nothing until it is mounted', async () => {
    const a = await rig.add('aaaa', 'disk/db');
    a.settings = { driver, dataDisk: 'required' };
    await rig.hold(a, 1);
    expect(a.failures[0]?.message).toContain('is on the root file system: mount a data disk');
    expect([a.running?.diskStates()[storageId], existsSync(a.path)]).toEqual(['wrong', false]);
    mountDisk('aaaa/disk');
    await until(() => expect(a.reconciles).toBeGreaterThan(0));
    await rig.hold(a, 1);
    expect([a.failures, a.row()?.state]).toEqual([[], 'active']);
  });

  test('is used and reported if a data disk is only recommended', async () => {
    const a = await rig.add('aaaa');
    a.settings = { driver, dataDisk: 'recommended' };
    await rig.hold(a, 1);
    expect(a.row()).toMatchObject({ state: 'active', diskProblem: 'is on the root file system' });
    a.settings = { driver };
    await rig.hold(a, 1);
    expect(a.row()).not.toHaveProperty('diskProblem');
  });
});

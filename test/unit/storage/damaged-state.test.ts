/** Tests that a damaged state file of storage, pools or backups is never taken for a missing one. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { StorageEpochs } from '../../../daemon/exclusive/storage-epochs.ts';
import type { DesiredStorage, StatePlace } from '../../../plugins/api.ts';
import { TaskRecords } from '../../../plugins/backups/tasks/records.ts';
import { PoolFiles } from '../../../plugins/block/pool-files.ts';
import { Layout } from '../../../plugins/storage/host/layout.ts';
import { findLeftovers } from '../../../plugins/storage/host/path-registry.ts';
import { StoragePaths } from '../../../plugins/storage/host/storage-paths.ts';

let dir: string;
let reported: string[];
let place: Required<StatePlace>;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-damaged-'));
  reported = [];
  place = { stateDir: dir, reportDamage: (copy) => void reported.push(copy) };
  return () => rmSync(dir, { recursive: true });
});

describe.each([
  ['is truncated', '{"v":1,"password":"hunter2'],
  ['has wrong content', '{"v":1,"id":"111111111111","epoch":0}'],
  ['is a directory', null],
])('if its state file %s', (_, text) => {
  function damage(name: string): string {
    const path = join(dir, name);
    mkdirSync(text === null ? path : dirname(path), { recursive: true });
    if (text !== null) writeFileSync(path, text);
    return path;
  }

  test('the path registry reports it, and does not recreate the directory of used storage', async () => {
    const copy = `${damage('places.json')}.damaged`;
    const context = { ...place, self: {}, clock: { wallMs: () => 0 } };
    const ports = { reserved: [], usedElsewhere: (id: string) => Number(id === 'used') };
    const paths = new StoragePaths(context as never, ports as never);
    const wanted = ['used', 'new'].map(
      (id) => ({ id, path: join(dir, id), driver: 'local' }) as DesiredStorage,
    );
    await paths.look(wanted);
    expect(reported).toEqual([copy]);
    expect(wanted.map((one) => paths.problemOf(one) === null)).toEqual([false, true]);
    rmSync(copy, { recursive: true });
    expect(await paths.isRepaired(wanted)).toBe(true);
  });

  test('a storage is not opened, counts as a possible replica, and keeps its snapshots', async () => {
    const path = join(dir, 'db');
    damage('.db.trellis/state.json');
    await expect(new Layout(path, 'a').open()).rejects.toThrow('.db.trellis/state.json');
    const { replicas } = await findLeftovers([{ path, id: 'a', sinceMs: 0 }]);
    expect(replicas).toEqual([{ storage: 'a', path, atMs: 0 }]);
    const snapshot = join(dir, 'subvolumes/snapshots/last');
    mkdirSync(snapshot, { recursive: true });
    symlinkSync(join(dir, 'subvolumes'), join(dir, '.db.trellis/btrfs'));
    await new Layout(path, 'a').purge({ isSpare: false });
    expect(existsSync(snapshot)).toBe(true);
  });

  test('a pool refuses to work, and does not quote the file', async () => {
    damage('volumes/111111111111.json');
    await expect(PoolFiles.read(dir)).rejects.toMatchObject({
      code: 'STATE_DAMAGED',
      message: expect.not.stringContaining('hunter2'),
    });
  });

  test('the record of backups reports it', () => {
    const file = damage('tasks.json');
    new TaskRecords({ statePlace: () => place } as never).load();
    expect(reported).toEqual([`${file}.damaged`]);
  });

  test('the record of storage epochs reports it', () => {
    const file = damage('storage-epochs.json');
    expect(new StorageEpochs({ ...place, dir } as never).uses().size).toBe(0);
    expect(reported).toEqual([`${file}.damaged`]);
  });
});

/** Tests how a recreated primary directory is detected, and how its replicas respond. */
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { storageTopic } from '../../../crdt/facts/storage-fact.ts';
import { eventually } from '../../await.ts';
import { VersionTracker } from '../../../plugins/storage/host/version-tracker.ts';
import { Layout } from '../../../plugins/storage/host/layout.ts';
import { hasReplacedRoot, rootsOf, withoutRoot } from '../../../plugins/storage/host/roots.ts';
import { recreated, freshState, promoted } from '../../../plugins/storage/host/state.ts';
import type { StorageState } from '../../../plugins/storage/host/state.ts';
import { readFact } from '../../../crdt/facts/topic.ts';

const id = 'ab'.repeat(8);
let dir: string;
let path: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-anew-'));
  path = join(dir, 'db');
  mkdirSync(join(path, 'data'), { recursive: true });
  symlinkSync('data', join(path, 'link'));
  mkdirSync(join(dir, '.db.trellis'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

/** Waits briefly, because directories created at nearly the same time cannot be told apart. */
const later = async (): Promise<void> => {
  const fromMs = Date.now();
  await eventually(() => Date.now() > fromMs + 30, { withinMs: 5_000 });
};

const active = (changes: Partial<StorageState>): StorageState => ({
  ...freshState(id),
  role: 'active',
  epoch: 3,
  version: 7,
  knownEpoch: 3,
  knownVersion: 7,
  ...changes,
});

describe('a storage directory', () => {
  const replace = (place: string): void => {
    rmSync(join(path, place), { recursive: true });
    mkdirSync(join(path, place), { recursive: true });
  };

  test.each([
    [
      'does not count as replaced when a mounted symlink changes its target',
      () => {
        mkdirSync(join(path, 'more'));
        rmSync(join(path, 'link'));
        symlinkSync('more', join(path, 'link'));
      },
      false,
    ],
    ['counts as replaced when it is deleted and recreated', () => replace(''), true],
    ['counts as replaced when a mounted subdirectory is recreated', () => replace('data'), true],
    [
      'counts as replaced when a mounted subdirectory is deleted',
      () => rmSync(join(path, 'data'), { recursive: true }),
      true,
    ],
    [
      'does not count as replaced when its files change',
      () => writeFileSync(join(path, 'data/row'), '1'),
      false,
    ],
    [
      'does not count as replaced when a subdirectory is added',
      () => mkdirSync(join(path, 'more')),
      false,
    ],
    [
      'does not count as replaced when it is moved away and back',
      () => {
        renameSync(path, `${path}.away`);
        renameSync(`${path}.away`, path);
      },
      false,
    ],
  ])('%s', async (_, change, expected) => {
    const before = await rootsOf(path, ['data', 'link']);
    await later();
    change();
    expect(hasReplacedRoot(before, await rootsOf(path, ['data', 'link', 'more']))).toBe(expected);
  });

  test('counts as replaced after it was seen missing, even if the file system gives no evidence', () => {
    const unknown = { '': '0' };
    expect(hasReplacedRoot(unknown, unknown)).toBe(false);
    expect(hasReplacedRoot(withoutRoot(unknown), unknown)).toBe(true);
    expect(hasReplacedRoot(withoutRoot(), { '': '5' })).toBe(true);
    expect(hasReplacedRoot(withoutRoot({ '': '5' }), { '': '5' })).toBe(false);
  });
});

describe('promotion to the next epoch', () => {
  test.each([
    ['continues the version history of an unchanged primary', false, { epoch: 3, version: 7 }],
    ['starts a new history for a recreated primary', true, { epoch: 0, version: 0 }],
  ])('%s', async (_, isReplaced, from) => {
    const layout = new Layout(path, id);
    const before = active({ roots: await rootsOf(path, []) });
    if (isReplaced) {
      await later();
      rmSync(path, { recursive: true });
      mkdirSync(path);
    }
    const after = await layout.promote(before, 4);
    expect(after).toMatchObject({ role: 'active', epoch: 4, from });
    expect(after.past?.[0]).toEqual(from);
  });

  test('does not recreate a missing primary directory', async () => {
    const layout = new Layout(path, id);
    rmSync(path, { recursive: true });
    await expect(layout.promote(active({}), 4)).rejects.toThrow('is gone');
  });

  test('starts without any history on a host that gave up its files and is forced to become primary', () => {
    expect(promoted(active({ role: 'none' }), 4)).toMatchObject({
      from: { epoch: 0, version: 0 },
      past: [{ epoch: 0, version: 0 }],
    });
  });
});

test('detects a primary from an earlier release as replaced if it was missing at startup', async () => {
  const layout = new Layout(path, id);
  await layout.write(active({}));
  rmSync(path, { recursive: true });
  await expect(layout.open()).rejects.toThrow('is gone: restore it, or start empty with `mkdir');
  mkdirSync(path);
  expect(await layout.promote(await layout.open(), 4)).toMatchObject({ from: { epoch: 0 } });
});

describe('replicas of a primary that was recreated within its epoch', () => {
  const fresh = recreated(active({ from: { epoch: 2, version: 9 } }), 8, { '': '5' });
  const afterReport = (state: StorageState) => {
    const { epoch, version, since, from, past } = state;
    const row = { id, name: 's', state: 'active', epoch, version, since, from, past, reason: null };
    const fact = readFact(storageTopic, JSON.parse(JSON.stringify({ v: 1, storage: [row] })));
    const known = new VersionTracker({ ...freshState(id), role: 'copy', epoch: 3, version: 7 });
    if (fact !== null) known.learn(id, [{ host: 'a' as never, ageMs: 0, fact }], 0);
    return (copy: number, of = 3) => known.isTakenOver({ epoch: of, version: copy }, state.epoch);
  };

  test('contain unique data if they predate the recreation', () => {
    const isTakenOver = afterReport(fresh);
    expect([isTakenOver(7), isTakenOver(8), isTakenOver(9)]).toEqual([false, false, true]);
    expect(isTakenOver(9, 2)).toBe(false);
  });

  test('still contain unique data when they return in a later epoch', () => {
    const later: StorageState = {
      ...promoted({ ...fresh, version: 12 }, 4),
      role: 'active',
      boot: null,
    };
    const isTakenOver = afterReport(later);
    expect([isTakenOver(7), isTakenOver(9), isTakenOver(12)]).toEqual([false, true, true]);
  });
});

import { expect, test } from 'vitest';
import { withFstabEntry } from '../../../plugins/shared/fstab.ts';
import {
  createSnapshot,
  parseSnapshot,
  retain,
} from '../../../plugins/storage/host/btrfs/snapshots.ts';
import { sortSnapshots, type Snapshot } from '../../../plugins/storage/host/btrfs/snapshots.ts';

const storage = 'abcdef0123456789';
const startMs = Date.parse('2026-01-01T00:00:00Z');
const at = (minutes: number, more: Partial<Snapshot> = {}): Snapshot =>
  createSnapshot({
    storage,
    epoch: 1,
    version: minutes,
    atMs: startMs + minutes * 60_000,
    kind: 'auto',
    label: '',
    ...more,
  });

test('encodes all snapshot metadata in the name, and rejects names that would escape the directory', () => {
  const snapshot = at(5, { kind: 'manual', label: 'v1.2-rc' });
  expect(parseSnapshot(snapshot.name)).toEqual(snapshot);
  for (const name of [`../${snapshot.name}`, `${snapshot.name}/..`, `${snapshot.name}\n`, ''])
    expect(parseSnapshot(name)).toBeNull();
});

test('never lists an unfinished snapshot, whatever its label', () => {
  for (const snapshot of [at(5), at(5, { kind: 'manual', label: 'good' })])
    expect(parseSnapshot(`${snapshot.name}+partial`)).toBeNull();
});

test('keeps 24 hourly, 7 daily and all manual snapshots after ten days of pruning', () => {
  let all: Snapshot[] = [];
  let kept = retain(all, {}, []);
  for (let minutes = 0; minutes <= 10 * 24 * 60 + 150; minutes += 10) {
    all.push(at(minutes, minutes === 20 ? { kind: 'manual' } : {}));
    kept = retain(all, {}, []);
    all = all.filter(({ name }) => kept.has(name));
  }
  const times = (reason: string): string[] =>
    all.filter(({ name }) => kept.get(name) === reason).map(({ name }) => name.slice(6, 13));
  expect(times('manual')).toEqual(['01T0020']);
  expect(times('daily')).toEqual(
    ['04', '05', '06', '07', '08', '09', '10'].map((day) => `${day}T2350`),
  );
  // The snapshot from the hour before midnight counts as the daily one.
  expect(times('hourly')).toHaveLength(23);
  expect([times('hourly')[0], times('hourly').at(-1)]).toEqual(['10T0250', '11T0150']);
  expect(times('recent')).toEqual(['11T0130', '11T0140', '11T0200', '11T0210', '11T0220']);
  expect(all).toHaveLength(1 + 7 + 23 + 5 + 1);
});

test('keeps the base snapshot of an offline host, even across an epoch change', () => {
  const all = [at(1), at(2), at(4), ...[5, 6, 7, 8].map((minutes) => at(minutes, { epoch: 2 }))];
  const kept = retain(all, { hourly: 0, daily: 0 }, [{ storageId: storage, epoch: 1, version: 3 }]);
  expect(all.filter(({ name }) => kept.has(name)).map(({ version }) => version)).toEqual([
    2, 6, 7, 8,
  ]);
});

test('sorts snapshots by version when a clock is wrong, with those of a previous storage first', () => {
  const all = [at(9, { storage: '11111111', epoch: 7 }), at(5), at(1, { epoch: 2 })];
  expect(sortSnapshots(all.toReversed(), storage)).toEqual(all);
});

test("escapes paths in fstab entries, replaces its own entries and leaves the administrator's lines alone", () => {
  const theirs = '# /mnt/my\\040disk x-trellis\r\n/dev/sdb1\t/mnt/my\\040disk ext4 defaults 0 2';
  const entry = { source: '/pool/a\nb', type: 'none', options: 'bind' };
  const added = withFstabEntry(theirs, '/mnt/my disk', entry);
  expect(added.slice(theirs.length)).toMatch(
    /^\n\/pool\/a\\012b \/mnt\/my\\040disk none bind,nofail,\S+ 0 0\n$/,
  );
  expect(withFstabEntry(added, '/mnt/my disk', entry)).toBe(added);
  const replaced = withFstabEntry(added, '/mnt/my disk', { ...entry, source: '/other' });
  expect(withFstabEntry(replaced, '/mnt/my disk', null)).toBe(`${theirs}\n`);
  expect(withFstabEntry(theirs, '/mnt/my disk', null)).toBe(theirs);
});

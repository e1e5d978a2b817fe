import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { eventually } from '../../await.ts';
import { bootId } from '../../../plugins/storage/host/files.ts';
import { Layout } from '../../../plugins/storage/host/layout.ts';
import type { StorageState } from '../../../plugins/storage/host/state.ts';

let dir: string;
let path: string;
let work: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-layout-'));
  path = join(dir, 'db');
  work = join(dir, '.db.trellis');
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const put = (place: string, text: string): void => {
  mkdirSync(place, { recursive: true });
  writeFileSync(join(place, 'row'), text);
};
const state = (changes: Partial<StorageState>): StorageState => ({
  v: 1,
  id: 'x',
  role: 'copy',
  epoch: 1,
  version: 4,
  knownEpoch: 1,
  knownVersion: 4,
  fingerprint: '',
  from: null,
  boot: null,
  ...changes,
});
const crashedWith = (found: StorageState): void => {
  mkdirSync(work, { recursive: true });
  writeFileSync(join(work, 'state.json'), JSON.stringify(found));
};

describe('crash recovery', () => {
  test('completes a promotion that was interrupted before the replica was moved', async () => {
    crashedWith(state({ role: 'promoting', epoch: 2 }));
    put(join(work, 'copy'), 'copied');
    expect(await new Layout(path, 'x').open()).toMatchObject({ role: 'active', epoch: 2 });
    expect(readFileSync(join(path, 'row'), 'utf8')).toBe('copied');
  });

  test('completes an interrupted demotion of a primary to a replica, at the next start or earlier', async () => {
    const layout = new Layout(path, 'x');
    await layout.open();
    put(path, 'given up');
    // Simulate a crash after the rename by failing the last write.
    const write = layout.write.bind(layout);
    layout.write = async (next) => {
      if (next.role === 'copy') throw new Error('crashed');
      return await write(next);
    };
    const left = await layout.leave(state({ role: 'active' }));
    await expect(layout.demote(left, true)).rejects.toThrow('crashed');
    expect(await new Layout(path, 'x').open()).toMatchObject({ role: 'copy', version: 4 });
    layout.write = write;
    await layout.promote(left, 2);
    expect(readFileSync(join(path, 'row'), 'utf8')).toBe('given up');
  });

  test('never mistakes an older replica for the primary after an interrupted demotion', async () => {
    const layout = new Layout(path, 'x');
    await layout.open();
    put(layout.copy, 'older');
    await layout.leave(state({ role: 'active' }));
    expect((await new Layout(path, 'x').open()).role).toBe('none');
  });

  test('does not treat an empty path as the primary after an interrupted quarantine', async () => {
    const layout = new Layout(path, 'x');
    await layout.open();
    put(path, 'of nobody else');
    await layout.write(state({ role: 'active' }));
    const left = await layout.leave(state({ role: 'active' }));
    // Fail every write after the directory has been moved.
    layout.write = () => Promise.reject(new Error('crashed'));
    await layout.demote(left, false);
    expect((await new Layout(path, 'x').open()).role).toBe('none');
    expect(readdirSync(path)).toEqual([]);
  });

  test('keeps the files in place after a promotion that was interrupted after the move', async () => {
    crashedWith(state({ role: 'promoting', epoch: 2 }));
    put(path, 'copied');
    expect(await new Layout(path, 'x').open()).toMatchObject({ role: 'active', epoch: 2 });
    expect(readFileSync(join(path, 'row'), 'utf8')).toBe('copied');
  });

  test.each(['before', 'between', 'after'] as const)(
    'uses a finished replica after a crash %s its renames',
    async (when) => {
      crashedWith(state({ role: 'adopting', version: 5 }));
      if (when === 'before') put(join(work, 'copy'), 'old');
      else put(join(work, 'old'), 'old');
      put(join(work, when === 'after' ? 'copy' : 'whole'), 'new');
      put(join(work, 'next'), 'half');
      const layout = new Layout(path, 'x');
      expect(await layout.open()).toMatchObject({ role: 'copy', version: 5 });
      expect(readFileSync(join(layout.copy, 'row'), 'utf8')).toBe('new');
      expect(readdirSync(work).toSorted()).toEqual(['copy', 'state.json', 'state.json.spare']);
      expect(await new Layout(path, 'x').open()).toMatchObject({ role: 'copy', version: 5 });
    },
  );

  test('keeps the previous replica if the new one is incomplete', async () => {
    crashedWith(state({}));
    put(join(work, 'copy'), 'old');
    put(join(work, 'next'), 'half');
    const layout = new Layout(path, 'x');
    expect(await layout.open()).toMatchObject({ role: 'copy', version: 4 });
    expect(readFileSync(join(layout.copy, 'row'), 'utf8')).toBe('old');
    put(layout.next, 'new');
    expect(await layout.adoptNext(state({}), { epoch: 1, version: 5, past: [] })).toMatchObject({
      role: 'copy',
      version: 5,
    });
    expect(readFileSync(join(layout.copy, 'row'), 'utf8')).toBe('new');
  });

  /** Creates a layout in which writing the given state fails once, as on a full disk. */
  const failingOnce = async (role: StorageState['role']): Promise<Layout> => {
    const layout = new Layout(path, 'x');
    await layout.open();
    const write = layout.write.bind(layout);
    let hasFailed = false;
    layout.write = async (next) => {
      const isThis = next.role === role && !hasFailed;
      hasFailed ||= isThis;
      if (isThis) throw new Error('no space');
      return await write(next);
    };
    return layout;
  };
  const rowOf = (place: string): string => readFileSync(join(place, 'row'), 'utf8');

  describe.each(['adopting', 'copy'] as const)(
    'after the disk was full while writing the state %s',
    (role) => {
      const adoptInVain = async (): Promise<Layout> => {
        const layout = await failingOnce(role);
        put(layout.copy, 'old');
        put(layout.next, 'new');
        await expect(
          layout.adoptNext(state({}), { epoch: 1, version: 5, past: [] }),
        ).rejects.toThrow('space');
        return layout;
      };

      test('never mistakes a partial replica for the finished one', async () => {
        const layout = await adoptInVain();
        put(layout.next, 'half');
        const after = await new Layout(path, 'x').open();
        expect(after.role === 'copy' ? [after.version, rowOf(layout.copy)] : 'none').toEqual(
          role === 'copy' ? [5, 'new'] : 'none',
        );
      });

      test('adopts the next replica', async () => {
        const layout = await adoptInVain();
        put(layout.next, 'newer');
        const after = await layout.adoptNext(state({}), { epoch: 1, version: 6, past: [] });
        expect(after).toMatchObject({ role: 'copy', version: 6 });
        expect(rowOf(layout.copy)).toBe('newer');
        expect(await new Layout(path, 'x').open()).toMatchObject({ role: 'copy', version: 6 });
      });

      test('promotes the finished replica', async () => {
        const layout = await adoptInVain();
        const after = await layout.promote(state({}), 2);
        expect(after).toMatchObject({ role: 'active', epoch: 2, from: { epoch: 1, version: 5 } });
        expect(rowOf(path)).toBe('new');
      });
    },
  );

  test.each([
    ['is corrupted', '{"v":1,"role":"act', false],
    ['has the format of a later release', '{"v":2,"id":"x","role":"active","epoch":3}', true],
    ['has a role from a later release', JSON.stringify({ ...state({}), role: 'lent' }), false],
  ])('reports a state file that %s, and changes nothing', async (_, text, isActive) => {
    mkdirSync(work, { recursive: true });
    writeFileSync(join(work, 'state.json'), text);
    put(path, 'a database runs on this');
    await expect(new Layout(path, 'x').open()).rejects.toThrow(/cannot parse .*state\.json/);
    expect(rowOf(path)).toBe('a database runs on this');
    expect(readdirSync(work)).toEqual(['state.json']);
    expect(readFileSync(join(work, 'state.json'), 'utf8')).toBe(text);
    // A workload that already uses the storage keeps running.
    expect(await Layout.isActive(path, 'x', 3)).toBe(isActive);
    expect(await Layout.isActive(path, 'x', 4)).toBe(false);
  });
});

test.each([
  ['from this boot as verified', 'now', true],
  ['from an earlier boot as unverified (unsynced writes may be lost)', 'before', false],
  ['from an earlier release as unverified', undefined, false],
] as const)(
  'treats a former primary %s, until a newer replica replaces it',
  async (_, when, isProven) => {
    const boot = when === 'now' ? await bootId() : when;
    const from = { epoch: 1, version: 4 };
    crashedWith({ ...state({ role: 'active', epoch: 2, from }), boot } as StorageState);
    put(path, 'given up');
    const layout = new Layout(path, 'x');
    const left = await layout.leave(await layout.promote(await layout.open(), 3));
    const copy = await layout.demote(left, true);
    expect(await layout.basis(copy)).toMatchObject({ isOurs: true, isProven });
    put(layout.next, 'new');
    const newer = await layout.adoptNext(copy, { epoch: 4, version: 1, past: [] });
    expect(await layout.basis(newer)).toMatchObject({ isOurs: true, isProven: true });
  },
);

test.each([
  ['fetched as verified', null, true],
  ['demoted as unverified', { epoch: 1, version: 4 }, false],
])('treats a replica that an earlier release %s', async (_, from, isProven) => {
  const { boot: _boot, ...found } = state({ from });
  crashedWith(found as StorageState);
  const layout = new Layout(path, 'x');
  put(layout.copy, 'copied');
  expect(await layout.basis(await layout.open())).toMatchObject({ isProven });
});

test('reads unverified files in full only once, however many passes a sync takes', async () => {
  const layout = new Layout(path, 'x');
  await layout.open();
  put(layout.copy, 'perhaps lost');
  const before = state({ boot: 'before' });
  expect(await layout.basis(before)).toMatchObject({ isProven: false });
  layout.passed();
  expect(await layout.basis(before)).toBeNull();
  put(layout.next, 'new');
  await layout.adoptNext(before, { epoch: 1, version: 5, past: [] });
  // The next sync has to verify the files again.
  expect(await layout.basis(before)).toMatchObject({ isProven: false });
});

test('uses files that already exist under the path as the primary of a new storage', async () => {
  put(join(path, 'volumes'), 'put there by hand');
  const layout = new Layout(path, 'x');
  const active = await layout.promote(await layout.open(), 1);
  expect(active).toMatchObject({ role: 'active', epoch: 1 });
  expect(readFileSync(join(path, 'volumes/row'), 'utf8')).toBe('put there by hand');
});

describe('a storage recreated at an old path', () => {
  test('starts with the files of the old primary', async () => {
    crashedWith(state({ id: 'old-one', role: 'active' }));
    put(path, 'of the old one');
    expect(await new Layout(path, 'x').open()).toMatchObject({ role: 'none', epoch: 0 });
    expect(readFileSync(join(path, 'row'), 'utf8')).toBe('of the old one');
  });

  test('starts with the files of an old replica that was being promoted', async () => {
    crashedWith(state({ id: 'old-one', role: 'promoting' }));
    put(join(work, 'copy'), 'of the old one');
    expect(await new Layout(path, 'x').open()).toMatchObject({ role: 'none', epoch: 0 });
    expect(readFileSync(join(path, 'row'), 'utf8')).toBe('of the old one');
  });

  test("quarantines the old storage's replica, which may be the last one", async () => {
    crashedWith(state({ id: 'old-one', role: 'copy' }));
    put(join(work, 'copy'), 'of the old one');
    await new Layout(path, 'x').open();
    expect(readdirSync(work)).toEqual(['aside-copy-old-one-1-4']);
  });

  test('does not quarantine an empty replica', async () => {
    crashedWith(state({ id: 'old-one', role: 'copy' }));
    mkdirSync(join(work, 'copy'));
    await new Layout(path, 'x').open();
    expect(await new Layout(path, 'x').quarantined.list()).toEqual([]);
  });

  test('starts with files that a user added to the path on a host that had a replica', async () => {
    crashedWith(state({ id: 'old-one', role: 'copy' }));
    put(join(work, 'copy'), 'of the old one');
    put(path, 'put there by hand');
    const layout = new Layout(path, 'x');
    expect(await layout.promote(await layout.open(), 1)).toMatchObject({ role: 'active' });
    expect(readFileSync(join(path, 'row'), 'utf8')).toBe('put there by hand');
    expect(readdirSync(work)).toContain('aside-copy-old-one-1-4');
  });
});

describe("a storage recreated at the path of another storage's primary", () => {
  const oldId = 'old-one-0';
  const left = async (): Promise<number> => {
    put(path, 'written last');
    mkdirSync(join(path, 'deep'));
    crashedWith(state({ id: oldId, role: 'active', epoch: 3, version: 7 }));
    const writtenMs = Date.now();
    // Wait, because the kernel's file timestamps can be off by several milliseconds.
    await eventually(() => Date.now() > writtenMs + 60, { withinMs: 5_000 });
    return Date.now() - 30;
  };
  const begun = async () => {
    const layout = new Layout(path, 'x');
    return (await layout.promote(await layout.open(), 1)).inherited;
  };

  test('records the old storage as its origin if the files are unchanged', async () => {
    await new Layout(path, oldId).rest(await left());
    expect(await begun()).toEqual([{ storage: oldId, epoch: 3, version: 8 }]);
    // The origin is kept in later epochs.
    const again = new Layout(path, 'x');
    const later = await again.promote(await again.open(), 2);
    expect(later.inherited).toEqual([{ storage: oldId, epoch: 3, version: 8 }]);
  });

  test.each([
    ['changed a file', () => put(path, 'by hand')],
    ['deleted a subdirectory', () => rmSync(join(path, 'deep'), { recursive: true })],
    [
      'emptied the directory',
      () => readdirSync(path).forEach((name) => rmSync(join(path, name), { recursive: true })),
    ],
    ['deleted the directory', () => rmSync(path, { recursive: true })],
  ])('records no origin if a user %s, before or after the last scan', async (_, change) => {
    const endedMs = await left();
    await new Layout(path, oldId).rest(endedMs);
    change();
    // Simulate a change that happened before the final scan.
    await new Layout(path, oldId).rest(endedMs);
    expect(await begun()).toBeUndefined();
  });
});

test('removes quarantined replicas only if the primary started with all of their data', async () => {
  const { quarantined } = new Layout(path, 'x');
  const names = [
    'copy-aaaaaaaa-1-4',
    'copy-aaaaaaaa-1-6',
    'copy-aaaaaaaa-2-1',
    'copy-bbbbbbbb-1-4',
  ];
  for (const name of [...names, 'copy-aaaaaaaa', 'copy-1-4', 'before-1']) {
    put(join(work, 'some'), name);
    await quarantined.add(join(work, 'some'), name);
  }
  const inherited = [{ storage: 'aaaaaaaa00000000', epoch: 1, version: 5 }];
  expect(await quarantined.dropInherited(inherited)).toEqual(['aside-copy-aaaaaaaa-1-4']);
  expect(readdirSync(work)).toHaveLength(6);
});

test('keeps data that exists nowhere else when Trellis files are purged', async () => {
  const layout = new Layout(path, 'x');
  await layout.open();
  put(path, 'of nobody else');
  await layout.demote(state({ role: 'active' }), false);
  put(layout.copy, 'copied');
  await layout.write(state({}));
  await layout.purge({ isSpare: true });
  expect(readdirSync(work)).toEqual(['aside-1']);
  expect(readFileSync(join(work, 'aside-1', 'row'), 'utf8')).toBe('of nobody else');
  rmSync(join(work, 'aside-1'), { recursive: true });
  await layout.purge({ isSpare: true });
  expect(existsSync(work)).toBe(false);
});

test('keeps every quarantined directory, even if their names would collide', async () => {
  const layout = new Layout(path, 'x');
  await layout.open();
  for (const [content, epoch] of [
    ['one', 1],
    ['two', 2],
    ['three', 3],
    ['another of the third', 3],
  ] as const) {
    put(path, content);
    await layout.demote(state({ role: 'active', epoch }), false);
  }
  const entries = await layout.quarantined.list();
  expect(entries.map(({ name }) => name).toSorted()).toEqual([
    'aside-1',
    'aside-2',
    'aside-3',
    'aside-3.2',
  ]);
  expect(
    entries.map((quarantined) => readFileSync(join(quarantined.path, 'row'), 'utf8')).toSorted(),
  ).toEqual(['another of the third', 'one', 'three', 'two']);
  expect(await layout.quarantined.remove('aside-2')).toBe(true);
  expect(await layout.quarantined.remove('../db')).toBe(false);
  expect(readdirSync(work).filter((name) => name.startsWith('aside-'))).toHaveLength(3);
});

test('quarantines files in the way when a replica is promoted, instead of overwriting them', async () => {
  const layout = new Layout(path, 'x');
  await layout.open();
  put(layout.copy, 'copied');
  put(path, 'in the way');
  await layout.promote(state({}), 2);
  expect(readFileSync(join(path, 'row'), 'utf8')).toBe('copied');
  expect(readFileSync(join(work, 'aside-before-2', 'row'), 'utf8')).toBe('in the way');
  expect(existsSync(layout.copy)).toBe(false);
});

test('quarantines no directories that Docker created on a standby, but keeps them beside a file', async () => {
  const layout = new Layout(path, 'x');
  await layout.open();
  put(layout.copy, 'copied');
  mkdirSync(join(path, 'volumes/data'), { recursive: true });
  const active = await layout.promote(state({}), 2);
  expect(await layout.quarantined.list()).toEqual([]);

  const replica = await layout.demote(await layout.leave(active), true);
  mkdirSync(join(path, 'volumes/empty'), { recursive: true });
  put(join(path, 'volumes/data'), 'in the way');
  await layout.promote(replica, 3);
  expect(readdirSync(join(work, 'aside-before-3/volumes')).toSorted()).toEqual(['data', 'empty']);
});

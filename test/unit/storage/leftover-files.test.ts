/** Tests reporting files that remain under a storage's path after it is removed. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { StoragePaths } from '../../../plugins/storage/host/storage-paths.ts';

const directory = mkdtempSync(join(tmpdir(), 'trellis-left-'));
afterEach(() => rmSync(directory, { recursive: true, force: true }));

test('reports files under an unused storage path until they are deleted', async () => {
  const place = (name: string, dueMs: number | null) => {
    mkdirSync(join(directory, name));
    return { path: join(directory, name), id: name, dueMs };
  };
  const places = [place('former', 5), place('empty', 5), place('used', null)];
  for (const name of ['former', 'used']) writeFileSync(join(directory, name, 'page'), 'x');
  const file = join(directory, 'places.json');
  writeFileSync(file, JSON.stringify(places));
  const paths = new StoragePaths(
    { stateDir: directory, clock: { monotonicMs: () => 0 }, reportDamage: () => {} } as never,
    {} as never,
  );
  await paths.scanLeftovers();
  expect(paths.leftovers.left).toMatchObject([
    { storage: 'former', path: join(directory, 'former') },
  ]);
  rmSync(join(directory, 'former'), { recursive: true });
  await paths.scanLeftovers();
  expect(paths.leftovers).toEqual({});
});

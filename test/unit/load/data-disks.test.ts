import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { EnvView } from '../../../crdt/model.ts';
import { readDataDisks } from '../../../daemon/health/load/data-disks.ts';
import { writtenDirectories } from '../../../daemon/plan/data/written-paths.ts';

test('groups directories on the same disk, and skips missing directories', async () => {
  const root = mkdtempSync(join(tmpdir(), 'disks-'));
  try {
    const paths = ['b', 'a'].map((name) => join(root, name));
    for (const path of paths) mkdirSync(path);
    const places = [...paths, join(root, 'gone')].map((path) => ({ path, writers: ['db'] }));
    const [disk, ...others] = await readDataDisks(places, root);
    expect(others).toEqual([]);
    expect(disk).toMatchObject({
      paths: paths.toSorted(),
      writers: ['db'],
      hasState: true,
      isReadOnly: false,
    });
    expect(disk?.totalBytes).toBeGreaterThan(disk?.freeBytes ?? 0);
  } finally {
    rmSync(root, { recursive: true });
  }
});

test('checks free space only for directories that are written to', () => {
  const storage = ['films', 'shop', 'elsewhere'].map((name) => {
    const driver = name === 'films' ? 'local' : 'sync';
    return [name, { name, path: `/srv/${name}`, driver }] as const;
  });
  const services = [
    { name: 'player', follows: 'films', mounts: { '/films': '.:ro' } },
    { name: 'db', follows: 'shop', mounts: { '/data': 'db' } },
  ].map((service) => [service.name, service] as const);
  const view = { services: new Map(services), storage: new Map(storage) } as unknown as EnvView;
  expect(writtenDirectories(view, new Set(['films', 'shop']))).toEqual([
    { path: '/srv/shop/db', writers: ['db'] },
    { path: '/srv/shop', writers: ['shop'] },
  ]);
});

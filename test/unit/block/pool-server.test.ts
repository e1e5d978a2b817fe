import { mkdirSync, mkdtempDisposableSync, readdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { volumesDir } from '../../../plugins/block/host/prepare-pool.ts';
import type { Targets } from '../../../plugins/block/host/targets.ts';
import { PoolServer } from '../../../plugins/block/pool-server.ts';

const unopened = {
  volume: 'pg',
  target: 'iqn',
  isFresh: true,
  generation: 0,
  attached: [],
  owner: '',
  initiator: '',
  password: '',
  wasAttached: false,
};

test('after a crash, a pool deletes the reservations that no volume has claimed within ten minutes', async () => {
  using pool = mkdtempDisposableSync(join(tmpdir(), 'trellis-pool-'));
  const dir = volumesDir(pool.path);
  mkdirSync(dir);
  const id = (digit: string): string => digit.repeat(12);
  const [claimed, written, abandoned, withoutFile] = [id('1'), id('2'), id('3'), id('4')];
  const sizeBytes = 2 ** 30;
  for (const copy of [claimed, written, abandoned, withoutFile]) {
    const state = {
      ...unopened,
      id: copy,
      sizeBytes,
      createdMs: 0,
      epoch: copy === written ? 1 : 0,
    };
    writeFileSync(join(dir, `${copy}.json`), JSON.stringify(state));
    if (copy !== withoutFile) writeFileSync(join(dir, `${copy}.img`), '');
  }
  const block = {
    '/pools/a': JSON.stringify({ host: 'h1', path: pool.path, sizeBytes: 4 * sizeBytes }),
    '/volumes/pg': JSON.stringify({ id: id('a'), sizeBytes, copies: [{ id: claimed, pool: 'a' }] }),
  };
  let nowMs = 600_000;
  const server = new PoolServer(
    {
      member: { node: { self: { host: 'h1' }, envView: () => ({ block }) } },
      clock: { wallMs: () => nowMs },
    } as unknown as HostContext,
    { keep: async () => true, retain: async () => undefined } as unknown as Targets,
  );
  expect(await server.step()).toMatchObject({
    pools: [{ freeBytes: 0, error: '' }],
    copies: { length: 4 },
  });
  nowMs += 1;
  expect((await server.step()).copies.map((copy) => copy.id).toSorted()).toEqual([
    claimed,
    written,
  ]);
  expect(readdirSync(dir).toSorted()).toEqual(
    [claimed, written].flatMap((copy) => [`${copy}.img`, `${copy}.json`]),
  );
});

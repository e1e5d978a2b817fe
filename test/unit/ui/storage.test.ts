import { expect, test } from 'vitest';
import type { StorageCopyRow } from '../../../daemon/operations/storage/storage-answers.ts';
import { copyWords, whyNotBegin } from '../../../daemon/ui/storage/copy-words.ts';

const copy: StorageCopyRow = {
  host: 'h1',
  isAlive: true,
  state: 'replica',
  epoch: 2,
  version: 1,
  lagMs: 4_000,
  isInSync: true,
  bytes: 0,
  ageMs: 100,
  reason: null,
  hasFiles: true,
  use: 0,
  asides: [],
};
const sync = { driver: 'sync', shared: false, hosts: [copy] };
const local = { driver: 'local', shared: false, hosts: [] };

test.each([
  [sync, {}, 'ok', 'copy, 4 s behind'],
  [sync, { lagMs: 0, bytes: 3 * 2 ** 30 }, 'ok', 'copy, complete · 3 GB'],
  [sync, { isInSync: false }, 'warn', 'copy, 4 s behind: may not take over'],
  [sync, { state: 'active' }, 'ok', 'its files are here'],
  [sync, { state: 'failed', reason: 'no room' }, 'bad', 'no room'],
  [sync, { isAlive: false, ageMs: 180_000 }, 'unknown', 'dead; said 3 min ago: copy, 4 s behind'],
  [local, { state: 'absent' }, 'idle', 'has other files, which are not used'],
  [local, { state: 'unknown' }, 'unknown', 'has not said what it has'],
] as const)('shows the status of the storage %j with the replica %j', (row, more, tone, text) => {
  expect(copyWords(row, { ...copy, ...more })).toEqual({ tone, text });
});

test('allows initializing a storage only if it is not replicated yet', () => {
  expect(whyNotBegin(sync)).toContain('hand its lease over');
  expect(whyNotBegin({ ...sync, hosts: [] })).toBeUndefined();
  expect(whyNotBegin(local)).toBeUndefined();
});

import {
  linkSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { eventually } from '../../await.ts';
import {
  invalidateRecentFiles,
  scanAtRest,
  scanTree,
} from '../../../plugins/storage/host/rsync/scan.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { Timers } from '../../../plugins/timers.ts';

const timers = new Timers(systemClock);

let dir: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-scan-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

test('treats a file that was just written as unsettled, and an idle one as settled', async () => {
  // Retry, because if the machine stalls between the write and the scan, the file has already settled.
  await eventually(
    async () => {
      writeFileSync(join(dir, 'row'), '1');
      return !(await scanTree(dir)).isSettled;
    },
    { withinMs: 10_000, everyMs: 1 },
  );
  const rested = await scanAtRest(dir, timers);
  expect(rested.isSettled).toBe(true);
  expect((await scanTree(dir)).fingerprint).toBe(rested.fingerprint);
});

test('detects every write after a settled scan, even if the size is unchanged', async () => {
  writeFileSync(join(dir, 'row'), '1');
  const before = await scanAtRest(dir, timers);
  writeFileSync(join(dir, 'row'), '2');
  expect((await scanTree(dir)).fingerprint).not.toBe(before.fingerprint);
});

test('includes the permissions of the root directory in the fingerprint', async () => {
  const before = await scanTree(dir);
  const { chmodSync } = await import('node:fs');
  chmodSync(dir, 0o711);
  expect((await scanTree(dir)).fingerprint).not.toBe(before.fingerprint);
});

test('marks a file modified during the sync for copying again, unless it is shared with an earlier replica', async () => {
  const [next, copy] = [join(dir, 'next'), join(dir, 'copy')];
  mkdirSync(join(next, 'deep'), { recursive: true });
  mkdirSync(copy);
  const names = ['deep/late', 'early', 'shared', 'linked', 'both'] as const;
  for (const name of names) writeFileSync(join(next, name), 'x');
  utimesSync(join(next, 'early'), 1_000, 1_000);
  for (const name of ['linked', 'both']) linkSync(join(next, name), join(next, 'deep', name));
  for (const name of ['shared', 'both']) linkSync(join(next, name), join(copy, name));
  await invalidateRecentFiles(next, Date.now() - 5_000);
  const distrusted = names.filter((name) => statSync(join(next, name)).mtimeMs === 0);
  expect(distrusted).toEqual(['deep/late', 'linked']);
});

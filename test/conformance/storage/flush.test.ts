/**
 * Tests that after each flush, the next memory-mapped write updates the file's timestamp again. This does not work on
 * tmpfs.
 */
import { mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { Flush } from '../../../plugins/storage/host/rsync/flush.ts';
import { scanFlushed } from '../../../plugins/storage/host/rsync/scan.ts';
import { MappedWriter } from './mapped.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { Timers } from '../../../plugins/timers.ts';

const timers = new Timers(systemClock);

let dir: string;
let file: string;
let writer: MappedWriter;

beforeEach(async () => {
  dir = mkdtempSync('/var/tmp/trellis-flush-');
  mkdirSync(join(dir, 'deep'));
  file = join(dir, 'deep', '-odd\n name');
  writeFileSync(file, 'x'.repeat(4_096));
  writer = await MappedWriter.open(file, 1);
});
afterEach(async () => {
  await writer.end();
  rmSync(dir, { recursive: true });
});

const stamp = (): bigint => statSync(file, { bigint: true }).ctimeNs;
/** Writes to the mapped file and returns whether its timestamp changed. */
const leavesStamp = async (): Promise<boolean> => {
  const before = stamp();
  await writer.write('y');
  return stamp() !== before;
};

test.each([
  ['everything on the first run', 0],
  ['the changed files on later runs', 3],
  ['everything when many files changed', 100],
] as const)('flushes %s', async (what, others) => {
  const flush = new Flush(dir);
  if (!what.endsWith('first run')) await flush.run();
  await writer.write('a');
  expect(await leavesStamp()).toBe(false);
  for (let i = 0; i < others; i++) writeFileSync(join(dir, `other-${i}`), 'z');
  symlinkSync('/nowhere', join(dir, 'link'));
  const fromMs = Date.now();
  expect(await flush.run()).toBeLessThan(fromMs);
  expect(await leavesStamp()).toBe(true);
  expect(await leavesStamp()).toBe(false);
  await flush.run();
  expect(await leavesStamp()).toBe(true);
});

test('misses no change when the clock is set back', async () => {
  const flush = new Flush(dir);
  const now = Date.now;
  onTestFinished(() => {
    Date.now = now;
  });
  Date.now = () => now() + 3_600_000;
  await flush.run();
  await writer.write('a');
  Date.now = now;
  await flush.run();
  expect(await leavesStamp()).toBe(true);
});

test('treats files that change during a flush as unsettled until they are idle', async () => {
  const flush = new Flush(dir);
  await writer.write('a');
  let isWriting = true;
  const busy = async (): Promise<number> => {
    const flushedMs = await flush.run();
    if (isWriting) await writer.write('b');
    return flushedMs;
  };
  expect(await scanFlushed(dir, timers, busy)).toMatchObject({ isSettled: false });
  isWriting = false;
  expect(await scanFlushed(dir, timers, busy)).toMatchObject({ isSettled: true });
});

test('follows a directory that is a symlink', async () => {
  const link = `${dir}-link`;
  symlinkSync(dir, link);
  onTestFinished(() => rmSync(link));
  const flush = new Flush(link);
  await flush.run();
  await writer.write('a');
  await flush.run();
  expect(await leavesStamp()).toBe(true);
});

test('fails on a missing directory', async () => {
  await expect(new Flush(join(dir, 'none')).run()).rejects.toThrow(/none/);
});

import { mkdtempSync, readFileSync, rmSync, writeFileSync, mkdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { silentLog } from '../../../daemon/base/logger.ts';
import { PastCalls } from '../../../daemon/operations/past-calls.ts';

const keepMs = 20 * 60_000;
let dir: string;
let file: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-calls-'));
  file = join(dir, 'past-calls');
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

/** Simulates a boot at the wall time `wallMs`. The monotonic clock starts at 0 on every boot. */
function callsAt(wallMs: number): { calls: PastCalls; wait: (ms: number) => void } {
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs, wallMs: () => wallMs + nowMs };
  const calls = new PastCalls({ file, keepMs, clock, log: silentLog });
  return { calls, wait: (ms) => void (nowMs += ms) };
}

test('remembers a call across a restart for the rest of its retention time', () => {
  const before = callsAt(1_000_000);
  before.calls.add('aa');
  before.wait(keepMs / 2);
  before.calls.add('bb');
  const { calls, wait } = callsAt(1_000_000 + keepMs / 2);
  expect([calls.has('aa'), calls.has('bb'), calls.has('cc')]).toEqual([true, true, false]);
  wait(keepMs / 2 + 1);
  expect([calls.has('aa'), calls.has('bb')]).toEqual([false, true]);
  // Setting the clock back does not extend the retention time.
  const early = callsAt(0);
  early.wait(keepMs + 1);
  expect(early.calls.has('bb')).toBe(false);
});

test('keeps the file of past calls bounded, and ignores corrupt lines', () => {
  writeFileSync(file, '\n\0\0\nab 17');
  callsAt(1_000_000).calls.add('cd');
  expect(callsAt(1_000_000).calls.has('cd')).toBe(true);
  const { calls, wait } = callsAt(1_000_000);
  for (let call = 0; call < 25_000; call++) {
    if (call % 1_000 === 0) wait(keepMs);
    if (!calls.has(call.toString(16))) calls.add(call.toString(16));
  }
  expect(readFileSync(file, 'utf8').split('\n').length).toBeLessThan(12_000);
  expect(callsAt(1_000_000 + 25 * keepMs).calls.has((24_999).toString(16))).toBe(true);
});

test('accepts calls even if the file of past calls cannot be written', () => {
  file = join(dir, 'gone', 'past-calls');
  const { calls } = callsAt(0);
  calls.add('aa');
  expect(calls.has('aa')).toBe(true);
});

test('does not take an unreadable file for an empty one', () => {
  expect(callsAt(1_000_000).calls.unknownBeforeWallMs).toBe(-Infinity);
  mkdirSync(file);
  expect(callsAt(1_000_000).calls.unknownBeforeWallMs).toBe(1_000_000);
});

test('notices a truncated line until the calls that it may hide have expired', () => {
  const nowMs = 1_800_000_000_000;
  callsAt(nowMs).calls.add('aa');
  expect(callsAt(nowMs).calls.unknownBeforeWallMs).toBe(-Infinity);
  const intact = readFileSync(file);
  for (let length = 0; length < intact.length; length++) {
    writeFileSync(file, intact.subarray(0, length));
    expect(callsAt(nowMs).calls.unknownBeforeWallMs).toBe(nowMs);
  }
  callsAt(nowMs).calls.add('bb');
  expect(callsAt(nowMs).calls.unknownBeforeWallMs).toBe(nowMs);
  expect(callsAt(nowMs + keepMs).calls.unknownBeforeWallMs).toBe(-Infinity);
});

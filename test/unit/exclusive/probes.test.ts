/** Tests the health probes that trigger a handover, with real directories and a manual clock. */
import { execFileSync } from 'node:child_process';
import { closeSync, mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { LeaseProbes, diskProgress } from '../../../daemon/exclusive/probes.ts';
import { eventually } from '../../await.ts';
import { quietLog } from '../../conformance/lease/scratch-gates.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';

let dir: string;
let isHeld: boolean;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-probes-'));
  isHeld = true;
});
// Retry the removal, because a write may still be in progress.
afterEach(() => rmSync(dir, { recursive: true, force: true, maxRetries: 3 }));

function start(
  engine: () => 'ok' | 'absent' | 'hung' = () => 'ok',
  progress: () => number | null = () => null,
  isDiskless = false,
): {
  readonly probes: LeaseProbes;
  readonly look: () => Promise<void>;
} {
  const clock = new ManualClock();
  const probes = new LeaseProbes({
    stateDir: join(dir, 'state'),
    runDir: join(dir, 'run'),
    isDiskless,
    clock,
    log: quietLog,
    engine,
    isNeeded: () => isHeld,
    diskProgress: progress,
    onChange: () => undefined,
  });
  probes.start();
  return { probes, look: () => clock.advance(1_000) };
}

test.each([
  ['state', 'disk'],
  ['run', 'run directory'],
])(
  'an unwritable %s directory is reported until it recovers, even after the last lease is gone',
  async (bad, name) => {
    for (const one of ['state', 'run']) {
      if (one === bad) writeFileSync(join(dir, one), 'a file in its place');
      else mkdirSync(join(dir, one));
    }
    const { probes, look } = start();
    const isReported = (words: string) => async () => {
      await look();
      return probes.failing().join() === words;
    };
    await eventually(isReported(name), { withinMs: 10_000 });
    isHeld = false;
    for (let round = 0; round < 3; round += 1) {
      await look();
      // A slow write may also be reported, because the manual clock runs faster than real time.
      expect(probes.failing()).toContain(name);
    }
    await eventually(isReported(name), { withinMs: 10_000 });
    rmSync(join(dir, bad));
    mkdirSync(join(dir, bad));
    await eventually(isReported(''), { withinMs: 10_000 });
    probes.stop();
  },
);

test('a busy disk does not count as failing while it completes any I/O', async () => {
  for (const one of ['state', 'run']) mkdirSync(join(dir, one));
  // Opening a pipe that has no reader blocks forever, which simulates a hung disk.
  const pipe = join(dir, 'state/lease-probe');
  execFileSync('mkfifo', [pipe]);
  let finished = 0;
  let isBusy = true;
  const { probes, look } = start(undefined, () => (isBusy ? ++finished : finished));
  for (let second = 0; second < 40; second += 1) await look();
  expect(probes.failing()).toEqual([]);
  isBusy = false;
  for (let second = 0; second < 6; second += 1) await look();
  expect(probes.failing()).toEqual(['disk']);
  // A write that is pending for a minute fails the probe even if the disk is making progress.
  isBusy = true;
  for (let second = 0; second < 15; second += 1) await look();
  expect(probes.failing()).toEqual(['disk']);
  probes.stop();
  closeSync(openSync(pipe, 'r+'));
});

test('a diskless host stays healthy while its volume waits for a lost pool host', async () => {
  for (const one of ['state', 'run']) mkdirSync(join(dir, one));
  const pipe = join(dir, 'state/lease-probe');
  execFileSync('mkfifo', [pipe]);
  const { probes, look } = start(() => 'hung', undefined, true);
  for (let second = 0; second < 25; second += 1) await look();
  expect(probes.failing()).toEqual([]);
  for (let second = 0; second < 15; second += 1) await look();
  expect(probes.failing()).toEqual(['disk', 'engine']);
  probes.stop();
  closeSync(openSync(pipe, 'r+'));
});

test("the I/O count of a directory's disk never decreases, and is null for a missing directory", () => {
  const progress = diskProgress('/');
  const before = progress();
  if (before !== null) expect(progress()).toBeGreaterThanOrEqual(before);
  expect(diskProgress(join(dir, 'not-there'))()).toBeNull();
});

test('a starting container engine gets the longer timeout, even while it does not respond', async () => {
  for (const one of ['state', 'run']) mkdirSync(join(dir, one));
  let engine: 'ok' | 'absent' | 'hung' = 'absent';
  const { probes, look } = start(() => engine);
  const secondsToFail = async (): Promise<number> => {
    for (let seconds = 1; seconds < 60; seconds += 1) {
      await look();
      if (probes.failing().includes('engine')) return seconds;
    }
    return Infinity;
  };
  await look();
  engine = 'hung';
  expect(await secondsToFail()).toBeGreaterThan(25);
  engine = 'ok';
  await look();
  engine = 'hung';
  expect(await secondsToFail()).toBeLessThan(10);
  probes.stop();
});

/** Tests the hardware watchdog, with a regular file as the device and a directory in place of sysfs. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Watchdog } from '../../../daemon/guard/gates/watchdog.ts';
import type { LeaseDesired } from '../../../daemon/lease/guard-api.ts';
import { profiles } from '../../../daemon/lease/profiles.ts';
import { quietLog } from '../../conformance/lease/scratch-gates.ts';
import { desiredOf, leaseOf } from '../lease/bench-world.ts';
import { maskUnavailableFences } from '../../../daemon/guard/gates/host-fences.ts';

let dir: string;
/** The deadline of each lease's workload. A lease without an entry has a closed gate. */
let running: Map<string, number>;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-timer-'));
  running = new Map();
  writeFileSync(device(), '');
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const device = (): string => join(dir, 'watchdog');
const written = (): string => readFileSync(device(), 'utf8');

function shown(seconds: number, nowayout = 0): void {
  mkdirSync(join(dir, 'sys', 'watchdog0'), { recursive: true });
  writeFileSync(join(dir, 'sys', 'watchdog0', 'timeout'), `${seconds}\n`);
  writeFileSync(join(dir, 'sys', 'watchdog0', 'nowayout'), `${nowayout}\n`);
}

function watchdog(path = device()): Watchdog {
  return new Watchdog({
    path,
    markPath: join(dir, 'mark'),
    log: quietLog,
    openUntilMs: (name) => running.get(name) ?? Infinity,
    sysDir: join(dir, 'sys'),
  });
}

const fenced = (name = 'service/e/a'): LeaseDesired =>
  leaseOf({ name, gate: 'g', fence: 'watchdog', profile: 'fenced' });

test("the watchdog is fed only while every running workload's lease outlasts its timeout", () => {
  shown(10);
  const timer = watchdog();
  timer.pet(0);
  const [a, b] = [fenced('service/e/a'), fenced('service/e/b')];
  timer.setLeases([a, b]);
  timer.pet(10_000);
  expect(written()).toBe('1');
  running.set(a.name, 23_000);
  timer.pet(12_000);
  expect(written()).toBe('11');
  // Feeding stops in time for the host to be reset by the time the lease expires.
  timer.pet(13_500);
  timer.pet(20_000);
  expect(written()).toBe('11');
  running.delete(a.name);
  timer.pet(20_001);
  expect(written()).toBe('111');
  timer.setLeases([]);
  expect([written(), timer.status()]).toEqual(['111V', null]);
});

test('a lease is not acquired if its fencing method is unavailable or too slow', () => {
  const why = (timer: Watchdog | null, lease: Partial<LeaseDesired>): string | null => {
    const desired = desiredOf({ leases: [leaseOf(lease)] });
    const [masked] = maskUnavailableFences(desired, timer, null).leases;
    return masked?.mayAcquire === true ? null : (masked?.why ?? null);
  };
  shown(10);
  const quick = watchdog();
  expect(why(quick, fenced())).toBeNull();
  expect(why(quick, { fence: 'watchdog', profile: 'fast' })).toContain(
    'the fast profile allows at most',
  );
  shown(60);
  expect(why(watchdog(), fenced())).toContain(
    'is 60 s, but the fenced profile allows at most 10 s',
  );
  expect(why(null, fenced())).toContain('--watchdog');
  expect(why(null, { fence: 'panic' })).toContain('--allow-panic');
  expect(why(null, { fence: 'command' })).toBeNull();
});

test('a missing watchdog device is not created and does not stop the guard', () => {
  rmSync(device());
  const timer = watchdog();
  expect(timer.faultFor(profiles.fenced)).toContain('is not a hardware watchdog');
  timer.setLeases([fenced()]);
  timer.pet(5_000);
  expect([timer.pets, existsSync(device())]).toEqual([0, false]);
});

test('a lease that needs the watchdog is not acquired while the device cannot be opened', () => {
  shown(10);
  // Make opening fail, as it would if another process had the device.
  rmSync(device());
  const timer = watchdog();
  timer.setLeases([fenced()]);
  expect(timer.faultFor(profiles.fenced)).toContain('ENOENT');
  expect(timer.status()).toMatchObject({ path: device(), resetMs: 10_000, isStoppable: true });
  expect([timer.again(), timer.again()]).toEqual([true, false]);
  writeFileSync(device(), '');
  expect([timer.again(), timer.again()]).toEqual([true, false]);
  expect([timer.faultFor(profiles.fenced), timer.status()?.fault]).toEqual([null, null]);
  timer.pet(5_000);
  expect(written()).toBe('1');
});

test('the watchdog is not started for a lease that does not involve this host', () => {
  shown(10, 1);
  const timer = watchdog();
  timer.setLeases([{ ...fenced(), gate: null }]);
  timer.pet(5_000);
  expect([written(), timer.remainsMs]).toEqual(['', null]);
});

test('a watchdog that cannot be disarmed is fed even without a lease, and by the next guard', () => {
  shown(10, 1);
  const timer = watchdog();
  timer.setLeases([fenced()]);
  timer.setLeases([]);
  timer.pet(5_000);
  expect([written(), timer.remainsMs]).toEqual(['1', 10_000]);
  timer.close();
  const next = watchdog();
  next.setLeases([]);
  next.pet(6_000);
  // Each open of the regular file writes from its beginning.
  expect(written()).toBe('1V');
  expect([next.pets, next.status()?.isStoppable]).toEqual([1, false]);
});

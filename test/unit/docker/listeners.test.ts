/** Tests reading a container's listening ports from the kernel, and when a missing listener is reported. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Listeners, portsToServe } from '../../../plugins/docker/status/listeners.ts';
import type { Process, Program } from '../../../plugins/docker/status/listeners.ts';
import { listenersIn } from '../../../plugins/docker/status/tcp-list.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

const id = 'c0ffee'.repeat(10);
const head = '  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid\n';
const end = ' 00000000:00000000 00:00000000 00000000     0        0 1\n';
const row = (local: string, state = '0A'): string =>
  `   0: ${local} ${'0'.repeat(local.length - 5)}:0000 ${state}${end}`;
const any80 = row('00000000:0050');
const local8081 = row('0100007F:1F91');

let procDir: string;
let nowMs: number;
let changes: number;
let process: Process | null;
let listeners: Listeners;
let timers: Timers;

beforeEach(() => {
  procDir = mkdtempSync(join(tmpdir(), 'trellis-listeners-'));
  [nowMs, changes, process] = [0, 0, { pid: 7, mayForward: false }];
  timers = new Timers(systemClock);
  listeners = new Listeners({
    timers,
    clock: { monotonicMs: () => nowMs },
    processOf: () => Promise.resolve(process),
    onChange: () => changes++,
    procDir,
  });
});

afterEach(() => {
  timers.stop();
  rmSync(procDir, { recursive: true });
});

function writeProcFiles(tcp: string, more: { tcp6?: string; cgroup?: string } = {}): void {
  mkdirSync(join(procDir, '7/net'), { recursive: true });
  writeFileSync(join(procDir, '7/net/tcp'), head + tcp);
  writeFileSync(join(procDir, '7/net/tcp6'), head + (more.tcp6 ?? ''));
  writeFileSync(join(procDir, '7/cgroup'), more.cgroup ?? `0::/system.slice/docker-${id}.scope\n`);
}

function watch(changed: Partial<Program> = {}): void {
  const program = { containerId: id, startedMs: 1, ports: [8081], ...changed };
  listeners.watch(new Map([['site-0', program]]));
}

async function faultAfter(ms: number): Promise<string | null> {
  nowMs += ms;
  await listeners.look();
  return listeners.faultOf('site-0');
}

test('reports a process that listens on a different port than configured, after a delay and until it is fixed', async () => {
  writeProcFiles(any80);
  watch();
  expect(await faultAfter(5_000)).toBe(null);
  expect(await faultAfter(24_000)).toBe(null);
  expect(await faultAfter(2_000)).toBe('nothing listens on port 8081, only on port 80');
  writeProcFiles(any80 + row('00000000:1F91'));
  expect(await faultAfter(31_000)).toBe(null);
  expect(changes).toBe(2);
  // Once the process has listened on its port, closing the port is not reported.
  writeProcFiles('');
  expect(await faultAfter(90_000)).toBe(null);
});

test('gives a process that started slowly before more time at its next start', async () => {
  writeProcFiles(any80);
  watch();
  expect(await faultAfter(50_000)).toBe('nothing listens on port 8081, only on port 80');
  writeProcFiles(row('00000000:1F91'));
  expect(await faultAfter(30_000)).toBe(null);
  writeProcFiles(any80);
  watch({ startedMs: 2 });
  expect(await faultAfter(150_000)).toBe(null);
  expect(await faultAfter(20_000)).toBe('nothing listens on port 8081, only on port 80');
});

test('gives a process that listens nowhere yet half an hour to start', async () => {
  writeProcFiles('');
  watch();
  expect(await faultAfter(29 * 60_000)).toBe(null);
  expect(await faultAfter(60_000)).toBe('nothing listens on port 8081');
});

test.each<[string, () => void]>([
  ['that listens on another of its ports', () => writeProcFiles(row('00000000:1F92'))],
  ['that listens on IPv6', () => writeProcFiles('', { tcp6: row(`${'0'.repeat(32)}:1F91`) })],
  [
    'whose PID was reused by another process',
    () => writeProcFiles('', { cgroup: '0::/init.scope\n' }),
  ],
  ['whose process is not visible to the daemon', () => undefined],
  [
    'that may forward connections',
    () => ((process = { pid: 7, mayForward: true }), writeProcFiles('')),
  ],
  ['for which the engine reports no process', () => ((process = null), writeProcFiles(''))],
])('does not report a container %s', async (_what, prepare) => {
  prepare();
  watch({ ports: [8081, 8082] });
  expect(await faultAfter(60_000)).toBe(null);
});

test('expects a job to listen only on its published ports, and never checks UDP ports', () => {
  const ports = [
    { name: 'web', container: 80, protocol: 'tcp', expose: 'public', host: 9090 },
    { name: 'own', container: 81, protocol: 'tcp', expose: 'members' },
    { name: 'dns', container: 53, protocol: 'udp', expose: 'public', host: 53 },
  ] as const;
  expect(portsToServe({ ports })).toEqual([80, 81]);
  expect(portsToServe({ ports, whenEnded: 'never' })).toEqual([80]);
});

test('reports a process that listens only on loopback as unreachable', async () => {
  writeProcFiles(local8081);
  watch();
  expect(await faultAfter(60_000)).toMatch(/^port 8081 is bound only to 127\.0\.0\.1/);
  const mapped = row('0000000000000000FFFF00000100007F:0050');
  const own = row('00000000000000000000000001000000:0051');
  expect(listenersIn(head + mapped + own + row('0100007F:0052', '01'))).toEqual([
    { port: 80, isLocal: true },
    { port: 81, isLocal: true },
  ]);
});

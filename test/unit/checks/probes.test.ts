/** Tests what checks measure, and when they run and fail. */
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import type { ObjectId } from '../../../crdt/ids.ts';
import { listFiles, requestUrl } from '../../../plugins/checks/agent/probes.ts';
import { listHardware } from '../../../plugins/checks/agent/hardware.ts';
import { logOutcome, LogWatch, matchesText } from '../../../plugins/checks/agent/log-watch.ts';
import { dueMs, failed, nextResult } from '../../../plugins/checks/agent/outcome.ts';
import { checksIn, type HostCheck } from '../../../plugins/checks/definitions.ts';
import { formatChange } from '../../../plugins/checks/format.ts';
import { changesBetween } from '../../../plugins/checks/listing.ts';
import type { CheckFields } from '../../../plugins/checks/schema/kind.ts';
import { noResult } from '../../../plugins/checks/status.ts';

const root = mkdtempSync(join(tmpdir(), 'trellis-checks-'));
const { signal } = new AbortController();

afterAll(() => rmSync(root, { recursive: true }));

function write(files: Record<string, string>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
}

function checkOf(fields: CheckFields, name = 'own'): HostCheck {
  return checksIn({ checks: [{ id: '1' as ObjectId, name, source: '', ...fields }] }).find(
    (one) => one.name === name,
  )!;
}

test('hardware ignores renamed devices and small memory changes, and notices a new disk', async () => {
  const disk = (name: string, serial: string): void =>
    write({
      [`sys/block/${name}/size`]: '1953525168',
      [`sys/block/${name}/device/serial`]: serial,
    });
  const card = 'sys/class/net/eth0';
  write({
    'proc/meminfo': 'MemTotal: 16384000 kB',
    [`${card}/address`]: '52:54:00:00:00:01',
    [`${card}/addr_assign_type`]: '0',
    [`${card}/device/vendor`]: '0x8086',
  });
  disk('sda', 'A');
  disk('sdb', 'B');
  const accepted = await listHardware(root, null);
  disk('sda', 'B');
  disk('sdb', 'A');
  renameSync(join(root, card), join(root, 'sys/class/net/enp1s0'));
  write({
    'proc/meminfo': 'MemTotal: 16000000 kB',
    'sys/class/net/docker0/address': '02:42:00:00:00:01',
  });
  expect([...(await listHardware(root, accepted))]).toEqual([...accepted]);
  disk('sdc', 'C');
  write({ 'proc/meminfo': 'MemTotal: 8192000 kB' });
  rmSync(join(root, 'sys/class/net/enp1s0'), { recursive: true });
  expect(changesBetween(accepted, await listHardware(root, accepted)).map(formatChange)).toEqual([
    '+ disk C: 1 TB',
    '~ memory: 16000 MiB => 8000 MiB',
    '- network card 52:54:00:00:00:01: 8086',
  ]);
});

test('files with unusual names are compared, and exceptions are not', async () => {
  const names = ["-a 'b'", 'back\\slash', 'line\nbreak', 'x1', 'x[1]', 'deep/app.log'];
  const check = checkOf({ files: [`${root}/etc`], except: [`${root}/etc/x[1]`, '/*.log'] });
  const listWith = async (text: string) => {
    write(Object.fromEntries(names.map((name) => [`etc/${name}`, text])));
    return (await listFiles(check, signal)).listing!;
  };
  const changes = changesBetween(await listWith('one'), await listWith('two'));
  expect(changes.map(({ item }) => item)).toEqual(
    names.slice(0, 4).map((name) => `${root}/etc/${name}`),
  );
  expect(await listFiles(checkOf({ files: [`${root}/etc/*`] }), signal)).toMatchObject({
    reason: expect.stringContaining('wildcards'),
  });
  expect(await listFiles(checkOf({ files: [`${root}/ect`] }), signal)).toMatchObject({
    state: 'failing',
  });
});

test('a log check needs enough matches of its service in time, and ends after a quiet hour', () => {
  const [check, watch] = [checkOf({ log: 'failed (', service: 'shop', count: 2 }), new LogWatch()];
  const line = {
    series: 'service',
    source: 'task/1',
    level: 'info',
    boot: '',
    text: 'FAILED (card)',
  } as const;
  const add = (minutes: number, service: string): boolean =>
    watch.add(check, { ...line, service, atMs: minutes * 60_000 }, false);
  expect([add(0, 'shop'), add(1, 'blog'), add(6, 'shop'), add(7, 'shop')]).toEqual([
    false,
    false,
    false,
    true,
  ]);
  expect([59, 60].map((minutes) => logOutcome(check, minutes * 60_000).state)).toEqual([
    'failing',
    'ok',
  ]);
  expect(
    watch.add(checkOf({ log: 'failed', logSource: 'task' }), { ...line, atMs: 0 }, false),
  ).toBe(false);
});

test.each([
  ['I/O error, dev sda, sector 81920 op 0x0:(READ)', true],
  ['md/raid1:md0: Disk failure on sdb1, disabling device.', true],
  ['Out of memory: Killed process 812 (java)', true],
  ['Memory cgroup out of memory: Killed process 812 (java)', false],
  ['I/O error, dev fd0, sector 0', false],
])('the kernel check on "%s" matches: %s', (text, matches) => {
  expect(matchesText(checkOf({}, 'kernel'), text)).toBe(matches);
});

test('a URL passes with 2xx or 3xx, and fails with other codes or without an answer', async () => {
  const server = createServer(({ url = '' }, response) => {
    if (url !== '/hang') response.writeHead(Number(url.slice(1)), { location: '/500' }).end();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const outcomes = await Promise.all([
    ...[200, 302, 404].map((code) => requestUrl(`${base}/${code}`, signal)),
    requestUrl(`${base}/hang`, AbortSignal.timeout(50)),
  ]);
  expect(outcomes.map(({ state }) => state)).toEqual(['ok', 'ok', 'failing', 'failing']);
});

test('a daily check confirms a failure after a minute, and runs after a boot only if it is required', () => {
  const check = checkOf({ command: ['true'], run: '@daily' });
  const noon = Date.UTC(2026, 0, 5, 12);
  const now = { wallMs: noon, startedMs: noon + 1_000, boot: 'second' };
  const good = {
    ...noResult,
    state: 'ok',
    version: check.version,
    ranMs: noon,
    passedBoot: 'first',
  } as const;
  expect(new Date(dueMs(check, good, now)).toISOString()).toMatch(/^2026-01-06T00:00/);
  expect(dueMs({ ...check, required: true }, good, now)).toBe(now.startedMs);
  const first = nextResult(check, good, failed('no'), now);
  expect([first.state, dueMs(check, first, now)]).toEqual(['ok', noon + 60_000]);
  expect(nextResult(check, first, failed('no'), now)).toMatchObject({
    state: 'failing',
    sinceMs: noon,
  });
});

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { hostCounters, ratesOf } from '../../../daemon/health/load/io-counters.ts';
import { availabilityText, sum } from '../../../daemon/answers/usage.ts';
import { readHistory } from '../../../plugins/metrics/history.ts';
import type { Availability } from '../../../plugins/metrics/records.ts';
import { RecordLog } from './record-log.ts';

const ms = 60_000;
const day = 1_440;
const startMs = Date.UTC(2026, 0, 1);
const hosts = ['a', 'b', 'c'];

describe('30 days with known outages', () => {
  const log = new RecordLog();
  const minutes = 30 * day - 30;
  const read = (object: string, days = 30) =>
    readHistory(log, { object, periodMs: days * day * ms, nowMs: startMs + minutes * ms });

  beforeAll(() => {
    const recorders = new Map(hosts.map((one) => [one, log.recorder(one)]));
    for (let minute = 0; minute < minutes; minute++) {
      const during = (from: number, length: number) => minute >= from && minute < from + length;
      const isOff = (host: string) =>
        during(20 * day, 180) || (host === 'b' && during(3 * day + 17, 95));
      const sees = (from: string, to: string) =>
        !isOff(to) && (from === to || !(during(9 * day + 50, 42) && [from, to].includes('a')));
      const isShopDown = during(5 * day + 58, 7) || during(minutes - 20, 3);
      const shopHost = minute < 12 * day + 30 ? 'c' : 'b';
      const hasNew = minute >= 25 * day + 13;
      for (const host of hosts) {
        // A power cut loses the sums in memory.
        if (isOff(host)) {
          recorders.set(host, log.recorder(host));
          continue;
        }
        const states = new Map<string, Availability>(
          hosts.map((to) => [`host/${to}`, sees(host, to) ? 'up' : 'down']),
        );
        states.set('service/shop', isShopDown || !sees(host, shopHost) ? 'down' : 'up');
        const usage = new Map([[`host/${host}`, { cores: minute === day ? 4 : 1 }]]);
        if (host === shopHost && !isShopDown) usage.set('service/shop', { cores: 0.5 });
        if (hasNew) states.set('service/new', 'up');
        if (hasNew) usage.set('service/new', { cores: 1 });
        recorders.get(host)!.add({ wallMs: startMs + (minute + 1) * ms, ms, usage, states });
        if (minute === 15 * day + 7) recorders.get(host)!.flush();
      }
    }
  });

  test.each([
    ['host/a', 'which was cut off', 42],
    ['host/b', 'which lost power', 95],
    ['host/c', 'which only the cut-off host missed', 0],
    ['service/shop', 'which also failed in the current hour', 10],
  ])(
    '%s, %s, was down for %i minutes, and unknown while all hosts were off',
    async (object, _, down) => {
      const { upMs, downMs } = await read(object);
      expect([sum(upMs) / ms, sum(downMs) / ms]).toEqual([minutes - 180 - down, down]);
    },
  );

  test('a service is not up before it exists', async () => {
    expect(sum((await read('service/new')).upMs) / ms).toBe(minutes - 25 * day - 13);
    expect(availabilityText(await read('service/never'))).toBe('unknown');
  });

  test('usage adds up instances, counts a moved one once, and keeps a peak of one minute', async () => {
    expect(new Set((await read('service/new')).usage[0]!.mean)).toEqual(new Set([null, 3]));
    expect(new Set((await read('service/shop')).usage[0]!.mean)).toEqual(new Set([null, 0.5]));
    const { mean, peak } = (await read('host/a')).usage[0]!;
    expect([mean[24], peak[24], peak[25]]).toEqual([1.05, 4, 1]);
  });

  test('one day is shown in steps of five minutes', async () => {
    const history = await read('service/shop', 1);
    expect(history.upMs).toHaveLength(288);
    expect(availabilityText(history)).toBe('99.79% of 23.9 h observed, down for 3 min');
  });
});

test('traffic is counted on physical devices only, and a reset counter gives no rate', () => {
  const root = mkdtempSync(`${tmpdir()}/trellis-io-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const dir of ['proc/net', 'sys/class/net/eno1/device', 'sys/block/sda/device'])
    mkdirSync(`${root}/${dir}`, { recursive: true });
  const cards = ['lo', 'eno1', 'bond0', 'veth1'].map(
    (name) => `  ${name}:3000 1 0 0 0 0 0 0 500 1 0 0 0 0 0 0\n`,
  );
  writeFileSync(`${root}/proc/net/dev`, `Inter-|\n face |\n${cards.join('')}`);
  writeFileSync(
    `${root}/proc/diskstats`,
    ['sda', 'sda1', 'md0'].map((name) => `  8  0 ${name} 1 0 2 9 1 0 4 9 0 0 0\n`).join(''),
  );
  const now = hostCounters(root);
  expect(now).toEqual({ networkIn: 3_000, networkOut: 500, diskRead: 1_024, diskWrite: 2_048 });
  expect(ratesOf({ networkIn: 1_000, networkOut: 900 }, now, 2_000)).toEqual({ networkIn: 1_000 });
});

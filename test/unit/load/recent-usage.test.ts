/** Tests how the samples of the last hour are combined with the records. */
import { expect, test } from 'vitest';
import { recentUsage } from '../../../daemon/health/load/recent-usage.ts';
import type { LoadSeries } from '../../../daemon/answers/load.ts';

const records = {
  start: new Date(0).toISOString(),
  stepMs: 300_000,
  usage: [
    { name: 'cores', mean: [7], peak: [9] },
    { name: 'networkIn', mean: [5], peak: [6] },
  ],
} as const;

function usageOf(...series: (readonly [startMs: number, cores: LoadSeries])[]) {
  const instances = series.map(([startMs, cores]) => ({
    instance: 'site-0',
    host: 'h1',
    start: new Date(startMs).toISOString(),
    stepMs: 30_000,
    cores,
    memoryBytes: [],
  }));
  return recentUsage(records, { service: 'site', instances, unheard: [] }, [0, 120_000]).usage;
}

test('uses the records before the first sample and for traffic, and keeps later gaps', () => {
  expect(usageOf([0, [null, 1, null, 2]])).toEqual([
    { name: 'cores', mean: [7, 1, null, 2], peak: [9, 1, null, 2] },
    { name: 'networkIn', mean: [5, 5, 5, 5], peak: [6, 6, 6, 6] },
  ]);
});

test('adds up instances by time, and ends before a sum that would lack one', () => {
  expect(usageOf([0, [1, 2, 3, 4]], [-40_000, [10, 20, 30, 40]])[0]?.mean).toEqual([21, 32, 43]);
});

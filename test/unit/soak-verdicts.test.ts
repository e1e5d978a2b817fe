import { describe, expect, test } from 'vitest';
import { firstOverlap, heartbeatMs, trendsOf } from '../soak/verdicts.ts';

const running = (host: string, fromMs: number, toMs: number) =>
  Array.from({ length: (toMs - fromMs) / heartbeatMs }, (_, n) => ({
    host,
    atMs: fromMs + n * heartbeatMs,
  }));

describe('the soak test', () => {
  test('tells a move and its return from a short overlap', () => {
    const first = [...running('h1', 0, 5_000), ...running('h1', 9_000, 10_000)];
    expect(firstOverlap([...first, ...running('h2', 5_010, 8_000)])).toBeUndefined();
    expect(firstOverlap([...first, ...running('h2', 4_910, 8_000)])).toEqual({
      host: 'h1',
      atMs: 4_950,
    });
  });

  test('accepts warm-up and spikes, but no leak or failed measurement', () => {
    const samples = Array.from({ length: 30 }, (_, n) => ({
      warmUp: Math.min(10 * n, 100),
      spike: n === 29 ? 500 : 100,
      leak: 30 + n,
      failed: NaN,
    }));
    expect(trendsOf(samples).flatMap(({ name, isLevel }) => (isLevel ? [] : name))).toEqual([
      'leak',
      'failed',
    ]);
  });
});

import { describe, expect, test } from 'vitest';
import { SimRandom } from '../sim/sim-random.ts';
import { Schedule } from '../soak/schedule.ts';
import { firstOverlap, heartbeatMs, trendsOf } from '../soak/verdicts.ts';

const running = (host: string, fromMs: number, toMs: number) =>
  Array.from({ length: (toMs - fromMs) / heartbeatMs }, (_, n) => ({
    host,
    atMs: fromMs + n * heartbeatMs,
  }));

describe('the soak test', () => {
  test.each([1, 2, 3])('spreads its events evenly (seed %i)', (seed) => {
    const schedule = new Schedule(new SimRandom(seed), [0, 1, 2, 3]);
    const events = schedule.events(Infinity).take(9).toArray();
    const round = ['full disk', 'partition', 'power cut', 'rollout'];
    expect(events.slice(0, 5).toSorted()).toEqual([...round, 'upgrade']);
    expect(events.slice(5).toSorted()).toEqual(round);
    const victims = (kind: 'partition' | 'power cut', count: number) =>
      Array.from({ length: count }, () => schedule.victim(kind, 0)).toSorted((a, b) => a - b);
    expect(victims('partition', 8)).toEqual([0, 0, 0, 0, 0, 1, 2, 3]);
    expect(victims('power cut', 6)).toEqual([1, 1, 2, 2, 3, 3]);
  });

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

/** Runs a limited part of `npm run sim -- --target lease`: first every seed that has ever failed, then new ones. */
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { testSize } from '../../run/test-size.ts';
import { copyRuns } from './copy-mutants.ts';
import { mutants } from './mutants.ts';
import { applyMutant } from './mutate.ts';
import { runLeaseSeed } from './run-lease-seed.ts';

const known = readFileSync(new URL('seeds.txt', import.meta.url), 'utf8')
  .split('\n')
  .filter((line) => /^\d/.test(line))
  .map((line) => Number(line.split(' ')[0]));

/** The total number of events to simulate with new seeds in one test run. */
const stepsMax = testSize({ quick: 300_000, full: 600_000, soak: 2_000_000 });
/** The number of seeds for each kind of run with a replicated storage. */
const copySeeds = testSize({ quick: 5, full: 20, soak: 200 });

describe('leases under random faults', () => {
  test('passes all seeds that failed in the past', { timeout: 300_000 }, () => {
    for (const seed of known) {
      const { failure } = runLeaseSeed(seed);
      expect(failure, `seed ${seed}`).toBeNull();
    }
  });

  test(
    'never has two holders of a lease, and has one holder again after the faults stop',
    { timeout: 300_000 },
    () => {
      let steps = 0;
      let seeds = 0;
      while (steps < stepsMax) {
        const outcome = runLeaseSeed(++seeds);
        steps += outcome.steps;
        expect(
          outcome.failure,
          `npm run sim -- --target lease --seed ${seeds} --log full`,
        ).toBeNull();
      }
    },
  );

  test.each(Object.entries(copyRuns))(
    'loses no write that the set of current copies protects (%s)',
    { timeout: 300_000 },
    (_, options) => {
      let takeovers = 0;
      for (let seed = 1; seed <= copySeeds; seed++) {
        const { failure, counters } = runLeaseSeed(seed, { options });
        expect(failure, `seed ${seed}`).toBeNull();
        takeovers += counters['takeovers'] ?? 0;
      }
      expect(takeovers).toBeGreaterThan(0);
    },
  );

  test('produces the same trace for the same seed', () => {
    for (const seed of [1, 2, 3, 4, 5]) {
      const first = runLeaseSeed(seed);
      const second = runLeaseSeed(seed);
      expect(second.traceHash).toBe(first.traceHash);
      expect(second.steps).toBe(first.steps);
    }
  });

  test('finds the search pattern of every mutant in the source', () => {
    const read = (file: string): string =>
      readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8');
    for (const mutant of mutants) expect(applyMutant(mutant, read).size).toBeGreaterThan(0);
  });
});

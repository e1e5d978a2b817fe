/** Runs a limited part of `npm run sim -- --target lease`: first every seed that has ever failed, then new ones. */
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { testSize } from '../../run/test-size.ts';
import { mutants } from './mutants.ts';
import { applyMutant } from './mutate.ts';
import { runLeaseSeed } from './run-lease-seed.ts';

const known = readFileSync(new URL('seeds.txt', import.meta.url), 'utf8')
  .split('\n')
  .filter((line) => /^\d/.test(line))
  .map((line) => Number(line.split(' ')[0]));

/** The total number of events to simulate with new seeds in one test run. */
const stepsMax = testSize({ quick: 300_000, full: 600_000, soak: 2_000_000 });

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

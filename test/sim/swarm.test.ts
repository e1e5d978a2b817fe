/** Runs a limited part of `npm run sim` with consecutive seeds. Seeds that failed in the past are in replay.test.ts. */
import { describe, expect, test } from 'vitest';
import { testSize } from '../run/test-size.ts';
import { runSeed } from './run-seed.ts';
import { targets } from './targets.ts';

/** The number of seeds per target in a soak run. A full run uses a quarter of them, and `npm run sim` uses thousands. */
const freshSeeds: Readonly<Record<string, number>> = {
  membership: 150,
  trellis: 25,
  changes: 5,
  turns: 40,
};

describe.each(targets.map((target) => [target.name, target] as const))('%s', (name, target) => {
  test(
    'stays safe under random faults and converges after the faults stop',
    { timeout: 300_000 },
    () => {
      const seeds = (freshSeeds[name] ?? 20) / testSize({ quick: 8, full: 4, soak: 1 });
      for (let seed = 1; seed <= Math.ceil(seeds); seed++) {
        const { failure, lines } = runSeed(target, seed);
        expect(failure, lines.join('\n')).toBeNull();
      }
    },
  );
});

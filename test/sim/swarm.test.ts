/** A bounded share of what `npm run sim` does: fresh seeds by number. replay.test.ts has those that once failed. */
import { describe, expect, test } from 'vitest';
import { extent } from '../run/extent.ts';
import { runSeed } from './run-seed.ts';
import { targets } from './targets.ts';

/** Seeds of a soak run; the full run has a quarter of them, and `npm run sim` thousands. */
const freshSeeds: Readonly<Record<string, number>> = {
  membership: 150,
  trellis: 25,
  changes: 5,
  turns: 40,
};

describe.each(targets.map((target) => [target.name, target] as const))('%s', (name, target) => {
  test(
    'a swarm of faulty worlds stays safe and converges when the faults stop',
    { timeout: 300_000 },
    () => {
      const seeds = (freshSeeds[name] ?? 20) / extent({ quick: 8, full: 4, soak: 1 });
      for (let seed = 1; seed <= Math.ceil(seeds); seed++) {
        const { failure, lines } = runSeed(target, seed);
        expect(failure, lines.join('\n')).toBeNull();
      }
    },
  );
});

/** Replays every seed that has ever failed, and runs a few seeds twice to show that the simulation is deterministic. */
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { runSeed } from './run-seed.ts';
import { targetNamed, targets } from './targets.ts';

const known = readFileSync(new URL('seeds.txt', import.meta.url), 'utf8')
  .split('\n')
  .filter((line) => /^[a-z]/.test(line))
  .map((line) => line.split(/\s+/));

describe('seeds that failed in the past', () => {
  test('lists a valid target and seed on each line of seeds.txt', () => {
    for (const [target, seed] of known) {
      expect(targetNamed(target ?? '').name).toBe(target);
      expect(Number.isSafeInteger(Number(seed))).toBe(true);
    }
  });

  for (const [target, seed, ...what] of known) {
    test(`${target} ${seed}: ${what.join(' ')}`, () => {
      expect(runSeed(targetNamed(target ?? ''), Number(seed)).failure).toBeNull();
    });
  }
});

describe.each(targets.map((target) => [target.name, target] as const))('%s', (_, target) => {
  test('produces the same trace for the same seed', () => {
    for (const seed of [1, 2, 3]) {
      const { traceHash } = runSeed(target, seed);
      expect(runSeed(target, seed).traceHash).toBe(traceHash);
    }
  });
});

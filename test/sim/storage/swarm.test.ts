/** Runs a limited part of `npm run sim -- --target storage`. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { testSize } from '../../run/test-size.ts';
import { applyMutant } from '../lease/mutate.ts';
import { storageMutants } from './mutants.ts';
import { runStorageSeed } from './run-storage-seed.ts';

test(
  'starts a workload with all data written before the last failure, apart from the reported replication lag',
  { timeout: 300_000 },
  () => {
    let starts = 0;
    for (let seed = 1; seed <= testSize({ quick: 40, full: 200, soak: 1_000 }); seed += 1) {
      const outcome = runStorageSeed(seed);
      starts += outcome.starts;
      const again = `npm run sim -- --target storage --seed ${seed} --log full`;
      expect(outcome.failure, again).toBeNull();
    }
    expect(starts).toBeGreaterThan(100);
  },
);

test('finds the search pattern of every mutant in the source', () => {
  const read = (file: string): string =>
    readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8');
  for (const mutant of storageMutants) expect(applyMutant(mutant, read).size).toBeGreaterThan(0);
});

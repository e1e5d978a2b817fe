import { expect, test } from 'vitest';
import { testSize } from '../run/test-size.ts';
import { modelRuns } from './runs.ts';
import { searchModel } from './spin.ts';

/** Time limit for Spin, the compiler and the search together, on a busy machine. */
const limitMs = 240_000;

/** The mutants test the models, not the protocol, so only the full run has them. */
const hasMutants = testSize({ quick: false, full: true });

for (const run of modelRuns.filter(({ isQuick }) => isQuick)) {
  if (run.expects === 'caught' && !hasMutants) continue;
  test(`${run.model}: ${run.variant} (${run.expects})`, { timeout: limitMs }, async () => {
    const result = await searchModel(run, limitMs);
    expect(result.violation === null).toBe(run.expects === 'safe');
    expect(result.isAsExpected).toBe(true);
    if (run.expects === 'safe') expect(result.isComplete).toBe(true);
  });
}

test('lists each variant once, and has safe, mutant and reachability runs for every model', () => {
  const names = modelRuns.map(({ model, variant }) => `${model} ${variant}`);
  expect(new Set(names).size).toBe(names.length);
  for (const model of ['acquire', 'renew', 'chain', 'copies'])
    for (const expects of ['safe', 'caught', 'reached'])
      expect(modelRuns.some((run) => run.model === model && run.expects === expects)).toBe(true);
});

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { ObjectId } from '../../../crdt/ids.ts';
import { applyMutant } from '../lease/mutate.ts';
import type { ActualInstance } from '../sim-engine.ts';
import { rolloutMutants } from './mutants.ts';
import { ReplacementChecker } from './replacements.ts';
import { rolloutScripts } from './scripts.ts';

test('finds the search pattern of every mutant in the source', () => {
  const read = (file: string): string =>
    readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8');
  for (const mutant of rolloutMutants) expect(applyMutant(mutant, read).size).toBeGreaterThan(0);
});

test.each(Object.entries(rolloutScripts))(
  'keeps all invariants and completes the rollout in scenario %s',
  (_, script) => {
    expect(script).not.toThrow();
  },
);

const serviceId = '1'.repeat(16) as ObjectId;
const instance = (slot: string, more: Partial<ActualInstance> = {}): ActualInstance => ({
  instance: `site-${slot}`,
  serviceId,
  slot,
  revision: 'old',
  isServing: true,
  isMissing: false,
  refused: null,
  running: [{ revision: 'old', isWell: true }],
  ...more,
});
const missing = { isServing: false, isMissing: true };

function checkerOf(isNewFirst: boolean): ReplacementChecker {
  const law = { name: 'site', maxUnavailable: 1, isNewFirst, watchMs: 1_000 };
  return new ReplacementChecker(
    () => law,
    () => [],
  );
}

test('reports a violation when a rollout makes more instances unavailable than allowed', () => {
  const [stopFirst, newFirst] = [checkerOf(false), checkerOf(true)];
  const one = [[instance('0', missing)], [instance('1')]];
  expect(() => stopFirst.check(0, one)).not.toThrow();
  expect(() => newFirst.check(0, one)).toThrow('T1: site is missing 0');
  const two = [[instance('0', missing)], [instance('1', missing)]];
  expect(() => stopFirst.check(0, two)).toThrow('T1: site is missing 0, 1');
});

test('reports a violation when an unproven version runs in two slots before it has been ready for long enough', () => {
  const checker = checkerOf(false);
  const tries = { revision: 'new', running: [{ revision: 'new', isWell: true }] };
  checker.check(0, [[instance('0')], [instance('1')]]);
  checker.check(2_000, [[instance('0')], [instance('1', tries)]]);
  const both = [[instance('0', tries)], [instance('1', tries)]];
  expect(() => checker.check(2_500, both)).toThrow('T2: unproven revision site new');
  expect(() => checker.check(3_500, both)).not.toThrow();
});

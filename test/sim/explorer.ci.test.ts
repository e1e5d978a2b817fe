/** Runs the explorer on simulated machines: the sequences that have failed in the past, and some seeds. */
import { readFileSync } from 'node:fs';
import { afterAll, describe, expect, test } from 'vitest';
import { formatFailure } from '../explorer/explore.ts';
import { parseSequences } from '../explorer/steps.ts';
import { testSize } from '../run/test-size.ts';
import { SimulatorThread, type Job } from './machines/thread.ts';

const thread = new SimulatorThread();
afterAll(() => thread[Symbol.asyncDispose]());

const known = [
  'sequences.txt',
  'simulated-sequences.txt',
  'deployment-sequences.txt',
  'growth-sequences.txt',
  'sharing-sequences.txt',
].flatMap((name) =>
  parseSequences(readFileSync(new URL(`../explorer/${name}`, import.meta.url), 'utf8')),
);
const range = (from: number, length: number): readonly number[] =>
  Array.from({ length }, (_, index) => from + index);
const seeds = [
  ...range(1, testSize({ quick: 10, full: 500 })),
  ...range(10_000, testSize({ quick: 3, full: 40 })),
  ...range(20_200, testSize({ quick: 1, full: 40 })),
  ...range(70_000, testSize({ quick: 2, full: 40 })),
];

async function expectToPass(job: Job): Promise<void> {
  const result = await thread.run(job);
  expect(result.violation, formatFailure('the explorer', result)).toBeNull();
  expect(result.writes.acknowledged).toBeGreaterThan(0);
  if (typeof job.run !== 'number' && job.run.setup.extras.includes('sharing'))
    expect(result.comparisons, 'comparisons of the Neighbors check').toBeGreaterThan(0);
}

describe('the explorer', { timeout: 300_000 }, () => {
  for (const { title, ...sequence } of known) test(title, () => expectToPass({ run: sequence }));

  test.each(seeds)('finds no fault with seed %i', (seed) => expectToPass({ run: seed }));

  test('repeats a seed exactly, also from its printed steps', async () => {
    const first = await thread.run({ run: 5 });
    expect((await thread.run({ run: 5 })).traceHash).toBe(first.traceHash);
    expect((await thread.run({ run: first.sequence })).traceHash).toBe(first.traceHash);
    expect((await thread.run({ run: 6 })).traceHash).not.toBe(first.traceHash);
  });
});

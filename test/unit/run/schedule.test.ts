import { describe, expect, test } from 'vitest';
import { jobOf, type Job } from '../../run/plan.ts';
import type { Result } from '../../run/results.ts';
import { retriesMax, retryFailed, runAll } from '../../run/schedule.ts';

const resultOf = (files: readonly string[], ...failures: string[]): Result => ({
  files,
  passed: 1,
  failures,
  ms: 1,
});

/** Runs one job for each name, and returns which jobs were running whenever one started. */
async function overlaps(...names: string[]): Promise<string[]> {
  const running = new Set<string>();
  const seen: string[] = [];
  const run = async ({ name, args }: Job): Promise<Result[]> => {
    running.add(name.slice('test/'.length));
    seen.push([...running].join(' '));
    await new Promise(setImmediate);
    running.delete(name.slice('test/'.length));
    return [resultOf(args)];
  };
  const results = await runAll(
    names.map((name) => jobOf([`test/${name}`])),
    run,
  );
  expect(results).toHaveLength(names.length);
  return seen;
}

describe('the scheduler', () => {
  test('runs three jobs at once', async () => {
    const seen = await overlaps('unit/a', 'unit/b', 'unit/c', 'unit/d');
    expect(seen.slice(2)).toEqual(['unit/a unit/b unit/c', 'unit/b unit/c unit/d']);
  });

  test('runs at most two clusters or browsers, and fills the third place with a light job', async () => {
    const seen = await overlaps('e2e/a', 'page/b', 'e2e/c', 'unit/d');
    expect(seen.slice(2)).toEqual(['e2e/a page/b unit/d', 'page/b unit/d e2e/c']);
  });

  test('runs a fourth job beside conformance tests, but not beside a cluster', async () => {
    const others = ['conformance/b', 'conformance/c', 'unit/d'];
    expect((await overlaps('conformance/a', ...others))[3]).toBe(
      `conformance/a ${others.join(' ')}`,
    );
    expect((await overlaps('e2e/a', ...others))[3]).toBe(others.join(' '));
  });

  test('runs the explorer in addition to three other jobs', async () => {
    const names = ['sim/explorer.ci.test.ts', 'e2e/a', 'e2e/b', 'conformance/c'];
    const seen = await overlaps(...names, 'conformance/d');
    expect(seen[3]).toBe(names.join(' '));
    expect(seen[4]).not.toContain('e2e/a');
  });

  test('runs emulated machines alone', async () => {
    const seen = await overlaps('e2e/a.guest.test.ts', 'unit/b', 'e2e/c.guest.test.ts');
    expect(seen).toEqual(['e2e/a.guest.test.ts', 'unit/b', 'e2e/c.guest.test.ts']);
  });
});

describe('a retry', () => {
  test('runs each failed file once, one after the other, and replaces its result', async () => {
    const events: string[] = [];
    const run = async ({ name, args }: Job, failures: readonly string[]): Promise<Result[]> => {
      events.push(`${name} after ${failures.join()}`);
      await new Promise(setImmediate);
      events.push('end');
      return [name === 'b' ? resultOf(args) : resultOf(args, 'again')];
    };
    const first = [resultOf(['a']), resultOf(['b'], 'late'), resultOf(['c'], 'wrong')];
    expect(await retryFailed(first, run)).toEqual([
      resultOf(['a']),
      resultOf(['b']),
      resultOf(['c'], 'again'),
    ]);
    expect(events).toEqual(['b after late', 'end', 'c after wrong', 'end']);
  });

  test('does not happen if many files have failed', async () => {
    const first = Array.from({ length: retriesMax + 1 }, (_, n) => resultOf([`${n}`], 'wrong'));
    expect(await retryFailed(first, ({ args }) => Promise.resolve([resultOf(args)]))).toEqual(
      first,
    );
  });
});

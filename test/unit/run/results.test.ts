import { describe, expect, test } from 'vitest';
import { jobOf } from '../../run/plan.ts';
import {
  isSuccess,
  resultsOf,
  summaryOf,
  type FileReport,
  type JobOutcome,
} from '../../run/results.ts';

function report(name: string, ...statuses: string[]): FileReport {
  return {
    name,
    status: statuses.includes('failed') ? 'failed' : 'passed',
    startTime: 0,
    endTime: 2_000,
    assertionResults: statuses.map((status) => ({
      status,
      fullName: 'it',
      failureMessages: ['wrong\nstack'],
    })),
  };
}

const good = [report('a', 'passed', 'passed'), report('b', 'passed')];
const run = (outcome: Partial<JobOutcome>) =>
  resultsOf(jobOf(['a', 'b']), { status: 0, ms: 5_000, reports: good, leftovers: [], ...outcome });

describe('a job', () => {
  test('has one result for each file', () => {
    expect(
      run({ status: 1, reports: [report('a', 'passed'), report('b', 'passed', 'failed')] }),
    ).toEqual([
      { files: ['a'], passed: 1, failures: [], ms: 2_000 },
      { files: ['b'], passed: 1, failures: ['b > it: wrong'], ms: 2_000 },
    ]);
  });

  test('fails a file whose hook fails', () => {
    const broken = { ...report('a', 'skipped'), status: 'failed', message: 'no engine' };
    expect(run({ status: 1, reports: [broken] })[0]?.failures).toEqual(['a: no engine']);
  });

  test.each<[string, Partial<JobOutcome>]>([
    ['Vitest fails outside the tests', { status: 1 }],
    ['Vitest is killed', { status: null }],
    ['there is no report', { reports: [] }],
    ['a process is left running', { leftovers: ['dockerd'] }],
  ])('fails as a whole if %s', (_, outcome) => {
    expect(run(outcome)).toMatchObject([{ files: ['a', 'b'], failures: [expect.any(String)] }]);
  });
});

describe('a run', () => {
  const flaky = {
    files: ['a'],
    passed: 2,
    failures: [],
    ms: 1_000,
    firstFailures: ['a > it: late'],
  };
  const failed = {
    files: ['b'],
    passed: 1,
    failures: ['b > it: wrong'],
    ms: 3_000,
    firstFailures: ['b'],
  };

  test('ends with its slowest, flaky and failed files, and the counts', () => {
    expect(summaryOf([flaky, failed])).toEqual([
      'Slowest files:',
      '     3 s  b',
      '     1 s  a',
      'Flaky (failed at first, and passed when run alone):',
      '  a > it: late',
      'Failures:',
      '  b > it: wrong',
      '3 passed, 1 failed',
    ]);
  });

  test('succeeds with a flaky file, but not with a failed one or without tests', () => {
    expect([[flaky], [flaky, failed], []].map(isSuccess)).toEqual([true, false, false]);
  });
});

import { expect, test } from 'vitest';
import { resultOf, scheduleOf, toneOfRun } from '../../../daemon/ui/services/run-words.ts';

test.each([
  [{ state: 'running', why: null, exitCode: null }, 'busy', 'running'],
  [{ state: 'done', why: null, exitCode: 0 }, 'ok', 'done'],
  [{ state: 'failed', why: null, exitCode: 3 }, 'bad', 'exit code 3'],
  [{ state: 'failed', why: 'killed for lack of memory', exitCode: 137 }, 'bad', /^killed for/],
  [{ state: 'lost', why: null, exitCode: null }, 'unknown', 'lost'],
] as const)('shows the status of the job run %o', (run, tone, words) => {
  expect(toneOfRun(run)).toBe(tone);
  expect(resultOf(run)).toMatch(words);
});

test('includes the time zone in a schedule', () => {
  expect(scheduleOf({ run: '0 3 * * *', timeZone: 'UTC' })).toBe('0 3 * * * (UTC)');
  expect(scheduleOf({ run: 'once', timeZone: 'UTC' })).toBe('once for each change');
});

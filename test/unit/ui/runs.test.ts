import { expect, test } from 'vitest';
import { runDetails, scheduleOf, toneOfRun } from '../../../daemon/ui/services/run-format.ts';

test.each([
  [{ state: 'running', why: null, exitCode: null }, 'busy', ''],
  [{ state: 'done', why: null, exitCode: 0 }, 'ok', ''],
  [{ state: 'failed', why: null, exitCode: 3 }, 'bad', 'Exit code 3'],
  [
    { state: 'failed', why: 'killed for lack of memory', exitCode: 137 },
    'bad',
    'Killed for lack of memory',
  ],
  [{ state: 'lost', why: null, exitCode: null }, 'unknown', ''],
] as const)('shows the status of the job run %o', (run, tone, details) => {
  expect(toneOfRun(run)).toBe(tone);
  expect(runDetails(run)).toBe(details);
});

test('includes the time zone in a schedule', () => {
  expect(scheduleOf({ run: '0 3 * * *', timeZone: 'UTC' })).toBe('0 3 * * * (UTC)');
  expect(scheduleOf({ run: 'once', timeZone: 'UTC' })).toBe('once per deployment');
});

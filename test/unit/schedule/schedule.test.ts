/** Tests that typed and pasted schedules are either normalized or rejected with a clear reason. */
import { expect, test } from 'vitest';
import { readSchedule } from '../../../crdt/schedule/schedule.ts';

function textOf(given: string): string {
  const read = readSchedule(given);
  return 'fault' in read ? `fault: ${read.fault}` : read.text;
}

test.each([
  ['0 3 * * *', '0 3 * * *'],
  ['  0\t3 *  * *\r\n', '0 3 * * *'],
  ['"0 3 * * *"', '0 3 * * *'],
  [`'"0 3 * * *"'`, '0 3 * * *'],
  ['0\u00A03 * * *', '0 3 * * *'],
  ['0 3 * * MON–Fri', '0 3 * * mon-fri'],
  ['0 0 3 * * *', '0 3 * * *'],
  ['0 3 * * mon, fri', '0 3 * * mon,fri'],
  ['@Daily', '@daily'],
  ['@every 15m', '*/15 * * * *'],
  ['@every 6h', '0 */6 * * *'],
  ['@every 24h', '0 0 * * *'],
  ['@every 1m', '* * * * *'],
])('reads %j as %s', (given, text) => {
  expect(textOf(given)).toBe(text);
});

test.each([
  ['30 */5 * * * *', 'the first for seconds (30)'],
  ['@reboot', 'a service without `run` starts whenever its host boots'],
  ['@fortnightly', 'is not one of @yearly'],
  ['@every 90s', 'does not evenly divide an hour or a day'],
  ['@every 10s', 'shorter than a minute'],
  ['@every so often', 'is not a duration'],
  ['CRON_TZ=Europe/Berlin 0 3 * * *', '`timeZone`'],
  ['0 3 * *', 'has 4 fields'],
  ['', 'is empty'],
  ['0 3 * * * /usr/bin/backup --all', 'move it to `command`'],
  ['0 3 * * * /usr/bin/backup', 'move it to `command`'],
  ['0 3 * * * backup', 'move it to `command`'],
  ['30 3 * * * root backup', 'move it to `command`'],
  ['@daily /usr/bin/backup', 'move it to `command`'],
  ['*/90 * * * *', 'cannot be more than 60'],
  ['0 */36 * * *', 'cannot be more than 24'],
  ['0 0 12 ? * MON 2027', 'seconds and a year'],
  ['60 3 * * *', 'has "60" for the minute: valid values are 0 to 59'],
  ['0 24 * * *', 'for the hour: valid values are 0 to 23'],
  ['0 3 L * *', 'L, W and # are not supported'],
  ['0 3 * * fri#2', 'L, W and # are not supported'],
  ['H 3 * * *', 'random times are not supported'],
  ['0 3 * * mönday', 'for the day of the week: valid values are 0 to 7, or sun to sat'],
  ['30-10 3 * * *', 'a range must be ascending'],
  ['*/0 * * * *', 'a step must be a number from 1 upward'],
  ['0 0 31 feb,apr *', 'would never run'],
  ['1'.repeat(600), 'longer than 500'],
])('rejects %j with the reason', (given, words) => {
  expect(textOf(given)).toMatch(/^fault: /);
  expect(textOf(given)).toContain(words);
});

test('parses lists, ranges, steps and names', () => {
  const read = readSchedule('5,50-59/3,20/15 8-10 1-7/3 january,Jul sat-mon');
  if ('fault' in read) throw new Error(read.fault);
  const { minutes, hours, days, months, weekdays, isEitherDay } = read.schedule;
  expect(minutes).toEqual([5, 20, 35, 50, 53, 56, 59]);
  expect(hours).toEqual([8, 9, 10]);
  expect([...days]).toEqual([1, 4, 7]);
  expect([...months]).toEqual([1, 7]);
  expect(weekdays).toEqual(new Set([6, 0, 1]));
  expect(isEitherDay).toBe(true);
});

test('accepts both 0 and 7 for Sunday', () => {
  for (const day of ['0', '7', 'sun', '7-7']) {
    const read = readSchedule(`0 0 * * ${day}`);
    expect('fault' in read ? read.fault : [...read.schedule.weekdays]).toEqual([0]);
  }
});

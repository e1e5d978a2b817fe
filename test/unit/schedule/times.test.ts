/** Compares schedule calculations with a minute-by-minute search across many kinds of clock changes. */
import { expect, test } from 'vitest';
import { readSchedule } from '../../../crdt/schedule/schedule.ts';
import type { Schedule } from '../../../crdt/schedule/schedule.ts';
import { nextTime } from '../../../daemon/plan/schedule/schedule-times.ts';
import { zoneOffset } from '../../../daemon/base/time-zones.ts';

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;

function scheduleOf(text: string): Schedule {
  const read = readSchedule(text);
  if ('fault' in read) throw new Error(read.fault);
  return read.schedule;
}

function isShown(schedule: Schedule, localMs: number): boolean {
  const date = new Date(localMs);
  const [isDay, isWeekday] = [
    schedule.days.has(date.getUTCDate()),
    schedule.weekdays.has(date.getUTCDay()),
  ];
  return (
    schedule.minutes.includes(date.getUTCMinutes()) &&
    schedule.hours.includes(date.getUTCHours()) &&
    schedule.months.has(date.getUTCMonth() + 1) &&
    (schedule.isEitherDay ? isDay || isWeekday : isDay && isWeekday)
  );
}

/** Returns the local time of each minute, as formatted by the runtime. */
function shownTimes(zone: string, fromMs: number, toMs: number): [number, number][] {
  const format = new Intl.DateTimeFormat('sv-SE', {
    timeZone: zone,
    dateStyle: 'short',
    timeStyle: 'medium',
  });
  const times: [number, number][] = [];
  for (let atMs = fromMs; atMs <= toMs; atMs += minuteMs)
    times.push([atMs, Date.parse(`${format.format(atMs).replace(' ', 'T')}Z`)]);
  return times;
}

/**
 * Lists a schedule's run times by brute force. A minute is due when the clock first shows a matching time, or has just
 * skipped one.
 */
function everyTime(schedule: Schedule, shown: readonly [number, number][]): number[] {
  const times: number[] = [];
  let latest = shown[0]![1];
  for (const [atMs, localMs] of shown.slice(1)) {
    let isDue = schedule.isEveryHour && isShown(schedule, localMs);
    if (!schedule.isEveryHour)
      for (let one = latest + minuteMs; one <= localMs; one += minuteMs)
        isDue ||= isShown(schedule, one);
    if (isDue) times.push(atMs);
    latest = Math.max(latest, localMs);
  }
  return times;
}

const schedules = [
  '* * * * *',
  '*/7 * * * *',
  '30 * * * *',
  '0 0 * * *',
  '30 2 * * *',
  '15,45 1-3 * * *',
  '*/20 0,2 * * *',
  '0 */2 * * *',
  '59 23 * * sun',
  '0 3 29-31 * mon',
].map((text) => [text, scheduleOf(text)] as const);

test.each([
  ['UTC', '2026-03-29T01:00Z'],
  ['Europe/Berlin', '2026-03-29T01:00Z'],
  ['Europe/Berlin', '2026-10-25T01:00Z'],
  ['America/New_York', '2026-03-08T07:00Z'],
  ['America/New_York', '2026-11-01T06:00Z'],
  ['Australia/Lord_Howe', '2026-04-04T15:00Z'],
  ['Australia/Lord_Howe', '2026-10-03T15:30Z'],
  ['America/Santiago', '2026-04-05T03:00Z'],
  ['America/Santiago', '2026-09-06T04:00Z'],
  ['Africa/Casablanca', '2026-02-15T02:00Z'],
  ['Asia/Kathmandu', '2026-05-01T00:00Z'],
  ['Pacific/Apia', '2011-12-30T10:00Z'],
])('finds the right run times in %s around %s', (zone, change) => {
  const changeMs = Date.parse(change);
  const shown = shownTimes(zone, changeMs - 27 * hourMs, changeMs + 27 * hourMs);
  const endMs = shown.at(-1)![0];
  const offsetAt = (atMs: number): number => zoneOffset(zone, atMs)!;
  for (const [text, schedule] of schedules) {
    const found: number[] = [];
    let atMs: number | null = shown[0]![0];
    while ((atMs = nextTime(schedule, atMs, offsetAt)) !== null && atMs <= endMs) found.push(atMs);
    const isoOf = (ms: number): string => new Date(ms).toISOString();
    expect(found.map(isoOf), text).toEqual(everyTime(schedule, shown).map(isoOf));
  }
});

test('finds the next run for rare dates and for day and weekday combinations', () => {
  const fromMs = Date.parse('2026-12-22T00:00Z');
  const next = (text: string): string =>
    new Date(nextTime(scheduleOf(text), fromMs, () => 0)!).toISOString();
  expect(next('0 0 29 2 *')).toBe('2028-02-29T00:00:00.000Z');
  expect(next('@yearly')).toBe('2027-01-01T00:00:00.000Z');
  expect(next('0 12 13 * fri')).toBe('2026-12-25T12:00:00.000Z');
});

/**
 * Computes the run times of a schedule. All functions in this module are pure.
 *
 * Around daylight saving changes, all skipped times trigger a single run right after the change, and a repeated time
 * triggers only the first time. Schedules that run every hour use elapsed time instead, so a job that runs every ten
 * minutes neither pauses for an hour nor runs six times at once.
 */
import type { Schedule } from '../../../crdt/schedule/schedule.ts';

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;
/**
 * How far ahead to search. February 29 on a given weekday can be 40 years away when a century year such as 1900 skips
 * its leap day.
 */
const daysMax = 366 * 41;

/** Returns the UTC offset of the schedule's time zone at the given time, in milliseconds. */
type Offset = (wallMs: number) => number;

/** Returns the first scheduled time after `afterMs`, or null if there is none within 40 years. */
export function nextTime(schedule: Schedule, afterMs: number, offsetAt: Offset): number | null {
  const today = Math.floor((afterMs + offsetAt(afterMs)) / dayMs);
  // Start from yesterday, because a run whose time was skipped by a daylight saving change is postponed and may fall on
  // today.
  for (let day = today - 1; day <= today + daysMax; day += 1) {
    if (!isDay(schedule, day)) continue;
    const found = firstOf(schedule, day * dayMs, afterMs, offsetAt);
    if (found !== null) return found;
  }
  return null;
}

function isDay(schedule: Schedule, day: number): boolean {
  const { month, dayOfMonth } = dateOf(day);
  if (!schedule.months.has(month)) return false;
  const isOfMonth = schedule.days.has(dayOfMonth);
  const isOfWeek = schedule.weekdays.has(weekdayOf(day));
  return schedule.isEitherDay ? isOfMonth || isOfWeek : isOfMonth && isOfWeek;
}

/** Converts days since 1970 to a month and day. The calculation starts years in March, so that a leap day comes last. */
function dateOf(day: number): { readonly month: number; readonly dayOfMonth: number } {
  const days = day + 719_468;
  const inEra = days - Math.floor(days / 146_097) * 146_097;
  const year = Math.floor(
    (inEra - Math.floor(inEra / 1_460) + Math.floor(inEra / 36_524) - Math.floor(inEra / 146_096)) /
      365,
  );
  const inYear = inEra - (365 * year + Math.floor(year / 4) - Math.floor(year / 100));
  const sinceMarch = Math.floor((5 * inYear + 2) / 153);
  return {
    month: sinceMarch < 10 ? sinceMarch + 3 : sinceMarch - 9,
    dayOfMonth: inYear - Math.floor((153 * sinceMarch + 2) / 5) + 1,
  };
}

/** A change of UTC offset. If there is no change, `before` equals `after`. */
interface ClockChange {
  readonly atMs: number;
  readonly before: number;
  readonly after: number;
}

/**
 * Returns the first scheduled time after `afterMs` on one day. `localMs` is the start of that day in local time,
 * expressed as if it were UTC.
 */
function firstOf(
  schedule: Schedule,
  localMs: number,
  afterMs: number,
  offsetAt: Offset,
): number | null {
  const change = changeIn(localMs - dayMs, localMs + 2 * dayMs, offsetAt);
  const behind = Math.min(change.before, change.after);
  const ahead = Math.max(change.before, change.after);
  let first: number | null = null;
  for (const hour of schedule.hours)
    for (const minute of schedule.minutes) {
      const wantedMs = localMs + (hour * 60 + minute) * minuteMs;
      if (wantedMs - behind <= afterMs) continue;
      if (first !== null && wantedMs - ahead >= first) return first;
      for (const atMs of timestampsOf(wantedMs, change, schedule.isEveryHour))
        if (atMs > afterMs && (first === null || atMs < first)) first = atMs;
    }
  return first;
}

/** Finds the offset change in a time range, assuming that clocks change on whole minutes and at most once in three days. */
function changeIn(fromMs: number, toMs: number, offsetAt: Offset): ClockChange {
  const [before, after] = [offsetAt(fromMs), offsetAt(toMs)];
  let [early, late] = [fromMs, toMs];
  while (before !== after && late - early > minuteMs) {
    const middle = early + Math.floor((late - early) / 2 / minuteMs) * minuteMs;
    if (offsetAt(middle) === before) early = middle;
    else late = middle;
  }
  return { atMs: late, before, after };
}

/** Returns the timestamps at which a job scheduled for the given local time should run. */
function timestampsOf(
  wantedMs: number,
  { atMs, before, after }: ClockChange,
  isEveryHour: boolean,
): readonly number[] {
  if (before === after) return [wantedMs - before];
  const timestamps = [
    ...(wantedMs - before < atMs ? [wantedMs - before] : []),
    ...(wantedMs - after >= atMs ? [wantedMs - after] : []),
  ];
  if (isEveryHour) return timestamps;
  return [timestamps[0] ?? atMs];
}

/**
 * Converts a local time to a timestamp. If the time occurs twice because clocks are set back, the first occurrence is
 * used. If it is skipped because clocks are set forward, the time of the transition is used.
 */
export function timestampOf(localMs: number, offsetAt: Offset): number {
  return timestampsOf(localMs, changeIn(localMs - dayMs, localMs + dayMs, offsetAt), false)[0]!;
}

/** Converts days since January 1, 1970, a Thursday, to a weekday, where 0 is Sunday. */
export function weekdayOf(day: number): number {
  return (((day + 4) % 7) + 7) % 7;
}

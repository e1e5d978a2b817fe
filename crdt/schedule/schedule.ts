/**
 * Parses job schedules in crontab(5) syntax: five fields, or a keyword such as `@daily`. Pasted text is normalized
 * (line endings, quotes, uppercase, a leading seconds field of 0) or rejected with advice on what to write instead.
 */
import { parseDuration } from '../durations.ts';

export interface Schedule {
  readonly minutes: readonly number[];
  readonly hours: readonly number[];
  readonly days: ReadonlySet<number>;
  /** The months, from 1 to 12. */
  readonly months: ReadonlySet<number>;
  /** The days of the week, where 0 is Sunday. */
  readonly weekdays: ReadonlySet<number>;
  /** Whether both day of month and day of week are restricted. As in crontab(5), matching either one is then enough. */
  readonly isEitherDay: boolean;
  /** Whether the job runs every hour. Such a job follows elapsed time instead of local time when the clocks change. */
  readonly isEveryHour: boolean;
}

export type ReadSchedule =
  | { readonly schedule: Schedule; readonly text: string }
  | { readonly fault: string };

interface FieldKind {
  readonly name: string;
  readonly min: number;
  readonly max: number;
  /** Names for the field's values, starting at `min`. */
  readonly names?: readonly string[];
}

const monthNames = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ');
const dayNames = 'sun mon tue wed thu fri sat'.split(' ');
const kinds = [
  { name: 'minute', min: 0, max: 59 },
  { name: 'hour', min: 0, max: 23 },
  { name: 'day of the month', min: 1, max: 31 },
  { name: 'month', min: 1, max: 12, names: monthNames },
  { name: 'day of the week', min: 0, max: 7, names: dayNames },
] as const satisfies readonly FieldKind[];

const keywords: Readonly<Record<string, string>> = {
  '@yearly': '0 0 1 1 *',
  '@annually': '0 0 1 1 *',
  '@monthly': '0 0 1 * *',
  '@weekly': '0 0 * * 0',
  '@daily': '0 0 * * *',
  '@midnight': '0 0 * * *',
  '@hourly': '0 * * * *',
};

/** The maximum length of a schedule, which is enough to list every minute. */
const textCharsMax = 500;
const daysOfMonths = [31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31] as const;

export function readSchedule(given: string): ReadSchedule {
  if (given.length > textCharsMax) return { fault: `is longer than ${textCharsMax} characters` };
  const text = cleaned(given);
  if (text === '') return { fault: 'is empty: write five fields such as `0 3 * * *`, or `once`' };
  if (text.startsWith('@')) return readKeyword(text);
  const zone = /^(?:cron_)?tz=(\S+) /.exec(text);
  if (zone !== null)
    return {
      fault: 'includes a time zone: set it with `timeZone` and keep only the schedule here',
    };
  return readFields(text);
}

/** Splits a schedule such as `CRON_TZ=Asia/Tokyo 0 3 * * *` into its time zone, if any, and the rest. */
export function splitZone(given: string): { readonly run: string; readonly timeZone?: string } {
  const [, timeZone, run] = /^\s*(?:CRON_)?TZ=(\S+)\s+(.*)$/is.exec(given) ?? [];
  return timeZone === undefined || run === undefined ? { run: given } : { run, timeZone };
}

/** Normalizes a schedule to one lowercase line with single spaces and no surrounding quotes. */
function cleaned(given: string): string {
  let text = given.replaceAll(/[\s\u200B\uFEFF]+/g, ' ').trim();
  while (/^(["'`]).*\1$/.test(text) && text.length > 1) text = text.slice(1, -1).trim();
  return text
    .replaceAll(/[\u2010-\u2015]/g, '-')
    .replaceAll(/ ?, ?/g, ',')
    .toLowerCase();
}

function readKeyword(text: string): ReadSchedule {
  const fields = keywords[text];
  if (fields !== undefined) {
    const read = readFields(fields);
    return 'fault' in read ? read : { ...read, text };
  }
  const [word = '', ...rest] = text.split(' ');
  if (Object.hasOwn(keywords, word)) return { fault: commandError(rest) };
  if (text === '@reboot')
    return {
      fault:
        '@reboot is not supported: a service without `run` starts whenever its host boots, and runs once with `restart: never`',
    };
  const every = /^@every (.+)$/.exec(text)?.[1];
  if (every !== undefined) return readEvery(every);
  return { fault: `${text} is not one of ${Object.keys(keywords).join(', ')}` };
}

/**
 * Converts `@every 10m` to a clock-aligned schedule. Other schedulers count from their own start, but all hosts must
 * agree on the times.
 */
function readEvery(every: string): ReadSchedule {
  const minutes = (parseDuration(every) ?? Number.NaN) / 60_000;
  const hours = minutes / 60;
  if (Number.isInteger(minutes) && minutes >= 1 && minutes < 60 && 60 % minutes === 0)
    return readFields(minutes === 1 ? '* * * * *' : `*/${minutes} * * * *`);
  if (Number.isInteger(hours) && hours >= 1 && hours <= 24 && 24 % hours === 0)
    return readFields(
      hours === 24 ? '0 0 * * *' : hours === 1 ? '0 * * * *' : `0 */${hours} * * *`,
    );
  const why = minutes < 1 ? 'is shorter than a minute' : 'does not evenly divide an hour or a day';
  return {
    fault: `@every ${every} ${Number.isNaN(minutes) ? 'is not a duration such as 10m' : why}: write five fields such as \`*/10 * * * *\``,
  };
}

function readFields(text: string): ReadSchedule {
  const given = text.split(' ');
  if (isCrontabLine(given)) return { fault: commandError(given.slice(kinds.length)) };
  const fields = given.length === 6 && /^0+$/.test(given[0]!) ? given.slice(1) : given;
  if (fields.length !== kinds.length) return { fault: fieldCountError(given) };
  const sets: number[][] = [];
  for (const [index, field] of fields.entries()) {
    const read = readField(field, kinds[index]!);
    if (typeof read === 'string') {
      const hasSeconds = given.length === 6;
      return { fault: hasSeconds ? `${read}; ${secondsHint}` : read };
    }
    sets.push(read);
  }
  const [minutes = [], hours = [], days = [], months = [], weekdays = []] = sets;
  const isAnyDay = /^[*?]/.test(fields[2]!);
  const isAnyWeekday = /^[*?]/.test(fields[4]!);
  if (isAnyWeekday && !months.some((month) => days.some((day) => day <= daysOfMonths[month - 1]!)))
    return { fault: `would never run: none of the selected months has a day ${days[0]}` };
  return {
    schedule: {
      minutes,
      hours,
      days: new Set(days),
      months: new Set(months),
      weekdays: new Set(weekdays.map((day) => day % 7)),
      isEitherDay: !isAnyDay && !isAnyWeekday,
      isEveryHour: hours.length === 24,
    },
    text: fields.join(' '),
  };
}

/** Whether the text is a full crontab line: five valid fields, followed by something that cannot be a sixth field. */
function isCrontabLine(given: readonly string[]): boolean {
  const next = given[kinds.length];
  if (next === undefined || /^[\d*?]/.test(next) || unsupportedSyntaxError(next) !== null)
    return false;
  const isGood = (field: string, kind: FieldKind): boolean =>
    typeof readField(field, kind) !== 'string';
  return !isGood(next, kinds[4]) && kinds.every((kind, index) => isGood(given[index]!, kind));
}

function commandError(rest: readonly string[]): string {
  return `includes a command (${rest.join(' ').slice(0, 40)}): move it to \`command\` and keep only the schedule here`;
}

const secondsHint = 'the first of six fields would be seconds: remove it';

function fieldCountError(given: readonly string[]): string {
  const want = 'a schedule has five: minute, hour, day of month, month, day of week';
  const isTimes = given.every((field) => /^[\d*?,a-z#-]+(\/\d+)?$/.test(field));
  if (given.length === 6 && isTimes && !/^[a-z-]{3,}$/.test(given[5]!))
    return `has six fields, the first for seconds (${given[0]}): jobs start on a full minute; remove that field`;
  if (given.length === 7 && isTimes) return `has seven fields, with seconds and a year; ${want}`;
  if (given.length > kinds.length)
    return `has more than five fields (${given.slice(5).join(' ').slice(0, 40)}); ${want}; put the command in \`command\``;
  return `has ${given.length} ${given.length === 1 ? 'field' : 'fields'}; ${want}`;
}

/** Parses one schedule field into sorted values, or returns an error message. */
function readField(field: string, kind: FieldKind): number[] | string {
  const values = new Set<number>();
  for (const part of field.split(',')) {
    const read = readPart(part, kind);
    if (typeof read === 'string') return read;
    for (const value of read) values.add(value);
  }
  return [...values].toSorted((a, b) => a - b);
}

function readPart(part: string, kind: FieldKind): readonly number[] | string {
  const { name, min, max } = kind;
  const wrong = (why: string): string => `has ${JSON.stringify(part)} for the ${name}: ${why}`;
  const [, range = '', step] = /^([^/]*)(?:\/(.*))?$/.exec(part) ?? [];
  const every = step === undefined ? 1 : /^\d{1,3}$/.test(step) ? Number(step) : 0;
  if (every === 0) return wrong('a step must be a number from 1 upward');
  const count = kind.names === dayNames ? dayNames.length : max - min + 1;
  if (every > count)
    return wrong(`a step cannot be more than ${count}, because the field has only ${count} values`);
  if (range === '*' || (range === '?' && step === undefined))
    // Sunday is both 0 and 7, and a step must not count it twice.
    return stepped(min, max === 7 ? 6 : max, every);
  const ends = range.split('-').map((end) => valueOf(end, kind));
  const [from, to = step === undefined ? from : max] = ends;
  const bounds = kind.names === undefined ? '' : `, or ${kind.names[0]} to ${kind.names.at(-1)}`;
  if (ends.length > 2 || from === undefined || to === undefined || ends.includes(undefined))
    return wrong(unsupportedSyntaxError(range) ?? `valid values are ${min} to ${max}${bounds}`);
  // Weekday ranges can wrap around, as in Friday to Monday or Saturday to Sunday.
  if (from > to && kind.names === dayNames)
    return [...stepped(from, to + 7, every)].map((day) => day % 7);
  return from > to
    ? wrong('a range must be ascending; write two ranges separated by a comma')
    : stepped(from, to, every);
}

/** Returns an error for syntax from other cron implementations, or null. */
function unsupportedSyntaxError(range: string): string | null {
  if (range === 'h' || range.startsWith('h(') || range.includes('~'))
    return 'random times are not supported; choose a fixed value';
  if (/^(l|\d+l|l-\d+|lw|\d+w|\d#\d|[a-z]{3}#\d|[a-z]{3}l)$/.test(range))
    return 'L, W and # are not supported; check the date in the job itself';
  return null;
}

function stepped(from: number, to: number, every: number): readonly number[] {
  return Array.from({ length: Math.floor((to - from) / every) + 1 }, (_, i) => from + i * every);
}

function valueOf(text: string, { min, max, names = [] }: FieldKind): number | undefined {
  if (/^\d{1,2}$/.test(text)) {
    const value = Number(text);
    return value >= min && value <= max ? value : undefined;
  }
  // Also accept full names such as `monday` and `january`.
  const index = /^[a-z]{3,9}$/.test(text) ? names.indexOf(text.slice(0, 3)) : -1;
  return index < 0 || !fullNames.some((full) => full.startsWith(text)) ? undefined : min + index;
}

const fullNames = [
  'sunday monday tuesday wednesday thursday friday saturday',
  'january february march april may june july august september october november december',
].flatMap((names) => names.split(' '));

/**
 * Parses and formats maintenance windows such as `Sun 02:00-05:00 Europe/Berlin`, separated by `;`. Days are a list
 * (`Sat,Sun`), a range (`Mon-Fri`), or `daily`, which is the default. A window without a time zone uses the next zone
 * listed, or else the last one, or else UTC. An end time before the start time is on the next day.
 */

export interface WindowSpan {
  /** The sorted days on which the window starts, where 0 is Sunday. */
  readonly days: readonly number[];
  /** The start time, in minutes after midnight. */
  readonly from: number;
  /** The end time, in minutes after midnight of the start day. Values above 1,440 are on the next day. */
  readonly to: number;
  /** The time zone, such as 'Europe/Berlin'. */
  readonly zone: string;
}

export const windowExample = 'Sun 02:00-05:00 Europe/Berlin';
export const windowSpansMax = 16;
const textCharsMax = 1_000;
const dayMinutes = 1_440;
const dayNames = ['Sun', 'Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat'] as const;
const longNames = ['sunday', 'monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday'];
const zonePattern = /^[A-Za-z][A-Za-z0-9_+-]*(\/[A-Za-z0-9_+-]+){0,2}$/;
const utc = 'UTC';

/** The error for an invalid maintenance window, as a phrase such as 'has an invalid time: …'. */
export interface WindowError {
  readonly fault: string;
}

/**
 * Parses maintenance windows. Only the syntax of time zones is checked; callers with a time zone database check that
 * they exist.
 */
export function parseWindows(text: string): readonly WindowSpan[] | WindowError {
  if (text.length > textCharsMax) return { fault: `exceeds ${textCharsMax} characters` };
  const parts = text.split(';').filter((part) => part.trim() !== '');
  if (parts.length === 0) return { fault: `must be a time range such as '${windowExample}'` };
  if (parts.length > windowSpansMax)
    return { fault: `has more than ${windowSpansMax} time ranges` };
  const spans: WrittenSpan[] = [];
  for (const part of parts) {
    const span = parseSpan(part.trim());
    if ('fault' in span) return span;
    spans.push(span);
  }
  const last = spans.findLast(hasZone)?.zone ?? utc;
  return spans.map((span, index) => ({
    ...span,
    zone: spans.slice(index).find(hasZone)?.zone ?? last,
  }));
}

type WrittenSpan = Omit<WindowSpan, 'zone'> & { readonly zone: string | undefined };

function hasZone({ zone }: WrittenSpan): boolean {
  return zone !== undefined;
}

export function isWindowText(value: unknown): value is string {
  return typeof value === 'string' && !('fault' in parseWindows(value));
}

/** Formats windows canonically, so that equal windows give equal strings. */
export function formatWindows(spans: readonly WindowSpan[]): string {
  // If any window is not in UTC, write the zone of every window. A window without a zone would be parsed as having that
  // of another window.
  const isZoned = spans.some(({ zone }) => zone !== utc);
  return spans.map((span) => formatSpan(span, isZoned)).join('; ');
}

/** Returns the time zones of a window string, or an empty list if it is invalid. */
export function zonesOf(text: string): readonly string[] {
  const spans = parseWindows(text);
  return 'fault' in spans ? [] : spans.map(({ zone }) => zone);
}

/** Whether a zone is an abbreviation such as BST, CEST or EST. UTC and GMT do not count. */
export function isZoneAbbreviation(zone: string): boolean {
  return /^(?!utc$|gmt$)[a-z]{3}t?$/i.test(zone);
}

export function unknownZoneMessage(zone: string): string {
  if (isZoneAbbreviation(zone))
    return `the time zone abbreviation ${zone} is ambiguous; use a name such as Europe/London or America/New_York (see \`timedatectl list-timezones\`), or omit it for UTC`;
  return `unknown time zone ${zone}; use a name such as Europe/Berlin, or omit it for UTC`;
}

/** Formats a day and time, such as `Sun 02:00`. */
export function formatDayTime(day: number, minutes: number): string {
  return `${dayNames[day]} ${formatTime(minutes)}`;
}

function parseSpan(text: string): WrittenSpan | WindowError {
  const words = text.replaceAll(/\s*([,-])\s*/g, '$1').split(/\s+/);
  const at = words.findIndex((word) => /^\d/.test(word));
  const [time = '', zone, ...more] = at < 0 ? [] : words.slice(at);
  const found = /^(\d{1,2}):(\d{2})-(\d{1,2}):(\d{2})$/.exec(time);
  if (found === null || at > 1 || more.length > 0)
    return { fault: `must be a time range such as '${windowExample}', not '${text}'` };
  const from = minutesOf(found[1], found[2]);
  const to = minutesOf(found[3], found[4]);
  if (from === null || to === null || from === dayMinutes)
    return { fault: `has an invalid time: '${time}'` };
  if (from === to)
    return { fault: `starts and ends at ${formatTime(from)}; use '00:00-24:00' for the whole day` };
  const isDaily = at === 0 || words[0]?.toLowerCase() === 'daily';
  const days = isDaily ? dayNames.map((_, day) => day) : daysOf(words[0] ?? '');
  if (days === null) return { fault: `has invalid days: '${words[0]}'` };
  if (zone !== undefined && !zonePattern.test(zone))
    return { fault: `has an invalid time zone: '${zone}'` };
  return { days, from, to: to > from ? to : to + dayMinutes, zone };
}

function minutesOf(hours = '', minutes = ''): number | null {
  const total = Number(hours) * 60 + Number(minutes);
  return Number(minutes) < 60 && total <= dayMinutes ? total : null;
}

/** Parses days such as 'Mon-Fri,Sun', ignoring case. Returns null if they are invalid. */
function daysOf(text: string): readonly number[] | null {
  const days = new Set<number>();
  for (const part of text.split(',')) {
    const [first, last = first, ...more] = part.split('-').map(dayOf);
    if (first === undefined || last === undefined || more.length > 0) return null;
    if (first < 0 || last < 0) return null;
    for (let day = first; ; day = (day + 1) % 7) {
      days.add(day);
      if (day === last) break;
    }
  }
  return [...days].toSorted((a, b) => a - b);
}

/** Returns a weekday's index, or -1 if the name is unknown. */
function dayOf(word: string): number {
  const lower = word.toLowerCase();
  return longNames.findIndex((name) => name === lower || name.slice(0, 3) === lower);
}

function formatSpan({ days, from, to, zone }: WindowSpan, isZoned: boolean): string {
  const isDaily = days.length === dayNames.length;
  const words = isDaily ? [] : [days.map((day) => dayNames[day]).join(',')];
  const end = to > dayMinutes ? to - dayMinutes : to;
  return [...words, `${formatTime(from)}-${formatTime(end)}`, ...(isZoned ? [zone] : [])].join(' ');
}

function formatTime(minutes: number): string {
  const two = (value: number): string => String(value).padStart(2, '0');
  return `${two(Math.floor(minutes / 60))}:${two(minutes % 60)}`;
}

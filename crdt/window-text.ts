/**
 * Maintenance windows as people write them: `Sun 02:00-05:00 Europe/Berlin`, several of them with `;` between. Days are a list
 * (`Sat,Sun`), a range (`Mon-Fri`), or `daily`, or left out for every day. A part without a zone has the next one that is named, or
 * else the last; without any the times are UTC. An end that is not after the beginning is on the next day.
 */

export interface WindowSpan {
  /** Days on which it begins, sorted; 0 is Sunday. */
  readonly days: readonly number[];
  /** Minutes since midnight. */
  readonly from: number;
  /** Minutes since the midnight before it begins: over 1,440 on the next day. */
  readonly to: number;
  /** As in 'Europe/Berlin'. */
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

/** The fault of a text, as the end of 'window …'. */
export interface WindowFault {
  readonly fault: string;
}

/** Whether a zone exists is not judged here: that is known where the zones are. */
export function parseWindows(text: string): readonly WindowSpan[] | WindowFault {
  if (text.length > textCharsMax) return { fault: `is over ${textCharsMax} characters` };
  const parts = text.split(';').filter((part) => part.trim() !== '');
  if (parts.length === 0) return { fault: `must be a time such as '${windowExample}'` };
  if (parts.length > windowSpansMax) return { fault: `has more than ${windowSpansMax} parts` };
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

/** The one way to write it, so that equal windows are equal texts. */
export function formatWindows(spans: readonly WindowSpan[]): string {
  // Beside another zone UTC has to be named, or that zone would count for it.
  const isZoned = spans.some(({ zone }) => zone !== utc);
  return spans.map((span) => formatSpan(span, isZoned)).join('; ');
}

/** Zones of a text that is a window; none of any other. */
export function zonesOf(text: string): readonly string[] {
  const spans = parseWindows(text);
  return 'fault' in spans ? [] : spans.map(({ zone }) => zone);
}

/** BST, CEST, EST and the like, but not UTC and GMT. */
export function isZoneAbbreviation(zone: string): boolean {
  return /^(?!utc$|gmt$)[a-z]{3}t?$/i.test(zone);
}

export function noZoneWords(zone: string): string {
  if (isZoneAbbreviation(zone))
    return `the time zone abbreviation ${zone} is ambiguous; use a name such as Europe/London or America/New_York (\`timedatectl list-timezones\` lists them), or leave it out for UTC`;
  return `there is no time zone ${zone}; name one such as Europe/Berlin, or leave it out for UTC`;
}

/** `Sun 02:00`, as people are told when it begins. */
export function formatDayTime(day: number, minutes: number): string {
  return `${dayNames[day]} ${formatTime(minutes)}`;
}

function parseSpan(text: string): WrittenSpan | WindowFault {
  const words = text.replaceAll(/\s*([,-])\s*/g, '$1').split(/\s+/);
  const at = words.findIndex((word) => /^\d/.test(word));
  const [time = '', zone, ...more] = at < 0 ? [] : words.slice(at);
  const found = /^(\d{1,2}):(\d{2})-(\d{1,2}):(\d{2})$/.exec(time);
  if (found === null || at > 1 || more.length > 0)
    return { fault: `must be a time such as '${windowExample}', not '${text}'` };
  const from = minutesOf(found[1], found[2]);
  const to = minutesOf(found[3], found[4]);
  if (from === null || to === null || from === dayMinutes)
    return { fault: `has a time that no day has: '${time}'` };
  if (from === to)
    return { fault: `begins and ends at ${formatTime(from)}; all day is '00:00-24:00'` };
  const isDaily = at === 0 || words[0]?.toLowerCase() === 'daily';
  const days = isDaily ? dayNames.map((_, day) => day) : daysOf(words[0] ?? '');
  if (days === null) return { fault: `has days that no week has: '${words[0]}'` };
  if (zone !== undefined && !zonePattern.test(zone))
    return { fault: `has a zone that is none: '${zone}'` };
  return { days, from, to: to > from ? to : to + dayMinutes, zone };
}

function minutesOf(hours = '', minutes = ''): number | null {
  const total = Number(hours) * 60 + Number(minutes);
  return Number(minutes) < 60 && total <= dayMinutes ? total : null;
}

/** 'Mon-Fri,Sun', in any case. Null: no such days. */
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

/** -1: none. */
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

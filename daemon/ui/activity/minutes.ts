/**
 * Groups activity by minute, newest first. An event that several hosts report is listed once, and routine events are
 * kept separate.
 */
import { formatChanges } from '../parts/format-changes.ts';
import { matches } from '../parts/matches.ts';
import type { ActivityEntry } from './entry.ts';

export interface MergedEntry {
  readonly row: ActivityEntry;
  /** The hosts that reported this event during the same minute. */
  readonly hosts: readonly string[];
  /** Set if the event occurred repeatedly. Only its first and most recent occurrences are listed. */
  readonly again: { readonly count: number; readonly since: string } | null;
}

export interface Minute {
  /** The start of the minute (ISO 8601). */
  readonly at: string;
  readonly told: readonly MergedEntry[];
  /** Routine actions that Trellis took to reach the desired state. */
  readonly routine: readonly MergedEntry[];
}

/** An event that occurs more often than this is collapsed into its first and last occurrence. */
const repeatsMax = 3;

/** Groups entries by minute. Both the input and the result are sorted newest first. */
export function groupByMinute(all: readonly ActivityEntry[]): readonly Minute[] {
  const repeats = repeatsIn(all);
  const rows = all.filter((row) => !isBetween(row, repeats));
  const minutes = new Map<string, Map<string, { row: ActivityEntry; hosts: string[] }>>();
  for (const row of rows) {
    const at = `${row.at.slice(0, 16)}:00Z`;
    const minute = minutes.get(at) ?? new Map<string, { row: ActivityEntry; hosts: string[] }>();
    minutes.set(at, minute);
    const key = row.hash ?? `${row.what} ${row.text}`;
    const known = minute.get(key);
    const host = row.host === null ? [] : [row.host];
    if (known === undefined) minute.set(key, { row, hosts: host });
    else if (host.length > 0 && !known.hosts.includes(host[0] ?? '')) known.hosts.push(...host);
  }
  return [...minutes].map(([at, minute]) => {
    const told = [...minute.values()].map((one) => ({
      ...one,
      again: repeatSummary(one.row, repeats),
    }));
    return {
      at,
      told: told.filter(({ row }) => !isRoutine(row)),
      routine: told.filter(({ row }) => isRoutine(row)),
    };
  });
}

type Repeats = ReadonlyMap<string, readonly ActivityEntry[]>;

/** Finds repeated events. Without collapsing them, a process that fails every minute would crowd out all other activity. */
function repeatsIn(rows: readonly ActivityEntry[]): Repeats {
  const groups = Map.groupBy(
    rows.filter(({ what }) => what !== 'edit'),
    repeatKey,
  );
  return new Map([...groups].filter(([, group]) => group.length > repeatsMax));
}

function repeatKey({ what, host, text }: ActivityEntry): string {
  return `${what} ${host} ${text}`;
}

function isBetween(row: ActivityEntry, repeats: Repeats): boolean {
  const group = row.what === 'edit' ? undefined : repeats.get(repeatKey(row));
  return group !== undefined && row !== group[0] && row !== group.at(-1);
}

function repeatSummary(row: ActivityEntry, repeats: Repeats): MergedEntry['again'] {
  const group = repeats.get(repeatKey(row));
  if (group === undefined || row !== group[0]) return null;
  return { count: group.length, since: group.at(-1)?.at ?? row.at };
}

function isRoutine({ what, severity, kind = '' }: ActivityEntry): boolean {
  return what === 'event' && severity === 'info' && kind.endsWith('.changed');
}

export interface ActivityFilter {
  readonly words: string;
  /** The host to filter by, or '' for all hosts. */
  readonly host: string;
  readonly service: string;
  /** Whether to show only configuration changes made by operators. */
  readonly isPeople: boolean;
}

export function matchesFilter(
  row: ActivityEntry,
  { words, host, service, isPeople }: ActivityFilter,
): boolean {
  if (isPeople && row.what !== 'edit') return false;
  if (host !== '' && row.host !== host && !isNamed(row, host)) return false;
  if (service !== '' && !isAbout(row, service)) return false;
  return words === '' || matches(words, searchTerms(row));
}

function searchTerms(row: ActivityEntry): readonly string[] {
  const changes = row.edit?.changes ?? [];
  return [
    row.text,
    row.host ?? '',
    row.operator ?? '',
    ...changes.map(({ object, field }) => `${object} ${field}`),
    ...formatChanges(changes),
  ];
}

function isNamed(row: ActivityEntry, name: string): boolean {
  return searchTerms(row).some((text) => text.split(/[^\w.-]+/).includes(name));
}

/** Whether an activity entry mentions the service, one of its instances or one of its containers. */
function isAbout(row: ActivityEntry, service: string): boolean {
  if (row.edit?.changes?.some(({ object }) => object === `service ${service}`) === true)
    return true;
  return row.text
    .split(/[^\w-]+/)
    .map((word) => word.replace(/^trellis-[\da-f]+-/, ''))
    .some((word) => {
      const rest = word.startsWith(service) ? word.slice(service.length) : null;
      return rest !== null && /^(?:(?:-[\da-f]{6})?-\d+)?$/.test(rest);
    });
}

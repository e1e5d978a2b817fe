/**
 * Groups activity by minute, newest first. An event that several hosts report is listed once, and routine events are
 * kept separate.
 */
import { formatChanges } from '../parts/format-changes.ts';
import { matches } from '../parts/matches.ts';
import type { ActivityEntry } from './entry.ts';
import type { EventRow } from '../../answers/overview.ts';
import type { HistoryRow } from '../../answers/history.ts';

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
  const { hidden, summaries } = collapseRepeats(all);
  const rows = all.filter((row) => !hidden.has(row));
  const minutes = Map.groupBy(rows, ({ at }) => `${at.slice(0, 16)}:00Z`);
  return [...minutes].map(([at, minute]) => {
    const reports = Map.groupBy(minute, ({ hash, what, text }) => hash ?? `${what} ${text}`);
    const told = [...reports.values()].map((same): MergedEntry => {
      const row = same[0] as ActivityEntry;
      const hosts = [...new Set(same.flatMap(({ host }) => host ?? []))];
      return { row, hosts, again: summaries.get(row) ?? null };
    });
    return {
      at,
      told: told.filter(({ row }) => !isRoutine(row)),
      routine: told.filter(({ row }) => isRoutine(row)),
    };
  });
}

/** Finds repeated events. Without collapsing them, a process that fails every minute would crowd out all other activity. */
function collapseRepeats(rows: readonly ActivityEntry[]) {
  const hidden = new Set<ActivityEntry>();
  const summaries = new Map<ActivityEntry, MergedEntry['again']>();
  const events = rows.filter(({ what }) => what !== 'edit');
  const groups = Map.groupBy(events, ({ what, host, text }) => `${what} ${host} ${text}`);
  for (const group of groups.values()) {
    const [newest, oldest] = [group[0], group.at(-1)];
    if (group.length <= repeatsMax || newest === undefined || oldest === undefined) continue;
    summaries.set(newest, { count: group.length, since: oldest.at });
    for (const row of group.slice(1, -1)) hidden.add(row);
  }
  return { hidden, summaries };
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

/** These repeat the outcome that the edit of a deployment has, or that of an earlier one. */
const deploymentEvents = new Set(['git.deployed', 'alert.deployment-held']);

/**
 * Merges recent events and configuration changes into one list, newest first. Duplicates and routine events are left
 * out.
 */
export function recentActivity(
  events: readonly EventRow[],
  edits: readonly HistoryRow[],
  max: number,
): readonly MergedEntry[] {
  const rows: readonly ActivityEntry[] = [
    ...events.flatMap((event) =>
      deploymentEvents.has(event.kind) ? [] : { ...event, what: 'event' as const, edit: null },
    ),
    ...edits.map((edit) => ({
      at: edit.at,
      what: 'edit' as const,
      host: null,
      severity: 'info' as const,
      text: edit.message,
      hash: edit.hash,
      operator: edit.operator,
      edit,
    })),
  ];
  const newest = rows.toSorted((a, b) => Date.parse(b.at) - Date.parse(a.at));
  return groupByMinute(newest)
    .flatMap(({ told }) => told)
    .slice(0, max);
}

/**
 * Helpers for log rows, which are either output lines or container exit markers. Each row has an exact timestamp that
 * sorts correctly as a string.
 */
import type { OutputEnd, OutputText } from '../../answers/wire.ts';

export type LogRow = OutputText | OutputEnd;

export function isEnd(row: LogRow): row is OutputEnd {
  return 'ended' in row;
}

/** Returns the 'host/instance' key of a row, in the format that the API uses. An instance may have run on several hosts. */
export function sourceKey({ host, instance }: Pick<LogRow, 'host' | 'instance'>): string {
  return `${host}/${instance}`;
}

export function byTime(a: LogRow, b: LogRow): number {
  return a.at < b.at ? -1 : a.at > b.at ? 1 : 0;
}

function areSame(a: LogRow, b: LogRow): boolean {
  if (a === b) return true;
  if (a.at !== b.at || a.instance !== b.instance || a.host !== b.host) return false;
  if (isEnd(a) || isEnd(b)) return isEnd(a) && isEnd(b);
  return a.text === b.text && a.stream === b.stream;
}

export function inOrder(rows: readonly LogRow[]): readonly LogRow[] {
  const sorted = rows.toSorted(byTime);
  const kept: LogRow[] = [];
  for (const row of sorted) {
    let isKnown = false;
    for (let i = kept.length - 1; i >= 0 && kept[i]?.at === row.at && !isKnown; i--)
      isKnown = areSame(kept[i] as LogRow, row);
    if (!isKnown) kept.push(row);
  }
  return kept;
}

export interface Page {
  /** The rows, oldest first. */
  readonly rows: readonly LogRow[];
  /** Whether the page was truncated, so that the requested span may contain older rows. */
  readonly isCut: boolean;
  /** The timestamp of the newest row from each instance and host, including rows that were dropped from `rows`. */
  readonly newest: ReadonlyMap<string, string>;
}

/**
 * Merges the logs of several instances, up to `tail` lines each, into one page without gaps. The same number of lines
 * may cover a minute for one instance and a day for another, so the page includes only the period for which no
 * instance's lines were cut off.
 */
export function pageOf(given: readonly LogRow[], tail: number): Page {
  const newest = new Map<string, string>();
  let begin = '';
  for (const [place, own] of Map.groupBy(given, sourceKey)) {
    const rows = own.toSorted(byTime);
    newest.set(place, rows.at(-1)?.at ?? '');
    const lines = rows.filter((row) => !isEnd(row));
    const oldest = lines[0]?.at ?? '';
    if (lines.length >= tail && oldest > begin) begin = oldest;
  }
  return { rows: inOrder(given.filter(({ at }) => at >= begin)), isCut: begin !== '', newest };
}

const exactPattern = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)\.(\d{9})Z$/;
const nanosecondsMax = 999_999_999;

/** Returns the timestamp immediately after `at`, so that an exclusive upper bound includes `at`. */
export function nextTimestamp(at: string): string {
  const [, second = '', fraction = ''] = exactPattern.exec(at) ?? [];
  if (second === '' || Number(fraction) === nanosecondsMax)
    return new Date(msOf(at) + 1).toISOString();
  return `${second}.${String(Number(fraction) + 1).padStart(9, '0')}Z`;
}

/** Parses a timestamp after truncating it to milliseconds, because some browsers reject more digits. */
export function msOf(at: string): number {
  return Date.parse(at.replace(/(\.\d{3})\d+/, '$1'));
}

/** Describes how a container ended, such as 'exited with code 1'. */
export function formatExit({ isOwn, exitCode, ended }: OutputEnd): string {
  return isOwn === true || exitCode === null ? ended : `exited with code ${exitCode}`;
}

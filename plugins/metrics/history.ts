/** Reads the usage and availability of one host or service from the records in the log. */
import type { HostId } from '../../crdt/ids.ts';
import { refuse } from '../../daemon/base/errors.ts';
import type { FoundLine, Logs } from '../logs/service.ts';
import { observer, resolutions, sourceOf, type HistoryRecord, type Resolution } from './records.ts';
import { jsonOrNull } from '../../crdt/json.ts';
import { sum, usageNames } from '../../daemon/answers/usage.ts';
import { isoTime } from '../../daemon/base/format-time.ts';
import type { UsageHistory, UsageName } from '../../daemon/answers/load.ts';

/** Longer periods are read from the hourly records. */
const fineMsMax = 48 * resolutions['1h'];
const recordsMax = 100_000;

type Found = HistoryRecord & { readonly host: HostId };

export interface HistoryQuery {
  readonly object: string;
  /** The hosts whose logs are read. Defaults to all. */
  readonly hosts?: readonly HostId[];
  readonly periodMs: number;
  readonly nowMs: number;
}

export async function readHistory(
  logs: Pick<Logs, 'search'>,
  { object, hosts, periodMs, nowMs }: HistoryQuery,
): Promise<UsageHistory> {
  const stepMs = resolutions[periodMs > fineMsMax ? '1h' : '5m'];
  const length = Math.ceil(periodMs / stepMs);
  const endMs = (Math.floor(nowMs / stepMs) + 1) * stepMs;
  const startMs = endMs - length * stepMs;
  // The latest hours have no hourly records yet.
  const fineFromMs = periodMs > fineMsMax ? endMs - 2 * stepMs : startMs;
  const steps = Array.from({ length }, () => ({ records: [] as Found[], upMs: 0, downMs: 0 }));
  const unread = new Set<string>();
  const query = { series: 'records', limit: recordsMax, ...(hosts && { hosts }) } as const;
  const search = (sources: readonly string[], sinceMs: number) =>
    logs.search({ ...query, sources, sinceMs });
  const read = async (resolution: Resolution, sinceMs: number, untilMs: number): Promise<void> => {
    const sources = [object, observer].map((one) => sourceOf(resolution, one));
    const found = await search(sources, sinceMs);
    if (found.isTruncated)
      refuse(`that period has more than ${recordsMax} records`, 'choose a shorter one');
    for (const name of found.unread) unread.add(name);
    const records = found.lines
      .flatMap(parseRecord)
      .filter(({ from }) => from >= sinceMs && from < untilMs);
    const groups = Map.groupBy(records, ({ from }) => from - (from % resolutions[resolution]));
    for (const [from, group] of groups) {
      const step = steps[Math.floor((from - startMs) / stepMs)]!;
      const { upMs, downMs } = availabilityOf(group);
      step.records.push(...group);
      step.upMs += upMs;
      step.downMs += downMs;
    }
  };
  if (fineFromMs > startMs) await read('1h', startMs, fineFromMs);
  const [{ lines }] = await Promise.all([
    search([sourceOf('failover', object)], nowMs - periodMs),
    read('5m', fineFromMs, endMs),
  ]);
  const usage = usageNames.flatMap((name) => {
    const values = steps.map(({ records }) => usageOf(records, name));
    if (values.every((one) => one === null)) return [];
    return {
      name,
      mean: values.map((one) => one?.mean ?? null),
      peak: values.map((one) => one?.peak ?? null),
    };
  });
  return {
    start: isoTime(startMs),
    stepMs,
    usage,
    upMs: steps.map(({ upMs }) => upMs),
    downMs: steps.map(({ downMs }) => downMs),
    // A warning is a gap in the log.
    failovers: lines
      .filter(({ level }) => level !== 'warn')
      .map(({ atMs, text, host }) => ({ at: isoTime(atMs), service: text, host })),
    unread: [...unread],
  };
}

function parseRecord({ text, hostId }: FoundLine): readonly Found[] {
  // The log reports a gap as a line of text. The time in it stays unknown.
  const record = jsonOrNull(text) as HistoryRecord | null;
  return record === null ? [] : [{ ...record, host: hostId }];
}

/** The observer that saw most of the cluster counts, so that a host that was cut off does not report the rest as down. */
function availabilityOf(step: readonly Found[]): {
  readonly upMs: number;
  readonly downMs: number;
} {
  const seen = (records: readonly Found[]): number => sum(records.map(({ seenMs = 0 }) => seenMs));
  const [best = []] = [...Map.groupBy(step, ({ host }) => host).values()].toSorted(
    (a, b) => seen(b) - seen(a),
  );
  const outages = best.filter(({ upMs }) => upMs !== undefined);
  // Observers write nothing about an object that was up, so only its usage shows that it existed.
  const exists = outages.length > 0 || step.some(({ usage }) => usage !== undefined);
  const observedMs = exists
    ? sum(best.map(({ seenMs, ms }) => (seenMs === undefined ? 0 : ms)))
    : 0;
  return {
    upMs: Math.max(0, observedMs - sum(outages.map(({ ms, upMs = 0 }) => ms - upMs))),
    downMs: sum(outages.map(({ downMs = 0 }) => downMs)),
  };
}

/** Adds up the hosts. A service that moved within the step counts once in the mean, but on both hosts in the peak. */
function usageOf(
  step: readonly Found[],
  name: UsageName,
): { readonly mean: number; readonly peak: number } | null {
  const records = step.filter(({ usage }) => usage?.[name] !== undefined);
  if (records.length === 0) return null;
  if (records.length === 1) {
    const [mean, peak] = records[0]!.usage![name]!;
    return { mean, peak };
  }
  const spanMs =
    Math.max(...records.map(({ from, ms }) => from + ms)) -
    Math.min(...records.map(({ from }) => from));
  const coveredMs = Math.min(spanMs, sum(records.map(({ ms }) => ms)));
  const mean = sum(records.map(({ usage, ms }) => usage![name]![0] * ms)) / coveredMs;
  const byHost = [...Map.groupBy(records, ({ host }) => host).values()];
  const peak = sum(byHost.map((own) => Math.max(...own.map(({ usage }) => usage![name]![1]))));
  return { mean: Number(mean.toPrecision(3)), peak: Number(peak.toPrecision(3)) };
}

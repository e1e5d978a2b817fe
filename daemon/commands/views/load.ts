/** Formats resource usage as sparklines. */
import type {
  HostLoadAnswer,
  LoadSeries,
  ServiceLoadAnswer,
  UsageHistory,
} from '../../answers/load.ts';
import { size, formatTable } from '../layout.ts';
import { availabilityPeriods, availabilityText, usageRows, lastOf } from '../../answers/usage.ts';
import type { Style, ViewContext } from '../terminal.ts';

const levels = '▁▂▃▄▅▆▇█';
/** Shown in place of a bar for a period that has no samples. */
const gap = '·';
const barsMax = 60;

export function hostLoad(data: HostLoadAnswer, { style }: ViewContext): string {
  if (data.history !== undefined) return historyText(data.host, data.history, style);
  const { total, stepMs } = data;
  const row = (name: string, series: LoadSeries, all: number, format: (n: number) => string) => [
    name,
    bars(series, stepMs, all),
    `${percent(lastOf(series), all)} of ${format(all)}`,
    `peak ${percent(peakOf(series), all)}`,
  ];
  return formatTable(
    [data.host, 'LAST HOUR', 'NOW', ''],
    [
      row('cpu', data.cores, total.cores, String),
      row('memory', data.memoryBytes, total.memoryBytes, size),
      row('disk', data.diskBytes, total.diskBytes, size),
    ],
    style,
  );
}

export function serviceLoad(
  { service, instances, unheard, history }: ServiceLoadAnswer,
  { style }: ViewContext,
): string {
  if (history !== undefined) return historyText(service, history, style);
  const rows = instances.flatMap(({ instance, host, cores, memoryBytes, stepMs }) => [
    [
      instance,
      host,
      'cpu',
      bars(cores, stepMs),
      formatCurrentAndPeak(cores, (value) => value.toFixed(2)),
    ],
    ['', '', 'memory', bars(memoryBytes, stepMs), formatCurrentAndPeak(memoryBytes, size)],
  ]);
  const head = ['INSTANCE', 'HOST', '', 'LAST HOUR', 'NOW, PEAK'];
  const text = formatTable(head, rows, style) || `no usage data for ${service} yet\n`;
  return text + unheard.map(({ host, reason }) => `${style.warn(`${host} ${reason}`)}\n`).join('');
}

function historyText(name: string, history: UsageHistory, style: Style): string {
  const marks = { up: '█', down: style.bad('x'), unknown: gap };
  const uptime = availabilityPeriods(history, barsMax)
    .map(({ state }) => marks[state])
    .join('');
  const rows = usageRows(history, size).map(({ label, peak, average, highest, format }) => [
    label.toLowerCase(),
    bars(peak, history.stepMs),
    format(average),
    format(highest),
  ]);
  const head = [name, `SINCE ${history.start.slice(0, 16).replace('T', ' ')} UTC`, 'MEAN', 'PEAK'];
  return [
    formatTable(head, [...rows, ['up', uptime, '', '']], style),
    `availability: ${availabilityText(history)}`,
    ...(rows.length === 0
      ? ['no usage is recorded for this period; hosts write a record every five minutes']
      : []),
    ...history.unread.map((host) => style.warn(`the records of ${host} could not be read`)),
  ].join('\n');
}

/** Draws a series as a sparkline. `all` is the value of a full bar and defaults to the highest value in the series. */
function bars(series: LoadSeries, stepMs: number, all = peakOf(series) ?? 0): string {
  const perBar = Math.max(Math.ceil(series.length / barsMax), Math.round(60_000 / stepMs), 1);
  const out: string[] = [];
  for (let at = 0; at < series.length; at += perBar) {
    const most = peakOf(series.slice(at, at + perBar));
    const level = Math.min(
      levels.length - 1,
      Math.floor(((most ?? 0) / (all || 1)) * levels.length),
    );
    out.push(most === null ? gap : (levels[level] ?? gap));
  }
  return out.join('');
}

function peakOf(series: LoadSeries): number | null {
  const known = series.filter((value) => value !== null);
  return known.length === 0 ? null : Math.max(...known);
}

function percent(value: number | null, all: number): string {
  return value === null || all === 0 ? 'unknown' : `${Math.round((value / all) * 100)} %`;
}

function formatCurrentAndPeak(series: LoadSeries, format: (value: number) => string): string {
  return [lastOf(series), peakOf(series)]
    .map((value) => (value === null ? 'unknown' : format(value)))
    .join(', ');
}

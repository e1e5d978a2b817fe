/** Shows resource usage over the last hour as sparklines, each with its current value. */
import type {
  HostLoadAnswer,
  LoadSeries,
  ServiceLoadAnswer,
} from '../../operations/hosts/load-answers.ts';
import { size } from './format.ts';
import { lazy } from './lazy.tsx';
import { usePolled } from '../data/requests.ts';

const refreshMs = 30_000;
const [width, height] = [120, 24];

interface LoadLine {
  /** The name of the resource, such as 'CPU'. */
  readonly word: string;
  /** The formatted current value, such as '91%'. */
  readonly now: string;
  /** The samples as fractions of the maximum, oldest first. Null means that no sample was taken. */
  readonly shares: readonly (number | null)[];
}

type LoadProps = { readonly host: string } | { readonly service: string };

export const UsageGraphs = lazy(() => import('./usage-graphs.tsx'));

export function Load(subject: LoadProps) {
  // API errors are not shown. The view works without usage data, and older hosts do not provide it.
  const { data } = usePolled('host' in subject ? 'host/load' : 'service/load', subject, refreshMs);
  if (data === null) return null;
  const lines = 'total' in data ? hostLines(data) : serviceLines(data);
  if (lines.length === 0) return null;
  return (
    <dl class="load">
      {lines.map((line) => (
        <div key={line.word}>
          <dt>{line.word}</dt>
          <dd>
            <Sparkline shares={line.shares} /> {line.now}
          </dd>
        </div>
      ))}
    </dl>
  );
}

function Sparkline({ shares }: Pick<LoadLine, 'shares'>) {
  const step = width / Math.max(1, shares.length - 1);
  const point = (share: number, i: number): string =>
    `${(i * step).toFixed(1)} ${(height - 1 - Math.min(1, share) * (height - 2)).toFixed(1)}`;
  const path = shares
    .map((share, i) => {
      if (share === null) return '';
      return `${i === 0 || shares[i - 1] === null ? 'M' : 'L'}${point(share, i)}`;
    })
    .join('');
  return (
    <svg viewBox={`0 0 ${width} ${height}`} width={width} height={height} aria-hidden="true">
      <path d={`M0 ${height - 0.5}H${width}`} />
      <path d={path} class="value" />
    </svg>
  );
}

function hostLines({ cores, memoryBytes, diskBytes, total }: HostLoadAnswer): readonly LoadLine[] {
  return [
    shareLine('CPU', cores, total.cores),
    shareLine('Memory', memoryBytes, total.memoryBytes),
    shareLine('Disk', diskBytes, total.diskBytes),
  ];
}

/** Returns the combined usage of all instances of a service. Each sparkline is scaled to its peak in the last hour. */
function serviceLines({ instances }: ServiceLoadAnswer): readonly LoadLine[] {
  const cores = sumOf(instances.map((one) => one.cores));
  const memory = sumOf(instances.map((one) => one.memoryBytes));
  if (lastOf(memory) === null) return [];
  const formatCores = (value: number): string => `${value.toFixed(value < 0.095 ? 2 : 1)} cores`;
  return [peakLine('CPU', cores, formatCores), peakLine('Memory', memory, size)];
}

function shareLine(word: string, values: LoadSeries, total: number): LoadLine {
  const shares = values.map((value) => (value === null || total === 0 ? null : value / total));
  const now = lastOf(shares);
  return { word, shares, now: now === null ? 'No data yet' : `${Math.round(100 * now)}%` };
}

function peakLine(word: string, values: LoadSeries, format: (value: number) => string): LoadLine {
  const peak = Math.max(...values.map((value) => value ?? 0));
  const now = lastOf(values);
  return {
    word,
    shares: values.map((value) => (value === null || peak === 0 ? null : value / peak)),
    now: now === null ? 'No data yet' : format(now),
  };
}

/**
 * Adds up usage samples from different hosts. The series end at nearly the same time, so they are aligned at their last
 * sample.
 */
function sumOf(series: readonly LoadSeries[]): LoadSeries {
  const length = Math.max(0, ...series.map((one) => one.length));
  return Array.from({ length }, (_, i) => {
    const values = series.flatMap((one) => one[one.length - length + i] ?? []);
    return values.length === 0 ? null : values.reduce((sum, value) => sum + value, 0);
  });
}

/** Returns the most recent sample of a series, or null if it has none. */
export function lastOf(values: LoadSeries): number | null {
  return values.findLast((value) => value !== null) ?? null;
}

/** Converts resource usage responses into sparkline data for `Load`. */
import type {
  HostLoadAnswer,
  LoadSeries,
  ServiceLoadAnswer,
} from '../../operations/hosts/load-answers.ts';
import { size } from '../data/size.ts';
import type { LoadLine } from './load.tsx';

export function hostLines(answer: unknown): readonly LoadLine[] {
  const { cores, memoryBytes, diskBytes, total } = answer as HostLoadAnswer;
  return [
    shareLine('CPU', cores, total.cores),
    shareLine('Memory', memoryBytes, total.memoryBytes),
    shareLine('Disk', diskBytes, total.diskBytes),
  ];
}

/** Returns the combined usage of all instances of a service. Each sparkline is scaled to its peak in the last hour. */
export function serviceLines(answer: unknown): readonly LoadLine[] {
  const { instances } = answer as ServiceLoadAnswer;
  const cores = sumOf(instances.map((one) => one.cores));
  const memory = sumOf(instances.map((one) => one.memoryBytes));
  if (lastOf(memory) === null) return [];
  return [
    peakLine(
      'CPU',
      cores,
      (value) => `${value < 0.095 ? value.toFixed(2) : value.toFixed(1)} cores`,
    ),
    peakLine('Memory', memory, size),
  ];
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

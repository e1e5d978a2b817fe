/** Defines a benchmark row and how samples are summarized. The format and the IDs must remain stable. */

export interface Figure {
  /** The median, or null if nothing was measured. */
  readonly median: number | null;
  /** The 99th percentile, or null if there are fewer than `p99SamplesMin` samples, which is too few to estimate it. */
  readonly p99: number | null;
  readonly n: number;
  readonly min: number | null;
  readonly max: number | null;
}

export interface Row {
  readonly id: string;
  readonly what: string;
  readonly unit: string;
  readonly ours: Figure;
  readonly peers: Readonly<Record<string, Figure>>;
  /** The budget as text. `ok` says whether it was met. */
  readonly budget: string;
  readonly ok: boolean;
  readonly note?: string;
}

export const p99SamplesMin = 500;

export const emptyFigure: Figure = { median: null, p99: null, n: 0, min: null, max: null };

export function figureOf(samples: readonly number[]): Figure {
  if (samples.length === 0) return emptyFigure;
  const sorted = samples.toSorted((a, b) => a - b);
  const middle = sorted.length >> 1;
  const low = sorted[sorted.length % 2 === 0 ? middle - 1 : middle] as number;
  return {
    median: round((low + (sorted[middle] as number)) / 2),
    p99: sorted.length < p99SamplesMin ? null : round(quantile(sorted, 0.99)),
    n: sorted.length,
    min: round(sorted[0] as number),
    max: round(sorted.at(-1) as number),
  };
}

/** Returns a quantile by the nearest-rank method. `sorted` must be ascending and not empty. */
export function quantile(sorted: readonly number[], share: number): number {
  const rank = Math.min(sorted.length - 1, Math.max(0, Math.ceil(share * sorted.length) - 1));
  return sorted[rank] as number;
}

/** Rounds to three significant digits, which is more than the precision of any of these measurements. */
function round(value: number): number {
  return value === 0 ? 0 : Number(value.toPrecision(3));
}

/** Formats the median and range for a note, for example '12 (9 to 21)'. */
export function formatRange({ median, min, max }: Figure): string {
  return `${median} (${min} to ${max})`;
}

/**
 * Whether the median, or the p99 if requested, is within the limit. The maximum is used if there are too few samples
 * for a p99.
 */
export function isWithin(figure: Figure, limit: number, by: 'median' | 'p99' = 'median'): boolean {
  const value = by === 'p99' ? (figure.p99 ?? figure.max) : figure.median;
  return value !== null && value <= limit;
}

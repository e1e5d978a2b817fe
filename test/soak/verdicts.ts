/** Evaluates what the soak test has recorded. */

export interface Heartbeat {
  readonly host: string;
  readonly atMs: number;
}

export type Usage = Readonly<Record<string, number>>;

export const heartbeatMs = 50;
/** No service can move to another host and back within this time. */
const roundTripMs = 1_000;

/** Returns the first heartbeat that shows that two hosts ran the service at once. */
export function firstOverlap(heartbeats: readonly Heartbeat[]): Heartbeat | undefined {
  const lastMs = new Map<string, number>();
  let current = '';
  for (const beat of heartbeats.toSorted((a, b) => a.atMs - b.atMs)) {
    if (beat.host !== current && beat.atMs - (lastMs.get(beat.host) ?? -Infinity) < roundTripMs)
      return beat;
    current = beat.host;
    lastMs.set(current, beat.atMs);
  }
  return undefined;
}

export interface Trend {
  readonly name: string;
  /** The median of each third of the run. */
  readonly medians: readonly number[];
  readonly isLevel: boolean;
}

/**
 * The first third of the run is warm-up. From the second to the last, a value may grow by a tenth, or by five units. The
 * daemon's memory may grow by a twentieth.
 */
export function trendsOf(samples: readonly Usage[]): Trend[] {
  return Object.keys(samples[0] ?? {}).map((name) => {
    const median = (third: number): number => {
      const values = samples
        .slice((third * samples.length) / 3, ((third + 1) * samples.length) / 3)
        .map((sample) => sample[name] ?? NaN)
        .toSorted((a, b) => a - b);
      return values[values.length >> 1] ?? NaN;
    };
    const isLevel =
      median(2) - median(1) <= Math.max(5, median(1) / (name === 'trellis memory (MB)' ? 20 : 10));
    return { name, medians: [0, 1, 2].map(median), isLevel };
  });
}

/** Combines the samples of the last hour with the coarser records. The browser loads this file. */
import type {
  HostLoadAnswer,
  LoadSeries,
  ServiceLoadAnswer,
  UsageName,
} from '../../answers/load.ts';
import { stepMs } from './samples.ts';
import { lastOf, sum, usageNames, type UsageSeries } from '../../answers/usage.ts';

type Times = Pick<UsageSeries, 'start' | 'stepMs'>;
type Sampled = Times & { readonly [Name in UsageName]?: LoadSeries };

/** Samples do not cover traffic, and are lost in a restart or a failover. The records fill the time before the first. */
export function recentUsage(
  records: UsageSeries,
  samples: HostLoadAnswer | ServiceLoadAnswer,
  [fromMs, untilMs]: readonly [number, number],
): UsageSeries {
  const sources: readonly Sampled[] = 'instances' in samples ? samples.instances : [samples];
  // Hosts sample at different moments, so a sum is complete only until the earliest of their last samples.
  const ends = sources.map((one) => Date.parse(one.start) + one.cores!.length * one.stepMs);
  const length = Math.ceil((Math.min(untilMs, ...ends) - fromMs) / stepMs);
  const times = Array.from({ length }, (_, index) => fromMs + index * stepMs);
  const usage = usageNames.flatMap((name) => {
    const recorded = records.usage.find((one) => one.name === name);
    const sampled = times.map((ms) => sources.flatMap((one) => valueAt(one, one[name], ms) ?? []));
    const firstMs = times[sampled.findIndex((values) => values.length > 0)] ?? Infinity;
    const sums = sampled.map((values) => (values.length === 0 ? null : sum(values)));
    const merge = (older?: LoadSeries): LoadSeries =>
      times.map((ms, index) => (ms < firstMs ? valueAt(records, older, ms) : sums[index]!));
    const mean = merge(recorded?.mean);
    return lastOf(mean) === null ? [] : { name, mean, peak: merge(recorded?.peak) };
  });
  return { start: new Date(fromMs).toISOString(), stepMs, usage };
}

function valueAt(times: Times, series: LoadSeries | undefined, atMs: number): number | null {
  return series?.[Math.floor((atMs - Date.parse(times.start)) / times.stepMs)] ?? null;
}

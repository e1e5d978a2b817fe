/** The resources whose usage is recorded, and how they are displayed. The browser loads this file. */
import type { LoadSeries, UsageHistory, UsageName } from './load.ts';

/** The last four are in bytes per second. */
const usageLabels: Readonly<Record<UsageName, string>> = {
  cores: 'CPU',
  memoryBytes: 'Memory',
  diskBytes: 'Disk space',
  networkIn: 'Network in',
  networkOut: 'Network out',
  diskRead: 'Disk read',
  diskWrite: 'Disk write',
};

export type Usage = { [Name in UsageName]?: number };

export type UsageSeries = Pick<UsageHistory, 'start' | 'stepMs' | 'usage'>;

export const usageNames = Object.keys(usageLabels) as readonly UsageName[];

export function sum(values: LoadSeries): number {
  return values.reduce<number>((total, value) => total + (value ?? 0), 0);
}

/** Returns the most recent sample of a series, or null if it has none. */
export function lastOf(values: LoadSeries): number | null {
  return values.findLast((value) => value !== null) ?? null;
}

/** Returns one row for each resource that has samples. `size` formats a number of bytes. */
export function usageRows({ start, stepMs, usage }: UsageSeries, size: (bytes: number) => string) {
  return usage.map(({ name, mean, peak }) => {
    const format = (value: number): string =>
      name === 'cores'
        ? `${value.toFixed(2)} cores`
        : size(Math.round(value)) + (name.endsWith('Bytes') ? '' : '/s');
    const highest = Math.max(...peak.map((one) => one ?? 0));
    const average = sum(mean) / mean.filter((one) => one !== null).length;
    const times = mean.map((_, index) => Date.parse(start) + index * stepMs);
    return { name, label: usageLabels[name], times, mean, peak, highest, average, format };
  });
}

export function formatSpan(ms: number): string {
  if (ms < 120_000) return `${Math.round(ms / 1_000)} s`;
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min`;
  return ms < 172_800_000
    ? `${(ms / 3_600_000).toFixed(1)} h`
    : `${(ms / 86_400_000).toFixed(1)} days`;
}

/** The percentage is rounded down, so that an outage never shows as 100%. */
export function availabilityText({ upMs, downMs }: UsageHistory): string {
  const [up, down] = [sum(upMs), sum(downMs)];
  if (up + down === 0) return 'unknown';
  const percent = Math.floor((up / (up + down)) * 100_000) / 1_000;
  return `${percent}% of ${formatSpan(up + down)} observed${down === 0 ? '' : `, down for ${formatSpan(down)}`}`;
}

/** Divides the history into at most `count` periods. */
export function availabilityPeriods({ start, stepMs, upMs, downMs }: UsageHistory, count: number) {
  const steps = Math.ceil(upMs.length / count);
  return Array.from({ length: Math.ceil(upMs.length / steps) }, (_, index) => {
    const [up, down] = [upMs, downMs].map((all) =>
      sum(all.slice(index * steps, (index + 1) * steps)),
    ) as [number, number];
    const state = down > 0 ? 'down' : up > 0 ? 'up' : 'unknown';
    return { startMs: Date.parse(start) + index * steps * stepMs, up, down, state } as const;
  });
}

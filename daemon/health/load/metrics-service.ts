/** What the metrics plugin adds to `host load`, `service load` and `/metrics`. */
import type { PluginKey } from '../../../plugins/api.ts';
import type { Metric } from './prometheus.ts';
import type { UsageHistory } from '../../answers/load.ts';

export const metricsKey: PluginKey<MetricsService> = 'usage-history';

export interface MetricsService {
  history(kind: 'host' | 'service', name: string, periodMs: number): Promise<UsageHistory>;
  /** Returns the metrics of all hosts and services in this host's environment. */
  scrape(): readonly Metric[];
}

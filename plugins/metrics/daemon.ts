/** Records 30 days of usage and availability, and exports metrics to Prometheus. */
import { metricsKey } from '../../daemon/load/metrics-service.ts';
import { definePlugin } from '../../daemon/plugin.ts';
import { MetricsAgent } from './agent.ts';

export default definePlugin({
  host: (context) => {
    const agent = new MetricsAgent(context);
    const running = {
      reconcile: () => Promise.resolve({ changes: [], failures: [] }),
      stop: () => Promise.resolve(),
      purge: () => Promise.resolve(),
    };
    return {
      plugin: { name: 'metrics', start: () => Promise.resolve(running) },
      services: { [metricsKey]: agent },
      background: agent,
    };
  },
});

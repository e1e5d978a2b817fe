/** Records 35 days of usage and availability, and exports metrics to Prometheus. */
import { definePlugin } from '../../daemon/process/plugin.ts';
import { MetricsAgent } from './agent.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import { metricsKey } from '../../daemon/health/load/metrics-service.ts';

export default definePlugin({
  host: (context) => {
    const agent = new MetricsAgent(context);
    return {
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      plugin: backgroundPlugin('metrics'),
      services: { [metricsKey]: agent },
      background: agent,
    };
  },
});

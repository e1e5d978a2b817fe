/** Runs checks on hosts. */
import { definePlugin } from '../../daemon/plugin.ts';
import { agentKey, CheckAgent } from './agent/agent.ts';
import { listingsToKeep } from './agent/baselines.ts';
import { checkOperations } from './operations.ts';
import { checksTopic } from './report.ts';

export default definePlugin({
  operations: checkOperations,
  neededBlobs: listingsToKeep,
  host: (context) => {
    const agent = new CheckAgent(context);
    const reconcile = () => {
      agent.tick();
      return Promise.resolve({ changes: [], failures: [] });
    };
    const start = () => {
      agent.start();
      return Promise.resolve({ reconcile, stop: () => agent.stop(), purge: () => agent.purge() });
    };
    return {
      plugin: { name: checksTopic, start },
      services: { [agentKey]: agent },
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
    };
  },
});

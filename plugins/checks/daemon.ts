/** Runs checks on hosts. */
import { agentKey, CheckAgent } from './agent/agent.ts';
import { checkOperations } from './operations.ts';
import { checksTopic } from './report.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import { listingsToKeep } from './status.ts';
import { definePlugin } from '../../daemon/sdk/daemon.ts';

export default definePlugin({
  operations: checkOperations,
  neededBlobs: listingsToKeep,
  host: (context) => {
    const agent = new CheckAgent(context);
    return {
      plugin: backgroundPlugin(checksTopic, agent),
      services: { [agentKey]: agent },
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
    };
  },
});

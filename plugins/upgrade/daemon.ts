/** Upgrades the hosts of an environment one at a time. */
import { definePlugin } from '../../daemon/plugin.ts';
import { upgradeTopic } from './builds.ts';
import { UpgradeAgent } from './agent/agent.ts';
import { upgradeOperations } from './operations/upgrade.ts';
import { bundlesInUse } from './status.ts';

export default definePlugin({
  operations: upgradeOperations,
  neededBlobs: bundlesInUse,
  host: (context) => ({
    plugin: {
      name: upgradeTopic,
      start: (own) => {
        const agent = new UpgradeAgent(context, own);
        return Promise.resolve({
          // A reconcile follows the end of the startup wait, which no change of the node announces.
          reconcile: () => {
            agent.wake();
            return Promise.resolve({ changes: [], failures: [] });
          },
          stop: () => Promise.resolve(agent.stop()),
          purge: () => agent.purge(),
        });
      },
    },
  }),
});

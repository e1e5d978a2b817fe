/** Upgrades the hosts of an environment one at a time. */
import { upgradeTopic } from './builds.ts';
import { UpgradeAgent } from './agent/agent.ts';
import { upgradeOperations } from './operations/upgrade.ts';
import { bundlesInUse } from './status.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import { definePlugin } from '../../daemon/process/plugin.ts';

export default definePlugin({
  operations: upgradeOperations,
  neededBlobs: bundlesInUse,
  host: (context) => ({
    plugin: {
      name: upgradeTopic,
      start: (own) => backgroundPlugin(upgradeTopic, new UpgradeAgent(context, own)).start(own),
    },
  }),
});

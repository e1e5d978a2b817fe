import commands from './commands.ts';
import { RunningServers } from './host/plugin.ts';
import { serverRows } from './status.ts';
import { nodeOf, handle } from '../../daemon/sdk/operations.ts';
import { definePlugin } from '../../daemon/sdk/daemon.ts';

export default definePlugin({
  operations: () => [
    handle(commands['server ls'], (context, given) => serverRows(nodeOf(context, given))),
  ],
  host: ({ runDir }) => ({
    plugin: { name: 'servers', start: async (context) => new RunningServers(context, runDir) },
    opens: ['site'],
    privateFields: ['servers'],
    ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
  }),
});

import { join } from 'node:path';
import commands from './commands.ts';
import { recordedAddresses, RunningAddresses } from './host/plugin.ts';
import { addressOperations } from './operations.ts';
import { addressTopic } from './schema/status.ts';
import { setStaticIp } from './static/operation.ts';
import { definePlugin } from '../../daemon/sdk/daemon.ts';
import { setFloatingAddresses } from '../../daemon/sdk/system.ts';
import { handle } from '../../daemon/sdk/operations.ts';

export default definePlugin({
  operations: (tools) => [
    ...addressOperations,
    handle(commands['host static-ip'], (context, given) => setStaticIp(tools, context, given)),
  ],
  beforeStart: ({ state }) => {
    try {
      setFloatingAddresses(recordedAddresses(join(state, 'plugins', addressTopic)));
    } catch {
      setFloatingAddresses([]); // The plugin fails to start with the same error, which reports it.
    }
  },
  host: ({ runDir }) => ({
    plugin: {
      name: addressTopic,
      start: async (context) =>
        new RunningAddresses(context, join(runDir, 'address'), setFloatingAddresses),
    },
    privateFields: ['floating'],
    ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
  }),
});

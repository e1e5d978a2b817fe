import { join } from 'node:path';
import { setFloatingAddresses } from '../../daemon/net/local-addresses.ts';
import { definePlugin } from '../../daemon/plugin.ts';
import { addressPlugin, recordedAddresses } from './host/plugin.ts';
import { addressOperations } from './operations.ts';
import { addressTopic } from './schema/status.ts';

export default definePlugin({
  operations: () => addressOperations,
  beforeStart: ({ state }) =>
    setFloatingAddresses(recordedAddresses(join(state, 'plugins', addressTopic))),
  host: ({ runDir }) => ({
    plugin: addressPlugin(join(runDir, 'address'), setFloatingAddresses),
    privateFields: ['floating'],
    ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
  }),
});

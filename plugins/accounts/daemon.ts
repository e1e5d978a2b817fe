import { accountsPlugin } from './host/plugin.ts';
import { accountOperations } from './operations/accounts.ts';
import { definePlugin } from '../../daemon/sdk/daemon.ts';

export default definePlugin({
  operations: () => accountOperations,
  host: () => ({
    plugin: accountsPlugin,
    privateFields: ['accounts'],
    ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
  }),
});

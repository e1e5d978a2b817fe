import { definePlugin } from '../../daemon/process/plugin.ts';
import { accountsPlugin } from './host/plugin.ts';
import { accountOperations } from './operations/accounts.ts';

export default definePlugin({
  operations: () => accountOperations,
  host: () => ({
    plugin: accountsPlugin,
    privateFields: ['accounts'],
    ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
  }),
});

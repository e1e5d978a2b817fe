import { definePlugin } from '../../daemon/plugin.ts';
import { sysctlsPlugin } from './host/plugin.ts';

export default definePlugin({
  host: () => ({
    plugin: sysctlsPlugin,
    startsBeforeDocker: true,
    privateFields: ['sysctls'],
    ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
  }),
});

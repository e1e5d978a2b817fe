/** Keeps one searchable log of containers, the journal, the daemon and syslog, which outlives its host. */
import { definePlugin } from '../../daemon/process/plugin.ts';
import { LogAgent, pluginName } from './agent.ts';
import { logOperations } from './operations.ts';
import { scannerKey } from './search/scan.ts';
import { logsKey } from './service.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';

export default definePlugin({
  operations: logOperations,
  host: (context) => {
    const agent = new LogAgent(context);
    return {
      plugin: backgroundPlugin(pluginName, agent),
      services: { [logsKey]: agent, [scannerKey]: agent.scanner },
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      // The log stops with the plugin, after the background work of other plugins has written its last lines.
      background: { faults: () => agent.workers.faults() },
    };
  },
});

/** Reports reboots, and lets the vault release a host's secrets once per boot. */
import { handle } from '../../daemon/operations/handle.ts';
import { definePlugin } from '../../daemon/plugin.ts';
import { acknowledgeHost } from './acknowledge.ts';
import { BootAgent, pluginName } from './boot-agent.ts';
import commands from './commands.ts';
import { bootsKey } from './service.ts';

export default definePlugin({
  operations: () => [handle(commands['host ack'], acknowledgeHost)],
  host: (context) => {
    const agent = new BootAgent(context);
    const running = {
      // A reconcile follows the end of the startup wait, which no change of the node announces.
      reconcile: () => {
        agent.update();
        return Promise.resolve({ changes: [], failures: [] });
      },
      stop: () => Promise.resolve(agent.stop()),
      purge: () => Promise.resolve(agent.purge()),
    };
    return {
      startsBeforeDocker: true,
      services: { [bootsKey]: agent },
      plugin: {
        name: pluginName,
        start: () => {
          agent.start();
          return Promise.resolve(running);
        },
      },
    };
  },
});

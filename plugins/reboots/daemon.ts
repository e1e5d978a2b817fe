/** Reports reboots, and lets the vault release a host's secrets once per boot. */
import { definePlugin } from '../../daemon/process/plugin.ts';
import { acknowledgeHost } from './acknowledge.ts';
import { BootAgent, pluginName } from './boot-agent.ts';
import commands from './commands.ts';
import { bootsKey } from './service.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import { handle } from '../../daemon/operations/handle.ts';

export default definePlugin({
  operations: () => [handle(commands['host ack'], acknowledgeHost)],
  host: (context) => {
    const agent = new BootAgent(context);
    return {
      startsBeforeDocker: true,
      services: { [bootsKey]: agent },
      plugin: backgroundPlugin(pluginName, agent),
    };
  },
});

import { existsSync } from 'node:fs';
import { definePlugin } from '../../daemon/process/plugin.ts';
import type { MetalAgent } from './agent.ts';
import { bootOperations } from './operations/boot.ts';
import { installOperations } from './operations/install.ts';
import { systemOperations } from './operations/systems.ts';
import { updateOperations } from './operations/update.ts';
import { systemBlobs } from './systems/mirror.ts';
import { metalTopic } from './records.ts';
import { mountKey, type Mount } from '../../daemon/api/mount.ts';

export default definePlugin({
  operations: (tools) => [
    ...bootOperations(tools),
    ...installOperations(tools),
    ...systemOperations(tools),
    ...updateOperations(tools),
  ],
  neededBlobs: systemBlobs,
  host: (context) => {
    const { node } = context.member;
    let agent: Promise<MetalAgent> | undefined;
    const receive: Mount = async (exchange) =>
      agent
        ? await (await agent).provisioner.server.receive(exchange)
        : void exchange.response.writeHead(404).end();
    return {
      services: { [mountKey('netboot')]: receive },
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      plugin: {
        name: metalTopic,
        start: async (own) => {
          const isInstalled = existsSync('/run/trellis-slot');
          const load = (): Promise<MetalAgent> =>
            (agent ??= import('./agent.ts').then(
              (module) => new module.MetalAgent(context, own, isInstalled),
            ));
          const isUsed = (): boolean =>
            node.envView().netboot.size + node.envView().systems.size > 0;
          if (isInstalled || isUsed() || existsSync(`${own.stateDir}/start.sh`)) await load();
          const unsubscribe = node.onChange(own.timers.listener(() => isUsed() && load()));
          const stop = async (): Promise<void> => {
            unsubscribe();
            await (await agent)?.stop();
          };
          return {
            member: context.member,
            load,
            reconcile: async () => ({ changes: [], failures: (await agent)?.startUpdater() ?? [] }),
            stop,
            purge: stop,
          };
        },
      },
    };
  },
});

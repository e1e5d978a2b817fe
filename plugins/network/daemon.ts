/** Runs the private network on each host. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { tunnelTopic } from '../../crdt/facts/tunnel-fact.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import { definePlugin } from '../../daemon/process/plugin.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import { TunnelAgent } from './agent.ts';
import commands from './commands.ts';
import { Device } from './host/device.ts';
import { hostRoutes } from './host/routes.ts';
import { networkStatus } from './operations/status.ts';
import { handle } from '../../daemon/operations/handle.ts';
import { selfHost } from '../../daemon/member/self.ts';
import { withReconcile } from '../../daemon/process/reconcile/reconciler.ts';

/** The plugins that send or admit traffic between hosts. */
const carriers = new Set(['names', 'firewall', 'balancer']);

export default definePlugin({
  operations: () => [
    handle(commands['network show'], (context, given) => networkStatus(nodeOf(context, given))),
    handle(commands['network routes'], async (context) => ({
      host: selfHost(nodeOf(context)).name,
      routes: await hostRoutes(),
    })),
  ],
  // A copy has the key of its original, and would draw that host's traffic to itself.
  whileQuarantined: ({ store, clock, log }) => {
    const dirs = {
      stateDir: join(store.stateDir, 'plugins', tunnelTopic),
      runDir: `/run/trellis/${tunnelTopic}`,
    };
    if (existsSync(dirs.stateDir))
      new Device(store.identity, dirs, { clock, log, requestReconcile: () => undefined })
        .remove()
        .catch((error: unknown) => log.warn('network.not-removed', { error: String(error) }));
    return () => undefined;
  },
  host: (context) => {
    const agent = new TunnelAgent(context);
    return {
      plugin: backgroundPlugin(tunnelTopic, agent),
      startsBeforeDocker: true,
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      wrap: (running, { plugin: { name } }) =>
        carriers.has(name)
          ? withReconcile(running, async (view, signal) => {
              const outcome = await running.reconcile(view, signal);
              if ((outcome.pending ?? []).length === 0)
                agent.noteStage(name, view.tunnel?.stage ?? 'off');
              return outcome;
            })
          : running,
    };
  },
});

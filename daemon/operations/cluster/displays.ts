/** Operations for wall displays. Each display gets a web UI URL that shows the cluster read-only and without a login. */
import type { Displays } from '../../trust/displays.ts';
import { handle } from '../handle.ts';
import { isoTime } from '../../base/format-time.ts';
import { sessionOf, type Operation } from '../operation.ts';
import { clusterOf, type Lifecycle } from './lifecycle.ts';
import { operatorCommands } from '../../commands/core/operators.ts';
import { refuseRemoved } from '../../member/self.ts';

export interface DisplayDeps {
  readonly lifecycle: Lifecycle;
  readonly displays: Displays;
}

export function displayOperations({ lifecycle, displays }: DisplayDeps): readonly Operation[] {
  return [
    handle(operatorCommands['display ls'], () =>
      displays.list().map(({ name, operator, sinceWallMs, isForMetrics }) => ({
        name,
        operator,
        since: isoTime(sinceWallMs),
        ...(isForMetrics && { isForMetrics }),
      })),
    ),
    handle(operatorCommands['display add'], (context, { name, metrics }) => {
      const cluster = clusterOf(lifecycle);
      refuseRemoved(cluster.node);
      const { operator } = sessionOf(context, 'adding a display');
      const { addresses, fingerprint } = cluster.webPage();
      const token = displays.add(name, {
        operator,
        sinceWallMs: context.clock.wallMs(),
        ...(metrics && { isForMetrics: true }),
      });
      // A display's token goes in the URL fragment, which browsers do not send to servers.
      const path = metrics ? '/metrics' : `/ui/kiosk#display=${token}`;
      const urls = addresses.map((address) => `https://${address}${path}`);
      return { name, url: urls[0] ?? '', urls, fingerprint, ...(metrics && { token }) };
    }),
    handle(operatorCommands['display rm'], (_, { name }) => {
      displays.remove(name);
      return { name };
    }),
  ];
}

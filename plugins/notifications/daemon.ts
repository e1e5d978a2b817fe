/** Sends findings to notification channels. */
import { z } from 'zod';
import { notificationsTopic, ledgerShape } from './ledger.ts';
import { channelOperations } from './operations.ts';
import { Sender, senderKey } from './sender.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import { reasonOf } from '../../daemon/sdk/basics.ts';
import { definePlugin, findingsIn, situationOf } from '../../daemon/sdk/daemon.ts';
import { defineState, StateFile } from '../../daemon/sdk/system.ts';

const deliveredState = defineState({
  name: 'delivered.json',
  shape: z.object({ channels: z.record(z.string(), ledgerShape) }),
  empty: { channels: {} },
  ifDamaged: { report: 'some findings may be sent again, or not be reported as resolved' },
});

export default definePlugin({
  operations: channelOperations,
  host: (context) => {
    const { member, leases, clock, log } = context;
    const file = new StateFile(deliveredState, context.statePlace(notificationsTopic));
    let stored = deliveredState.empty;
    let saved = Promise.resolve();
    const sender = new Sender({
      ...context,
      node: member.node,
      findings: () =>
        context.isSynced()
          ? findingsIn(situationOf(member.node, clock.wallMs(), leases.link))
          : null,
      deliver: async (channel, message) =>
        (await import('./delivery/deliver.ts')).deliver(context, channel, message),
      save: (fact) => {
        saved = file
          .replace(fact)
          .catch((error: unknown) =>
            log.warn('notifications.not-saved', { reason: reasonOf(error) }),
          );
      },
    });
    return {
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      plugin: backgroundPlugin(notificationsTopic, {
        start: () => (stored = file.now),
        stop: () => saved,
        purge: () => file.remove(),
      }),
      services: { [senderKey]: sender },
      background: { start: () => sender.start(stored) },
    };
  },
});

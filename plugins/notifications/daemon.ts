/** Sends findings to notification channels. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { reasonOf } from '../../daemon/errors.ts';
import { findingsIn } from '../../daemon/health/findings/findings.ts';
import { situationOf } from '../../daemon/health/situation.ts';
import { definePlugin } from '../../daemon/plugin.ts';
import { readJson, writeFileAtomic } from '../shared/atomic-file.ts';
import { notificationsTopic } from './ledger.ts';
import { channelOperations } from './operations.ts';
import { Sender, senderKey } from './sender.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';

export default definePlugin({
  operations: channelOperations,
  host: (context) => {
    const { member, store, leases, clock, log } = context;
    const file = join(store.stateDir, 'plugins', notificationsTopic, 'delivered.json');
    let saved = Promise.resolve();
    const sender = new Sender({
      node: member.node,
      clock,
      log,
      findings: () =>
        context.isSynced()
          ? findingsIn(situationOf(member.node, clock.wallMs(), leases.link))
          : null,
      deliver: async (channel, message) =>
        (await import('./delivery/deliver.ts')).deliver(context, channel, message),
      save: (fact) => {
        saved = saved
          .then(() => writeFileAtomic(file, fact))
          .catch((error: unknown) =>
            log.warn('notifications.not-saved', { reason: reasonOf(error) }),
          );
      },
    });
    return {
      plugin: backgroundPlugin(notificationsTopic, {
        stop: () => saved,
        purge: () => saved.then(() => rm(file, { force: true })),
      }),
      services: { [senderKey]: sender },
      background: { start: () => sender.start(readJson(file)), stop: () => sender.stop() },
    };
  },
});

/** Keeps projects equal to Git repositories. */
import { definePlugin } from '../../daemon/process/plugin.ts';
import { deploymentOperations } from './operations/deployments.ts';
import { setupOperations } from './operations/setup.ts';
import { Poller } from './poller.ts';
import { directoriesKey } from './read-repository.ts';
import { webhookMount } from './webhook.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import { automationSecret, readSecret } from '../tokens/service.ts';
import { mountKey } from '../../daemon/api/mount.ts';

export default definePlugin({
  operations: (tools) => [...setupOperations(tools), ...deploymentOperations],
  host: (context) => {
    const poller = new Poller(context);
    const webhook = webhookMount(
      (project) => readSecret(context, automationSecret('webhook', project)),
      (project) => poller.notePush(project),
    );
    return {
      plugin: backgroundPlugin('git', {
        start: () => poller.cleanUp(),
        purge: () => poller.cleanUp(),
      }),
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      services: { [directoriesKey]: poller, [mountKey('git')]: webhook },
      background: { start: () => poller.start() },
    };
  },
});

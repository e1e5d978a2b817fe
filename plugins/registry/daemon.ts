/** Serves the registry and the rendezvous while a site publishes Trellis itself. */
import { apiDomains } from '../../crdt/addresses/api-site.ts';
import { definePlugin } from '../../daemon/process/plugin.ts';
import commands from './commands.ts';
import { listPeers, watchIsolation } from './rendezvous.ts';
import { registryMount } from './server.ts';
import { tagImage } from './tag.ts';
import { Uploads, uploadsKey } from './uploads.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import { mountKey } from '../../daemon/api/mount.ts';
import { handle } from '../../daemon/operations/handle.ts';

export default definePlugin({
  operations: (tools) => [
    handle(commands['image tag'], (context, given) =>
      tagImage(context, tools.plugin(uploadsKey), given),
    ),
  ],
  host: (host) => {
    const uploads = new Uploads(host, host.store.pluginDir('registry'));
    let isWatching = false;
    const onReconcile = (): void => {
      const [domain] = apiDomains(host.member.node.committedPlan()?.inputs);
      if (domain !== undefined && !isWatching) watchIsolation(host);
      isWatching ||= domain !== undefined;
    };
    const stop = async (): Promise<void> => uploads.stop();
    return {
      plugin: backgroundPlugin('registry', { onReconcile, stop, purge: stop }),
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      services: {
        [uploadsKey]: uploads,
        [mountKey('v2')]: registryMount(host, uploads),
        [mountKey('peers')]: listPeers(host.member.node),
      },
    };
  },
});

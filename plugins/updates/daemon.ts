/** Reports new versions of images, and deploys them. */
import commands from './commands.ts';
import { isOnline } from '../../crdt/model.ts';
import { isComposeProject } from '../../crdt/projects/project.ts';
import { ClusterError, reasonOf } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { definePlugin } from '../../daemon/process/plugin.ts';
import { vaultHosts } from '../secrets/service.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import { StateFile } from '../../daemon/system/state.ts';
import { automationName, removeAutomation, setUpAutomation } from '../tokens/service.ts';
import { outdatedImages, registryHost } from './outdated.ts';
import { RegistryMemory } from './registry-client.ts';
import { automaticUpdates, checkDaily, checkState } from './schedule.ts';
import { autoPointer } from './schema.ts';
import { takeSnapshot, updateImages } from './update.ts';
import { editDocument } from '../../daemon/operations/edit-document.ts';
import { parseWindowSetting } from '../../daemon/operations/environments/edit-settings.ts';
import { callOf } from '../../daemon/commands/call.ts';
import { handle, type ParamsOf } from '../../daemon/operations/handle.ts';
import { makeClient } from '../../daemon/cli/client.ts';
import { runOn } from '../../daemon/operations/find-host.ts';
import type { TypedClient } from '../../daemon/commands/client.ts';

export default definePlugin({
  operations: () => {
    const memory = new RegistryMemory();
    return [
      handle(commands['image outdated'], (context, { project, ifEnabled }) => {
        if (ifEnabled && nodeOf(context).envView().skipsUpdateCheck)
          return outdatedImages(context, null, project);
        const host = registryHost(context);
        if (host.id !== nodeOf(context).self.host && context.caller.via !== 'peer')
          return runOn(context, host, callOf('image/outdated', { project }));
        return outdatedImages(context, memory, project);
      }),
      handle(commands['image update'], updateImages),
      handle(commands['image auto-update'], configure),
    ];
  },
  host: (context) => {
    const { member, timers, clock, leases, log } = context;
    const { node } = member;
    const file = new StateFile(checkState, context.statePlace('updates'));
    const client = makeClient(context.socket) as TypedClient;
    const check = async (signal: AbortSignal): Promise<void> => {
      if (node.envView().skipsUpdateCheck) return;
      // A vault host has the credentials of every registry.
      if (vaultHosts(node, leases.link)?.find(isOnline)?.id !== node.self.host) return;
      await checkDaily(node, file, clock.wallMs(), () =>
        client.call('image/outdated', {}, { signal }),
      ).catch((error: unknown) => log.warn('updates.not-checked', { reason: reasonOf(error) }));
    };
    const start = (): void => {
      timers.loop(3_600_000, check);
      timers.loop(15_000, automaticUpdates(context));
    };
    return {
      plugin: backgroundPlugin('updates', { purge: () => file.remove() }),
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      background: { start },
    };
  },
});

async function configure(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['image auto-update']>,
) {
  const [node, { project, off, noSnapshot }] = [nodeOf(context), given];
  const name = automationName('updates', node.env, project);
  const window = parseWindowSetting(given.window ?? 'off') ?? '';
  const isKnown =
    isComposeProject(node.envView(), project) || (off && node.envView().autoUpdates?.has(project));
  if (!isKnown)
    throw new ClusterError('NOT_FOUND', {
      kind: 'Compose project',
      name: project,
      list: 'trellis project ls',
    });
  if (!off && !noSnapshot) await takeSnapshot(context, project, true);
  const answer = { project, window: off ? null : window };
  if (given.dryRun) return answer;
  if (!off) await setUpAutomation(context, name, project);
  const value = off ? null : [window, noSnapshot ? 'no-snapshot' : 'snapshot'];
  const message = `turn automatic image updates of ${project} ${off ? 'off' : 'on'}`;
  await editDocument(context, {
    message,
    puts: [{ object: 'settings', pointer: `${autoPointer}/${project}`, value }],
  });
  if (off) await removeAutomation(context, name);
  return answer;
}

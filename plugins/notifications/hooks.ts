/** Reports channels that cannot be reached. The other channels send that finding. */
import { activeChannels, channelRow } from './status.ts';
import { objectRefs, defineHooks } from '../../daemon/sdk/hooks.ts';

export default defineHooks({
  checks: [
    {
      code: 'channel-failing',
      find: (node) =>
        activeChannels(node)
          .map((channel) => channelRow(node, channel))
          .filter(({ state }) => state === 'failing')
          .map(({ name, error }) => ({
            subject: name,
            objects: objectRefs('channel', [name]),
            text: `notifications cannot be delivered to channel ${name}: ${error}`,
            todo: `fix the cause, and run \`trellis channel test ${name}\``,
          })),
    },
  ],
  dependents: ({ channels }, kind, name) =>
    [...channels.values()].flatMap((one) =>
      kind === 'role' && one.role === name ? `channel ${one.name}` : [],
    ),
});

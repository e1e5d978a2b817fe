/** Commands for the private network between hosts. */
import { readOnlyAccess } from '../../daemon/commands/flags.ts';
import { formatTable } from '../../daemon/commands/layout.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import type { NetworkAnswer } from '../../daemon/map/connections.ts';

export default section('looking', {
  'network show': command({
    summary: 'Show the private network and how each pair of hosts is connected',
    about: 'Turn it on or off with `trellis env set network.encrypt`.',
    ...readOnlyAccess,
    examples: ['trellis network show'],
    answer: typed<NetworkAnswer>(),
    view: ({ encryption, range, mtu, hosts, pairs, omittedPairs }, { style }) => {
      if (encryption === 'off')
        return 'Traffic between hosts is not encrypted. To encrypt it, run `trellis env set network.encrypt on`.';
      const head = `Encryption is ${encryption === 'on' ? 'on' : 'being switched'} (range ${range}, MTU ${mtu}).`;
      if (pairs.length + omittedPairs === 0) return `${head} A single machine needs no tunnel.`;
      return [
        `${head}\n`,
        formatTable(
          ['HOST', 'ADDRESS', 'STATE', 'DETAILS'],
          hosts.map(({ name, address, state, details }) => [name, address ?? '-', state, details]),
          style,
        ),
        formatTable(
          ['HOSTS', 'PATH', 'DETAILS'],
          pairs.map(({ from, to, path, details }) => [`${from} - ${to}`, path, details]),
          style,
        ),
        ...(omittedPairs === 0 ? [] : [`${omittedPairs} more pairs are not shown.`]),
      ].join('\n');
    },
  }),
  'network routes': command({
    summary: 'List the networks of this host that the private network must not overlap',
    ...readOnlyAccess,
    answer: typed<{ readonly host: string; readonly routes: readonly string[] }>(),
  }),
});

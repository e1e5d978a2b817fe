import { command, section, typed } from '../../daemon/sdk/commands.ts';
import { reads } from '../../daemon/cli/flags.ts';
import { table } from '../../daemon/cli/layout.ts';
import type { NetworkServerRow } from './answers.ts';

export default section('sites', {
  'server ls': command({
    summary: 'List the DNS, time and mail servers',
    about: 'Configure them with `trellis env set`, for example `trellis env set dns.role infra`.',
    ...reads,
    examples: ['trellis server ls'],
    answer: typed<readonly NetworkServerRow[]>(),
    view: (rows, { style }) =>
      rows.length === 0
        ? 'No DNS, time or mail server is configured. See `trellis help env set`.'
        : table(
            ['SERVER', 'ROLE', 'ADDRESSES', 'UPSTREAM', 'HOSTS'],
            rows.map(({ kind, role, addresses, upstream, hosts }) => {
              const states = hosts.map(
                ({ name, state, reason }) => `${name} ${state}${reason && ` (${reason})`}`,
              );
              return [
                kind,
                role ?? '-',
                ...[addresses, upstream, states].map((all) => all.join(', ') || '-'),
              ];
            }),
            style,
          ),
  }),
});

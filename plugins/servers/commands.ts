import { readOnlyAccess, listView, command, section, typed } from '../../daemon/sdk/commands.ts';

export interface NetworkServerRow {
  readonly kind: 'dns' | 'time' | 'mail';
  readonly role: string | null;
  readonly upstream: readonly string[];
  readonly local: readonly string[];
  /** The addresses that hosts use. */
  readonly addresses: readonly string[];
  readonly hosts: readonly {
    readonly name: string;
    readonly state: 'installing' | 'starting' | 'running' | 'failed' | 'unknown';
    readonly reason: string;
  }[];
}

export default section('sites', {
  'server ls': command({
    summary: 'List the DNS, time and mail servers',
    about: 'Configure them with `trellis env set`, for example `trellis env set dns.role infra`.',
    ...readOnlyAccess,
    examples: ['trellis server ls'],
    answer: typed<readonly NetworkServerRow[]>(),
    view: listView<NetworkServerRow>(
      'No DNS, time or mail server is configured. See `trellis help env set`.',
      ({ kind, role, addresses, upstream, hosts }) => ({
        SERVER: kind,
        ROLE: role ?? '-',
        ADDRESSES: addresses.join(', ') || '-',
        UPSTREAM: upstream.join(', ') || '-',
        HOSTS:
          hosts
            .map(({ name, state, reason }) => `${name} ${state}${reason && ` (${reason})`}`)
            .join(', ') || '-',
      }),
    ),
  }),
});

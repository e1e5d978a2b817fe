/** Commands that connect separate clusters. */
import { dryRunFlag, mutation, readOnlyAccess, stringFlag } from '../../daemon/commands/flags.ts';
import { formatTable } from '../../daemon/commands/layout.ts';
import { addressesMax, clusterIdPattern, type LinkChanged, type LinksAnswer } from './answers.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';

const nameArg = { name: 'NAME', param: 'name', isName: true } as const;
const pattern = [
  clusterIdPattern,
  'must be the ID that `trellis link ls` prints in the other cluster',
] as const;
const changesLinks = {
  ...mutation('admin'),
  view: ({ summary }: LinkChanged): string => summary,
} as const;
const internal = { ...readOnlyAccess, withoutEnv: true } as const;

export default section('cluster', {
  'link add': command({
    summary: 'Link to another cluster, to promote from it and manage it',
    about:
      'Run this in the later cluster, such as production, and `trellis link allow` in the other one. ' +
      'Each ADDRESS is a host of the other cluster, with port 8443 by default. Run the command again to replace the addresses.',
    ...changesLinks,
    isClusterWide: true,
    audited: ['addresses', 'cluster'],
    answer: typed<LinkChanged>(),
    positionals: [
      nameArg,
      {
        name: 'ADDRESS',
        param: 'addresses',
        isMany: true,
        max: 260,
        countMin: 1,
        countMax: addressesMax,
      },
    ],
    flags: [
      stringFlag(
        'cluster',
        'ID',
        'ID of the other cluster, as printed there by `trellis link ls`',
        { isRequired: true, pattern },
      ),
      dryRunFlag,
    ],
    examples: ['trellis link add dev 10.0.8.4 --cluster 81ab3c5e0d7f49a2b6c8e1f3a5d7092c'],
  }),
  'link allow': command({
    summary: "Allow another cluster to read this environment's published changes",
    about:
      'The other cluster can also download the images and files of these changes. Anything else requires the passphrase of an operator of this cluster.',
    ...changesLinks,
    isClusterWide: true,
    audited: ['cluster'],
    answer: typed<LinkChanged>(),
    positionals: [nameArg, { name: 'ID', param: 'cluster', pattern }],
    flags: [dryRunFlag],
    examples: ['trellis link allow production 3f9c21d4b6a84e07c5f1d2e3a9b80764'],
  }),
  'link ls': command({
    summary: "List links, and show this cluster's ID",
    ...readOnlyAccess,
    examples: ['trellis link ls'],
    answer: typed<LinksAnswer>(),
    view: ({ cluster, outgoing, incoming }, { style }) => {
      const rows = [
        ...outgoing.map((one) => [one.name, 'outgoing', one.cluster, one.addresses.join(', ')]),
        ...incoming.map((one) => [one.name, 'incoming', one.cluster, `reads ${one.env}`]),
      ];
      const list = formatTable(['NAME', 'DIRECTION', 'CLUSTER', 'DETAILS'], rows, style);
      return `ID of this cluster: ${cluster}\n${list || 'no links'}`;
    },
  }),
  'link rm': command({
    summary: 'Remove an outgoing or incoming link',
    about: 'Changes that were already promoted keep running.',
    ...changesLinks,
    isClusterWide: true,
    answer: typed<LinkChanged>(),
    positionals: [nameArg],
    flags: [dryRunFlag],
    examples: ['trellis link rm dev'],
  }),
  'link identify': command({
    summary: "Return the signed record that ties this cluster's ID to its CA certificate",
    ...internal,
    access: 'public',
    answer: typed<{ readonly authority: string }>(),
  }),
  'link read': command({
    summary: 'Serve the signed request of a linked cluster',
    ...internal,
    access: 'public',
    answer: typed<{ readonly env: string }>(),
    messages: typed<string>(),
  }),
  'link forward': command({
    summary: 'Run an operation in a linked cluster',
    ...internal,
    access: 'operator',
    isSocketOnly: true,
    answer: typed<unknown>(),
    messages: typed<unknown>(),
  }),
});

/** Commands for managing the firewall. */
import type { Command, Flag, Positional } from './spec.ts';
import { editFlags } from './table-cluster.ts';

const port: Positional = { name: 'PORT', param: 'port' };

function hostFlag(summary: string): Flag {
  return { name: 'host', kind: 'string', value: 'H', summary, complete: 'host' };
}

const whereFlags: readonly Flag[] = [
  hostFlag('only on this host; default: on all'),
  {
    name: 'role',
    kind: 'string',
    value: 'ROLE',
    summary: 'only on hosts with this role',
    complete: 'role',
  },
];

export const firewallCommands: readonly Command[] = [
  {
    words: ['firewall', 'show'],
    section: 'sites',
    summary: 'ports of a host, who is let in, and who asked for that',
    about:
      'The numbers count tries to connect. `trellis env set firewall` chooses how much is closed.',
    flags: [
      hostFlag('ask this host; default: this one'),
      {
        name: 'as',
        kind: 'string',
        value: 'POLICY',
        summary: 'how it would be under own, declared, closed or off',
        complete: ['own', 'declared', 'closed', 'off'],
      },
    ],
    examples: ['trellis firewall show', 'trellis firewall show --host h2 --as closed'],
    call: 'firewall/show',
    view: 'firewallShow',
  },
  {
    words: ['firewall', 'keep'],
    section: 'sites',
    summary: 'keep firewall rules that are on trial',
    about:
      'Rules that could lock somebody out run out after a minute unless they are kept. Log in anew and run this in the new ' +
      'session: the old one proves nothing. Rules that have run out are put on trial again.',
    flags: [hostFlag('on this host; default: this one')],
    examples: ['trellis firewall keep'],
    call: 'firewall/keep',
    view: 'firewallKeep',
  },
  {
    words: ['firewall', 'allow'],
    section: 'sites',
    summary: 'keep a port of another program open on closed hosts',
    about:
      'PORT is written as 8080, 53/udp or 60000-61000/udp. This counts under `trellis env set firewall closed`. ' +
      'Services and sites have the field `allow` for their own ports.',
    positionals: [port],
    flags: [
      {
        name: 'from',
        kind: 'strings',
        value: 'NETWORK',
        summary: 'only for this network or address; default: everybody',
      },
      ...whereFlags,
      ...editFlags,
    ],
    examples: [
      'trellis firewall allow 9100 --from 10.0.0.0/8',
      'trellis firewall allow 51820/udp --role gateway',
    ],
    call: 'firewall/allow',
    view: 'edited',
  },
  {
    words: ['firewall', 'strike'],
    section: 'sites',
    summary: 'close a port that was allowed or taken over',
    about: 'PORT is written as `trellis firewall show` lists it. Connections to it are ended.',
    positionals: [port],
    flags: [...whereFlags, ...editFlags],
    examples: ['trellis firewall strike 111/udp', 'trellis firewall strike 3306 --host h2'],
    call: 'firewall/strike',
    view: 'edited',
  },
];

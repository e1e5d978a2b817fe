/** Commands for monitoring the cluster, and helper commands such as `dev`, `completion` and `help`. */
import { isInformational } from '../operations/overview/finding-kinds.ts';
import type { Command, Flag } from './spec.ts';

const onHost: Flag = {
  name: 'host',
  kind: 'string',
  value: 'H',
  summary: 'ask this host; default: this one',
  complete: 'host',
};

const liveTopics = [
  'cluster',
  'findings',
  'services',
  'hosts',
  'leases',
  'conflicts',
  'events',
] as const;

export const lookCommands: readonly Command[] = [
  {
    words: ['status'],
    section: 'looking',
    summary: 'the cluster against its desired state',
    about:
      'Exits 1 on any difference: missing instances, dead hosts, conflicts, problems, exclusive services without a holder, alerts that nobody has seen.',
    flags: [
      { name: 'all', short: 'a', kind: 'boolean', summary: 'also what is as it should be' },
      {
        name: 'redundancy',
        kind: 'boolean',
        summary: 'how many more losses each exclusive service survives',
      },
    ],
    examples: ['trellis status', 'trellis status --all', 'trellis status --redundancy'],
    call: 'cluster/status',
    view: 'status',
    isFailure: (data) => (data as { ok?: unknown }).ok !== true,
  },
  {
    words: ['map'],
    section: 'looking',
    summary: 'hosts by network, services by role, and what runs where',
    about:
      'With -o a picture: FILE ends in .svg or .pdf. With more than 60 hosts, or as many services and storage, each lane is shown in ' +
      'numbers; a PDF always has all of them.',
    flags: [
      {
        name: 'output',
        short: 'o',
        kind: 'string',
        value: 'FILE',
        summary: 'write the picture to FILE',
        complete: 'file',
      },
      {
        name: 'by',
        kind: 'string',
        value: 'KEY',
        summary:
          'group hosts by this metadata, or by network; default: dc, site, zone or rack if most have it',
      },
      { name: 'lane', kind: 'string', value: 'LANE', summary: 'show this lane one by one' },
      { name: 'all', short: 'a', kind: 'boolean', summary: 'show all lanes one by one' },
      {
        name: 'select',
        kind: 'string',
        value: 'NAME',
        summary: 'draw what this host, service or storage is tied to',
      },
      {
        name: 'theme',
        kind: 'string',
        value: 'THEME',
        summary: 'of an SVG: light (default) or dark',
        complete: ['light', 'dark'],
      },
      {
        name: 'paper',
        kind: 'string',
        value: 'SIZE',
        summary: 'of a PDF: a4 (default) or a3',
        complete: ['a4', 'a3'],
      },
    ],
    examples: [
      'trellis map',
      'trellis map -o cluster.pdf --paper a3',
      'trellis map -o db.svg --select db',
      'trellis map --lane 10.0.1.0/24',
    ],
    call: 'cluster/map',
    handler: () => import('./handlers/map.ts'),
  },
  {
    words: ['findings'],
    section: 'looking',
    summary: 'what needs you, most urgent first, and what to do',
    about:
      'Causes, not symptoms: a host that does not answer is one line, whatever ran there. Exits 1 when there is one that nobody has ' +
      'seen; `trellis alert ack ID` says that somebody has.',
    examples: ['trellis findings', 'trellis findings --json'],
    call: 'cluster/findings',
    view: 'findings',
    isFailure: (data) =>
      (data as readonly { acknowledged: unknown; kind: unknown }[]).some(
        ({ acknowledged, kind }) => acknowledged === null && !isInformational({ kind }),
      ),
  },
  {
    words: ['info'],
    section: 'looking',
    summary: 'this host and its cluster',
    examples: ['trellis info'],
    call: 'cluster/info',
    view: 'info',
  },
  {
    words: ['doctor'],
    section: 'looking',
    summary: 'check what this host needs to work',
    about:
      'Exits 1 when a check fails; warnings do not count. Without a daemon it looks at what one needs.',
    flags: [onHost],
    examples: ['trellis doctor', 'trellis doctor --host h2'],
    call: 'cluster/doctor',
    view: 'doctor',
    handler: () => import('./handlers/doctor.ts'),
  },
  {
    words: ['events'],
    section: 'looking',
    summary: 'what happened, oldest first',
    about: 'Times are in UTC, or say how long ago: 14:02:11, 2026-12-20T14:02:11Z, 5m.',
    flags: [
      { name: 'follow', short: 'f', kind: 'boolean', summary: 'go on until interrupted' },
      { name: 'max', short: 'n', kind: 'integer', value: 'N', summary: 'past events; default 50' },
      {
        name: 'from',
        kind: 'string',
        value: 'TIME',
        summary: 'not before this, such as 14:02 or 5m',
      },
      { name: 'until', kind: 'string', value: 'TIME', summary: 'only before this' },
      {
        name: 'around',
        kind: 'string',
        value: 'TIME',
        summary: 'all within half a minute of it, also edits and programs that ended',
      },
    ],
    examples: ['trellis events', 'trellis events -f --json', 'trellis events --around 14:02:11'],
    call: 'events/ls',
    handler: () => import('./handlers/events.ts'),
  },
  {
    words: ['live'],
    section: 'looking',
    summary: 'follow every change of services, hosts, leases and conflicts',
    about:
      'With --json one line for each change, the first with everything as it is. The web page is made of the same stream.',
    flags: [
      {
        name: 'topics',
        kind: 'strings',
        value: 'T',
        summary: `only these, of ${liveTopics.join(', ')}`,
        complete: liveTopics,
      },
      {
        name: 'service',
        kind: 'string',
        value: 'S',
        summary: 'also the instances of this service',
        complete: 'service',
      },
      {
        name: 'host',
        kind: 'string',
        value: 'H',
        summary: 'also the instances on this host',
        complete: 'host',
      },
    ],
    examples: ['trellis live', 'trellis live --topics services --json'],
    call: 'cluster/live',
    handler: () => import('./handlers/live.ts'),
  },
  {
    words: ['audit'],
    section: 'looking',
    summary: 'who ran what on this host',
    flags: [
      onHost,
      { name: 'max', short: 'n', kind: 'integer', value: 'N', summary: 'entries; default 50' },
      {
        name: 'strangers',
        kind: 'boolean',
        summary: 'logins and joins over HTTPS that were refused, counted by the minute',
      },
    ],
    examples: ['trellis audit', 'trellis audit --host h2', 'trellis audit --strangers'],
    call: 'audit/ls',
    view: 'audit',
  },
  {
    words: ['names', 'show'],
    section: 'looking',
    summary: 'names and numbers of services, and where this host sends them',
    flags: [onHost],
    examples: ['trellis names show'],
    call: 'names/show',
    view: 'namesShow',
  },
  {
    words: ['dev', 'up'],
    section: 'tools',
    summary: 'a local cluster of several hosts on this machine',
    about:
      'Network namespaces and container engines of their own; needs root. Hosts of a cluster that is there and are off are started again.',
    flags: [
      { name: 'nodes', short: 'n', kind: 'integer', value: 'N', summary: 'hosts; default 3' },
    ],
    examples: ['trellis dev up -n 3'],
    handler: () => import('./handlers/dev.ts'),
  },
  {
    words: ['dev', 'down'],
    section: 'tools',
    summary: 'take the local cluster away; nothing is left',
    examples: ['trellis dev down'],
    handler: () => import('./handlers/dev.ts'),
  },
  {
    words: ['dev', 'status'],
    section: 'tools',
    summary: 'hosts of the local cluster and how to reach them',
    examples: ['trellis dev status'],
    handler: () => import('./handlers/dev.ts'),
  },
  {
    words: ['completion'],
    section: 'tools',
    summary: 'completion for a shell, to be loaded by it',
    positionals: [{ name: 'SHELL', param: 'shell', complete: ['bash', 'zsh', 'fish'] }],
    examples: [
      'source <(trellis completion bash)',
      'trellis completion fish > ~/.config/fish/completions/trellis.fish',
    ],
    handler: () => import('./handlers/completion.ts'),
  },
  {
    words: ['help'],
    section: 'tools',
    summary: 'help for a command, or for the desired-state file',
    about:
      '`trellis help file` lists what may stand in a file for `trellis apply`, `trellis help file FIELD` explains one field of it.',
    positionals: [
      { name: 'COMMAND', param: 'words', isMany: true, isOptional: true, complete: 'help' },
    ],
    flags: [
      {
        name: 'schema',
        kind: 'boolean',
        summary: 'with `file`: its JSON Schema, by which editors complete and check it',
      },
    ],
    examples: [
      'trellis help',
      'trellis help host drain',
      'trellis help file services.ports',
      'trellis help file --schema > trellis.schema.json',
    ],
    handler: () => import('./handlers/help.ts'),
  },
];

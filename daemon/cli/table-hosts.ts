/** Commands for managing hosts and their roles. */
import type { Command, Flag } from './spec.ts';
import { dryRunFlag, editFlags, waitFlags } from './table-cluster.ts';

const hostPositional = { name: 'HOST', param: 'host', complete: 'host' } as const;
const hostFlag: Flag = {
  name: 'host',
  kind: 'strings',
  value: 'H',
  param: 'hosts',
  summary: 'host; may be repeated; default: this one',
  complete: 'host',
};

export const hostCommands: readonly Command[] = [
  {
    words: ['host', 'ls'],
    section: 'hosts',
    summary: 'list hosts and their states',
    about: 'States: joining, ready, suspect, dead, draining, drained, left.',
    examples: ['trellis host ls', 'trellis host ls --json'],
    call: 'host/ls',
    view: 'hostLs',
  },
  {
    words: ['host', 'show'],
    section: 'hosts',
    summary: 'everything known about one host',
    positionals: [{ ...hostPositional, isOptional: true }],
    examples: ['trellis host show', 'trellis host show h2'],
    call: 'host/show',
    view: 'hostShow',
  },
  {
    words: ['host', 'load'],
    section: 'hosts',
    summary: 'processor, memory and disk of a host in the last hour',
    about:
      'Its daemon takes a sample every 30 seconds and keeps them in memory: a restart begins anew.',
    positionals: [{ ...hostPositional, isOptional: true }],
    examples: ['trellis host load', 'trellis host load h2 --json'],
    call: 'host/load',
    view: 'hostLoad',
  },
  {
    words: ['host', 'set'],
    section: 'hosts',
    summary: 'set metadata of a host, or freeze it',
    about:
      'An empty value takes the key away. A frozen host takes nothing exclusive by itself; what it holds it keeps, and ' +
      'fencing goes on.',
    positionals: [
      hostPositional,
      { name: 'KEY=VALUE', param: 'pairs', isMany: true, isOptional: true },
    ],
    flags: [
      {
        name: 'frozen',
        kind: 'string',
        value: 'on|off',
        summary: 'takes no lease by itself',
        complete: ['on', 'off'],
      },
      ...editFlags,
    ],
    examples: [
      'trellis host set h2 dc=east',
      'trellis host set h2 dc=',
      'trellis host set h2 --frozen on',
    ],
    call: 'host/set',
    view: 'edited',
  },
  {
    words: ['host', 'rename'],
    section: 'hosts',
    summary: 'give a host another name',
    positionals: [hostPositional, { name: 'NAME', param: 'name' }],
    flags: editFlags,
    examples: ['trellis host rename h2 web-1'],
    call: 'host/rename',
    view: 'edited',
  },
  {
    words: ['host', 'reconnect'],
    section: 'hosts',
    summary: 'connect to a member at its new address',
    about:
      'Needed only when all hosts have changed their addresses at once. Run it on one host, once for each member that is missing. ' +
      'The hosts then exchange their new addresses.',
    positionals: [hostPositional, { name: 'ADDRESS', param: 'address' }],
    flags: [dryRunFlag],
    examples: ['trellis host reconnect h2 192.168.7.12'],
    call: 'host/reconnect',
    view: 'hostReconnect',
  },
  {
    words: ['host', 'rescan'],
    section: 'hosts',
    summary: 'take the inventory of a host again',
    positionals: [{ ...hostPositional, isOptional: true }],
    examples: ['trellis host rescan', 'trellis host rescan h2'],
    call: 'host/rescan',
    view: 'hostRescan',
  },
  {
    words: ['host', 'drain'],
    section: 'hosts',
    summary: 'move away what may move, and give it nothing new',
    about:
      'Each instance goes when its successor serves. The command ends when nothing moves any more, and names what is left; ' +
      'broken off, the drain goes on. Refused while something runs there whose files are on that host alone. With --partly ' +
      'it stays and runs on, and all else leaves. --wait also fails when no other host can take something.',
    positionals: [hostPositional],
    flags: [
      {
        name: 'until-boot',
        kind: 'boolean',
        summary: 'end the drain when the host has started again',
      },
      {
        name: 'now',
        kind: 'boolean',
        summary: 'wait for no maintenance window, and end runs of jobs',
      },
      { name: 'partly', kind: 'boolean', summary: 'leave there what cannot leave its files' },
      ...editFlags.map((flag) =>
        flag.name === 'wait'
          ? { ...flag, summary: 'fail unless all that may move runs elsewhere in time' }
          : flag,
      ),
    ],
    examples: [
      'trellis host drain h2 --dry-run',
      'trellis host drain h2 --wait',
      'trellis host drain h2 --until-boot',
      'trellis host drain h2 --partly',
    ],
    call: 'host/drain',
    fixed: { follow: true },
    view: 'hostDrain',
  },
  {
    words: ['host', 'undrain'],
    section: 'hosts',
    summary: 'let a drained host take work again',
    positionals: [hostPositional],
    flags: editFlags,
    examples: ['trellis host undrain h2'],
    call: 'host/undrain',
    view: 'edited',
  },
  {
    words: ['host', 'remove'],
    section: 'hosts',
    summary: 'take a dead host out of the cluster for good',
    about:
      'A live host is refused unless --force; let it `trellis leave` instead. So is one without which no majority of voters is left: ' +
      'make others the voters first, with `trellis env force-voters`.',
    positionals: [hostPositional],
    flags: [
      { name: 'force', kind: 'boolean', summary: 'also when it is alive' },
      {
        name: 'lose-majority',
        kind: 'boolean',
        summary: 'also when no majority of voters is left',
      },
      ...editFlags,
    ],
    examples: ['trellis host remove h3', 'trellis host remove h3 --yes'],
    call: 'host/remove',
    view: 'hostRemove',
    confirm: async (run) => (await import('./confirm.ts')).whatDryRunSays(run),
  },
  {
    words: ['host', 'wait'],
    section: 'hosts',
    summary: 'wait until a host is in a state',
    positionals: [hostPositional],
    flags: [
      {
        name: 'for',
        kind: 'string',
        value: 'STATE',
        param: 'state',
        summary: 'default: ready',
        complete: ['joining', 'ready', 'suspect', 'dead', 'draining', 'drained', 'left'],
      },
      waitFlags[1] as Flag,
    ],
    examples: ['trellis host wait h3 --for ready --timeout 60s'],
    call: 'host/wait',
    view: 'hostWait',
  },
  {
    words: ['role', 'ls'],
    section: 'hosts',
    summary: 'list roles, their hosts and services',
    examples: ['trellis role ls'],
    call: 'role/ls',
    view: 'roleLs',
  },
  {
    words: ['role', 'show'],
    section: 'hosts',
    summary: 'one role, its hosts and services',
    positionals: [{ name: 'ROLE', param: 'role', complete: 'role' }],
    examples: ['trellis role show web'],
    call: 'role/show',
    view: 'roleShow',
  },
  {
    words: ['role', 'add'],
    section: 'hosts',
    summary: 'give roles to hosts',
    positionals: [
      { name: 'ROLE', param: 'roles', isMany: true, isOptional: true, complete: 'role' },
    ],
    flags: [
      hostFlag,
      {
        name: 'all-but',
        kind: 'strings',
        value: 'R',
        param: 'allBut',
        summary: 'every role except R; may be repeated',
        complete: 'role',
      },
      ...editFlags,
    ],
    examples: [
      'trellis role add web database --host h2',
      'trellis role add --all-but lb --host h2',
    ],
    call: 'role/add',
    view: 'edited',
  },
  {
    words: ['role', 'rm'],
    section: 'hosts',
    summary: 'take roles from hosts',
    positionals: [
      { name: 'ROLE', param: 'roles', isMany: true, isOptional: true, complete: 'role' },
    ],
    flags: [
      hostFlag,
      {
        name: 'all-but',
        kind: 'strings',
        value: 'R',
        param: 'allBut',
        summary: 'every role except R; may be repeated',
        complete: 'role',
      },
      ...editFlags,
    ],
    examples: ['trellis role rm web --host h2'],
    call: 'role/rm',
    view: 'edited',
  },
  {
    words: ['role', 'create'],
    section: 'hosts',
    summary: 'make a role',
    positionals: [{ name: 'ROLE', param: 'role' }],
    flags: [
      { name: 'min-hosts', kind: 'integer', value: 'N', summary: 'hosts it needs; default 0' },
      {
        name: 'dedicated',
        kind: 'boolean',
        param: 'isDedicated',
        summary: 'a host with it carries no other',
      },
      ...editFlags,
    ],
    examples: ['trellis role create web --min-hosts 2'],
    call: 'role/create',
    view: 'edited',
  },
  {
    words: ['role', 'delete'],
    section: 'hosts',
    summary: 'delete a role that no service uses',
    positionals: [{ name: 'ROLE', param: 'role', complete: 'role' }],
    flags: editFlags,
    examples: ['trellis role delete web --yes'],
    call: 'role/delete',
    view: 'edited',
    confirm: async (run) => (await import('./confirm.ts')).whatDryRunSays(run),
  },
];

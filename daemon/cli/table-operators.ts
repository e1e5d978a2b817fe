/** Commands for managing operators, their permissions and logins, and wall displays. */
import type { Command, Flag, Positional } from './spec.ts';
import { dryRunFlag, passphraseFile, waitFlags } from './table-cluster.ts';

const name: Positional = { name: 'NAME', param: 'name', complete: 'operator' };

const right: Flag = {
  name: 'right',
  kind: 'string',
  value: 'RIGHT',
  summary: 'viewer, operator (default) or admin; in --env, else in all environments',
  complete: ['viewer', 'operator', 'admin'],
};

const display: Positional = { name: 'NAME', param: 'name', complete: 'display' };

export const operatorCommands: readonly Command[] = [
  {
    words: ['display', 'add'],
    section: 'cluster',
    summary: 'print an address that shows the cluster on a wall, without a login',
    about:
      'Open it in the browser of the display. It shows what needs somebody, hosts and services, and can do nothing; it is good until `trellis display rm`, ' +
      'also after restarts. The address is of this host: while the host is off, the display shows what was last known.',
    positionals: [{ ...display, complete: [] }],
    examples: ['trellis display add hall'],
    call: 'display/add',
    view: 'displayAdd',
  },
  {
    words: ['display', 'ls'],
    section: 'cluster',
    summary: 'list the displays that this host shows the cluster on',
    examples: ['trellis display ls'],
    call: 'display/ls',
    view: 'displayLs',
  },
  {
    words: ['display', 'rm'],
    section: 'cluster',
    summary: 'let a display show nothing any more',
    positionals: [display],
    examples: ['trellis display rm hall'],
    call: 'display/rm',
    view: 'displayRm',
  },
  {
    words: ['operator', 'ls'],
    section: 'cluster',
    summary: 'list operators, their rights, and codes that wait for one',
    examples: ['trellis operator ls'],
    call: 'operator/ls',
    view: 'operatorLs',
  },
  {
    words: ['operator', 'add'],
    section: 'cluster',
    summary: 'make a code with which somebody becomes an operator',
    about:
      'Whoever has the code runs `trellis operator enter` on any host and chooses a passphrase, which you never see. Send the code privately.',
    positionals: [{ ...name, complete: [] }],
    flags: [
      right,
      { name: 'ttl', kind: 'duration', value: 'TIME', param: 'ttlMs', summary: 'default 1d' },
    ],
    examples: [
      'trellis operator add ben',
      'trellis operator add ben --right operator --env staging',
    ],
    call: 'operator/add',
    view: 'operatorAdd',
  },
  {
    words: ['operator', 'enter'],
    section: 'cluster',
    summary: 'become an operator with a code, under a passphrase of your own',
    about: 'The code is read from --code-file, else from TRELLIS_CODE, else it is asked for.',
    flags: [
      {
        name: 'code-file',
        kind: 'string',
        value: 'F',
        summary: 'file with the code',
        complete: 'file',
      },
      passphraseFile,
    ],
    examples: ['trellis operator enter', 'trellis operator enter --code-file code'],
    call: 'operator/enter',
    handler: () => import('./handlers/operator-enter.ts'),
  },
  {
    words: ['operator', 'grant'],
    section: 'cluster',
    summary: 'give an operator one more right',
    about: 'Rights only grow. To have fewer, an operator is removed and added again.',
    positionals: [name],
    flags: [right],
    examples: ['trellis operator grant ben --right admin'],
    call: 'operator/grant',
    view: 'operatorGrant',
  },
  {
    words: ['operator', 'rm'],
    section: 'cluster',
    summary: 'remove an operator: his logins, codes and invitations end everywhere',
    about: 'What he had changed stays; `trellis operator revert` lists it and takes it back.',
    positionals: [name],
    flags: [dryRunFlag],
    examples: ['trellis operator rm ben', 'trellis operator rm ben --yes'],
    call: 'operator/rm',
    view: 'operatorRm',
    confirm: async (run) => (await import('./confirm.ts')).whatDryRunSays(run),
  },
  {
    words: ['operator', 'revert'],
    section: 'cluster',
    summary: 'take back what an operator had changed and nobody since',
    positionals: [name],
    flags: [
      {
        name: 'since',
        kind: 'duration',
        value: 'TIME',
        param: 'sinceMs',
        summary: 'only what he changed in this time; default: all',
      },
      {
        name: 'host',
        kind: 'string',
        value: 'HOST',
        summary: 'only with logins that were used on this host, also one that was removed',
        complete: 'host',
      },
      {
        name: 'login',
        kind: 'string',
        value: 'ID',
        summary: 'only with this login, as --dry-run lists it',
      },
      { name: 'dry-run', kind: 'boolean', summary: 'only list it' },
      ...waitFlags,
    ],
    about:
      'What others have worked on since stays. Of your own changes say which: --host or --login.',
    examples: ['trellis operator revert ben --dry-run', 'trellis operator revert ann --host h3'],
    call: 'operator/revert',
    view: 'operatorRevert',
    confirm: async (run) => (await import('./confirm.ts')).whatRevertChanges(run),
  },
  {
    words: ['operator', 'logins'],
    section: 'cluster',
    summary: 'who is logged in where, on all hosts',
    examples: ['trellis operator logins'],
    call: 'operator/logins',
    view: 'operatorLogins',
  },
  {
    words: ['operator', 'passwd'],
    section: 'cluster',
    summary: 'choose another passphrase for yourself',
    about:
      'Somebody who may have learned the old one needs more than a new one: --new-key also makes a new key and ends all your logins.',
    flags: [
      { name: 'new-key', kind: 'boolean', summary: 'also a new key; admins only' },
      passphraseFile,
      {
        name: 'new-passphrase-file',
        kind: 'string',
        value: 'FILE',
        summary: 'read the new one from the first line of FILE (0600)',
        complete: 'file',
      },
    ],
    examples: ['trellis operator passwd', 'trellis operator passwd --new-key'],
    call: 'operator/passwd',
    handler: () => import('./handlers/operator-passwd.ts'),
  },
  {
    words: ['operator', 'recover'],
    section: 'cluster',
    summary: 'make a new admin with the recovery key',
    about:
      'For lost passphrases, and when operators have removed each other: --without ends those whom you do not trust, and what the others did counts again. ' +
      '--check only says whether what you wrote down is right. The key is read from --key-file or asked for.',
    flags: [
      { name: 'name', kind: 'string', value: 'NAME', summary: 'of the new admin; default: admin' },
      {
        name: 'without',
        kind: 'strings',
        value: 'NAME',
        summary: 'end this operator; may be repeated',
      },
      { name: 'check', kind: 'boolean', summary: 'change nothing' },
      {
        name: 'key-file',
        kind: 'string',
        value: 'FILE',
        summary: 'file with the recovery key',
        complete: 'file',
      },
      passphraseFile,
    ],
    examples: ['trellis operator recover --check', 'trellis operator recover --without ben'],
    call: 'operator/recover',
    handler: () => import('./handlers/operator-recover.ts'),
  },
];

/** Commands for managing accounts and logging in to hosts. */
import type { AccountRow, OpenSessions, SshTarget } from './operations/answers.ts';
import { firstOf } from '../../crdt/listed.ts';
import {
  booleanFlag,
  editsConfiguration,
  confirmDryRun,
  editFlags,
  hostArg,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
  recordTable,
  command,
  section,
  typed,
  editedText,
  planLines,
  type ViewContext,
} from '../../daemon/sdk/commands.ts';
import type { EditAnswer } from '../../daemon/sdk/basics.ts';

const nameArg = { name: 'NAME', param: 'name', complete: 'account', min: 1, max: 200 } as const;

const roleFlag = stringFlag('role', 'ROLE', 'Limit the account to the hosts with this role', {
  complete: 'role',
  isName: true,
});

const edits = {
  ...editsConfiguration,
  access: 'admin',
  view: accountChanged,
} as const;

export default section('hosts', {
  'account ls': command({
    summary: 'List accounts, their SSH keys and their state on the hosts',
    ...readOnlyAccess,
    examples: ['trellis account ls'],
    answer: typed<readonly AccountRow[]>(),
    view: accountTable,
  }),
  'account add': command({
    summary: 'Create an account on the hosts, or add SSH keys to one',
    about:
      "FILE contains one or more public keys, or is '-' for standard input. Without --role, a new account is on all hosts. If a host already has a user of this name, that user gets the keys.",
    ...edits,
    answer: typed<EditAnswer>(),
    positionals: [
      nameArg,
      { name: 'FILE', param: 'file', complete: 'file', isOptional: true, only: 'cli' },
    ],
    flags: [
      stringsFlag('key', 'KEY', 'A public key, as in a .pub file', {
        param: 'keys',
        countMax: 32,
        default: [],
      }),
      roleFlag,
      booleanFlag('sudo', 'Allow sudo without a password'),
      ...editFlags,
    ],
    examples: [
      'trellis account add carla carla.pub --sudo',
      'trellis account add deploy deploy.pub --role web',
    ],
    handler: () => import('./cli/add.ts'),
  }),
  'account set': command({
    summary: "Change an account's hosts or its access to sudo",
    ...edits,
    answer: typed<EditAnswer>(),
    positionals: [nameArg],
    flags: [
      roleFlag,
      booleanFlag('all-hosts', 'Put the account on all hosts'),
      stringFlag('sudo', 'on|off', 'Allow sudo without a password', { choices: ['on', 'off'] }),
      ...editFlags,
    ],
    examples: ['trellis account set carla --sudo off', 'trellis account set deploy --all-hosts'],
    confirm: confirmDryRun,
  }),
  'account rm': command({
    summary: 'Remove an account, or one of its SSH keys',
    about:
      'Removes the keys and the sudo rule, and lists open sessions and unreachable hosts. The user and their home directory stay on the hosts.',
    ...edits,
    answer: typed<EditAnswer>(),
    positionals: [nameArg],
    flags: [
      stringFlag('key', 'KEY', 'Remove only the key with this fingerprint or comment', {
        min: 1,
        max: 20_000,
      }),
      ...editFlags,
    ],
    examples: ['trellis account rm carla --key carla@laptop', 'trellis account rm deploy'],
    confirm: confirmDryRun,
  }),
  'account sessions': command({
    summary: "List a user's open SSH sessions on this host; other hosts call this",
    ...readOnlyAccess,
    access: 'admin',
    positionals: [nameArg],
    answer: typed<OpenSessions>(),
  }),
  ssh: command({
    call: 'account/target',
    summary: 'Log in to a host with SSH, or run a command on it',
    about:
      "Runs the local `ssh` with the host's address, and exits with its exit code. Write USER@HOST to choose the user, which defaults to the account named like your operator, if there is one.",
    ...readOnlyAccess,
    positionals: [
      hostArg,
      { name: 'CMD', param: 'cmd', isRest: true, isOptional: true, only: 'cli' },
    ],
    flags: [
      stringFlag('identity', 'FILE', 'The private key to log in with', {
        short: 'i',
        complete: 'file',
        only: 'cli',
      }),
      stringsFlag('option', 'NAME=VALUE', 'An option for ssh, such as Port=2222', {
        short: 'o',
        only: 'cli',
      }),
      booleanFlag('tty', 'Allocate a TTY for CMD', { short: 't', only: 'cli' }),
    ],
    examples: ['trellis ssh h2', 'trellis ssh carla@h2 -- uptime'],
    answer: typed<SshTarget>(),
    handler: () => import('./cli/ssh.ts'),
  }),
});

function accountTable(rows: readonly AccountRow[], { style }: ViewContext): string {
  if (rows.length === 0) return 'no accounts; create one with `trellis account add NAME FILE`';
  const accounts = rows.map(({ name, role, hasSudo, hosts }) => ({
    NAME: name,
    ROLE: role ?? '(all hosts)',
    SUDO: hasSudo ? 'yes' : 'no',
    HOSTS: [...Map.groupBy(hosts, ({ state }) => state)]
      .map(([state, own]) => {
        const text = `${state} on ${firstOf(own.map((host) => host.name))}`;
        return state === 'ready' ? text : style.warn(text);
      })
      .join('; '),
  }));
  const keys = rows.flatMap(({ name, keys: own }) =>
    own.map(({ fingerprint, comment, options }) => ({
      ACCOUNT: name,
      KEY: fingerprint,
      COMMENT: comment,
      '': options,
    })),
  );
  const faults = rows
    .flatMap(({ hosts }) => hosts.filter(({ state }) => state === 'failed'))
    .map(({ name, reason, todo }) => style.bad(`${name}: ${reason}; ${todo}`));
  return [recordTable(accounts, style), recordTable(keys, style), [...new Set(faults)].join('\n')]
    .map((part) => part.trimEnd())
    .filter((part) => part !== '')
    .join('\n\n');
}

function accountChanged(data: EditAnswer, { style }: ViewContext): string {
  const { planned, hash } = data;
  if (planned === undefined || planned === null || hash === null) return editedText(data, style);
  return [...planLines(planned, style), editedText(data, style, planned.warnings)].join('\n');
}

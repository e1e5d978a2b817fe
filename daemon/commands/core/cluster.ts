/** Commands for creating, joining and leaving a cluster, and for logging in. */
import { command, section, typed } from '../command.ts';
import {
  booleanFlag,
  dryRunFlag,
  durationFlag,
  integerFlag,
  localFileFlag,
  mutation,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
  timeoutFlag,
} from '../flags.ts';
import {
  currentLogin,
  inviteTable,
  inviteWatched,
  leftCluster,
  loggedOut,
} from '../views/cluster.ts';
import { loginLink } from '../views/operators.ts';
import type {
  LeaveAnswer,
  OwnLogoutAnswer,
  WhoAnswer,
  InitOutcome,
  JoinOutcome,
} from '../../answers/cluster.ts';
import type { InviteAnswer, InviteRow, InviteWatchAnswer } from '../../answers/invite.ts';
import type { LoginAnswer, LoginLinkAnswer, LogoutAnswer } from '../../answers/operator.ts';

const joinTimeLimitMs = 300_000;
const restoreTimeLimitMs = 3_600_000;
const watchMsMax = 3_600_000;

const inviteArg = { name: 'ID', param: 'id', complete: 'invite', min: 4, max: 32 } as const;

export const passphraseFile = localFileFlag(
  'passphrase-file',
  'FILE',
  'Read the passphrase from the first line of FILE (mode 0600)',
);

const roleFlag = stringsFlag('role', 'R', 'Role to assign to the host (repeatable)', {
  param: 'roles',
  complete: 'role',
  isName: true,
  countMax: 64,
  default: [],
});

const metaFlag = {
  name: 'meta',
  kind: 'pairs',
  value: 'K=V',
  summary: 'Host metadata that `placement.where` can match (repeatable)',
} as const;

export const codeFlag = stringFlag(
  'code',
  'CODE',
  'Code from your authenticator app, or a recovery code (prompted for if needed)',
  { max: 100 },
);

export const clusterCommands = section('cluster', {
  daemon: {
    summary: 'Run the daemon in the foreground',
    about: 'The daemon exits on SIGTERM. Containers keep running while it is stopped.',
    flags: [
      stringFlag('state', 'DIR', 'Directory in which the daemon stores its state', {
        complete: 'file',
      }),
      stringsFlag(
        'listen',
        '/ip4/…/tcp/P',
        'Address to listen on for connections from other hosts',
      ),
      stringFlag('advertise', 'IP', 'IP address that other hosts use to reach this host'),
      stringFlag('api', 'ADDR:PORT', 'Address to listen on for the HTTPS API'),
      stringFlag(
        'lease-listen',
        'ADDR:PORT',
        'Address to listen on for lease traffic between guard processes',
      ),
      booleanFlag('no-guard', 'Do not start the guard process, which manages leases'),
      booleanFlag('no-hosts-file', 'Do not modify /etc/hosts'),
      booleanFlag('no-ui', 'Do not serve the web UI'),
      booleanFlag(
        'no-api',
        'Serve only other hosts over HTTPS: no API, web UI, metrics or image registry',
      ),
      booleanFlag('no-tasks', 'Refuse tasks and the commands of checks'),
      booleanFlag('auto-init', 'Create a single-host cluster if this host is not in a cluster yet'),
      stringFlag('log-level', 'LEVEL', 'Log level: debug, info, warn or error'),
    ],
    examples: ['trellis daemon', 'trellis daemon --state /srv/t2 --listen /ip4/0.0.0.0/tcp/7450'],
    handler: 'daemon',
  },
  init: command({
    summary: 'Create a new cluster with this host as its first member',
    about:
      "The first operator's passphrase is entered at a prompt, read from a file, or generated and shown once. " +
      'The recovery key is also shown only once. Store it somewhere outside the cluster. ' +
      "With --restore, the new cluster gets the configuration, operators and secrets of a backup, which an operator's passphrase or the old recovery key opens.",
    ...mutation('public'),
    isSocketOnly: true,
    timeLimitMs: restoreTimeLimitMs,
    flags: [
      stringFlag('name', 'N', 'Name of the cluster (required without --restore)', { isName: true }),
      stringFlag('operator', 'NAME', 'Name of the first operator (default: admin)', {
        isName: true,
        default: 'admin',
      }),
      stringFlag('host-name', 'H', 'Name of this host in the cluster (default: its hostname)', {
        isName: true,
      }),
      roleFlag,
      metaFlag,
      passphraseFile,
      stringFlag('recovery-file', 'FILE', 'Write the recovery key to FILE instead of printing it', {
        complete: 'file',
      }),
      stringFlag('restore', 'FILE', 'Create the cluster from a file that `trellis backup` wrote', {
        complete: 'file',
      }),
      localFileFlag(
        'key-file',
        'FILE',
        'Open the backup with the old recovery key in FILE, and add an admin (default: recovery)',
      ),
    ],
    examples: [
      'trellis init --name shop',
      'trellis init --name shop --env prod --operator ada',
      'trellis init --restore shop.backup --host-name h1',
    ],
    audited: ['recoveryFile', 'restore'],
    answer: typed<InitOutcome>(),
    handler: 'init',
  }),
  invite: command({
    summary: 'Print a one-line command that joins a new host to the cluster',
    about:
      'The command works on a freshly installed machine without internet access. It contains a secret code, so send it privately.',
    ...mutation('operator'),
    flags: [
      roleFlag,
      integerFlag('uses', 'N', 'Number of hosts that can join with this invitation (default: 1)', {
        min: 1,
        max: 10_000,
        default: 1,
      }),
      durationFlag('ttl', 'TIME', 'Time until the invitation expires (default: 1h)', {
        param: 'ttlMs',
      }),
      stringFlag('host-name', 'H', 'Name of the new host', { isName: true }),
      stringsFlag('addr', 'IP', 'Address of an existing host for the new host to connect to', {
        param: 'addrs',
        pattern: [
          /^(\[[\da-f:]+\](:\d+)?|[\da-f:]+|[\w.-]+(:\d+)?)$/i,
          'must be ADDRESS or ADDRESS:PORT',
        ],
        countMax: 32,
        default: [],
      }),
      stringFlag(
        'form',
        'FORM',
        'Output format: curl (default), openssl (for hosts without curl) or cloud-init (user data)',
      ),
      metaFlag,
      booleanFlag(
        'witness',
        'Add a host that only votes: it gets no roles, data or secrets, and needs no Docker',
      ),
      booleanFlag('hold', 'Give the new host no roles, secrets or vote until `trellis host ack`'),
      booleanFlag('wait', 'Wait until the new host is ready, and report any problems', {
        only: 'cli',
      }),
    ],
    examples: [
      'trellis invite --role web',
      'trellis invite --wait',
      'trellis invite --witness',
      'trellis invite --uses 10 --ttl 4h --json',
      'trellis invite --role web --form cloud-init > user-data',
    ],
    call: 'invite/create',
    otherEnv: 'unchecked',
    audited: ['form', 'addrs'],
    answer: typed<InviteAnswer>(),
    handler: 'invite',
  }),
  'invite ls': command({
    summary: 'List invitations and the hosts that are joining with them',
    ...readOnlyAccess,
    examples: ['trellis invite ls'],
    answer: typed<readonly InviteRow[]>(),
    view: inviteTable,
  }),
  'invite watch': command({
    summary: 'Follow the progress of hosts that join with an invitation',
    about:
      'Reports when a host downloads the installer, presents its code, joins and becomes ready. If a host is rejected, shows why and how to fix it. ' +
      'You can run this command on any host in the cluster.',
    ...readOnlyAccess,
    timeLimitMs: watchMsMax + 60_000,
    positionals: [inviteArg],
    flags: [
      {
        ...timeoutFlag,
        summary: 'Maximum time to wait (default: 1h)',
        max: watchMsMax,
        default: watchMsMax,
      },
    ],
    examples: ['trellis invite watch 3f2a9c'],
    answer: typed<InviteWatchAnswer>(),
    view: inviteWatched,
  }),
  'invite revoke': command({
    summary: 'Revoke an invitation',
    ...mutation('operator'),
    positionals: [inviteArg],
    examples: ['trellis invite revoke 3f2a9c'],
    otherEnv: 'unchecked',
    answer: typed<{ readonly id: string }>(),
    view: ({ id }) => `revoked invitation ${id}`,
  }),
  join: command({
    summary: 'Join this host to an existing cluster',
    about:
      'The invitation code is read from --code-file, TRELLIS_CODE or standard input, in that order, and never from the command line. ' +
      'Instead of the code you can pass the output of `trellis invite` (plain or --json), which also includes the peer addresses and the cluster certificate.',
    ...mutation('public'),
    isSocketOnly: true,
    timeLimitMs: joinTimeLimitMs,
    flags: [
      localFileFlag(
        'code-file',
        'F',
        'File that contains the invitation code or the output of `trellis invite`',
      ),
      stringsFlag('peer', 'ADDR:PORT', 'HTTPS API address of a host in the cluster (repeatable)', {
        param: 'peers',
      }),
      localFileFlag(
        'ca-file',
        'F',
        "File that contains the cluster's CA certificate in PEM format",
      ),
      stringFlag('name', 'H', 'Name of this host in the cluster', {
        param: 'hostName',
        isName: true,
      }),
      roleFlag,
      {
        ...metaFlag,
        summary:
          'Metadata that is only displayed; for sites and placement, use `invite --meta` or `host set`',
      },
    ],
    examples: [
      'trellis join --code-file invite.json',
      'trellis join --peer 10.0.0.1:8443 --ca-file ca.pem --code-file code',
    ],
    audited: ['peers'],
    answer: typed<JoinOutcome>(),
    handler: 'join',
  }),
  leave: command({
    summary: 'Leave the cluster gracefully and clean up this host',
    about:
      'Exclusive services move to other hosts first. If you interrupt that step, moves that have begun still finish, and this host stays a member. ' +
      'It also stays if it has data that no other online host has, unless it is the last host.',
    ...mutation('local'),
    timeLimitMs: joinTimeLimitMs,
    flags: [
      booleanFlag(
        'force',
        'Leave even if no other host can be notified, or this host has the only copy of some data',
      ),
      dryRunFlag,
    ],
    examples: ['trellis leave', 'trellis leave --dry-run', 'trellis leave --yes'],
    otherEnv: 'refuse',
    answer: typed<LeaveAnswer>(),
    view: leftCluster,
    confirm: async (run) => (await import('../confirm.ts')).previewLeave(run),
  }),
  login: command({
    summary: 'Log in as an operator on this host for up to 12 hours',
    about: 'After logging in, run `trellis ui` to get a login link for the web UI.',
    ...mutation('public'),
    flags: [
      stringFlag('operator', 'NAME', 'Operator to log in as (optional if there is only one)', {
        complete: 'operator',
        isName: true,
      }),
      passphraseFile,
      codeFlag,
    ],
    examples: ['trellis login', 'trellis login --operator ada --passphrase-file pass'],
    call: 'operator/login',
    answer: typed<LoginAnswer>(),
    handler: 'login',
  }),
  ui: command({
    summary: 'Print a one-time login link for the web UI',
    about:
      'The link logs the browser in as you. That session lasts until you log out in the browser or on this host, or until this login expires. ' +
      'The link is valid for 10 minutes and works for the first person who opens it. Every host also serves the web UI at /ui/, where you can log in with your passphrase.',
    ...mutation('viewer'),
    // The browser's session is derived from a login that is stored on this host.
    isSocketOnly: true,
    examples: ['trellis ui'],
    call: 'operator/link',
    answer: typed<LoginLinkAnswer>(),
    view: loginLink,
  }),
  logout: command({
    summary: 'Log out on this host and revoke the session key',
    about:
      'All hosts reject anything signed with the session key afterwards, even with a copy of it. Browser sessions opened with `trellis ui` are logged out too.',
    ...mutation('viewer'),
    endsLogin: true,
    flags: [
      stringFlag('operator', 'NAME', 'Operator to log out (default: all operators on this host)', {
        complete: 'operator',
        isName: true,
      }),
      booleanFlag('all', 'Revoke all of your logins on all hosts'),
      stringFlag(
        'login',
        'ID',
        'Revoke the login with this ID, as listed by `trellis operator logins`',
        { min: 4, max: 32 },
      ),
    ],
    examples: ['trellis logout', 'trellis logout --all'],
    call: 'operator/logout',
    isOwnLogin: true,
    audited: ['login'],
    answer: typed<LogoutAnswer | OwnLogoutAnswer>(),
    view: loggedOut,
  }),
  whoami: command({
    summary: 'Show who is logged in on this host and when the login expires',
    ...readOnlyAccess,
    examples: ['trellis whoami', 'trellis whoami --json'],
    call: 'operator/whoami',
    isOwnLogin: true,
    answer: typed<WhoAnswer>(),
    view: currentLogin,
  }),
  'operator redeem': command({
    summary: 'Exchange the code of a web UI login link for a bearer token',
    ...mutation('public'),
    answer: typed<LoginAnswer>(),
  }),
});

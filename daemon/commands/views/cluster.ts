/** Formats the output of `init`, `invite`, `join`, `leave`, `login` and related commands. */
import type { LogoutAnswer, LoginAnswer } from '../../answers/operator.ts';
import type { InviteRow, InviteWatchAnswer, InviteAnswer } from '../../answers/invite.ts';
import { formatInviteProgress } from './format-invite-progress.ts';
import { pairs, when, listView } from '../layout.ts';
import { count } from '../../../crdt/listed.ts';
import { passphraseLines } from './operators.ts';
import type {
  LeaveAnswer,
  WhoAnswer,
  JoinOutcome,
  InitOutcome,
  RestoreOutcome,
} from '../../answers/cluster.ts';
import type { ViewContext } from '../terminal.ts';

export function clusterCreated(data: InitOutcome, { style }: ViewContext): string {
  const lines = [`Created cluster ${style.bold(data.name)} with this host as ${data.hostName}.`];
  lines.push(
    pairs(
      [
        ['cluster', data.clusterId],
        ['environment', data.env],
        ['operator', `${data.operator} (logged in on this host)`],
        ['recovery key', data.recoveryFile === undefined ? '' : `saved in ${data.recoveryFile}`],
      ],
      style,
    ).trimEnd(),
  );
  lines.push(...passphraseLines(data, style));
  if (data.recovery !== undefined) {
    lines.push('', style.warn('Recovery key (shown only once; store it outside the cluster):'));
    lines.push(data.recovery.trimEnd());
  }
  lines.push(...removedContainerLines(data.ended));
  const next =
    'Next, run `trellis invite` to add another host, or `trellis ui` to open the web UI.';
  lines.push('', ...(data.restored === undefined ? [next] : restoredLines(data.restored)));
  return lines.join('\n');
}

function restoredLines({ createdAt, notes, hosts, storage }: RestoreOutcome): readonly string[] {
  const steps = [
    ...hosts.map((name) => `trellis invite --host-name ${name}`),
    ...storage.map(
      (name) =>
        `trellis backup restore ${name}  # or copy its files and run: trellis storage init ${name} --on HOST`,
    ),
    'trellis status',
  ];
  return [
    `Restored the backup of ${when(createdAt)}:`,
    ...notes.map((note) => `  - ${note}`),
    '',
    'Next:',
    ...steps.map((step) => `  ${step}`),
  ];
}

export function invitation(data: InviteAnswer, { style }: ViewContext): string {
  // The output may be saved as a script or cloud-init file, so extra lines must be comments.
  const valid = `# invitation ${data.id}, valid until ${when(data.expiresAt)}`;
  const notes = (data.notes ?? []).map((text) => `# note: ${text}`);
  if (data.command.startsWith('#cloud-config'))
    return `${data.command}${[valid, ...notes].join('\n')}`;
  const short = `# or run as root: ${data.shortCommand}\n# and enter this code: ${data.code}`;
  const lines = [data.command, '', ...(data.shortCommand ? [short] : []), style.dim(valid)];
  return [...lines, ...notes.map((text) => style.warn(text))].join('\n');
}

export const inviteTable = listView<InviteRow>('no invitations', (row) => ({
  ID: row.id,
  ENV: row.env,
  ROLES: row.roles.join(','),
  USED: `${row.used}/${row.uses}`,
  EXPIRES: when(row.expiresAt),
  STATE: row.state,
  'CREATED BY': row.madeBy ?? '',
  'CREATED ON': row.madeOn ?? '',
  '': formatJoiningHosts(row),
}));

export function inviteWatched({ id, progress }: InviteWatchAnswer): string {
  const ready = progress.filter(({ step }) => step === 'ready');
  return `invitation ${id.slice(0, 8)}: ${count(ready.length, 'host')} ready`;
}

export function joinedCluster(data: JoinOutcome): string {
  return [
    `${data.hostName} joined cluster ${data.name}, environment ${data.env}, ` +
      (data.roles.length === 0
        ? 'with no roles'
        : `with the ${data.roles.length === 1 ? 'role' : 'roles'} ${data.roles.join(', ')}`),
    ...(data.isHeld === true
      ? [
          `${data.hostName} is held: it gets no roles, secrets or vote until an operator runs \`trellis host ack ${data.hostName}\``,
        ]
      : []),
    ...removedContainerLines(data.ended),
  ].join('\n');
}

export function leftCluster(data: LeaveAnswer): string {
  if (data.plan !== undefined)
    return [`this host can leave cluster ${data.name}`, ...data.plan].join('\n');
  return [
    `left cluster ${data.name}; notified ${count(data.toldPeers ?? 0, 'host')}`,
    ...(data.files ?? []),
  ].join('\n');
}

export function loggedIn(data: LoginAnswer): string {
  return `${data.operator} is logged in until ${when(data.expiresAt)}`;
}

export function loggedOut(data: Partial<LogoutAnswer>): string {
  const names = data.operators ?? [];
  const { ended, notReached = [], next = null } = data;
  const done =
    ended === undefined
      ? `logged out: ${names.join(', ')}`
      : `revoked ${count(ended.length, 'login')}: ${names.join(', ')}`;
  return [
    names.length === 0 ? 'no operator was logged in' : done,
    ...notReached.map(
      ({ host, reason }) => `${host} ${reason}; logins on that host may still be active`,
    ),
    ...(next === null ? [] : [`commands on this host now run as operator ${next}`]),
  ].join('\n');
}

export function currentLogin(data: Partial<WhoAnswer>): string {
  return data.operator === null || data.operator === undefined
    ? 'no operator is logged in on this host; run `trellis login`'
    : `${data.operator}, logged in until ${when(data.expiresAt ?? '')}`;
}

/** Describes the hosts that are still joining with an invitation. Older daemons do not report this progress. */
function formatJoiningHosts({ progress = [] }: Partial<InviteRow>): string {
  return progress
    .filter(({ step }) => step !== 'ready')
    .map(formatInviteProgress)
    .join(' · ');
}

/** Lists containers that were removed because they were left over from this host's previous cluster membership. */
function removedContainerLines(ended: readonly string[] = []): readonly string[] {
  if (ended.length === 0) return [];
  return [
    "removed these containers from this host's previous cluster membership (their data is kept):",
    ...ended.map((name) => `  ${name}`),
  ];
}

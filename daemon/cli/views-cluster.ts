/** Formats the output of `init`, `invite`, `join`, `leave`, `login` and related commands. */
import type { LogoutAnswer } from '../operations/operators/operator-answers.ts';
import type {
  InvitedHost,
  InviteRow,
  InviteWatchAnswer,
} from '../operations/cluster/invite-answers.ts';
import { invitedWords } from '../operations/cluster/invited-words.ts';
import type { JoinOutcome } from '../operations/cluster/lifecycle.ts';
import { count, pairs, table, when } from './layout.ts';
import type { Views } from './view.ts';

interface InitData {
  clusterId: string;
  name: string;
  env: string;
  operator: string;
  hostName: string;
  passphrase?: string;
  recovery?: string;
  recoveryFile?: string;
  ended?: readonly string[];
}

interface InviteData {
  id: string;
  command: string;
  expiresAt: string | number;
  notes?: readonly string[];
}

export const clusterViews: Views = {
  init: (data: InitData, { style }) => {
    const lines = [`Cluster ${style.bold(data.name)} is made; this host is ${data.hostName}.`];
    lines.push(
      pairs(
        [
          ['cluster', data.clusterId],
          ['environment', data.env],
          ['operator', `${data.operator}, logged in here`],
          ['recovery key', data.recoveryFile === undefined ? '' : `in ${data.recoveryFile}`],
        ],
        style,
      ).trimEnd(),
    );
    if (data.passphrase !== undefined) {
      lines.push('', style.warn('Passphrase, shown only now:'), `  ${data.passphrase}`);
    }
    if (data.recovery !== undefined) {
      lines.push('', style.warn('Recovery key, shown only now; keep it away from the cluster:'));
      lines.push(data.recovery.trimEnd());
    }
    lines.push(...formerWork(data.ended));
    lines.push(
      '',
      'Next: `trellis invite` prints the line for another host, `trellis ui` the address of the web page.',
    );
    return lines.join('\n');
  },
  invite: (data: InviteData, { style }) => {
    // The output may be saved as a script or cloud-init file, so extra lines must be comments.
    const valid = `# invitation ${data.id}, valid until ${time(data.expiresAt)}`;
    const notes = (data.notes ?? []).map((text) => `# note: ${text}`);
    if (data.command.startsWith('#cloud-config'))
      return `${data.command}${[valid, ...notes].join('\n')}`;
    return [data.command, '', style.dim(valid), ...notes.map((text) => style.warn(text))].join(
      '\n',
    );
  },
  inviteLs: (rows: readonly InviteRow[], { style }) =>
    table(
      ['ID', 'ENV', 'ROLES', 'USED', 'EXPIRES', 'STATE', 'MADE BY', 'ON', ''],
      rows.map((row) => [
        row.id,
        row.env,
        row.roles.join(','),
        `${row.used}/${row.uses}`,
        time(row.expiresAt),
        row.state,
        row.madeBy ?? '',
        row.madeOn ?? '',
        onTheirWay(row),
      ]),
      style,
    ) || 'no invitations',
  inviteWatch: ({ id, progress }: InviteWatchAnswer) => {
    const ready = progress.filter(({ step }) => step === 'ready');
    return `invitation ${id.slice(0, 8)}: ${count(ready.length, 'host')} ready`;
  },
  inviteRevoke: (data: { id: string }) => `invitation ${data.id} is revoked`,
  join: (data: Pick<JoinOutcome, 'name' | 'hostName' | 'env' | 'roles' | 'ended'>) =>
    [
      `${data.hostName} is a member of ${data.name}, environment ${data.env}, ` +
        (data.roles.length === 0 ? 'without roles' : `roles ${data.roles.join(', ')}`),
      ...formerWork(data.ended),
    ].join('\n'),
  leave: (data: { name: string; toldPeers?: number; files?: readonly string[] }) =>
    [`left ${data.name}; ${told(data.toldPeers ?? 0)}`, ...(data.files ?? [])].join('\n'),
  login: (data: { operator: string; expiresAt: string | number }) =>
    `${data.operator} is logged in until ${time(data.expiresAt)}`,
  logout: (data: Partial<LogoutAnswer>) => {
    const names = data.operators ?? [];
    const { ended, notReached = [], next = null } = data;
    const done =
      ended === undefined
        ? `logged out: ${names.join(', ')}`
        : `${ended.length} ${ended.length === 1 ? 'login has' : 'logins have'} ended: ${names.join(', ')}`;
    return [
      names.length === 0 ? 'nobody was logged in' : done,
      ...notReached.map(({ host, reason }) => `${host} ${reason}; logins there may go on`),
      ...(next === null ? [] : [`commands on this host now use the login of ${next}`]),
    ].join('\n');
  },
  whoami: (data: { operator?: string | null; expiresAt?: string | number | null }) =>
    data.operator === null || data.operator === undefined
      ? 'nobody is logged in here; run `trellis login`'
      : `${data.operator}, until ${time(data.expiresAt ?? '')}`,
};

/** Describes the hosts that are still joining with an invitation. Older daemons do not report this progress. */
function onTheirWay({ progress = [] }: { readonly progress?: readonly InvitedHost[] }): string {
  return progress
    .filter(({ step }) => step !== 'ready')
    .map(invitedWords)
    .join(' · ');
}

/** Formats a time given as an ISO string or as Unix milliseconds. */
function time(at: string | number): string {
  return when(typeof at === 'number' ? new Date(at).toISOString() : at);
}

function told(peers: number): string {
  return peers === 1 ? '1 member knows' : `${peers} members know`;
}

/** Lists containers that were removed because they were left over from this host's previous cluster membership. */
function formerWork(ended: readonly string[] = []): readonly string[] {
  if (ended.length === 0) return [];
  return [
    'ended and removed, because this host ran it as another member before; its data is kept:',
    ...ended.map((name) => `  ${name}`),
  ];
}

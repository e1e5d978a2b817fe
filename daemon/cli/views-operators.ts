/** Formats the output of the `operator`, `display` and `ui` commands. */
import type {
  LoginLinkAnswer,
  LoginsAnswer,
  OperatorRow,
} from '../operations/operators/operator-answers.ts';
import type { RevertAnswer } from '../operations/history/history-answers.ts';
import type { DisplayAnswer, DisplayRow } from '../operations/cluster/cluster-answers.ts';
import { loginLinkLines } from '../operations/operators/login-link-words.ts';
import { table, when } from './layout.ts';
import type { Style } from './terminal.ts';
import type { Views } from './view.ts';

interface Entered {
  readonly operator: string;
  readonly expiresAt: string;
  readonly passphrase?: string;
}

export const operatorViews: Views = {
  operatorLs: (rows: readonly OperatorRow[], { style }) =>
    table(
      ['NAME', 'RIGHTS', 'STATE'],
      rows.map((row) => [
        row.name,
        rightsText(row.rights),
        row.expiresAt === null ? row.state : `invited until ${when(row.expiresAt)}`,
      ]),
      style,
    ) || 'there is no operator; make one with `trellis operator recover`',
  operatorLogins: ({ logins, unheard }: LoginsAnswer, { style }) => {
    const rows = logins.map((row) => [
      row.id,
      row.operator,
      row.host,
      row.isHeard ? when(row.until) : `${when(row.until)}, if not ended since`,
    ]);
    const lines = table(['ID', 'OPERATOR', 'HOST', 'UNTIL'], rows, style).trimEnd();
    if (unheard.length === 0) return lines || 'nobody is logged in';
    const isHereOnly = unheard.every(({ reason }) => reason === 'was not asked');
    const missing = isHereOnly
      ? 'Only this host was looked at; run `trellis login` to ask the others.'
      : `Others may be logged in: ${unheard.map(({ host, reason }) => `${host} ${reason}`).join(', ')}.`;
    return [lines || 'nobody is logged in here', '', missing].join('\n');
  },
  ui: (link: LoginLinkAnswer) => loginLinkLines(link).join('\n'),
  displayAdd: ({ name, url, fingerprint }: DisplayAnswer) =>
    [
      url,
      '',
      `Whoever has this address sees hosts, services and what needs somebody, until \`trellis display rm ${name}\`. It is not shown again.`,
      'The browser will warn, since only this cluster vouches for the certificate. Go on if its SHA-256 fingerprint is',
      fingerprint,
    ].join('\n'),
  displayLs: (rows: readonly DisplayRow[], { style }) =>
    table(
      ['NAME', 'ADDED BY', 'SINCE'],
      rows.map(({ name, operator, since }) => [name, operator, when(since)]),
      style,
    ) ||
    'this host shows the cluster on no display; `trellis display add NAME` makes an address for one',
  displayRm: ({ name }: { readonly name: string }) => `${name} shows nothing any more`,
  operatorAdd: (
    data: { name: string; code: string; expiresAt: string; isReplaced: boolean },
    { style },
  ) =>
    [
      style.warn(`Code for ${data.name}, good once and until ${when(data.expiresAt)}:`),
      `  ${data.code}`,
      '',
      `${data.name} runs \`trellis operator enter\` on any host and chooses a passphrase there.`,
      ...(data.isReplaced ? ['The code that there was before is good no more.'] : []),
    ].join('\n'),
  operatorEnter: (data: Entered, { style }) =>
    [
      `${data.operator} is an operator, and logged in here until ${when(data.expiresAt)}`,
      ...shown(data, style),
    ].join('\n'),
  operatorGrant: (data: { name: string; rights: OperatorRow['rights'] }) =>
    `${data.name}: ${rightsText(data.rights)}`,
  operatorRm: (data: { name: string; wasInvited: boolean; changes: number }) =>
    [
      data.wasInvited ? `the code for ${data.name} is withdrawn` : `${data.name} is removed`,
      ...(data.changes === 0
        ? []
        : [`What he had changed: \`trellis operator revert ${data.name} --dry-run\``]),
    ].join('\n'),
  operatorRevert: (data: RevertAnswer, { style, params }) => {
    const stays =
      data.kept === 0 ? '' : `\n${data.kept} more stay: others have worked on the same since`;
    if (data.changes.length === 0) return `nothing is left of what he had changed${stays}`;
    const rows = data.changes.map((row) => [
      row.field,
      row.now ?? '(none)',
      row.before ?? '(none)',
      when(row.at),
      row.host,
      row.login,
    ]);
    const head = ['FIELD', 'HIS', 'BEFORE', 'WHEN', 'HOST', 'LOGIN'];
    const text = `${table(head, rows, style).trimEnd()}${stays}`;
    return params['dryRun'] === true ? text : `${text}\n\ntaken back`;
  },
  operatorPasswd: (data: { operator: string; newKey: boolean; passphrase?: string }, { style }) =>
    [
      data.newKey
        ? `${data.operator} has a new key and passphrase; all former logins have ended`
        : `${data.operator} has a new passphrase`,
      ...shown(data, style),
    ].join('\n'),
  operatorRecover: (
    data: {
      cluster: string;
      operator: string | null;
      removed: readonly string[];
      passphrase?: string;
    },
    { style },
  ) =>
    data.operator === null
      ? `that is the recovery key of ${data.cluster}`
      : [
          `${data.operator} is an admin of ${data.cluster}, and logged in here`,
          ...(data.removed.length === 0 ? [] : [`removed: ${data.removed.join(', ')}`]),
          ...shown(data, style),
        ].join('\n'),
};

function shown({ passphrase }: { passphrase?: string }, style: Style): readonly string[] {
  return passphrase === undefined
    ? []
    : ['', style.warn('Passphrase, shown only now:'), `  ${passphrase}`];
}

function rightsText(rights: OperatorRow['rights']): string {
  return rights.map(({ right, env }) => (env === null ? right : `${right} in ${env}`)).join(', ');
}

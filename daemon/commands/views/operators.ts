/** Formats the output of the `operator`, `display` and `ui` commands. */
import type {
  LoginLinkAnswer,
  LoginsAnswer,
  OperatorRow,
  TotpStatus,
} from '../../answers/operator.ts';
import type { RevertAnswer } from '../../answers/history.ts';
import type {
  DisplayAnswer,
  DisplayRow,
  EnterAnswer,
  OperatorCodeAnswer,
  OperatorRemovedAnswer,
  OperatorRightsAnswer,
  PassphraseAnswer,
  RecoverAnswer,
} from '../../answers/cluster.ts';
import { loginLinkLines } from './format-login-link.ts';
import { formatTable, when, listView, recordTable } from '../layout.ts';
import { wasNotAsked } from '../../../crdt/older-reasons.ts';
import type { Style, ViewContext } from '../terminal.ts';

const noOperators = 'no operators; create one with `trellis operator recover`';

export const operatorTable = listView<OperatorRow>(noOperators, (row) => ({
  NAME: row.name,
  PERMISSIONS: formatPermissions(row.rights),
  STATE: row.expiresAt === null ? row.state : `invited, code expires ${when(row.expiresAt)}`,
}));

export function loginTable({ logins, unheard }: LoginsAnswer, { style }: ViewContext): string {
  const rows = logins.map((row) => [
    row.id,
    row.operator,
    row.host,
    row.isHeard
      ? when(row.until)
      : `${when(row.until)}, unless already revoked (not checked with its host)`,
  ]);
  const lines = formatTable(['ID', 'OPERATOR', 'HOST', 'EXPIRES'], rows, style).trimEnd();
  if (unheard.length === 0) return lines || 'no operators are logged in';
  const isHereOnly = unheard.every(wasNotAsked);
  const missing = isHereOnly
    ? 'Only this host was checked; run `trellis login` to include the other hosts.'
    : `The list may be incomplete: ${unheard.map(({ host, reason }) => `${host} ${reason}`).join(', ')}.`;
  return [lines || 'no operators are logged in on this host', '', missing].join('\n');
}

export function loginLink(link: LoginLinkAnswer): string {
  return loginLinkLines(link).join('\n');
}

export function displayAdded({ name, url, fingerprint, token }: DisplayAnswer): string {
  if (token !== undefined)
    return [
      `# Add this to prometheus.yml. The token is shown only once; revoke it with \`trellis display rm ${name}\`.`,
      '# Save the CA certificate next to that file: trellis info --json | jq -r .caPem >trellis-ca.pem',
      'scrape_configs:',
      `  - job_name: trellis-${name}`,
      '    scheme: https',
      `    authorization: { credentials: ${token} }`,
      '    tls_config: { ca_file: trellis-ca.pem }',
      `    static_configs: [{ targets: ['${url.split('/')[2]}'] }]`,
    ].join('\n');
  return [
    url,
    '',
    `Anyone with this link can see hosts, services and findings until you run \`trellis display rm ${name}\`. The link is shown only once.`,
    "The browser will show a warning because the certificate is signed by the cluster's own CA. Continue if its SHA-256 fingerprint is",
    fingerprint,
  ].join('\n');
}

export const displayTable = listView<DisplayRow>(
  'no wall displays on this host; run `trellis display add NAME` to create a link for one',
  (row) => ({
    NAME: row.name,
    'ADDED BY': row.operator,
    SINCE: when(row.since),
    ACCESS: row.isForMetrics ? 'metrics' : 'status',
  }),
);

export function operatorAdded(data: OperatorCodeAnswer, { style }: ViewContext): string {
  return [
    style.warn(`One-time enrollment code for ${data.name}, valid until ${when(data.expiresAt)}:`),
    `  ${data.code}`,
    '',
    `Ask ${data.name} to run \`trellis operator enter\` on any host and choose a passphrase.`,
    ...(data.isReplaced ? ['The previous code is no longer valid.'] : []),
  ].join('\n');
}

export function operatorEntered(data: EnterAnswer, { style }: ViewContext): string {
  return [
    `${data.operator} is now an operator and is logged in on this host until ${when(data.expiresAt)}`,
    ...passphraseLines(data, style),
  ].join('\n');
}

export function operatorRemoved(data: OperatorRemovedAnswer, { style }: ViewContext): string {
  return [
    data.wasInvited
      ? `revoked the enrollment code for ${data.name}`
      : `removed operator ${data.name}`,
    ...(data.changes === 0
      ? []
      : [`To review their changes, run \`trellis operator revert ${data.name} --dry-run\``]),
    ...(data.warnings ?? []).map((text) => style.warn(`warning: ${text}`)),
  ].join('\n');
}

export function operatorReverted(data: RevertAnswer, { style, params }: ViewContext): string {
  const stays =
    data.kept === 0
      ? ''
      : `\nkept ${data.kept} more because other operators have modified them since`;
  if (data.changes.length === 0)
    return `none of this operator's changes are left to revert${stays}`;
  const rows = data.changes.map((row) => ({
    FIELD: row.field,
    CURRENT: row.now ?? '(none)',
    PREVIOUS: row.before ?? '(none)',
    TIME: when(row.at),
    HOST: row.host,
    LOGIN: row.login,
  }));
  const text = `${recordTable(rows, style).trimEnd()}${stays}`;
  return params['dryRun'] === true ? text : `${text}\n\nreverted`;
}

export function passphraseChanged(data: PassphraseAnswer, { style }: ViewContext): string {
  return [
    data.newKey
      ? `${data.operator} has a new key and passphrase; all previous logins are revoked`
      : `${data.operator} has a new passphrase`,
    ...passphraseLines(data, style),
  ].join('\n');
}

export function adminRecovered(data: RecoverAnswer, { style }: ViewContext): string {
  return data.operator === null
    ? `the recovery key is valid for cluster ${data.cluster}`
    : [
        `${data.operator} is now an admin of ${data.cluster} and is logged in on this host`,
        ...(data.removed.length === 0 ? [] : [`removed: ${data.removed.join(', ')}`]),
        ...passphraseLines(data, style),
      ].join('\n');
}

export function passphraseLines(
  { passphrase }: { passphrase?: string },
  style: Style,
): readonly string[] {
  return passphrase === undefined
    ? []
    : ['', style.warn('Passphrase (shown only once):'), `  ${passphrase}`];
}

export function formatPermissions(rights: OperatorRightsAnswer['rights']): string {
  return rights
    .map(({ right, project, env }) =>
      [right, project, env && `in ${env}`].filter(Boolean).join(' '),
    )
    .join(', ');
}

export function totpStatus({ required, operators }: TotpStatus, { style }: ViewContext): string {
  const rows = operators.map(({ name, isEnabled, isRequired, recoveryCodes }) => [
    name,
    isEnabled
      ? `on (recovery codes left: ${recoveryCodes})`
      : isRequired
        ? 'off; cannot log in over HTTPS until they run `trellis totp enable`'
        : 'off',
  ]);
  const who = { off: 'nobody', admins: 'admins', all: 'all operators' }[required];
  return `${formatTable(['OPERATOR', 'SECOND FACTOR'], rows, style)}required for ${who}`;
}

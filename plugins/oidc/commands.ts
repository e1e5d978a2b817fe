/** Commands for single sign-on with OpenID Connect. */
import {
  localFileFlag,
  mutation,
  projectsFlag,
  readOnlyAccess,
  stringFlag,
  waitTimeLimitMs,
} from '../../daemon/commands/flags.ts';
import { recordTable } from '../../daemon/commands/layout.ts';
import type { LoginAnswer } from '../../daemon/answers/operator.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import { formatPermissions } from '../../daemon/commands/views/operators.ts';
import type { ViewContext } from '../../daemon/commands/terminal.ts';

export interface GroupMapping {
  /** The group as the issuer names it. */
  readonly group: string;
  /** The name that follows a person's in the history, and that `operator revert` takes. */
  readonly name: string;
  readonly rights: readonly {
    readonly right: string;
    readonly env: string | null;
    readonly project?: string;
  }[];
}

export interface OidcStatus {
  /** Null while single sign-on is off. */
  readonly issuer: {
    readonly url: string;
    readonly clientId: string;
    readonly hasClientSecret: boolean;
    readonly scope: string | null;
    readonly groupsClaim: string;
    readonly nameClaim: string | null;
    readonly hasCa: boolean;
  } | null;
  /** The URIs to register at the issuer: one for each address under which people open the web UI. */
  readonly redirectUris: readonly string[];
  readonly mappings: readonly GroupMapping[];
}

/** The groups of a person who has to choose one, because none of them has the permissions of all others. */
export interface GroupChoice {
  readonly choices: readonly GroupMapping[];
}

/** These commands create and revoke operators of the cluster. */
const setsUp = {
  ...mutation('admin'),
  isClusterWide: true,
  otherEnv: 'refuse',
  timeLimitMs: waitTimeLimitMs,
} as const;
const anyText = [/^[^\p{C}]+$/u, 'must be one line of text'] as const;
const groupArg = { name: 'GROUP', param: 'group', max: 200, pattern: anyText } as const;

export default section('cluster', {
  'oidc set': command({
    summary: 'Let people log in to the web UI through an OpenID Connect issuer',
    about:
      'Run the command again to change a setting; the others are kept, except that another issuer needs its secret again. An empty file removes the secret. Nobody can log in this way until `trellis oidc map` names a group.',
    ...setsUp,
    positionals: [{ name: 'ISSUER', param: 'url', max: 500 }],
    flags: [
      stringFlag('client-id', 'ID', 'Client ID that the issuer has for Trellis', {
        max: 300,
        pattern: anyText,
      }),
      localFileFlag(
        'client-secret-file',
        'FILE',
        'File with the client secret, or - for standard input; a public client has none',
      ),
      stringFlag('client-secret', 'TEXT', 'The client secret', { only: 'api', max: 2_000 }),
      stringFlag('groups-claim', 'CLAIM', 'Claim that lists the groups (default: groups)', {
        max: 200,
        pattern: anyText,
      }),
      stringFlag(
        'name-claim',
        'CLAIM',
        'Claim with the name for the history (default: preferred_username, or else email)',
        { max: 200, pattern: anyText },
      ),
      stringFlag(
        'scope',
        'SCOPES',
        "Scopes to request (default: 'openid profile email', and 'groups' if the issuer has it)",
        { max: 500, pattern: anyText },
      ),
      localFileFlag('ca-file', 'FILE', "File with the CA of the issuer's certificate"),
      stringFlag('ca', 'PEM', "The CA of the issuer's certificate", { only: 'api', max: 20_000 }),
    ],
    examples: [
      'trellis oidc set https://auth.example.com --client-id trellis --client-secret-file secret.txt',
    ],
    audited: ['url', 'clientId', 'groupsClaim', 'nameClaim', 'scope'],
    answer: typed<OidcStatus>(),
    view: statusText,
    handler: () => import('./cli/set.ts'),
  }),
  'oidc map': command({
    summary: "Give the members of an issuer's group a permission in this environment",
    about:
      'With --project alone, they can manage those projects and see nothing else. Add --permission viewer to let them read everything. ' +
      'Mapping a group again replaces its permissions and ends its logins.',
    ...setsUp,
    positionals: [groupArg],
    flags: [
      stringFlag('permission', 'PERMISSION', 'Permission: viewer or operator', {
        param: 'right',
        choices: ['viewer', 'operator'],
      }),
      projectsFlag,
    ],
    examples: [
      'trellis oidc map staff --permission viewer',
      'trellis oidc map shop-team --project shop',
    ],
    audited: ['group'],
    answer: typed<OidcStatus>(),
    view: statusText,
  }),
  'oidc unmap': command({
    summary: "Remove a group's permissions, and end its logins on all hosts",
    about: 'The changes that its members have made are kept.',
    ...setsUp,
    positionals: [groupArg],
    examples: ['trellis oidc unmap shop-team'],
    audited: ['group'],
    answer: typed<OidcStatus>(),
    view: statusText,
  }),
  'oidc show': command({
    summary: 'Show the issuer, the redirect URIs and the mapped groups',
    ...readOnlyAccess,
    examples: ['trellis oidc show'],
    answer: typed<OidcStatus>(),
    view: statusText,
  }),
  'oidc off': command({
    summary: 'Turn single sign-on off, remove all mappings and end their logins',
    ...setsUp,
    examples: ['trellis oidc off'],
    answer: typed<OidcStatus>(),
    view: statusText,
  }),
  'oidc offer': command({
    summary: "Tell the login form whether this host offers single sign-on, and the issuer's name",
    ...readOnlyAccess,
    access: 'public',
    answer: typed<{ readonly issuer: string | null }>(),
  }),
  'oidc start': command({
    summary: "Return the issuer's URL at which a person logs in",
    ...readOnlyAccess,
    access: 'public',
    answer: typed<{ readonly url: string }>(),
  }),
  'oidc finish': command({
    summary: "Exchange the issuer's response for a bearer token",
    ...mutation('public'),
    answer: typed<LoginAnswer | GroupChoice>(),
  }),
});

function statusText(
  { issuer, redirectUris, mappings }: OidcStatus,
  { style }: ViewContext,
): string {
  if (issuer === null) return 'single sign-on is off; turn it on with `trellis oidc set`';
  const rows = mappings.map(({ group, name, rights }) => ({
    GROUP: group,
    PERMISSIONS: formatPermissions(rights),
    NAME: name,
  }));
  return [
    `issuer:         ${issuer.url}`,
    `client:         ${issuer.clientId} (${issuer.hasClientSecret ? 'with a secret' : 'public'})`,
    `groups claim:   ${issuer.groupsClaim}`,
    `redirect URIs:  ${redirectUris.join('\n                ')}`,
    '',
    rows.length > 0
      ? recordTable(rows, style)
      : 'no group is mapped; add one with `trellis oidc map GROUP --permission viewer`',
  ].join('\n');
}

/** Commands for access tokens. */
import {
  durationFlag,
  mutation,
  projectsFlag,
  readOnlyAccess,
  stringFlag,
} from '../../daemon/commands/flags.ts';
import { listView, when } from '../../daemon/commands/layout.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import { formatPermissions } from '../../daemon/commands/views/operators.ts';

export interface TokenRow {
  readonly name: string;
  /** `env` is null for a permission that applies in all environments. */
  readonly rights: readonly {
    readonly right: string;
    readonly env: string | null;
    readonly project?: string;
  }[];
  readonly expiresAt: string | null;
  readonly isExpired: boolean;
  /** Exact to a minute. Null if no member has seen the token. */
  readonly lastUsedAt: string | null;
}

export interface NewToken {
  readonly name: string;
  /** The value for TRELLIS_TOKEN, or for the header `authorization: Bearer`. The cluster does not store it. */
  readonly token: string;
  /** A value for TRELLIS_HOST. */
  readonly host: string;
  readonly expiresAt: string | null;
}

const name = { name: 'NAME', param: 'name', isName: true } as const;
const managesTokens = { ...mutation('admin'), isClusterWide: true, otherEnv: 'unchecked' } as const;

export default section('cluster', {
  'token create': command({
    summary: 'Create an access token for a CI job or script',
    about:
      'With TRELLIS_TOKEN and TRELLIS_HOST set, commands need no context and no login. The token applies to --env if given, otherwise to all environments.',
    ...managesTokens,
    positionals: [name],
    flags: [
      projectsFlag,
      stringFlag('permission', 'PERMISSION', 'Permission: viewer or operator (default)', {
        param: 'right',
        choices: ['viewer', 'operator'],
        default: 'operator',
      }),
      durationFlag('expires', 'TIME', 'Lifetime of the token, such as 90d (default: unlimited)', {
        param: 'expiresMs',
        min: 1_000,
        max: 3_650 * 86_400_000,
      }),
    ],
    examples: ['trellis token create ci --project shop --expires 90d'],
    answer: typed<NewToken>(),
    view: (data) =>
      [
        `# The token is shown only once. Revoke it with \`trellis token rm ${data.name}\`.`,
        `TRELLIS_HOST=${data.host}`,
        `TRELLIS_TOKEN=${data.token}`,
      ].join('\n'),
  }),
  'token ls': command({
    summary: 'List access tokens, with their permissions and last use',
    ...readOnlyAccess,
    examples: ['trellis token ls'],
    answer: typed<readonly TokenRow[]>(),
    view: listView<TokenRow>('no tokens; create one with `trellis token create NAME`', (row) => ({
      NAME: row.name,
      PERMISSIONS: formatPermissions(row.rights),
      EXPIRES: row.isExpired ? 'expired' : row.expiresAt === null ? 'never' : when(row.expiresAt),
      'LAST USE': row.lastUsedAt === null ? 'never' : when(row.lastUsedAt),
    })),
  }),
  'token rm': command({
    summary: 'Revoke an access token on all hosts',
    about: 'Its changes are kept. Run `trellis operator revert NAME` to list and revert them.',
    ...managesTokens,
    positionals: [name],
    examples: ['trellis token rm ci'],
    answer: typed<{ readonly name: string }>(),
    view: (data) => `revoked token ${data.name}`,
  }),
});

/** Commands for managing operators, their permissions and logins, and wall displays. */
import { passphraseFile } from './cluster.ts';
import {
  booleanFlag,
  editsConfiguration,
  confirmDryRun,
  dryRunFlag,
  durationFlag,
  hostFlag,
  localFileFlag,
  mutation,
  projectsFlag,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
  waitFlags,
} from '../flags.ts';
import { command, section, typed } from '../command.ts';
import {
  displayAdded,
  displayTable,
  formatPermissions,
  loginTable,
  operatorAdded,
  operatorRemoved,
  operatorReverted,
  operatorTable,
} from '../views/operators.ts';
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
import type { RevertAnswer } from '../../answers/history.ts';
import type { LoginsAnswer, OperatorRow } from '../../answers/operator.ts';

const name = { name: 'NAME', param: 'name', complete: 'operator', isName: true } as const;

const permissionFlag = stringFlag(
  'permission',
  'PERMISSION',
  'Permission: viewer, operator (default) or admin; applies to --env if given, otherwise to all environments',
  { alias: 'right', param: 'right', complete: ['viewer', 'operator', 'admin'] },
);

const display = { ...name, complete: 'display' } as const;

export const operatorCommands = section('cluster', {
  'display add': command({
    summary: 'Create a read-only dashboard link for a wall display, or a token for Prometheus',
    about:
      "Open the link in the display's browser. It shows findings, hosts and services without a login, and stays valid until you run `trellis display rm`, " +
      'even across restarts. The link points to this host. While this host is offline, the display shows the last known state.',
    ...mutation('operator'),
    positionals: [{ ...display, complete: [] }],
    flags: [
      booleanFlag('metrics', 'Create a token for /metrics, and print the Prometheus configuration'),
    ],
    examples: ['trellis display add hall', 'trellis display add prometheus --metrics'],
    otherEnv: 'refuse',
    answer: typed<DisplayAnswer>(),
    view: displayAdded,
  }),
  'display ls': command({
    summary: 'List the wall displays served by this host',
    ...readOnlyAccess,
    examples: ['trellis display ls'],
    otherEnv: 'refuse',
    answer: typed<readonly DisplayRow[]>(),
    view: displayTable,
  }),
  'display rm': command({
    summary: 'Revoke the link of a wall display',
    ...mutation('operator'),
    positionals: [display],
    examples: ['trellis display rm hall'],
    otherEnv: 'refuse',
    answer: typed<{ readonly name: string }>(),
    view: (data) => `revoked the link of display ${data.name}`,
  }),
  'operator ls': command({
    summary: 'List operators, their permissions and pending enrollment codes',
    ...readOnlyAccess,
    examples: ['trellis operator ls'],
    answer: typed<readonly OperatorRow[]>(),
    view: operatorTable,
  }),
  'operator add': command({
    summary: 'Create an enrollment code for a new operator',
    about:
      'The new operator runs `trellis operator enter` on any host and chooses a passphrase, which you never see. Send the code privately.',
    ...mutation('admin'),
    positionals: [{ ...name, complete: [] }],
    flags: [
      permissionFlag,
      projectsFlag,
      durationFlag('ttl', 'TIME', 'Time until the code expires (default: 1d)', { param: 'ttlMs' }),
    ],
    examples: [
      'trellis operator add ben',
      'trellis operator add ben --project shop',
      'trellis operator add ben --permission operator --env staging',
    ],
    otherEnv: 'unchecked',
    isClusterWide: true,
    answer: typed<OperatorCodeAnswer>(),
    view: operatorAdded,
  }),
  'operator enter': command({
    summary: 'Enroll as an operator with a code and choose a passphrase',
    about:
      'The code is read from --code-file or TRELLIS_CODE. If neither is set, you are prompted for it.',
    ...mutation('public'),
    flags: [
      localFileFlag('code-file', 'F', 'File that contains the enrollment code'),
      passphraseFile,
    ],
    examples: ['trellis operator enter', 'trellis operator enter --code-file code'],
    answer: typed<EnterAnswer>(),
    handler: 'operator',
  }),
  'operator grant': command({
    summary: 'Grant an additional permission to an operator',
    about: 'Permissions cannot be reduced. To reduce them, remove the operator and add them again.',
    ...mutation('admin'),
    positionals: [name],
    flags: [permissionFlag, projectsFlag],
    examples: ['trellis operator grant ben --permission admin'],
    otherEnv: 'unchecked',
    isClusterWide: true,
    answer: typed<OperatorRightsAnswer>(),
    view: (data) => `${data.name}: ${formatPermissions(data.rights)}`,
  }),
  'operator rm': command({
    summary: 'Remove an operator and revoke their logins, codes and invitations',
    about:
      'Their configuration changes are kept. Run `trellis operator revert` to list and revert them.',
    ...mutation('admin'),
    endsLogin: true,
    positionals: [name],
    flags: [dryRunFlag],
    examples: ['trellis operator rm ben', 'trellis operator rm ben --yes'],
    otherEnv: 'refuse',
    isClusterWide: true,
    answer: typed<OperatorRemovedAnswer>(),
    view: operatorRemoved,
    offers: ({ offers = [] }: OperatorRemovedAnswer) => offers,
    confirm: confirmDryRun,
  }),
  'operator revert': command({
    summary: "Revert an operator's changes, except those that someone has modified since",
    ...editsConfiguration,
    positionals: [name],
    flags: [
      durationFlag('since', 'TIME', 'Revert only changes made within this period (default: all)', {
        param: 'sinceMs',
        min: 0,
      }),
      {
        ...hostFlag(
          'Revert only changes from logins used on the given host, even if it has been removed',
        ),
        value: 'HOST',
        min: 1,
      },
      stringFlag('login', 'ID', 'Revert only changes from this login, as listed by --dry-run', {
        min: 4,
        max: 32,
      }),
      booleanFlag('dry-run', 'List the changes without reverting them'),
      ...waitFlags,
    ],
    about:
      'Anything that other operators have modified since is kept. To revert your own changes, select them with --host or --login.',
    examples: ['trellis operator revert ben --dry-run', 'trellis operator revert ann --host h3'],
    audited: ['login'],
    answer: typed<RevertAnswer>(),
    view: operatorReverted,
    confirm: async (run) => (await import('../confirm.ts')).previewRevert(run),
  }),
  'operator logins': command({
    summary: 'List operator logins on all hosts',
    ...readOnlyAccess,
    examples: ['trellis operator logins'],
    answer: typed<LoginsAnswer>(),
    view: loginTable,
  }),
  'operator passwd': command({
    summary: 'Change your passphrase',
    about:
      'If someone may know your old passphrase, changing it is not enough. Use --new-key to also generate a new key and revoke all of your logins.',
    ...mutation('viewer'),
    endsLogin: true,
    flags: [
      booleanFlag('new-key', 'Also generate a new key (admins only)'),
      passphraseFile,
      localFileFlag(
        'new-passphrase-file',
        'FILE',
        'Read the new passphrase from the first line of FILE (mode 0600)',
      ),
    ],
    examples: ['trellis operator passwd', 'trellis operator passwd --new-key'],
    answer: typed<PassphraseAnswer>(),
    handler: 'operator',
  }),
  'operator recover': command({
    summary: 'Create a new admin using the recovery key',
    about:
      'Use this if all passphrases are lost or operators have removed each other. --without revokes the operators that you do not trust, and changes made by the remaining operators become valid again. ' +
      '--check only verifies your copy of the key. The key is read from --key-file or entered at a prompt.',
    ...mutation('public'),
    isSocketOnly: true,
    flags: [
      stringFlag('name', 'NAME', 'Name of the new admin (default: admin)', {
        isName: true,
        default: 'admin',
      }),
      stringsFlag('without', 'NAME', 'Revoke this operator (repeatable)', {
        isName: true,
        countMax: 64,
        default: [],
      }),
      booleanFlag('check', 'Verify the recovery key without changing anything'),
      localFileFlag('key-file', 'FILE', 'File that contains the recovery key'),
      passphraseFile,
    ],
    examples: ['trellis operator recover --check', 'trellis operator recover --without ben'],
    answer: typed<RecoverAnswer>(),
    handler: 'operator',
  }),
});

/** Defines `promote`, `change …` and `env diff`. */
import {
  booleanFlag,
  changeNamePattern,
  editsConfiguration,
  localFileFlag,
  maxFlag,
  mutation,
  readOnlyAccess,
  serviceTimeoutFlag,
  stringFlag,
  waitFlag,
  watchFlag,
} from '../../daemon/commands/flags.ts';
import type {
  ChangeDetails,
  ChangeList,
  DifferenceRow,
  PromoteAnswer,
  PublishAnswer,
} from './answers.ts';
import {
  changeDetails,
  changeList,
  differenceList,
  promotionReport,
  publishReport,
} from './cli/views.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';

const list = { max: 1_000, countMax: 1_000, default: [] } as const;
const whatArg = {
  name: 'WHAT',
  param: 'what',
  isMany: true,
  isOptional: true,
  complete: 'service',
  ...list,
} as const;
const nameArg = { name: 'NAME', param: 'name', pattern: changeNamePattern } as const;
const dryRunFlag = booleanFlag('dry-run', 'Show what would happen without changing anything');
const choice = { kind: 'strings', value: 'FIELD', ...list } as const;

const mergeFlags = [
  {
    name: 'take',
    ...choice,
    summary: 'Overwrite a field or object that was also changed in the target',
  },
  { name: 'keep', ...choice, summary: "Keep the target's value of a field or object this time" },
  { name: 'stay', ...choice, summary: "Keep the target's value of a field or object permanently" },
  {
    name: 'set',
    kind: 'pairs',
    value: 'NAME=VALUE',
    summary: 'Set a value, secret or variable in the target',
    max: 65_536,
    default: {},
  },
  {
    name: 'site',
    kind: 'pairs',
    value: 'FROM=TO',
    summary: 'Set the domain that a site has in the target',
    max: 1_000,
    default: {},
  },
  dryRunFlag,
  { ...waitFlag, summary: 'Wait until all affected services have been updated or have failed' },
  watchFlag,
  serviceTimeoutFlag,
  {
    name: 'expect',
    kind: 'string',
    summary: 'Proceed only if the fields still have this digest from a dry run',
    only: 'api',
    max: 64,
  },
] as const;

export default section('desired state', {
  promote: command({
    summary: 'Deploy change sets from the previous environment',
    about:
      'Publishes what has changed in the previous environment, merges it into this one field by field, and deploys it. Hosts, instance counts, values, secrets and data stay as they are. WHAT names change sets, labels, projects, services or fields, and defaults to everything that this environment lacks. Nothing is written until every question is answered; --yes refuses open questions.',
    ...editsConfiguration,
    // An operator who may change only the source can still publish.
    access: 'viewer',
    positionals: [whatArg],
    flags: [
      stringFlag('from', 'ENV', 'Environment or link to promote from (default: the previous one)', {
        complete: 'env',
        isName: true,
      }),
      {
        ...localFileFlag(
          'file',
          'FILE',
          'Promote a change set from a file, or - for standard input',
        ),
        short: 'f',
      },
      {
        name: 'text',
        kind: 'string',
        summary: 'The text of a change set file',
        only: 'api',
        max: 2 << 20,
      },
      {
        name: 'file-name',
        kind: 'string',
        summary: 'The name of that file',
        only: 'api',
        max: 200,
        default: 'file',
      },
      ...mergeFlags,
    ],
    examples: [
      'trellis promote --dry-run',
      'trellis promote shop --set shop.sender=orders@example.com --wait',
      'trellis promote --from production --env staging',
    ],
    audited: ['fileName', 'take', 'keep', 'stay'],
    answer: typed<PromoteAnswer>(),
    view: promotionReport,
    handler: () => import('./cli/promote.ts'),
  }),
  'change ls': command({
    summary: 'List change sets and their status in each environment',
    ...readOnlyAccess,
    flags: [maxFlag],
    examples: ['trellis change ls'],
    answer: typed<ChangeList>(),
    view: changeList,
  }),
  'change show': command({
    summary: 'Show the difference that a change set makes, or write it as a file',
    about: 'Without NAME, shows the fields that have not been published yet.',
    ...readOnlyAccess,
    positionals: [{ ...nameArg, isOptional: true }],
    flags: [
      stringFlag('format', 'FORMAT', 'Print a file for `trellis promote -f`: yaml or json', {
        choices: ['yaml', 'json'],
      }),
    ],
    examples: ['trellis change show', 'trellis change show 1.3 --format yaml'],
    answer: typed<ChangeDetails>(),
    view: changeDetails,
  }),
  'change publish': command({
    summary: 'Publish a change set for later environments',
    about:
      'WHAT names labels, published change sets, projects, services, fields or edits from `trellis history`. It defaults to the label NAME if there is one, and otherwise to everything that has not been published. A published change set cannot be modified, and is promoted as a whole.',
    ...mutation('operator'),
    positionals: [nameArg, whatArg],
    flags: [
      dryRunFlag,
      booleanFlag('if-changed', 'Succeed without publishing if nothing has changed'),
    ],
    examples: ['trellis change publish v14', 'trellis change publish 1.3 login search'],
    audited: ['name'],
    answer: typed<PublishAnswer>(),
    view: publishReport,
  }),
  'change revert': command({
    summary: 'Undo change sets in one environment',
    ...editsConfiguration,
    positionals: [{ ...nameArg, param: 'names', isMany: true, countMin: 1, countMax: 200 }],
    flags: mergeFlags,
    examples: ['trellis change revert 1.3 --wait'],
    audited: ['names', 'take', 'keep', 'stay'],
    answer: typed<PromoteAnswer>(),
    view: promotionReport,
    handler: () => import('./cli/promote.ts'),
  }),
  'change rm': command({
    summary: 'Discard a draft, or remove a label',
    about: 'The edits of a label stay applied. `trellis history undo` restores a draft.',
    ...mutation('operator'),
    positionals: [nameArg],
    examples: ['trellis change rm login'],
    audited: ['name'],
    answer: typed<EditAnswer>(),
    view: (_, { params }) => `removed ${String(params['name'])}`,
  }),
  'env diff': command({
    summary: 'Show how two environments differ, and why',
    ...readOnlyAccess,
    positionals: [
      { name: 'ENV', param: 'first', complete: 'env', isName: true },
      { name: 'OTHER', param: 'second', complete: 'env', isName: true },
    ],
    examples: ['trellis env diff staging production'],
    answer: typed<readonly DifferenceRow[]>(),
    view: differenceList,
  }),
});

/** Commands for the checks that hosts run. */
import type {
  CheckAccepted,
  CheckDiff,
  CheckHostRow,
  CheckList,
  CheckRunAnswer,
} from './answers.ts';
import { checkTable, diffTables, previewAccept, runResults } from './cli/views.ts';
import {
  editsConfiguration,
  hostFlag,
  maxFlag,
  mutation,
  readOnlyAccess,
  stringFlag,
  command,
  section,
  typed,
} from '../../daemon/sdk/commands.ts';

const nameArg = { name: 'NAME', param: 'name', isName: true } as const;
/** A parameter named `host` would keep the call from being forwarded to another environment. */
const onHost = { ...hostFlag('Use only this host'), param: 'onHost' } as const;

export default section('looking', {
  'check ls': command({
    summary: 'List checks and their latest results, failures first',
    about: 'Define checks in the `checks` section of a file; see `trellis help file checks`.',
    ...readOnlyAccess,
    flags: [onHost],
    examples: ['trellis check ls'],
    answer: typed<CheckList>(),
    view: checkTable,
  }),
  'check run': command({
    summary: 'Run a check now, or test a log check against a line',
    about: 'Exits with code 1 if the check does not pass on a host, or if the line does not match.',
    ...editsConfiguration,
    positionals: [nameArg],
    flags: [
      onHost,
      stringFlag('line', 'TEXT', 'Only test whether this line would match', {
        param: 'text',
        max: 16_384,
      }),
    ],
    examples: ['trellis check run disk', 'trellis check run hardware --host h2'],
    answer: typed<CheckRunAnswer>(),
    view: runResults,
    isFailure: ({ hosts, matches }) =>
      matches === false || hosts.some(({ state }) => state !== 'ok' && state !== 'skipped'),
  }),
  'check diff': command({
    summary: 'Show accepted and current files, hardware or output side by side',
    ...readOnlyAccess,
    access: 'admin',
    otherEnv: 'forward',
    timeLimitMs: 300_000,
    positionals: [nameArg],
    flags: [
      onHost,
      {
        ...maxFlag,
        summary: 'Maximum number of changes per host (default: 200)',
        default: 200,
        max: 200_000,
      },
    ],
    examples: ['trellis check diff hardware'],
    answer: typed<CheckDiff>(),
    view: diffTables,
  }),
  'check accept': command({
    summary: 'Accept the changes that a check has found',
    ...mutation('admin'),
    positionals: [nameArg],
    flags: [
      onHost,
      stringFlag('id', 'ID', 'Accept only the changes that `check diff` showed with this ID', {
        max: 64,
      }),
    ],
    examples: ['trellis check accept hardware --host h2'],
    audited: ['id'],
    answer: typed<CheckAccepted>(),
    confirm: previewAccept,
    view: ({ hosts }) =>
      hosts.length === 0
        ? 'there are no changes to accept'
        : `accepted the changes on ${hosts.join(', ')}`,
  }),
  'check probe': command({
    summary: 'Run a check on this host; other hosts call this',
    ...editsConfiguration,
    otherEnv: 'refuse',
    positionals: [nameArg],
    answer: typed<CheckHostRow>(),
  }),
});

/** Commands for forks, rehearsals, verified backups and previews. */
import { command, section, typed } from '../../daemon/commands/command.ts';
import {
  booleanFlag,
  dryRunFlag,
  durationFlag,
  editsConfiguration,
  mutation,
  projectArg,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
} from '../../daemon/commands/flags.ts';
import type {
  ForkAnswer,
  ForkRow,
  ForkSettingsRow,
  HostAnswer,
  VerificationRow,
} from './answers.ts';
import * as views from './views.ts';

const dayMs = 86_400_000;
/** A backup can take long to download. */
const runsFork = { ...mutation('operator'), timeLimitMs: 7 * dayMs, otherEnv: 'forward' } as const;
const backupFlag = stringFlag('backup', 'ID', 'Use this backup, or `latest`', {
  pattern: [/^(latest|[0-9a-f]{8,64})$/, 'must be `latest` or an ID from `trellis backup ls`'],
});
const outgoingFlag = booleanFlag('allow-outgoing', 'Allow connections to the internet (admin)');
const timeoutFlag = durationFlag(
  'timeout',
  'TIME',
  'Time for its services to start (default: 30m)',
  {
    param: 'timeoutMs',
    min: 1_000,
    max: dayMs,
  },
);
const dataFlags = [
  backupFlag,
  stringFlag('quarantined', 'NAME', 'Use this quarantined data from `trellis storage ls`', {
    max: 200,
  }),
  stringsFlag('service', 'NAME', 'Start only this service and its dependencies (repeatable)', {
    param: 'services',
    countMax: 200,
    max: 100,
  }),
  durationFlag('expires', 'TIME', 'Time until it is removed (default: 24h)', {
    param: 'expiresMs',
    min: 10_000,
    max: 30 * dayMs,
  }),
  outgoingFlag,
  booleanFlag('public', 'Let a site without a login serve it (admin)', { param: 'isPublic' }),
  booleanFlag('no-wait', 'Do not wait for its services, and keep it if they fail'),
  timeoutFlag,
  dryRunFlag,
] as const;

export default section('desired state', {
  'project fork': command({
    summary: 'Start an isolated copy of a project on a copy of its data',
    about:
      "A fork has production's data and secrets, and cannot reach production or the internet. " +
      'Use the names of its services with `trellis exec`, `logs`, `cp` and `forward`.',
    ...runsFork,
    positionals: [projectArg],
    flags: [
      stringFlag('as', 'NAME', 'Name the fork PROJECT-NAME (default: PROJECT-fork)', {
        isName: true,
      }),
      stringFlag('at', 'TIME', 'Use the last snapshot before this time, such as 10m or 14:02', {
        max: 40,
      }),
      stringFlag('on', 'HOST', 'Host that runs it (default: a standby)', {
        complete: 'host',
        max: 64,
      }),
      ...dataFlags,
      stringFlag('rm', 'NAME', 'Remove this fork and its data', { isName: true }),
    ],
    examples: [
      'trellis project fork shop',
      'trellis project fork shop --at 10m --service db',
      'trellis project fork shop --backup latest',
      'trellis project fork shop --rm shop-fork',
    ],
    answer: typed<ForkAnswer>(),
    view: views.forkText,
  }),
  'project forks': command({
    summary: 'List forks, including previews and running rehearsals',
    ...readOnlyAccess,
    positionals: [{ ...projectArg, isOptional: true }],
    examples: ['trellis project forks', 'trellis project forks shop'],
    answer: typed<readonly ForkRow[]>(),
    view: views.forkTable,
  }),
  'project rehearse': command({
    summary: "Try each of a project's deployments on a fork first",
    about: 'It applies to `apply`, Git, image updates and promotions.',
    ...editsConfiguration,
    positionals: [
      projectArg,
      { name: 'on|off', param: 'state', choices: ['on', 'off'], isOptional: true },
    ],
    flags: [
      stringFlag('outgoing', 'allow|deny', "Let the project's forks reach the internet (admin)", {
        choices: ['allow', 'deny'],
      }),
    ],
    examples: [
      'trellis project rehearse shop on',
      'trellis project rehearse shop --outgoing allow',
    ],
    answer: typed<ForkSettingsRow>(),
    view: views.rehearseText,
  }),
  'project fork-settings': command({
    summary: 'Show the settings of rehearsals, verified backups and previews',
    ...readOnlyAccess,
    answer: typed<readonly ForkSettingsRow[]>(),
  }),
  'backup verify': command({
    summary: "Restore a project's backup into a fork, and check that its services start",
    ...runsFork,
    positionals: [projectArg],
    flags: [
      durationFlag('every', 'TIME', 'Verify the latest backup at this interval, such as 7d', {
        param: 'everyMs',
        min: 60_000,
        max: 366 * dayMs,
      }),
      booleanFlag('off', 'Stop verifying regularly'),
      { ...backupFlag, name: 'from', param: 'from' },
      timeoutFlag,
    ],
    examples: ['trellis backup verify shop', 'trellis backup verify shop --every 7d'],
    answer: typed<VerificationRow>(),
    view: views.verificationText,
  }),
  'git previews': command({
    summary: 'Run a fork of each branch that matches a pattern, until the branch is deleted',
    about:
      'Previews start with empty data, and with the variables of PROJECT-preview. Each run of this command replaces all settings.',
    ...editsConfiguration,
    access: 'admin',
    isClusterWide: true,
    otherEnv: 'refuse',
    positionals: [projectArg],
    flags: [
      stringsFlag('branch', 'PATTERN', 'Branches to run, with * for any text (repeatable)', {
        param: 'branches',
        countMax: 10,
        max: 200,
        pattern: [/^[^\s~^:?[\\\0]+$/, 'must be the name of a branch, with * for any text'],
      }),
      booleanFlag('with-data', "Give production's data and secrets to anyone who can push"),
      outgoingFlag,
      booleanFlag('public', 'With --with-data, let a site without a login serve them', {
        param: 'isPublic',
      }),
      booleanFlag('off', 'Remove all previews'),
    ],
    examples: ["trellis git previews shop --branch 'feature/*'", 'trellis git previews shop --off'],
    audited: ['branches'],
    answer: typed<ForkSettingsRow>(),
    view: views.previewsText,
  }),
  'project start-fork': command({
    summary: 'Start a fork on this host',
    ...runsFork,
    positionals: [projectArg, { name: 'NAME', param: 'name', isName: true }],
    flags: [
      stringFlag('purpose', 'USE', 'What it is for', {
        choices: ['manual', 'rehearsal', 'verification', 'preview'],
        default: 'manual',
      }),
      durationFlag('at', 'MS', 'The time of its data', { param: 'atMs' }),
      stringFlag('branch', 'NAME', 'The branch of a preview', { max: 200 }),
      stringFlag('hash', 'HASH', 'Its commit', { max: 64 }),
      ...dataFlags,
    ],
    answer: typed<HostAnswer>(),
  }),
  'project remove-fork': command({
    summary: 'Remove a fork by its ID',
    ...mutation('operator'),
    positionals: [{ name: 'ID', param: 'id', max: 16 }],
    flags: [
      stringFlag('on', 'HOST', 'Its host (default: this one)', { complete: 'host', max: 64 }),
    ],
    audited: ['id'],
    answer: typed<null>(),
  }),
});

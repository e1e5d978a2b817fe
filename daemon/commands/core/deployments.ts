/** Commands for the deployments of a project. */
import type {
  DataSize,
  DeploymentOutput,
  DeploymentRow,
  LogPart,
} from '../../answers/deployment.ts';
import { command, section, typed } from '../command.ts';
import {
  booleanFlag,
  editsConfiguration,
  integerFlag,
  projectArg,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
} from '../flags.ts';
import { deploymentList } from '../views/deployments.ts';

const numberArg = {
  name: 'NUMBER',
  param: 'number',
  kind: 'integer',
  isOptional: true,
  min: 1,
} as const;
const ofDeployment = [projectArg, numberArg] as const;
const step = { access: 'operator', privilege: 'none', isMutation: false } as const;
const commitFlag = stringFlag('commit', 'HASH', 'The commit', { pattern: [/^[0-9a-f]{7,64}$/] });
const requestFlag = stringFlag('request', 'ID', 'The request that the attempt answers', {
  max: 64,
});
const errorFlag = stringFlag('error', 'TEXT', 'Why the project could not be changed', {
  max: 1_500,
});

export const deploymentCommands = section('services', {
  'project deployments': command({
    summary: "List a project's deployments, show a log, or confirm one that is held",
    about:
      'Without NUMBER, --log shows the latest deployment. Git and automatic image updates hold a deployment that would change existing data.',
    ...readOnlyAccess,
    positionals: ofDeployment,
    flags: [
      booleanFlag(
        'log',
        'Show the log, with the output of builds, migrations and failed containers',
        { only: 'cli' },
      ),
      booleanFlag('follow', 'With --log, show new lines until the deployment ends', {
        only: 'cli',
        short: 'f',
      }),
      booleanFlag('confirm', 'Accept the data changes of a held deployment, and deploy it', {
        only: 'cli',
      }),
      booleanFlag('rehearse', "With --confirm, try it on a copy of the project's data first", {
        only: 'cli',
      }),
      booleanFlag('no-wait', 'With --confirm, return without waiting for the deployment', {
        only: 'cli',
      }),
    ],
    examples: [
      'trellis project deployments shop',
      'trellis project deployments shop 7 --log',
      'trellis project deployments shop --confirm',
    ],
    answer: typed<readonly DeploymentRow[]>(),
    view: deploymentList,
    handler: 'deployments',
  }),
  'project deployment-log': command({
    summary: 'Stream the log of a deployment',
    ...step,
    positionals: ofDeployment,
    flags: [booleanFlag('follow', 'Send new lines until the deployment ends')],
    messages: typed<DeploymentOutput>(),
    answer: typed<DeploymentRow>(),
  }),
  'project log-part': command({
    summary: "Read a part of a deployment's log on this host",
    ...step,
    positionals: [projectArg],
    flags: [
      stringFlag('id', 'ID', 'The log', { isRequired: true, pattern: [/^[0-9a-f]{16}$/] }),
      integerFlag('offset', 'N', 'The first byte', { default: 0, min: 0 }),
    ],
    answer: typed<LogPart>(),
  }),
  'project reserve-host': command({
    summary: 'Choose the first host of a project that is being deployed',
    ...step,
    positionals: [{ name: 'PROJECT', param: 'project', isName: true }],
    flags: [
      stringsFlag('among', 'HOST', 'A possible host (repeatable). Omit it to end the reservation'),
      booleanFlag('is-created', 'Whether the deployment has created the project'),
    ],
    answer: typed<{ readonly host: string | null }>(),
  }),
  'project confirm-deployment': command({
    summary: 'Accept the data changes of a held deployment, and deploy it',
    ...editsConfiguration,
    positionals: ofDeployment,
    flags: [
      booleanFlag('dry-run', 'Only return the held deployment'),
      booleanFlag('rehearse', "Try it on a copy of the project's data first"),
      booleanFlag('no-wait', 'Return without waiting for the deployment'),
    ],
    answer: typed<DeploymentRow>(),
  }),
  'project log-build': command({
    summary: "Add the output of a build to the log of the caller's next deployment",
    ...step,
    positionals: [{ name: 'PROJECT', param: 'project', isName: true }],
    flags: [
      booleanFlag('is-new', 'Begin a new log'),
      booleanFlag('is-queued', 'Whether the build waits for others', { isOptional: true }),
      booleanFlag('is-over', 'Discard the log unless a deployment has it'),
      commitFlag,
      stringFlag('message', 'TEXT', "The commit's subject", { max: 200 }),
      stringFlag('author', 'NAME', "The commit's author", { max: 100 }),
      requestFlag,
      errorFlag,
    ],
    answer: typed<null>(),
  }),
  'project finish-deployment': command({
    summary: "Wait for the caller's open deployment, undo it if necessary, and record the outcome",
    ...editsConfiguration,
    positionals: [projectArg],
    flags: [errorFlag, commitFlag, { ...requestFlag, default: '' }],
    audited: ['commit'],
    answer: typed<null>(),
  }),
  'storage measure': command({
    summary: 'Measure the data at a path in a storage on this host',
    ...readOnlyAccess,
    otherEnv: 'refuse',
    positionals: [
      { name: 'STORAGE', param: 'name', isName: true },
      { name: 'PATH', param: 'path', min: 1, max: 4_096 },
    ],
    answer: typed<DataSize>(),
  }),
});

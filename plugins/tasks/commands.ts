/** Commands for running tasks on hosts. */
import {
  booleanFlag,
  durationFlag,
  expectedPlanParam,
  followFlag,
  localFileFlag,
  maxFlag,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
} from '../../daemon/commands/flags.ts';
import type {
  HostTask,
  TaskChunk,
  TaskList,
  TaskOutput,
  TaskReport,
  TaskRunAnswer,
} from './answers.ts';
import { taskTable } from './cli/views.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';

const pattern = [/^[0-9a-f]{8}$/, 'must be a task ID of 8 hex digits'] as const;
const withoutNul = [/^[^\0]*$/, 'must be UTF-8 text'] as const;
const idArg = { name: 'ID', param: 'id', pattern } as const;
const cmdArg = {
  name: 'CMD',
  param: 'cmd',
  isRest: true,
  isOptional: true,
  default: [],
  countMax: 256,
  max: 32_768,
  pattern: withoutNul,
} as const;
const textParam = {
  name: 'text',
  kind: 'string',
  summary: 'The text of a script',
  only: 'api',
  min: 1,
  max: 65_536,
  pattern: withoutNul,
} as const;
const timeoutFlag = durationFlag(
  'timeout',
  'TIME',
  'Stop the task after this long (default: 10m)',
  { param: 'timeoutMs', min: 1_000, max: 86_400_000 },
);
const hostsFlag = stringsFlag('host', 'HOST', "Select a host by name, or all hosts with '*'", {
  alias: 'node',
  param: 'hosts',
  complete: 'host',
  max: 64,
  countMax: 1_000,
  default: [],
});
const overrideFlag = booleanFlag(
  'override',
  'Run although the environment requires approval; this raises an alarm',
);

const inspects = { ...readOnlyAccess, access: 'admin' } as const;
const stops = { ...inspects, isMutation: true } as const;
const starts = { ...stops, privilege: 'depends' } as const;
const local = { otherEnv: 'refuse' } as const;

export default section('hosts', {
  'task run': command({
    summary: 'Run a command or script as root on selected hosts',
    about:
      "Select hosts with --host, --role or --where; a host must match all that you use. The task runs at most once on each, and is never queued for a host that is offline. CMD runs without a shell, so write `sh -c '…'` for pipes. With a script, CMD is its arguments.",
    ...starts,
    positionals: [cmdArg],
    flags: [
      hostsFlag,
      stringFlag('role', 'ROLE', 'Select the hosts with this role', {
        complete: 'role',
        isName: true,
      }),
      {
        name: 'where',
        kind: 'pairs',
        value: 'KEY=VALUE',
        summary: 'Select the hosts with this metadata',
      },
      {
        ...localFileFlag('file', 'FILE', "Run a local script, or '-' for standard input"),
        short: 'f',
      },
      stringFlag('script', 'NAME', 'Run a script that was stored with `trellis file put`', {
        complete: 'config-file',
        max: 255,
      }),
      stringFlag('again', 'ID', 'Repeat an earlier task on all or some of the hosts that ran it', {
        pattern,
      }),
      booleanFlag('wait', 'Show the output, and fail unless all hosts succeed'),
      booleanFlag('serial', 'Run on one host at a time until one fails; implies --wait'),
      timeoutFlag,
      stringFlag(
        'id',
        'ID',
        'Use this ID, so that hosts that have run the task do not run it again',
        { pattern },
      ),
      booleanFlag('dry-run', 'Show what would run on which hosts'),
      overrideFlag,
      textParam,
      expectedPlanParam,
    ],
    examples: [
      'trellis task run --role web --wait -- df -h /',
      "trellis task run --host '*' --serial --dry-run -- apt-get update",
    ],
    audited: ['where', 'again', 'id'],
    answer: typed<TaskRunAnswer>(),
    messages: typed<TaskOutput>(),
    handler: () => import('./cli/run.ts'),
  }),
  'task ls': command({
    summary: 'List recent tasks and their results',
    ...inspects,
    flags: [hostsFlag, maxFlag],
    examples: ['trellis task ls'],
    answer: typed<TaskList>(),
    view: taskTable,
  }),
  'task log': command({
    summary: 'Show the output of a task',
    ...inspects,
    positionals: [idArg],
    flags: [hostsFlag, followFlag('Wait for more output until the task ends')],
    examples: ['trellis task log 7f3a91c2 --host h2'],
    answer: typed<TaskList>(),
    messages: typed<TaskOutput>(),
    handler: () => import('./cli/log.ts'),
  }),
  'task stop': command({
    summary: 'Stop a running task',
    about: 'Sends SIGTERM, and SIGKILL after 5 seconds.',
    ...stops,
    timeLimitMs: 90_000,
    positionals: [idArg],
    flags: [hostsFlag],
    examples: ['trellis task stop 7f3a91c2'],
    audited: ['id'],
    answer: typed<TaskList>(),
    view: taskTable,
    isFailure: ({ tasks }) => tasks.some(({ state }) => state === 'unknown'),
  }),
  'task start': command({
    summary: 'Start a task on this host; other hosts call this',
    ...starts,
    ...local,
    positionals: [idArg, cmdArg],
    flags: [
      overrideFlag,
      textParam,
      { ...timeoutFlag, isRequired: true },
      {
        name: 'deadline-ms',
        kind: 'integer',
        summary: "Refuse the call after this time on the host's clock",
        isRequired: true,
      },
    ],
    audited: ['id'],
    answer: typed<HostTask>(),
  }),
  'task report': command({
    summary: "List this host's tasks; other hosts call this",
    ...inspects,
    ...local,
    positionals: [{ ...idArg, isOptional: true }],
    answer: typed<TaskReport>(),
  }),
  'task read': command({
    summary: "Read part of a task's output on this host; other hosts call this",
    ...inspects,
    ...local,
    positionals: [idArg, { name: 'OFFSET', param: 'offset', kind: 'integer', min: 0 }],
    flags: [followFlag('Wait a few seconds for more output')],
    answer: typed<TaskChunk>(),
  }),
  'task kill': command({
    summary: 'Stop a task on this host; other hosts call this',
    ...stops,
    ...local,
    positionals: [idArg],
    audited: ['id'],
    answer: typed<HostTask>(),
  }),
});

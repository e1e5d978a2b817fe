/** Commands for monitoring the cluster, and helper commands such as `dev`, `completion` and `help`. */
import type { DoctorAnswer } from '../../answers/doctor.ts';
import { isOpen } from '../../answers/finding-kinds.ts';
import type { LiveMessage } from '../../answers/live.ts';
import type { Finding } from '../../answers/finding.ts';
import type { MapAnswer, MapFile } from '../../answers/map.ts';
import type { SeenHead } from '../../member/audit/audit-line.ts';
import type { AuditRow, InfoAnswer, StrangerRow } from '../../answers/cluster.ts';
import type {
  AlertAckAnswer,
  AlertRow,
  EventRow,
  MomentAnswer,
  MomentRow,
  StatusAnswer,
} from '../../answers/overview.ts';
import { command, section, typed } from '../command.ts';
import {
  booleanFlag,
  followFlag,
  hostFlag,
  integerFlag,
  maxFlag,
  mutation,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
  verboseFlag,
} from '../flags.ts';
import {
  alertList,
  auditReport,
  findingsTable,
  infoReport,
  statusReport,
  doctorReport,
} from '../views/monitoring.ts';
import { editedText } from '../views/parts.ts';

const onHost = hostFlag('Host to query (default: this host)');

export const liveTopics = [
  'cluster',
  'findings',
  'services',
  'hosts',
  'leases',
  'conflicts',
  'events',
] as const;

export const monitoringCommands = section('looking', {
  'alert ls': command({
    summary: 'List active alerts and who acknowledged them',
    about:
      '`trellis findings` groups alerts by cause and shows them with everything else that needs attention.',
    ...readOnlyAccess,
    examples: ['trellis alert ls', 'trellis alert ls --json'],
    answer: typed<readonly AlertRow[]>(),
    view: alertList,
  }),
  'alert ack': command({
    summary: 'Acknowledge an alert or finding',
    about:
      'The acknowledgment is shared with all hosts. A problem that is resolved and then recurs must be acknowledged again. Acknowledging a finding also acknowledges its alerts.',
    ...mutation('operator'),
    positionals: [
      { name: 'ID', param: 'id', isOptional: true, complete: 'alert', min: 1, max: 200 },
    ],
    flags: [booleanFlag('all', 'Acknowledge all open alerts and findings')],
    examples: ['trellis alert ack daemon-down:h2', 'trellis alert ack --all'],
    answer: typed<AlertAckAnswer>(),
    view: (data, { style }) =>
      data.acknowledged.length === 0
        ? 'nothing to acknowledge'
        : `acknowledged: ${data.acknowledged.join(', ')}\n${editedText(data, style)}`,
  }),
  status: command({
    summary: 'Compare the cluster with its desired state',
    about:
      'Exits with code 1 if anything is wrong: missing instances, dead hosts, conflicts, configuration problems, exclusive services without a lease holder, or unacknowledged alerts other than a plain reboot.',
    ...readOnlyAccess,
    flags: [
      booleanFlag('all', 'Also list healthy items', { short: 'a', isOptional: true }),
      booleanFlag(
        'redundancy',
        'Show how many more host failures each exclusive service tolerates',
        { isOptional: true },
      ),
    ],
    examples: ['trellis status', 'trellis status --all', 'trellis status --redundancy'],
    answer: typed<StatusAnswer>(),
    view: statusReport,
    isFailure: ({ ok }) => !ok,
  }),
  map: command({
    summary: 'Show a map of the hosts and the services that run on them',
    about:
      'Hosts are grouped into lanes by network, and services by role. Use -o with a .svg or .pdf file to write a diagram. With more than 60 hosts, or more than 60 services and storage objects, each lane is collapsed to ' +
      'counts. A PDF always shows everything.',
    ...readOnlyAccess,
    flags: [
      stringFlag('output', 'FILE', 'Write the diagram to FILE (.svg or .pdf)', {
        short: 'o',
        complete: 'file',
        only: 'cli',
      }),
      stringFlag(
        'by',
        'KEY',
        'Group hosts by this metadata key or by network (default: dc, site, zone or rack, if most hosts have it)',
        { min: 1, max: 256 },
      ),
      stringFlag(
        'lane',
        'LANE',
        'Expand this lane (a group of hosts or services) to show each item',
        { min: 1, max: 600 },
      ),
      booleanFlag('all', 'Expand all groups to show every host and service', { short: 'a' }),
      stringFlag(
        'select',
        'NAME',
        'Highlight the connections of the given host, service or storage',
        { min: 1, max: 200 },
      ),
      stringFlag('theme', 'THEME', 'Color theme for SVG output: light (default) or dark', {
        choices: ['light', 'dark'],
        default: 'light',
      }),
      stringFlag('paper', 'SIZE', 'Paper size for PDF output: a4 (default) or a3', {
        choices: ['a4', 'a3'],
        default: 'a4',
      }),
      {
        name: 'format',
        kind: 'string',
        only: 'api',
        summary: 'The format of the response',
        choices: ['json', 'svg', 'pdf'],
        default: 'json',
      },
    ],
    examples: [
      'trellis map',
      'trellis map -o cluster.pdf --paper a3',
      'trellis map -o db.svg --select db',
      'trellis map --lane 10.0.1.0/24',
    ],
    handler: 'map',
    answer: typed<MapAnswer | MapFile>(),
  }),
  findings: command({
    summary: 'List problems that need attention, with suggested fixes',
    about:
      'Findings are grouped by cause, most urgent first: an unreachable host is one finding, however many services ran on it. Exits with code 1 if any finding is ' +
      'unacknowledged. Run `trellis alert ack ID` to acknowledge one.',
    ...readOnlyAccess,
    examples: ['trellis findings', 'trellis findings --json'],
    answer: typed<readonly Finding[]>(),
    view: findingsTable,
    isFailure: (rows) => rows.some(isOpen),
  }),
  info: command({
    summary: 'Show information about this host and its cluster',
    ...readOnlyAccess,
    examples: ['trellis info'],
    otherEnv: 'refuse',
    answer: typed<InfoAnswer>(),
    view: infoReport,
  }),
  doctor: command({
    summary: 'Check that this host meets the requirements of Trellis',
    about:
      'Exits with code 1 if a check fails. Warnings do not affect the exit code. If no daemon is running, checks the requirements for starting one.',
    ...readOnlyAccess,
    flags: [
      onHost,
      stringFlag(
        'profile',
        'NAME',
        'Fail unless the host is large enough: minimal, dev or production',
        { choices: ['minimal', 'dev', 'production'] },
      ),
      verboseFlag('Also list the checks that passed'),
      booleanFlag('unattended', "Run only this host's checks whose failures no finding reports", {
        only: 'api',
      }),
    ],
    examples: ['trellis doctor', 'trellis doctor --host h2 --profile production'],
    handler: 'doctor',
    otherEnv: 'forward',
    answer: typed<DoctorAnswer>(),
    view: doctorReport,
  }),
  events: command({
    summary: 'Show cluster events, oldest first',
    about:
      'Shows at most the last 64 events of each host; `trellis logs --source event` has older ones. Give times in UTC (14:02:11, 2026-12-20T14:02:11Z) or relative to now (5m).',
    ...readOnlyAccess,
    flags: [
      followFlag('Stream new events until interrupted'),
      { ...maxFlag, summary: 'Number of past events to show (default: 50)', min: 0 },
      stringFlag('from', 'TIME', 'Show only events at or after this time, such as 14:02 or 5m'),
      stringFlag('until', 'TIME', 'Show only events before this time'),
      verboseFlag('Show the events of leases as recorded, including routine ones'),
      stringFlag(
        'around',
        'TIME',
        'Show everything within 30 seconds of this time, including configuration changes and process exits',
        { only: 'cli' },
      ),
    ],
    examples: ['trellis events', 'trellis events -f --json', 'trellis events --around 14:02:11'],
    call: 'events/ls',
    handler: 'events',
    answer: typed<readonly EventRow[] | null>(),
    messages: typed<EventRow>(),
  }),
  live: command({
    summary: 'Stream changes to services, hosts, leases and conflicts',
    about:
      'With --json, the first line contains the full current state and each further line contains one change. The web UI uses the same stream.',
    ...readOnlyAccess,
    flags: [
      stringsFlag('topics', 'T', `Stream only these topics: ${liveTopics.join(', ')}`, {
        choices: liveTopics,
        countMax: liveTopics.length,
      }),
      stringFlag('service', 'S', 'Also stream the instances of this service', {
        complete: 'service',
        max: 63,
      }),
      hostFlag('Also stream status changes of the instances on the given host'),
      {
        name: 'after',
        kind: 'string',
        only: 'api',
        summary: 'Resume the stream after the message whose `mark` field contains this cursor',
        max: 64,
      },
    ],
    examples: ['trellis live', 'trellis live --topics services --json'],
    handler: 'live',
    answer: typed<null>(),
    messages: typed<LiveMessage>(),
  }),
  audit: command({
    summary: 'Show the audit log of commands run on a host',
    ...readOnlyAccess,
    flags: [
      onHost,
      maxFlag,
      booleanFlag(
        'unauthenticated',
        'Show rejected HTTPS login and join attempts, counted per minute',
        { alias: 'strangers', param: 'strangers', isOptional: true },
      ),
    ],
    examples: ['trellis audit', 'trellis audit --host h2', 'trellis audit --unauthenticated'],
    call: 'audit/ls',
    answer: typed<readonly AuditRow[] | readonly StrangerRow[]>(),
    view: auditReport,
  }),
  'audit seen': command({
    summary: 'Show the audit log hashes that this host has recorded for another host',
    ...readOnlyAccess,
    positionals: [{ name: 'NODE', param: 'node', pattern: [/^[0-9a-f]{64}$/] }],
    answer: typed<readonly SeenHead[]>(),
  }),
  moment: command({
    summary: 'List events, changes and container exits around a point in time, oldest first',
    ...readOnlyAccess,
    answer: typed<MomentAnswer>(),
  }),
  'instance ends': command({
    summary: 'List the container exits on this host within a time range',
    ...readOnlyAccess,
    withoutEnv: true,
    answer: typed<readonly MomentRow[]>(),
  }),
});

export const toolCommands = section('tools', {
  'dev up': {
    summary: 'Start a local multi-host development cluster on this machine',
    about:
      'Each host gets its own network namespace and container engine. Requires root. If the cluster already exists, its stopped hosts are restarted.',
    flags: [integerFlag('nodes', 'N', 'Number of hosts (default: 3)', { short: 'n' })],
    examples: ['trellis dev up -n 3'],
    handler: 'dev',
  },
  'dev add': {
    summary: 'Add a host to the local development cluster',
    examples: ['trellis dev add'],
    handler: 'dev',
  },
  'dev stop': {
    summary: 'Cut the power of a development host, until the next `dev up`',
    positionals: [{ name: 'HOST', param: 'host' }],
    examples: ['trellis dev stop h3'],
    handler: 'dev',
  },
  'dev rm': {
    summary: 'Drain a development host and delete it',
    positionals: [{ name: 'HOST', param: 'host' }],
    examples: ['trellis dev rm h3'],
    handler: 'dev',
  },
  'dev down': {
    summary: 'Remove the local development cluster and all of its data',
    examples: ['trellis dev down'],
    handler: 'dev',
  },
  'dev status': {
    summary: "List the development cluster's hosts and how to reach them",
    examples: ['trellis dev status'],
    handler: 'dev',
  },
  completion: {
    summary: 'Print a shell completion script',
    positionals: [{ name: 'SHELL', param: 'shell', complete: ['bash', 'zsh', 'fish'] }],
    examples: [
      'source <(trellis completion bash)',
      'trellis completion fish > ~/.config/fish/completions/trellis.fish',
    ],
    handler: 'completion',
  },
  help: {
    summary: 'Show help for a command or for the desired-state file',
    about:
      '`trellis help file` lists the fields of a file for `trellis apply`, and `trellis help file FIELD` explains one field.',
    positionals: [
      { name: 'COMMAND', param: 'words', isMany: true, isOptional: true, complete: 'help' },
    ],
    flags: [
      booleanFlag('all', 'List all commands'),
      booleanFlag(
        'schema',
        'With `file`, print the JSON Schema that editors use for completion and validation',
      ),
    ],
    examples: [
      'trellis help',
      'trellis help --all',
      'trellis help host drain',
      'trellis help file services.ports',
      'trellis help file --schema > trellis.schema.json',
    ],
    handler: 'help',
  },
});

/** Commands for managing the firewall. */
import {
  booleanFlag,
  confirmDryRun,
  editFlags,
  edits,
  hostFlag,
  mutation,
  projectArg,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
} from '../../daemon/commands/flags.ts';
import type { FirewallAnswer, FirewallKeptAnswer, RefusedRow } from './host/report-types.ts';
import {
  formatKeepOutcome,
  formatCounters,
  formatSources,
  formatOtherFirewall,
  formatBlocked,
  formatFirewallState,
  formatPurpose,
  formatOutgoing,
} from './operations/format-firewall.ts';
import { formatTable } from '../../daemon/commands/layout.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import { editView } from '../../daemon/commands/views/edits.ts';
import type { ViewContext, Style } from '../../daemon/commands/terminal.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';

const portArg = { name: 'PORT', param: 'port', max: 20 } as const;

const changes = mutation('operator');

const whereFlags = [
  hostFlag('Apply only to the given host (default: all hosts)'),
  stringFlag('role', 'ROLE', 'Apply only to hosts with this role', { complete: 'role', max: 63 }),
] as const;

const ofHosts = section('sites', {
  'firewall show': command({
    summary: "Show a host's ports, who can connect to them, and why",
    about:
      'The counters show connection attempts. Run `trellis env set firewall` to choose the firewall policy.',
    ...readOnlyAccess,
    flags: [
      hostFlag('Host to query (default: this host)'),
      stringFlag(
        'as',
        'POLICY',
        'Preview the rules under another policy: own, declared, closed or off',
        { choices: ['own', 'declared', 'closed', 'off'] },
      ),
    ],
    examples: ['trellis firewall show', 'trellis firewall show --host h2 --as closed'],
    otherEnv: 'forward',
    answer: typed<FirewallAnswer>(),
    view: firewallReport,
  }),
  'firewall keep': command({
    summary: 'Confirm new firewall rules before they are reverted',
    about:
      'Rules that could lock you out are reverted after one minute unless you confirm them. Open a new session and run this command ' +
      'there, because an existing session does not prove that you can still connect. If the rules were already reverted, a new trial period starts.',
    ...mutation('local'),
    flags: [hostFlag('Host whose rules to confirm (default: this host)')],
    examples: ['trellis firewall keep'],
    answer: typed<FirewallKeptAnswer>(),
    view: formatKeepOutcome,
  }),
  'firewall allow': command({
    summary: 'Open a port for a program that Trellis does not manage',
    about:
      'Write PORT as 8080, 53/udp or 60000-61000/udp. The rule takes effect under `trellis env set firewall closed`. ' +
      'For the ports of services and sites, use their `allow` field instead.',
    ...changes,
    positionals: [portArg],
    flags: [
      stringsFlag('from', 'NETWORK', 'Allow only this network or address (default: any)', {
        max: 1_000,
        countMax: 200,
        default: [],
      }),
      ...whereFlags,
      ...editFlags,
    ],
    examples: [
      'trellis firewall allow 9100 --from 10.0.0.0/8',
      'trellis firewall allow 51820/udp --role gateway',
    ],
    audited: ['port', 'from'],
    answer: typed<EditAnswer>(),
    view: editView,
  }),
  'firewall close': command({
    alias: ['firewall', 'strike'],
    call: 'firewall/strike',
    summary: 'Close a port that was allowed manually or automatically',
    about:
      'Write PORT as `trellis firewall show` lists it. Existing connections to the port are terminated.',
    ...changes,
    positionals: [portArg],
    flags: [...whereFlags, ...editFlags],
    examples: ['trellis firewall close 111/udp', 'trellis firewall close 3306 --host h2'],
    audited: ['port'],
    answer: typed<EditAnswer>(),
    view: editView,
  }),
});

const ofProjects = section('services', {
  'project isolate': command({
    summary: 'Isolate a project that was deployed before feature level 10',
    about:
      'Its services then accept connections only from their networks, their sites, the services that depend on them, and their published ports, which open only on the hosts of its role. ' +
      'The command first lists the recent connections that would end. No container is recreated, and `trellis history undo` reverts it. Newer projects are isolated from the start.',
    ...edits,
    positionals: [{ ...projectArg, isOptional: true }],
    flags: [booleanFlag('all', 'Isolate all projects that are not isolated yet'), ...editFlags],
    examples: ['trellis project isolate shop --dry-run', 'trellis project isolate --all'],
    confirm: confirmDryRun,
    answer: typed<EditAnswer>(),
  }),
  'project preview-isolation': command({
    summary: 'List the recent connections on this host that isolating projects would end',
    ...readOnlyAccess,
    flags: [
      stringsFlag('projects', 'PROJECT', 'The projects', {
        max: 200,
        countMax: 10_000,
        default: [],
      }),
    ],
    answer: typed<readonly RefusedRow[]>(),
  }),
});

export default { ...ofHosts, ...ofProjects };

export function firewallReport(data: FirewallAnswer, { style }: ViewContext): string {
  const rows = data.rows.map((row) => [
    `${row.port}${row.at === undefined ? '' : ` at ${row.at}`}`,
    formatSources(row),
    formatPurpose(row),
    formatCounters(row),
  ]);
  return [
    headLine(data, style),
    formatTable(['PORT', 'OPEN TO', 'REQUIRED BY', 'CONNECTION ATTEMPTS'], rows, style).trimEnd(),
    data.portRange === undefined
      ? ''
      : `public ports are allocated from ${data.portRange}; open that range in any firewall in front of the hosts`,
    formatOutgoing(data),
    ...data.refused.map((row) => style.warn(formatBlocked(row))),
    ...data.others.map(formatOtherFirewall),
  ]
    .filter((text) => text !== '')
    .join('\n');
}

function headLine(data: FirewallAnswer, style: Style): string {
  const policy = `${data.policy}${data.hosts === 'actual' ? ' actual' : ''}`;
  const line = `${data.host}: firewall ${policy}, ${formatFirewallState(data)}${data.reason === undefined ? '' : `: ${data.reason}`}`;
  if (data.state === 'failed' || data.state === 'taken-back') return style.bad(line);
  return data.state === 'trial' ? style.warn(line) : line;
}

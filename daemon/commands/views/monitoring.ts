/** Formats the output of `status`, `findings`, `alert`, `info`, `doctor` and `audit`. */
import { sentenceOf, type Finding } from '../../answers/finding.ts';
import type { StatusAnswer, AlertRow } from '../../answers/overview.ts';
import type { AuditRow, StrangerRow } from '../../answers/cluster.ts';
import { serviceTotals, hasWarning } from '../../answers/health-classes.ts';
import {
  formatElapsed,
  pairs,
  formatState,
  formatTable,
  when,
  listView,
  value,
} from '../layout.ts';
import { serviceTable } from './services.ts';
import { count, firstOf, listed, withMore } from '../../../crdt/listed.ts';
import { isInformational, isOpen } from '../../answers/finding-kinds.ts';
import type { DoctorAnswer } from '../../answers/doctor.ts';
import {
  fitsSeveral,
  noFailoverCode,
  formatProtectionTotals,
  formatReason,
} from '../../answers/protection.ts';
import { shellQuote } from '../../../crdt/text.ts';
import type { Style, ViewContext } from '../terminal.ts';

const projectsShownMax = 20;
const replicationShownMax = 2;

export function statusReport(data: StatusAnswer, { style, params }: ViewContext): string {
  const shown = params['all'] === true ? data.services : [];
  const lines = [headline(data, style)];
  if (shown.length > 0) lines.push('', serviceTable(shown, { style, params }).trimEnd());
  if (params['all'] === true && data.hosts.length > 0) {
    const rows = data.hosts.map((host) => [host.name, formatState(host.state, style)]);
    lines.push('', formatTable(['HOST', 'STATE'], rows, style).trimEnd());
  }
  if (params['redundancy'] === true) lines.push('', redundancyTable(data, style));
  const { findings = [], differences } = data;
  // Older daemons do not group the differences by cause.
  const problems =
    params['all'] === true || findings.length === 0
      ? differences.map((line) => style.bad(line))
      : findings.map((one) => findingText(one, style));
  if (problems.length > 0) lines.push('', ...problems);
  const named = new Set(findings.flatMap(({ objects }) => objects.map(({ name }) => name)));
  const remarks = [
    ...withMore(
      [
        ...protectionLines(data, params['all'] === true),
        ...limitLines(data, params['all'] === true),
        ...otherFailoverNotes(data).flatMap(({ subject, text }) =>
          named.has(subject) ? [] : text,
        ),
      ],
      params['all'] === true ? Infinity : projectsShownMax,
    ),
    ...data.services.filter(hasWarning).map(({ cause }) => cause ?? ''),
    ...(params['all'] === true ? (data.replication ?? []) : replicationLines(data)),
    ...(params['all'] === true || data.quarantined === undefined
      ? (data.setAside ?? [])
      : [
          `${firstOf(data.quarantined)}: some data is quarantined; see \`trellis storage quarantined\``,
        ]),
    ...(data.drains ?? []),
    ...(data.placing ?? []),
    ...(data.deployments ?? []),
    ...(data.encryption === 'off'
      ? ['encryption between hosts is off; turn it on with `trellis env set network.encrypt on`']
      : []),
  ].map((line) => style.warn(line));
  if (remarks.length > 0) lines.push('', ...remarks);
  return lines.join('\n');
}

/** Gives each project that is not protected one line, unless a finding says that it is down or gives the same reason. */
function protectionLines(
  { protection = [], findings = [] }: StatusAnswer,
  isComplete: boolean,
): readonly string[] {
  const explained = new Set(
    findings
      .filter(({ id, down = [] }) => down.length > 0 || id.startsWith(`${noFailoverCode}:`))
      .flatMap(({ objects }) => objects.map(({ name }) => name)),
  );
  const rows = protection.flatMap(({ project, reasons: [reason] }) =>
    reason === undefined || (reason.kind !== 'configured' && explained.has(reason.subject))
      ? []
      : { project, reason },
  );
  const groups = Map.groupBy(rows, (row) =>
    row.reason.subject === row.project && fitsSeveral(row.reason)
      ? formatReason({ ...row.reason, subject: '' })
      : row,
  );
  return [...groups.values()].map((group) => {
    const { project, reason } = group[0]!;
    const subject =
      reason.subject === project
        ? listed(
            group.map((one) => one.project),
            isComplete ? Infinity : projectsShownMax,
          )
        : `${project}: ${reason.subject}`;
    return formatReason({ ...reason, subject });
  });
}

/** Gives one line to all projects that are less protected for the same reason. */
function limitLines({ protection = [] }: StatusAnswer, isComplete: boolean): readonly string[] {
  const limits = protection.flatMap((one) => one.limits ?? []);
  return [...Map.groupBy(limits, ({ text }) => text).values()].map((group) => {
    const names = group.map(({ subject }) => subject);
    return formatReason({
      ...group[0]!,
      subject: listed(names, isComplete ? Infinity : projectsShownMax),
    });
  });
}

/** A failover adds a line for each project of the lost host, so only the first ones are shown. */
function replicationLines({ replication = [] }: StatusAnswer): readonly string[] {
  if (replication.length <= replicationShownMax + 1) return replication;
  const more = replication.length - replicationShownMax;
  const rest = `${more} more notes on replication; \`trellis status --all\` lists them`;
  return [...replication.slice(0, replicationShownMax), rest];
}

/** Returns the hosts that have yielded, and everything from an older daemon, which reports no verdicts. */
function otherFailoverNotes({
  failover = [],
  protection = [],
}: StatusAnswer): NonNullable<StatusAnswer['failover']> {
  const explained = new Set(
    protection.flatMap(({ reasons }) => reasons.map(({ subject }) => subject)),
  );
  return failover.filter(({ subject }) => !explained.has(subject));
}

export function findingsTable(rows: readonly Finding[], { style }: ViewContext): string {
  if (rows.length === 0) return 'nothing needs attention';
  const lines = rows.map((row) => findingText(row, style));
  const first = rows.find(isOpen)?.id;
  const hint = `to acknowledge a finding, run \`trellis alert ack ${shellQuote(first ?? '')}\`, or use \`--all\``;
  return [...lines, ...(first === undefined ? [] : ['', style.dim(hint)])].join('\n');
}

export function alertList(rows: readonly AlertRow[], { style }: ViewContext): string {
  return rows.map((row) => alertText(row, style)).join('\n') || 'no active alerts';
}

function alertText(row: AlertRow, style: Style): string {
  const seen =
    row.acknowledged === null
      ? ''
      : `  ${style.dim(`acknowledged by ${row.acknowledged.operator ?? 'an operator'} at ${when(row.acknowledged.at)}`)}`;
  const severity = row.severity === 'alarm' ? style.bad(row.severity) : style.warn(row.severity);
  return `${severity}  ${style.bold(row.id)}  since ${when(row.since)}, reported by ${row.reportedBy.join(', ')}${seen}\n    ${row.text}\n    ${style.dim(row.todo)}`;
}

export function infoReport(data: object, { style }: ViewContext): string {
  // The CA certificate is only useful to scripts, so it appears only with `--json`.
  const shown = Object.entries(data).filter(([name]) => name !== 'caPem');
  return pairs(flat(Object.fromEntries(shown), ''), style);
}

export function auditReport(
  rows: readonly (AuditRow | StrangerRow)[],
  context: ViewContext,
): string {
  return context.params['strangers'] === true
    ? rejectedRequestTable(rows as readonly StrangerRow[], context)
    : auditTable(rows as readonly AuditRow[], context);
}

function findingText(row: Finding, style: Style): string {
  const { severity, since, todo, acknowledged } = row;
  const text = row.outage ?? (isInformational(row) ? row.text : sentenceOf(row));
  const age =
    since === null ? '' : ` (for ${formatElapsed(Math.max(0, Date.now() - Date.parse(since)))})`;
  if (acknowledged !== null)
    return style.dim(`${text}${age}\n  acknowledged by ${acknowledged.operator ?? 'an operator'}`);
  const hasAlert =
    row.outage === undefined &&
    row.objects.some(({ kind, name }) => kind === 'alert' && name === row.id);
  return `${severity === 'bad' ? style.bad(text) : style.warn(text)}${age}\n  ${todo}${hasAlert ? style.dim(` (alert ${row.id})`) : ''}`;
}

const auditTable = listView<AuditRow>('no commands were recorded', (row) => ({
  TIME: when(row.at),
  OPERATOR: row.operator ?? (row.via === 'socket' ? 'root' : '(anonymous)'),
  VIA: row.via,
  COMMAND: [row.group, row.command, row.params['name'] ?? row.params['what']]
    .filter((word) => typeof word === 'string')
    .join(' '),
  RESULT: row.result,
}));

const rejectedRequestTable = listView<StrangerRow>('no requests were rejected', (row) => ({
  'LAST SEEN': when(row.at),
  ADDRESS: row.address,
  REQUEST: row.asked,
  RESULT: row.result,
  COUNT: String(row.count),
}));

/**
 * Formats the `status --redundancy` table, which shows how many more host failures each service can tolerate. Older
 * daemons do not send this data.
 */
function redundancyTable(data: StatusAnswer, style: Style): string {
  const rows = (data.exclusive as StatusAnswer['exclusive'] | undefined) ?? [];
  const lines = rows.map((row) => [
    row.service,
    row.holder ?? style.bad('none'),
    row.survives < 0
      ? style.bad('down')
      : row.survives === 0
        ? style.warn('no more failures')
        : count(row.survives, 'more failure'),
    row.limit,
  ]);
  const head = ['SERVICE', 'HOLDER', 'TOLERATES', 'LIMITED BY'];
  return formatTable(head, lines, style).trimEnd() || 'no exclusive services';
}

function headline(data: StatusAnswer, style: Style): string {
  const live = data.hosts.filter((host) => host.state !== 'dead' && host.state !== 'left').length;
  const parts = [
    `${live}/${count(data.hosts.length, 'host')} online`,
    formatProtectionTotals(data.protection ?? []) ?? '',
    servicesText(data),
    data.conflicts === 0 ? 'no conflicts' : count(data.conflicts, 'conflict'),
    firstOf(otherFailoverNotes(data).map(({ summary }) => summary)),
  ].filter(Boolean);
  const verdict = data.ok ? style.good('OK') : style.bad('needs attention');
  // Omit the host and service counts if no hosts are known, which happens after this host has been removed from the
  // cluster.
  const counts = data.hosts.length === 0 ? '' : ` (${parts.join('; ')})`;
  return `${data.cluster} / ${data.env}: ${verdict}${counts}`;
}

/** Summarizes the services by status, such as '3 services: 2 healthy, 1 stopped'. */
function servicesText({ services }: StatusAnswer): string {
  const totals = serviceTotals(services);
  return `${count(services.length, 'service')}${totals === '' ? '' : `: ${totals}`}`;
}

/** Flattens nested objects into rows with dotted keys, such as 'a.b'. */
function flat(data: Readonly<Record<string, unknown>>, prefix: string): [string, string][] {
  return Object.entries(data).flatMap(([key, entry]): [string, string][] => {
    if (entry === null || entry === undefined) return [];
    if (Array.isArray(entry)) return [[prefix + key, entry.map(value).join(', ')]];
    if (typeof entry === 'object')
      return flat(entry as Record<string, unknown>, `${prefix}${key}.`);
    return [[prefix + key, value(entry)]];
  });
}

/** Everyday names for the checks that are named after the parts of the lease protocol. */
const labels: ReadonlyMap<string, string> = new Map([
  ['guard', 'failover'],
  ['gate', 'fencing'],
  ['traffic gate', 'traffic fencing'],
  ['voters', 'quorum'],
]);

export function doctorReport(
  { host, checks }: DoctorAnswer,
  { style, params }: ViewContext,
): string {
  const isVerbose = params['verbose'] === true;
  const problems = checks.filter(({ result }) => result !== 'ok');
  const lines = (isVerbose ? checks : problems).flatMap(({ name, result, detail, todo }) => {
    const label = isVerbose ? name : (labels.get(name) ?? name);
    const line = `${formatState(result, style)}${' '.repeat(6 - result.length)}${style.bold(label)}  ${detail}`;
    return todo === '' ? line : [line, `      ${todo}`];
  });
  const passed = problems.length === 0 ? 'all' : `${checks.length - problems.length} of`;
  return [...lines, `${passed} ${count(checks.length, 'check')} passed on ${host}`].join('\n');
}

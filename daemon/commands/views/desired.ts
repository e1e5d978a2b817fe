/** Formats the output of `apply`, `diff`, `plan` and `conflicts`. */
import {
  type ApplyAnswer,
  type DiffAnswer,
  type FieldChange,
  type StartedFork,
} from '../../answers/desired.ts';
import type { ConflictRow } from '../../answers/history.ts';
import type { PlanAnswer, AdviceAnswer, PendingApproval } from '../../answers/edit.ts';
import { inFileSyntax, formatUndoChange } from './format-change.ts';
import { value, when, recordTable } from '../layout.ts';
import { foreignLines, noteLines, planLines, privilegeLines, summaryLines } from './parts.ts';
import { newsIn, outcomeLines, projectPlan, serviceLines, verdictLines } from './project-apply.ts';
import type { ProjectOutline } from '../../answers/apply.ts';
import { replicationLines } from './format-notes.ts';
import { composeFieldPath } from './compose-field-names.ts';
import {
  briefNotes,
  describeDifference,
  describeHandling,
  describeSurvival,
  type ProjectReport,
} from './project-report.ts';
import { count, listed, firstOf } from '../../../crdt/listed.ts';
import { shellQuote } from '../../../crdt/text.ts';
import type { Style, ViewContext } from '../terminal.ts';
import { camelCase } from '../lookup.ts';
import { utcSecond } from '../../base/timestamps.ts';

const valueCharsMax = 60;
const briefChangesMax = 10;

export function applyReport(answer: ApplyAnswer, { style, params }: ViewContext): string {
  if (answer.fork !== undefined) return forkReport(answer.fork);
  const isBrief = isProjectReport(answer) && params['verbose'] !== true;
  const data = isBrief
    ? { ...briefNotes(answer), plan: answer.plan && projectPlan(answer.plan, answer.outline) }
    : answer;
  if (isBrief && !answer.dryRun && answer.outline !== undefined)
    return deployedReport({ ...answer, ...data }, answer.outline, { style, params });
  const { powers = [], ...plan } = data.plan ?? {};
  const lines = privilegeLines({ powers }, style);
  // A new project changes hundreds of fields.
  if (data.dryRun && !(isBrief && data.changes.length > briefChangesMax))
    lines.push(...changeLines(data, style, 'differences' in data));
  if (data.madeRole !== undefined && !isBrief)
    lines.push(
      `created role ${data.madeRole.name} and assigned it to ${data.madeRole.hosts.join(', ')}`,
    );
  // A preview highlights every removal. Afterward, the plan's row for an object is enough.
  const rows = data.dryRun ? [] : (data.plan?.services ?? []);
  const inPlan = new Set(rows.flatMap(({ name }) => [name, `service ${name}`]));
  for (const name of data.pruned) if (!inPlan.has(name)) lines.push(style.bad(`- ${name}`));
  for (const cost of data.costs ?? []) lines.push(style.warn(cost));
  const { secrets = [] } = data;
  for (const name of isBrief ? [] : secrets)
    lines.push(data.dryRun ? `secret ${name} would get a new value` : `stored secret ${name}`);
  for (const image of data.pushed)
    lines.push(
      data.dryRun
        ? `image ${image} would be pushed to the cluster from this host`
        : `pushed image ${image} to the cluster`,
    );
  if (data.plan !== null) lines.push(...planLines(plan as PlanAnswer, style));
  if (data.plan !== null && data.dryRun) lines.push(...summaryLines(data.plan, style));
  lines.push(...foreignLines(data.foreign, style));
  lines.push(...noteLines(data, style, applyCommand({ ...params, prune: true })));
  const outline = isBrief ? answer.outline : undefined;
  if (isProjectReport(answer)) lines.push(...reportLines(answer, style, outline), '');
  lines.push(appliedLine(data, params['now'] === true));
  const but = (data.stopped ?? []).length === 0 ? '' : ' except stopped ones';
  const held =
    data.held === undefined
      ? ''
      : `; the rollout of ${data.held.join(', ')} is waiting, so the previous version is still running`;
  if (data.seenBy !== undefined)
    lines.push(`received by ${data.seenBy.join(', ')}; all services${but} are running${held}`);
  return lines.join('\n');
}

/** Formats the result for a Compose project: its services, all warnings, and of the rest only what is new. */
function deployedReport(
  answer: ApplyAnswer & ProjectReport,
  outline: ProjectOutline,
  { style, params }: ViewContext,
): string {
  const { plan, pruned } = answer;
  const news = newsIn(answer, outline);
  const inPlan = (plan?.services ?? []).flatMap(({ name }) => [name, `service ${name}`]);
  const isHurried = params['now'] === true && answer.hash === null && inPlan.length > 0;
  return [
    ...serviceLines(answer, outline, style),
    ...pruned.flatMap((name) => (inPlan.includes(name) ? [] : style.bad(`- ${name}`))),
    ...(plan === null ? [] : planLines({ ...plan, services: [] }, style)),
    ...foreignLines(answer.foreign, style),
    ...(outline.isNew ? replicationLines(answer.replication ?? [], 'the volumes of') : []),
    ...noteLines({ ...answer, replication: [] }, style, applyCommand({ ...params, prune: true })),
    ...mountLines(news, style),
    ...(outline.isVerdictNew ? verdictLines(answer, outline, style) : []),
    ...differenceLines(news, style),
    ...(isHurried ? [appliedLine(answer, true)] : outcomeLines(answer)),
  ].join('\n');
}

export function diffReport(data: DiffAnswer, { style, params }: ViewContext): string {
  const secrets = (data.secrets ?? []).map((name) => style.warn(`~ secrets/${name}: new value`));
  const lines = [...changeLines(data, style, params['isCompose'] === true), ...secrets];
  return [
    ...(lines.length === 0 ? ['no differences'] : lines),
    ...foreignLines(data.foreign, style),
    ...noteLines({ absent: data.absent }, style, applyCommand({ ...params, prune: true })),
  ].join('\n');
}

export function planReport(answer: PlanAnswer, { style, params }: ViewContext): string {
  const isBrief = isProjectReport(answer) && params['verbose'] !== true;
  const data = isBrief ? projectPlan(briefNotes(answer), answer.outline) : answer;
  const lines = planLines(data, style);
  lines.push(...summaryLines(data, style), ...foreignLines(data.foreign, style));
  lines.push(...noteLines(data, style, applyCommand({ ...params, prune: true })));
  lines.push(...adviceLines(data));
  if (data.unplaceable.length > 0) lines.push(unplaceableHint(params));
  if (isProjectReport(answer))
    lines.push(...reportLines(answer, style, isBrief ? answer.outline : undefined));
  if (data.approval !== undefined)
    return [...lines, ...approvalLines(data.approval, style)].join('\n').replace(/^\n/, '');
  if (data.steps.length === 0 && data.isQuiet !== true)
    lines.push(data.unplaceable.length > 0 ? 'nothing to apply' : 'nothing to do');
  else if (typeof params['without'] === 'string')
    lines.push('', `Nothing was changed: ${params['without']} is still in the cluster.`);
  else if (typeof params['file'] === 'string')
    lines.push('', `Run \`${applyCommand(params)}\` to apply this plan.`);
  else lines.push('', `Run \`trellis plan apply ${data.id}\` to apply this plan.`);
  return lines.join('\n');
}

function approvalLines(
  { id, signedBy, approvers, changes, more }: PendingApproval,
  style: Style,
): string[] {
  const groups = Map.groupBy(changes, ({ operator }) => operator);
  const who =
    signedBy.length === 0
      ? 'Two operators must each run'
      : `Signed by ${listed(signedBy)}. To deploy it, ${approvers.join(' or ') || 'a second operator'} must run`;
  return [
    ...[...groups].flatMap(([operator, own]) => [
      '',
      style.warn(`Changes by ${operator} that await approval:`),
      // A line break in a value must not look like the end of that value.
      ...own.map((change) => `  ${formatUndoChange(change).replaceAll('\n', '\\n')}`),
    ]),
    ...(more === 0 ? [] : [`  and ${more} more: see \`trellis history --values\``]),
    '',
    `${who} \`trellis plan approve ${id}\`.`,
    `To revert these changes, run \`trellis plan withdraw ${id}\`.`,
  ];
}

export function planApproved({ steps }: PlanAnswer, { params }: ViewContext): string {
  return `approved and applied plan ${String(params['id'])} (${count(steps.length, 'step')})`;
}

export function planSpread(data: PlanAnswer, context: ViewContext): string {
  if (data.steps.length > 0) return movedText(data, context, 'spread');
  const text = 'nothing to do: all services are already balanced across hosts';
  return [text, ...adviceLines(data)].join('\n');
}

export function planRoom(data: PlanAnswer, context: ViewContext): string {
  if (data.steps.length > 0) return movedText(data, context, 'make-room');
  const text =
    'nothing to move: no move would free enough capacity; run `trellis plan advise` for other options';
  return [...planLines(data, context.style), text].join('\n');
}

export function planApplied({ id, steps }: PlanAnswer): string {
  return `applied plan ${id} (${count(steps.length, 'step')})`;
}

export function planAdvice({ recommendations, unplaceable = [] }: AdviceAnswer): string {
  if (recommendations.length > 0)
    return recommendations.map(({ text, command }) => `${text}\n  ${command}`).join('\n');
  return unplaceable.length === 0
    ? 'no recommendations: all instances are placed, and every host is needed for capacity or failover'
    : `no recommendations: no move, role change or additional host would make ${listed(unplaceable)} fit; run \`trellis plan\` to see why`;
}

export function conflictList(rows: readonly ConflictRow[], { style }: ViewContext): string {
  if (rows.length === 0) return 'no conflicts';
  return rows.map((row) => conflictText(row, style)).join('\n\n');
}

/**
 * Formats a plan that moves instances. `command` is the subcommand to suggest after a dry run. The usual
 * `plan apply` cannot be suggested, because it would compute a new plan without these moves.
 */
function movedText(data: PlanAnswer, { style, params }: ViewContext, command: string): string {
  const hint = `Run \`trellis plan ${command} --plan ${data.id}\` to apply this plan.`;
  const end = params['dryRun'] === true ? ['', hint] : [planApplied(data)];
  return [...planLines(data, style), ...summaryLines(data, style), ...end].join('\n');
}

/**
 * Builds the hint for instances that do not fit on any host. `plan advise` examines only the configuration that is
 * already applied, so the hint says to apply a file first, and does not suggest that command for a `--without`
 * simulation.
 */
function unplaceableHint({ file, without }: Readonly<Record<string, unknown>>): string {
  if (typeof without === 'string') return `some instances cannot be placed without ${without}`;
  const when = typeof file === 'string' ? 'after applying the file, ' : '';
  return `instances that cannot be placed will not run: ${when}run \`trellis plan advise\` for recommendations`;
}

function adviceLines({ recommendations = [] }: Partial<PlanAnswer>): readonly string[] {
  return (recommendations as readonly { readonly text: string; readonly command: string }[]).map(
    ({ text, command }) => `recommended: ${text}: \`${command}\``,
  );
}

/** The flags that a suggested `trellis apply` repeats, in addition to its files. */
const repeatedFlags = [
  'project',
  'role',
  'source',
  'profile',
  'env-file',
  'secret',
  'plain',
  'set',
  'init-on',
];
const repeatedSwitches = ['keep-secrets', 'prune', 'overwrite', 'empty', 'build'];

function applyCommand(given: Readonly<Record<string, unknown>>): string {
  const set = Object.entries(given['set'] ?? {}).map((pair) => pair.join('='));
  const params: typeof given = { ...given, set, initOn: given['beginOn'] };
  const valuesOf = (name: string): string[] => [params[camelCase(name)] ?? []].flat() as string[];
  return [
    'trellis apply',
    ...[...valuesOf('file'), ...valuesOf('moreFiles')].map((file) => `-f ${shellQuote(file)}`),
    ...repeatedFlags.flatMap((name) => valuesOf(name).map((one) => `--${name} ${shellQuote(one)}`)),
    ...repeatedSwitches.flatMap((name) => (params[camelCase(name)] === true ? `--${name}` : [])),
  ].join(' ');
}

function changeLines(
  { changes, more = 0 }: Pick<DiffAnswer, 'changes'> & Partial<Pick<DiffAnswer, 'more'>>,
  style: Style,
  isCompose: boolean,
): string[] {
  const lines = changes.map((change) => changeLine(inFile(change, isCompose), style));
  return more === 0 ? lines : [...lines, `and ${count(more, 'more change')}`];
}

function appliedLine(data: ApplyAnswer, isNow: boolean): string {
  if (data.dryRun) {
    const [fields, secrets] = [data.changes.length + (data.more ?? 0), data.secrets?.length ?? 0];
    const parts = [
      ...(fields > 0 || secrets === 0 ? [count(fields, 'field')] : []),
      ...(secrets > 0 ? [count(secrets, 'secret')] : []),
    ];
    return `dry run: ${listed(parts)} would change`;
  }
  const isHurried = isNow && (data.plan?.services ?? []).length > 0;
  if (data.hash === null)
    return isHurried
      ? 'the rollout now replaces all remaining instances at once'
      : 'no changes needed';
  return `applied: ${count(data.changed, 'field')} changed (edit ${data.hash.slice(0, 12)})`;
}

/** Converts a field change to the field names and value syntax of the user's file. */
function inFile(change: FieldChange, isCompose: boolean): FieldChange {
  const [, object, field] = /^([^/]+\/[^/]+)\/(.+)$/s.exec(change.path) ?? [];
  if (object === undefined || field === undefined) return change;
  const { from, to, field: name } = inFileSyntax({ ...change, object, field });
  const path = `${object}/${name}`;
  return { path: isCompose ? composeFieldPath(path) : path, from, to };
}

function changeLine(change: FieldChange, style: Style): string {
  if (change.from === null) return style.good(`+ ${change.path}: ${short(change.to)}`);
  if (change.to === null) return style.bad(`- ${change.path}: ${short(change.from)}`);
  return style.warn(`~ ${change.path}: ${short(change.from)} -> ${short(change.to)}`);
}

function conflictText(row: ConflictRow, style: Style): string {
  const lines = [`${style.bold(row.id)}  ${row.subject} ${row.pointer}`];
  for (const entry of row.values) {
    const mark = entry.inForce ? style.good(' (active)') : '';
    const author = `${entry.operator}, session ${entry.session.slice(0, 8)}, ${when(entry.at)}`;
    lines.push(`  ${entry.n}: ${short(entry.value)}${mark}  ${style.dim(author)}`);
  }
  lines.push(style.dim(`  resolve it with \`trellis conflicts pick ${row.id} N\``));
  return lines.join('\n');
}

function short(leaf: unknown): string {
  const text = value(leaf);
  return text.length > valueCharsMax ? `${text.slice(0, valueCharsMax)}…` : text;
}

function isProjectReport(answer: object): answer is ProjectReport {
  return 'differences' in answer;
}

/** With an `outline`, the verdict has its short form. */
function reportLines(report: ProjectReport, style: Style, outline?: ProjectOutline): string[] {
  const { survival } = report;
  const verdict = outline
    ? verdictLines(report, outline, style)
    : [
        style[survival.survives ? 'good' : 'warn'](describeSurvival(report)),
        ...survival.obstacles.map(({ message, remedy }) => `- ${message} ${remedy}`),
      ];
  return [...mountLines(report, style), ...verdict, ...differenceLines(report, style)];
}

function mountLines({ data }: Pick<ProjectReport, 'data'>, style: Style): string[] {
  const rows = data.map((row) => ({
    MOUNT: row.mount,
    DATA: describeHandling(row),
    SERVICES: firstOf(row.services),
  }));
  return rows.length === 0 ? [] : ['', recordTable(rows, style).trimEnd()];
}

function differenceLines(
  { differences }: Pick<ProjectReport, 'differences'>,
  style: Style,
): string[] {
  const lines = differences.map((difference) => `- ${describeDifference(difference)}`);
  return lines.length === 0 ? [] : ['', style.bold('Differences from Docker Compose:'), ...lines];
}

export function forkReport(fork: StartedFork): string {
  const { name, project, host, data, services, urls, expiresAt } = fork;
  return [
    `started fork ${name} on ${host} with ${data}; ${project} is unchanged`,
    `services: ${services.join(', ')}; reach them with \`trellis exec\`, \`logs\`, \`cp\` and \`forward\``,
    ...urls,
    `${expiresAt === null ? 'to remove it' : `it expires at ${utcSecond(Date.parse(expiresAt))}; to remove it earlier`}, run \`trellis project fork ${project} --rm ${name}\``,
  ].join('\n');
}

/** Formats the output of `apply`, `diff`, `plan` and `conflicts`. */
import type {
  ApplyAnswer,
  DiffAnswer,
  FieldChange,
} from '../operations/desired/desired-answers.ts';
import type { ConflictRow } from '../operations/history/history-answers.ts';
import type { PlanAnswer } from '../operations/edit-answers.ts';
import { inFileWords } from '../operations/history/change-words.ts';
import { count, value, when } from './layout.ts';
import type { Style } from './terminal.ts';
import {
  foreignLines,
  noteLines,
  planLines,
  powerLines,
  shellWord,
  summaryLines,
} from './view-parts.ts';
import type { Views } from './view.ts';

const valueCharsMax = 60;

export const desiredViews: Views = {
  applied: (data: ApplyAnswer, { style, params }) => {
    const { powers = [], ...plan } = data.plan ?? {};
    const lines = powerLines({ powers }, style);
    if (data.dryRun) lines.push(...changeLines(data, style));
    if (data.madeRole !== undefined)
      lines.push(
        `role ${data.madeRole.name} is made, and given to ${data.madeRole.hosts.join(', ')}`,
      );
    for (const name of data.pruned) lines.push(style.bad(`- ${name}`));
    for (const image of data.pushed)
      lines.push(
        data.dryRun
          ? `image ${image} would be put into the cluster from this host`
          : `image ${image} is in the cluster`,
      );
    if (data.plan !== null) lines.push(...planLines(plan as PlanAnswer, style));
    if (data.plan !== null && data.dryRun) lines.push(...summaryLines(data.plan, style));
    lines.push(...foreignLines(data.foreign, style));
    lines.push(...noteLines(data, style, applyCommand({ ...params, prune: true })));
    lines.push(appliedLine(data, params['now'] === true));
    const but = (data.stopped ?? []).length === 0 ? '' : ' that is not stopped';
    const held =
      data.held === undefined ? '' : `, ${data.held.join(', ')} as before: the change waits`;
    if (data.seenBy !== undefined)
      lines.push(`seen by ${data.seenBy.join(', ')}; all of it${but} runs${held}`);
    return lines.join('\n');
  },
  diff: (data: DiffAnswer, { style, params }) =>
    [
      ...(data.changes.length === 0 ? ['no difference'] : changeLines(data, style)),
      ...foreignLines(data.foreign, style),
      ...noteLines({ absent: data.absent }, style, applyCommand({ ...params, prune: true })),
    ].join('\n'),
  plan: (data: PlanAnswer, { style, params }) => {
    const lines = planLines(data, style);
    lines.push(...summaryLines(data, style), ...foreignLines(data.foreign, style));
    lines.push(...noteLines(data, style, applyCommand({ ...params, prune: true })));
    lines.push(...adviceLines(data));
    if (data.unplaceable.length > 0) lines.push(roomHint(params));
    if (data.steps.length === 0 && data.isQuiet !== true)
      lines.push(data.unplaceable.length > 0 ? 'nothing to commit' : 'nothing to do');
    else if (typeof params['without'] === 'string')
      lines.push('', `Nothing was changed: ${params['without']} is still there.`);
    else if (typeof params['file'] === 'string')
      lines.push('', `Do it with \`${applyCommand(params)}\`.`);
    else lines.push('', `Commit it with \`trellis plan apply ${data.id}\`.`);
    return lines.join('\n');
  },
  planSpread: (data: PlanAnswer, { style, params }) =>
    data.steps.length === 0
      ? 'nothing to do: every service is spread'
      : movedText(data, style, params['dryRun'] === true ? 'spread' : null),
  planRoom: (data: PlanAnswer, { style, params }) =>
    data.steps.length === 0
      ? [
          ...planLines(data, style),
          'nothing moves: no move was found that makes room; `trellis plan advise` says what else would',
        ].join('\n')
      : movedText(data, style, params['dryRun'] === true ? 'make-room' : null),
  planApplied: (data: { id: string; steps: readonly unknown[] }) =>
    `plan ${data.id} is committed, ${count(data.steps.length, 'step')}`,
  conflictsLs: (rows: readonly ConflictRow[], { style }) => {
    if (rows.length === 0) return 'no conflicts';
    return rows.map((row) => conflictText(row, style)).join('\n\n');
  },
};

/**
 * Formats a plan that moves instances. `command` is the subcommand that applies it, or null if it has been applied.
 * `plan apply` cannot be suggested, because it would replan without these moves.
 */
function movedText(data: PlanAnswer, style: Style, command: string | null): string {
  const end =
    command === null
      ? [`plan ${data.id} is committed, ${count(data.steps.length, 'step')}`]
      : ['', `Do it with \`trellis plan ${command} --plan ${data.id}\`.`];
  return [...planLines(data, style), ...summaryLines(data, style), ...end].join('\n');
}

/**
 * Builds the hint for instances that cannot be placed. `plan advise` only examines the current desired state, so it
 * cannot help with an unapplied file or with `--without`.
 */
function roomHint({ file, without }: Readonly<Record<string, unknown>>): string {
  if (typeof without === 'string') return `not everything has a place without ${without}`;
  const when = typeof file === 'string' ? 'once the file is applied, ' : '';
  return `what fits on no host does not run: ${when}\`trellis plan advise\` says what would give it a place`;
}

/** Formats each recommendation with the command that applies it. */
function adviceLines({ recommendations = [] }: Partial<PlanAnswer>): readonly string[] {
  return (recommendations as readonly { readonly text: string; readonly command: string }[]).map(
    ({ text, command }) => `recommended: ${text}: \`${command}\``,
  );
}

/** Builds the `trellis apply` command line for the same files and flags as the current command. */
function applyCommand(params: Readonly<Record<string, unknown>>): string {
  const { file, moreFiles = [] } = params;
  const files = typeof file === 'string' ? [file, ...(moreFiles as readonly string[])] : [];
  const named = files.map((one) => ` -f ${shellWord(one)}`).join('');
  return `trellis apply${named}${flagsOf(params)}`;
}

function flagsOf(params: Readonly<Record<string, unknown>>): string {
  const { prune, overwrite } = params;
  const flags = [
    ...['project', 'role', 'source'].flatMap((name) => {
      const value = params[name];
      return typeof value === 'string' ? [`--${name} ${shellWord(value)}`] : [];
    }),
    ...['profile', 'envFile'].flatMap((name) =>
      ((params[name] ?? []) as readonly string[]).map(
        (value) => `--${name === 'envFile' ? 'env-file' : name} ${shellWord(value)}`,
      ),
    ),
    ...(prune === true ? ['--prune'] : []),
    ...(overwrite === true ? ['--overwrite'] : []),
  ];
  return flags.map((flag) => ` ${flag}`).join('');
}

function changeLines(
  { changes, more = 0 }: Pick<DiffAnswer, 'changes'> & Partial<Pick<DiffAnswer, 'more'>>,
  style: Style,
): string[] {
  const lines = changes.map((change) => changeLine(change, style));
  return more === 0 ? lines : [...lines, `and ${count(more, 'more change')}`];
}

function appliedLine(data: ApplyAnswer, isNow: boolean): string {
  if (data.dryRun)
    return `dry run: ${count(data.changes.length + (data.more ?? 0), 'field')} would change`;
  const isHurried = isNow && (data.plan?.services ?? []).length > 0;
  if (data.hash === null) return isHurried ? 'the change goes on at once' : 'nothing had to change';
  return `applied: ${count(data.changed, 'field')} changed, edit ${data.hash.slice(0, 12)}`;
}

/** Converts a field change to the field names and value syntax of the desired-state file. */
function inFile(change: FieldChange): FieldChange {
  const [, object, field] = /^([^/]+\/[^/]+)\/(.+)$/s.exec(change.path) ?? [];
  if (object === undefined || field === undefined) return change;
  const { from, to, field: name } = inFileWords({ ...change, object, field });
  return { path: `${object}/${name}`, from, to };
}

function changeLine(made: FieldChange, style: Style): string {
  const change = inFile(made);
  if (change.from === null) return style.good(`+ ${change.path}: ${short(change.to)}`);
  if (change.to === null) return style.bad(`- ${change.path}: ${short(change.from)}`);
  return style.warn(`~ ${change.path}: ${short(change.from)} -> ${short(change.to)}`);
}

function conflictText(row: ConflictRow, style: Style): string {
  const lines = [`${style.bold(row.id)}  ${row.subject} ${row.pointer}`];
  for (const entry of row.values) {
    const mark = entry.inForce ? style.good(' (in force)') : '';
    const author = `${entry.operator}, session ${entry.session.slice(0, 8)}, ${when(entry.at)}`;
    lines.push(`  ${entry.n}: ${short(entry.value)}${mark}  ${style.dim(author)}`);
  }
  lines.push(style.dim(`  end it with \`trellis conflicts pick ${row.id} N\``));
  return lines.join('\n');
}

function short(leaf: unknown): string {
  const text = value(leaf);
  return text.length > valueCharsMax ? `${text.slice(0, valueCharsMax)}…` : text;
}

/** Formats promotions, changes and differences as text. */
import { count, firstOf, listed } from '../../../crdt/listed.ts';
import { diffLines, planTable, formatTable, when } from '../../../daemon/commands/layout.ts';
import type {
  ChangeDetails,
  ChangeList,
  DifferenceRow,
  PromoteAnswer,
  PublishAnswer,
} from '../answers.ts';
import { formatField, formatValue, formatValueState } from '../format.ts';
import type { ViewContext } from '../../../daemon/commands/terminal.ts';

function fieldLines(
  { fields, fieldCount, diff }: Omit<ChangeDetails, 'name' | 'id'>,
  style: ViewContext['style'],
): readonly string[] {
  if (diff !== undefined) return diffLines(diff, style);
  const more = fieldCount - fields.length;
  return [...fields.map(formatField), ...(more > 0 ? [`and ${more} more`] : [])].map(
    (line) => `  ${line}`,
  );
}

/** Lists what a promotion writes, which values it uses and what the hosts will do. */
export function previewLines(answer: PromoteAnswer, { style }: ViewContext): readonly string[] {
  const { from, to, changes, authors, stays, values, plan } = answer;
  const by = authors.length === 0 ? '' : `, by ${listed(authors)}`;
  // A real run has already printed the plan's warnings as progress.
  const { powers = [], warnings: more = [] } = (answer.dryRun ? plan : null) ?? {};
  const warnings = [...answer.warnings, ...powers, ...more];
  const title = `${from === to ? to : `${from} -> ${to}`}: ${listed(changes)} (${count(answer.fieldCount, 'field')}${by})`;
  return [
    ...(changes.length === 0 ? [] : [title]),
    ...fieldLines(answer, style),
    ...(stays.length === 0 ? [] : [`not promoted: ${firstOf(stays, 10)}`]),
    ...values.map((one) => `value ${formatValueState(one)}`),
    ...planTable(plan?.services ?? [], style),
    ...(plan?.unplaceable ?? []).map(({ service }) =>
      style.warn(
        `warning: no host of ${to} can run an instance of ${service}; see \`trellis plan\``,
      ),
    ),
    ...warnings.map((text) => style.warn(`warning: ${text}`)),
  ];
}

export function outcomeLine(answer: PromoteAnswer, { params }: ViewContext): string {
  const { from, to, changes, plan, dryRun } = answer;
  if (changes.length === 0 && plan === null) return `nothing to promote from ${from} to ${to}`;
  if (dryRun) return 'dry run: nothing was changed';
  if (changes.length === 0) return `applied the plan of the last promotion to ${to}`;
  const done =
    params['names'] === undefined
      ? `promoted ${listed(changes)} to`
      : `reverted ${listed(changes)} in`;
  return `${done} ${to}; see \`trellis change ls\` for the status`;
}

export function promotionReport(answer: PromoteAnswer, context: ViewContext): string {
  const questions = answer.questions.map(({ text, todo }) => context.style.bad(`${text}; ${todo}`));
  return [...previewLines(answer, context), ...questions, outcomeLine(answer, context)].join('\n');
}

export function changeList({ environments, changes }: ChangeList, { style }: ViewContext): string {
  const head = ['NAME', 'ID', 'FROM', 'AUTHORS', 'PUBLISHED', 'FIELDS'];
  const rows = changes.map(
    ({ name, id, type, origin, authors, at, fieldCount, includes, states }) => [
      includes.length === 0 ? name : `${name} (with ${firstOf(includes)})`,
      id?.slice(0, 8) ?? '-',
      origin,
      firstOf(authors) || '-',
      at === null ? (type === 'waiting' ? 'no' : `no (${type})`) : when(at),
      String(fieldCount),
      ...environments.map((env) => states[env] ?? '-'),
    ],
  );
  const advice = changes.flatMap(({ name, origin, states }) =>
    environments
      .filter((env) => states[env] === 'failed' && env !== origin)
      .map(
        (env) =>
          `${name} failed in ${env}: see \`trellis status --env ${env}\`, or run \`trellis change revert ${name} --env ${env}\``,
      ),
  );
  const titles = [...head, ...environments.map((env) => env.toUpperCase())];
  return formatTable(titles, rows, style) + advice.join('\n') || 'no change sets';
}

export function changeDetails(change: ChangeDetails, { style }: ViewContext): string {
  const title = `${change.name}${change.id === null ? '' : ` (${change.id})`}: ${count(change.fieldCount, 'field')}`;
  return change.text ?? [title, ...fieldLines(change, style)].join('\n');
}

export function publishReport(answer: PublishAnswer, context: ViewContext): string {
  const { name, id, next, dryRun } = answer;
  if (id === null) return 'nothing to publish';
  const who =
    next === null
      ? ''
      : `; it is pending in ${next.env}, where ${firstOf(next.operators) || 'an operator'} can run \`trellis promote ${name}\``;
  return `${changeDetails(answer, context)}\n${dryRun ? 'dry run: nothing was changed' : `published ${name}${who}`}`;
}

export function differenceList(
  rows: readonly DifferenceRow[],
  { style, params }: ViewContext,
): string {
  const names = [params['first'], params['second']].map((env) => String(env).toUpperCase());
  const cells = rows.map(({ path, from, to, cause }) => [
    path,
    formatValue(from),
    formatValue(to),
    cause,
  ]);
  return formatTable(['FIELD', ...names, 'CAUSE'], cells, style) || 'no differences';
}

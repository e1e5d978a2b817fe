/** Formats the output of `history` and `history undo`. */
import type { HistoryRow, UndoAnswer, ValueChange } from '../../answers/history.ts';
import { formatAction, fieldName, inFileSyntax, formatKeptField } from './format-change.ts';
import { formatTable, value, when } from '../layout.ts';
import { editedText, planLines, summaryLines } from './parts.ts';
import { count } from '../../../crdt/listed.ts';
import type { Style, ViewContext } from '../terminal.ts';

export function historyList(rows: readonly HistoryRow[], { style, params }: ViewContext): string {
  if (rows.length === 0) return 'no changes';
  if (params['values'] === true) return rows.map((row) => valuesText(row, style)).join('\n');
  return formatTable(
    ['TIME', 'OPERATOR', 'EDIT', 'SCOPE', 'DESCRIPTION'],
    rows.map((row) => [when(row.at), row.operator, shortHash(row), row.doc, row.message]),
    style,
  );
}

export function undone(data: UndoAnswer, { style, params }: ViewContext): string {
  if (params['dryRun'] === true) return undoLines(data, style).join('\n');
  const { warnings = [], ...edited } = data;
  return [
    ...keptLines(data, style),
    ...warnings.map((text) => style.warn(`warning: ${text}`)),
    `reverted: ${editedText(edited, style)}`,
  ].join('\n');
}

export function undoLines(data: UndoAnswer, style: Style): readonly string[] {
  if (data.changes.length === 0)
    return [...keptLines(data, style), 'no part of this change can be reverted'];
  return [
    ...data.changes.map((change) => changeLine(change, style)),
    ...keptLines(data, style),
    ...(data.more === 0 ? [] : [`and ${count(data.more, 'more field')}`]),
    ...(data.planned === null
      ? []
      : [...planLines(data.planned, style), ...summaryLines(data.planned, style)]),
  ];
}

function valuesText(row: HistoryRow, style: Style): string {
  const { changes = [], more = 0 } = row;
  const head = [when(row.at), row.operator, style.bold(shortHash(row)), row.message].join('  ');
  const lines = changes.map((change) => {
    const since = change.stands ? '' : style.dim('  (changed since)');
    return `${changeLine(change, style)}${since}`;
  });
  if (more > 0) lines.push(style.dim(`${count(more, 'more field')} in this change`));
  return [head, ...lines.map((line) => `    ${line}`)].join('\n');
}

function changeLine(change: ValueChange & { readonly isFromLost?: true }, style: Style): string {
  const { object, field } = change;
  if (field === 'kind' && change.from === null) return style.good(`+ ${object}`);
  if (field === 'deleted')
    return change.to === true ? style.bad(`- ${object}`) : style.good(`+ ${object}`);
  const action = formatAction(change);
  if (action !== null) return style.warn(`~ ${action}`);
  const { from, to } = inFileSyntax(change);
  const name = fieldName(change);
  if (change.isHidden === true && from !== null && to !== null)
    return style.warn(`~ ${name}: changed`);
  if (change.isFromLost === true) return `~ ${name}: (unknown) -> ${value(to)}`;
  if (from === null) return style.good(`+ ${name}: ${value(to)}`);
  if (to === null) return style.bad(`- ${name}: ${value(from)}`);
  return style.warn(`~ ${name}: ${value(from)} -> ${value(to)}`);
}

function keptLines({ kept }: Pick<UndoAnswer, 'kept'>, style: Style): readonly string[] {
  return kept.map((one) => style.dim(`  ${formatKeptField(one)}`));
}

function shortHash({ hash }: HistoryRow): string {
  return hash.slice(0, 12);
}

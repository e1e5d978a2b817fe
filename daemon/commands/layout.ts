/** Table layout and value formatting for terminal output. Widths are measured in code points and exclude color codes. */
import type { ObjectDiff } from '../../crdt/compose/export/definition.ts';
import { stripVTControlCharacters } from 'node:util';
import type { PlanRows } from '../answers/wire.ts';
import type { Style, View } from './terminal.ts';

const gap = '  ';
/** Columns are never shrunk below this width to fit the terminal. */
const cellCharsMin = 10;

/**
 * Formats a table to fit the terminal width. If the table is too wide, the longest cells wrap, and if the last column
 * has no title, its text is printed on a separate line below each row. The header line is omitted if all titles are
 * empty.
 */
export function formatTable(
  head: readonly string[],
  rows: readonly (readonly string[])[],
  style: Style,
): string {
  if (rows.length === 0) return '';
  const { columns = Infinity } = style;
  const isBelow = head.at(-1) === '' && widthOf(widthsOf(head, rows)) > columns;
  const shown = isBelow ? head.slice(0, -1) : head;
  const widths = fitted(widthsOf(shown, rows), columns);
  const linesOf = (row: readonly string[]): string[] => {
    const cells = widths.map((width, i) => wrapped(row[i] ?? '', width));
    const height = Math.max(...cells.map(({ length }) => length));
    return Array.from({ length: height }, (_, at) =>
      cells
        .map((lines, i) => padded(lines[at] ?? '', widths[i] ?? 0))
        .join(gap)
        .trimEnd(),
    );
  };
  const lines = rows.flatMap((row) => {
    const remark = isBelow ? (row[shown.length] ?? '') : '';
    return [...linesOf(row), ...(remark === '' ? [] : [`    ${remark}`])];
  });
  const titles = head.every((title) => title === '') ? [] : linesOf(shown);
  return `${[...titles.map((line) => style.bold(line)), ...lines].join('\n')}\n`;
}

/** The cells of a table row, by column title. */
type Cells = Readonly<Record<string, string>>;

/** Formats a table whose rows all have the same keys, which become the column titles. */
export function recordTable(rows: readonly Cells[], style: Style): string {
  const cells = rows.map((row) => Object.values(row));
  return formatTable(Object.keys(rows[0] ?? {}), cells, style);
}

/** Creates the view for a list: a table with a row for each item, or the text `empty` if there are none. */
export function listView<Row>(
  empty: string,
  cellsOf: (row: Row, style: Style) => Cells,
): View<readonly Row[]> {
  return (rows, { style }) => {
    const cells = rows.map((row) => cellsOf(row, style));
    return recordTable(cells, style) || empty;
  };
}

function widthsOf(head: readonly string[], rows: readonly (readonly string[])[]): number[] {
  return head.map((title, i) =>
    Math.max(title.length, ...rows.map((row) => visible(row[i] ?? ''))),
  );
}

function widthOf(widths: readonly number[]): number {
  return widths.reduce((sum, width) => sum + width + gap.length, -gap.length);
}

/** Shrinks the widest columns first until the table fits the available width. */
function fitted(widths: readonly number[], available: number): readonly number[] {
  const out = [...widths];
  while (widthOf(out) > available) {
    const widest = Math.max(...out);
    if (widest <= cellCharsMin) break;
    out[out.indexOf(widest)] = widest - 1;
  }
  return out;
}

function padded(cell: string, width: number): string {
  return cell + ' '.repeat(Math.max(0, width - visible(cell)));
}

/** Wraps a cell to the given width, breaking at spaces where possible. */
function wrapped(cell: string, width: number): string[] {
  if (visible(cell) <= width) return [cell];
  const left = Array.from(stripVTControlCharacters(cell));
  const lines: string[] = [];
  while (left.length > width) {
    const blank = left.slice(0, width + 1).lastIndexOf(' ');
    lines.push(left.splice(0, blank > 0 ? blank : width).join(''));
    if (left[0] === ' ') left.shift();
  }
  return [...lines, left.join('')];
}

/** Formats aligned 'key  value' lines, omitting rows whose value is empty. */
export function pairs(rows: readonly (readonly [string, string])[], style: Style): string {
  const shown = rows.filter(([, value]) => value !== '');
  const width = Math.max(0, ...shown.map(([key]) => key.length));
  return `${shown.map(([key, value]) => `${style.dim(key.padEnd(width))}  ${value}`).join('\n')}\n`;
}

function visible(text: string): number {
  return Array.from(stripVTControlCharacters(text)).length;
}

/** Formats an elapsed time, such as '3 s', '2 min', '5 h' or '4 d'. */
export function formatElapsed(ms: number | null): string {
  if (ms === null) return 'never';
  if (ms < 60_000) return `${Math.round(ms / 1000)} s`;
  if (ms < 3_600_000) return `${Math.round(ms / 60_000)} min`;
  if (ms < 172_800_000) return `${Math.round(ms / 3_600_000)} h`;
  return `${Math.round(ms / 86_400_000)} d`;
}

export function size(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let value = bytes;
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit++;
  }
  return `${unit === 0 ? value : value.toFixed(1)} ${units[unit]}`;
}

/** Formats an ISO timestamp for display, without fractional seconds. */
export function when(iso: string): string {
  return iso.replace('T', ' ').replace(/\.\d+Z$/, 'Z');
}

const goodStates = ['ready', 'active', 'primary', 'running', 'healthy', 'ok', 'alive', 'there'];
const warnStates = [
  'opening',
  'frozen',
  'handing-over',
  'parked',
  'acquiring',
  'joining',
  'suspect',
  'draining',
  'drained',
  'starting',
  'waiting',
  'pulling',
  'created',
  'stopping',
  'outdated',
  'replacing',
  'warn',
  'degraded',
  'waiting-secrets',
];
const badStates = [
  'dead',
  'failed',
  'exited',
  'failing',
  'down',
  'missing',
  'refused',
  'unhealthy',
  'fail',
  'alarm',
];
const dimStates = ['unknown', 'left', 'stopped', 'standby', 'free', 'none', 'info'];

/** Display names for API status values that are not self-explanatory. */
const stateLabels: ReadonlyMap<string, string> = new Map([
  ['there', 'updated'],
  ['refused', 'failed'],
  ['coming', 'starting'],
  ['partly', 'degraded'],
  ['unheard', 'unreachable'],
]);

export function stateLabel(word: string): string {
  return stateLabels.get(word) ?? word;
}

export function formatState(word: string, style: Style): string {
  const label = stateLabel(word);
  if (goodStates.includes(word)) return style.good(label);
  if (warnStates.includes(word)) return style.warn(label);
  if (badStates.includes(word)) return style.bad(label);
  return dimStates.includes(word) ? style.dim(label) : label;
}

export function value(leaf: unknown): string {
  if (leaf === null || leaf === undefined) return '(unset)';
  return typeof leaf === 'string' ? leaf : JSON.stringify(leaf);
}

export function planTable(plan: PlanRows, style: Style): readonly string[] {
  const rows = plan.map(({ name, what, how }) => [name, what, style.dim(how)]);
  return rows.length === 0 ? [] : formatTable(['', '', ''], rows, style).trimEnd().split('\n');
}

export function diffLines(diff: readonly ObjectDiff[], style: Style): readonly string[] {
  const paint = (line: string): string =>
    line.startsWith('+') ? style.good(line) : line.startsWith('-') ? style.bad(line) : line;
  return diff.flatMap(({ object, action, lines }) => [
    style.bold(`${object} (${action})`),
    ...lines.map((line) => `  ${paint(line)}`),
  ]);
}

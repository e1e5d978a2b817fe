/** Formats the output of the `config` and `file` commands. */
import type { FileDetails, FileRow, FileText, ValueRow } from '../operations/files-answers.ts';
import { listView, formatTable, when } from '../../../daemon/commands/layout.ts';
import { count } from '../../../crdt/listed.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { editedText, planLines } from '../../../daemon/commands/views/parts.ts';
import type { ViewContext } from '../../../daemon/commands/terminal.ts';

const valueCharsMax = 40;

export const valueTable = listView<ValueRow>(
  'no configuration values are declared; see `trellis help file config`',
  (row, style) => ({
    NAME: row.name,
    VALUE: inOneLine(row.value ?? ''),
    ORIGIN: row.from === 'missing' ? style.bad(row.from) : row.from,
    'USED BY': row.usedBy.join(', '),
    '': inOneLine(row.description, Number.POSITIVE_INFINITY),
  }),
);

export function valueDetails(row: ValueRow, { style }: ViewContext): string {
  return [...(row.value === null ? [] : [row.value]), style.dim(formatOrigin(row))].join('\n');
}

export function changeText(data: EditAnswer, { style }: ViewContext): string {
  const { planned = null, dryRun } = data;
  const lines = planned === null || data.changed === 0 ? [] : planLines(planned, style);
  const printed = lines.length === 0 ? [] : (planned?.warnings ?? []);
  const last = dryRun === true ? 'dry run: nothing was changed' : editedText(data, style, printed);
  return [...lines, last].join('\n');
}

export function fileTable(rows: readonly FileRow[], { style }: ViewContext): string {
  const lines = rows.map((row) => [row.name, formatKind(row), row.onChange, formatMounts(row)]);
  return (
    formatTable(['NAME', 'KIND', 'ON CHANGE', 'USED AT'], lines, style) ||
    'no configuration files; see `trellis help file files`'
  );
}

export function fileDetails(file: FileDetails, { style }: ViewContext): string {
  if (file.filled !== undefined) return formatContent(file.filled);
  const texts = file.texts.map((one) => {
    const pairs = Object.entries(one.when ?? {}).map(([key, text]) => `${key}=${text}`);
    const rest = file.texts.length > 1 ? ' for all other hosts' : '';
    const hosts = one.when === null ? rest : ` for hosts with ${pairs.join(', ')}`;
    return `\n${style.bold(`${one.kind}${hosts}`)}\n${formatContent(one).replace(/\n$/, '')}`;
  });
  return [
    `${style.bold(file.name)}: ${formatMounts(file)}`,
    `mode ${file.mode}, owner ${file.owner}, on new content: ${file.onChange}, on manual edits: ${file.drift}`,
    ...texts,
  ].join('\n');
}

function inOneLine(text: string, charsMax = valueCharsMax): string {
  const line = text.replaceAll(/\s+/g, ' ');
  return line.length > charsMax ? `${line.slice(0, charsMax)}…` : line;
}

function formatOrigin({ name, from, setBy, source, default: text }: ValueRow): string {
  const set = `\`trellis config set ${name} VALUE\``;
  const by = setBy === null ? '' : `, set by ${setBy.operator} at ${when(setBy.at)}`;
  if (from === 'missing') return `required but not set: run ${set}`;
  if (from === 'unset') return `optional and not set: to set it, run ${set}`;
  if (from === 'default') return `default value from ${source}${by}`;
  return `specific to this environment${by}${text === null ? '' : `; the default is ${inOneLine(text)}`}`;
}

function formatKind({ kind, variants }: FileRow): string {
  const more = variants === 0 ? [] : [count(variants, 'variant')];
  return [...(kind === null ? [] : [kind]), ...more].join(', ');
}

function formatMounts({ mounts, onHosts }: FileRow): string {
  const places = [
    ...mounts.map(({ service, mount }) => `${mount} in ${service}`),
    ...(onHosts === null ? [] : [`${onHosts.path} on hosts with role ${onHosts.role}`]),
  ];
  return places.join(', ') || 'unused';
}

function formatContent({ text, blob }: Omit<FileText, 'kind'>): string {
  return text ?? `(large or binary content, SHA-256 ${blob})`;
}

/** Formats the output of the commands that inspect quarantined data. */
import { ago, table, when } from '../../../daemon/cli/layout.ts';
import { type ViewContext } from '../../../daemon/sdk/commands.ts';
import { formatBytes } from '../../shared/sizes.ts';
import type { CloneAnswer, FilesAnswer, QuarantinedRow } from '../operations/storage-answers.ts';
import { inspectAdvice } from '../quarantine/text.ts';
import { shellQuote } from '../../../crdt/text.ts';

export function quarantineTable(rows: readonly QuarantinedRow[], { style }: ViewContext): string {
  const [first] = rows;
  if (first === undefined) return 'no data is quarantined';
  const lines = rows.map(({ storage, name, host, at, bytes, reason, path }) => [
    storage,
    name,
    host,
    ago(Math.max(0, Date.now() - Date.parse(at))),
    bytes === null ? '' : formatBytes(bytes),
    path,
    reason,
  ]);
  const head = ['STORAGE', 'DATA', 'HOST', 'AGE', 'SIZE', 'PATH', 'REASON'];
  const advice = style.dim(inspectAdvice(first.storage, first.name, first.host));
  return `${table(head, lines, style)}\n${advice}`;
}

export function fileTable({ entries, isCut }: FilesAnswer, { style }: ViewContext): string {
  const lines = entries.map(({ name, type, mode, owner, bytes, modifiedAt, target }) => [
    mode,
    owner,
    type === 'file' ? formatBytes(bytes) : '',
    when(modifiedAt),
    `${name}${type === 'directory' ? '/' : ''}${target === undefined ? '' : ` -> ${target}`}`,
  ]);
  const text = table(['MODE', 'OWNER', 'SIZE', 'MODIFIED', 'NAME'], lines, style);
  const note = `only ${entries.length} entries are listed; \`trellis storage cp\` copies all of them`;
  return isCut ? `${text}${style.warn(note)}` : text || 'the directory is empty';
}

export function cloneSummary({ project, host, path, services }: CloneAnswer): string {
  const [first] = services;
  return [
    `copied the data to ${path} on ${host}`,
    ...(first === undefined
      ? []
      : [`starting ${services.join(', ')}; open a shell with \`trellis shell ${first}\``]),
    `to remove the scratch project, run \`trellis down ${project}\`, and then \`rm -r ${shellQuote(path)}\` on ${host}`,
  ].join('\n');
}

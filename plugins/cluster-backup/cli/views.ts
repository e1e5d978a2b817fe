/** Formats the output of the plugin's commands. */
import { count, listed } from '../../../crdt/listed.ts';
import { pairs, recordTable, size, when } from '../../../daemon/commands/layout.ts';
import type { BackupAnswer, BackupStatus } from '../answers.ts';
import type { ViewContext } from '../../../daemon/commands/terminal.ts';

const plurals: Readonly<Record<string, string>> = {
  repository: 'repositories',
  storage: 'storage',
};

export function formatCounts(counts: BackupAnswer['counts']): string {
  return Object.entries(counts)
    .map(([noun, number]) => count(number, noun, plurals[noun]))
    .join(', ');
}

export function backupText(data: BackupAnswer, { style }: ViewContext): string {
  const { file, operators } = data;
  const passphrases =
    operators.length === 0 ? '' : `the passphrase of ${operators.join(' or ')}, or `;
  const rows = [
    ['contains', formatCounts(data.counts)],
    ['opens with', `${passphrases}the recovery key`],
    ...data.omitted.map((text, index) => [index === 0 ? 'omits' : '', text] as const),
  ] as const;
  return [
    `Wrote and verified ${style.bold(file)} (${size(data.sizeBytes)}).`,
    pairs(rows, style),
    'Copy the file to a place outside the cluster. Restore it with `trellis init --restore FILE`.',
  ].join('\n');
}

export function statusText({ isDaily, targets }: BackupStatus, { style }: ViewContext): string {
  const rows = targets.map(({ target, state, lastGoodAt, error, files }) => ({
    TARGET: target,
    STATUS: state === 'ok' ? style.good(state) : state === 'pending' ? state : style.bad(state),
    'LAST GOOD': lastGoodAt === null ? 'never' : when(lastGoodAt),
    '': error ?? listed(files, 1),
  }));
  const off = 'Daily backups are off. Turn them on with `trellis env set backup.daily on`.';
  return recordTable(rows, style) + (isDaily ? (rows.length > 0 ? '' : 'No backup yet.') : off);
}

/** Formats a project's versions and rollbacks. */
import type { ProjectRollback, ProjectVersion } from '../../answers/history.ts';
import { diffLines, listView, when } from '../layout.ts';
import { planLines, summaryLines } from './parts.ts';
import type { Style, ViewContext } from '../terminal.ts';

export function versionList(rows: readonly ProjectVersion[], context: ViewContext): string {
  const table = listView<ProjectVersion>('no versions', (row) => ({
    VERSION: row.isCurrent
      ? `${row.version} (${row === rows[0] ? 'current' : 'same as current'})`
      : row.version,
    TIME: when(row.at),
    OPERATOR: row.operator,
    COMMIT: row.commit?.slice(0, 8) ?? '-',
    DESCRIPTION: row.message,
  }));
  return table(rows, context) + diffLines(rows[0]?.diff ?? [], context.style).join('\n');
}

export function rollbackPreview(
  { diff, planned, warnings = [], withData }: ProjectRollback,
  style: Style,
): readonly string[] {
  const rest = planned
    ? [...planLines(planned, style), ...summaryLines(planned, style)]
    : warnings.map((text) => `warning: ${text}`);
  return [
    ...diffLines(diff, style),
    ...rest,
    ...(withData ? [] : ['the data in volumes is not rolled back']),
  ];
}

export function rollbackDryRun(answer: ProjectRollback, { style }: ViewContext): string {
  return [...rollbackPreview(answer, style), 'dry run: nothing was changed'].join('\n');
}

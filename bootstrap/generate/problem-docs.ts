/** Generates the manual's reference of problems from their table. A test compares the two. */
import { formatDuration } from '../../crdt/durations.ts';
import type { ProblemKind } from '../../daemon/base/problem-codes/problem-kind.ts';
import { problemGroups } from '../../daemon/base/problem-codes/table.ts';

export const problemDocsFile = new URL('../../daemon/docs/reference/problems.md', import.meta.url);

const head = `# Problem codes

The ID of an alert or a notice is \`CODE:SUBJECT\`, such as \`no-copy:shop\`. An alert makes [\`trellis status\`](status.md) fail, unless it is *advisory*.
A *notice* is only a finding. A time says how long the problem must last before its alert is raised, unless its cause is clear sooner.
This page is generated from \`daemon/base/problem-codes/\`.
`;

export function renderProblemDocs(): string {
  const sections = Object.entries(problemGroups).map(([title, group]) => {
    const rows = Object.entries<ProblemKind>(group).map(
      ([code, kind]) => `| \`${code}\`${effectOf(kind)} | ${kind.meaning} | ${kind.remedy} |`,
    );
    return [`## ${title}`, '', '| Code | Meaning | What to do |', '|---|---|---|', ...rows, ''];
  });
  return [head, ...sections.flat()].join('\n');
}

function effectOf({ severity, isAdvisory, holdMs }: ProblemKind): string {
  if (severity === 'notice') return ' (notice)';
  const notes = [
    ...(isAdvisory === true ? ['advisory'] : []),
    ...(holdMs === undefined ? [] : [formatDuration(holdMs)]),
  ];
  return notes.length === 0 ? '' : ` (${notes.join(', ')})`;
}

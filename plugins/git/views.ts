/** Formats the answers of `trellis git`. */
import { grantCommand } from '../../daemon/answers/project-needs.ts';
import { recordTable, when, diffLines } from '../../daemon/commands/layout.ts';
import type { ViewContext } from '../../daemon/commands/terminal.ts';
import { shortCommit, type GitInspection, type GitRequested, type GitRow } from './answers.ts';

export function stateLine({ project, state, commit, branch, warnings }: GitRow): string {
  const notes = warnings.map((text) => `warning: ${text}\n`).join('');
  const version = `commit ${shortCommit(commit ?? '')} of branch ${branch}`;
  if (state === 'deployed') return `${notes}${project} runs ${version}`;
  if (state === 'stopped')
    return `${notes}${version} is applied, but stopped services have not run it; start them with \`trellis project start ${project} --wait\``;
  if (state === 'paused')
    return `paused ${project}; continue with \`trellis git resume ${project}\``;
  return `requested a deployment of ${project}; follow it with \`trellis git ls\``;
}

function stateOf({ state, isHeld, attemptedCommit = '' }: GitRow): string {
  const word = isHeld && state === 'paused' ? 'held' : state;
  return word === 'held' || word === 'failed' ? `${word} (${shortCommit(attemptedCommit)})` : word;
}

export function gitTable(rows: readonly GitRow[], { style }: ViewContext): string {
  if (rows.length === 0) return 'no repositories; add one with `trellis git add PROJECT URL`';
  const records = rows.map((row) => ({
    PROJECT: row.project,
    STATE: stateOf(row),
    RUNNING: shortCommit(row.commit ?? '-'),
    BRANCH: row.branch,
    'LAST ATTEMPT': row.attemptedAt === null ? '-' : when(row.attemptedAt),
    HOST: row.host ?? '-',
    URL: row.url,
  }));
  const problems = rows.flatMap(({ project, problem, state, deployKey, warnings }) => [
    ...warnings.map((text) => `warning: ${project}: ${text}`),
    ...(problem === null ? [] : [style.warn(problem.text), `  ${problem.todo}`]),
    ...(state === 'stalled' && deployKey !== null ? [`  deploy key: ${deployKey}`] : []),
  ]);
  return [recordTable(records, style), ...problems].join('\n');
}

export function requestText(row: GitRequested, { style }: ViewContext): string {
  if (row.diff === undefined) return stateLine(row);
  const summary = `the latest commit of ${row.branch} would be deployed`;
  if (row.diff.length === 0) return summary;
  return [...diffLines(row.diff, style), `${summary}, and would undo these changes`].join('\n');
}

export function inspectionText(found: GitInspection, { style }: ViewContext): string {
  const { project, deployKey, variables, grants, problems } = found;
  if (deployKey !== null)
    return `Add this read-only deploy key to the repository, and run the command again:\n${deployKey}`;
  const rows = variables.map(({ name, state, value, hint }) => ({
    VARIABLE: name,
    STATE: state,
    DETAILS: value || hint,
  }));
  const open = variables.filter(({ state }) => state === 'required' || state === 'missing');
  const steps = [
    ...(open.length === 0 ? [] : [`trellis project set-variables ${project} --from-file FILE`]),
    ...(grants.length === 0 ? [] : [grantCommand(project, grants)]),
  ];
  return [
    `commit ${shortCommit(found.commit)} of ${found.branch}, path ${found.paths.join(', ')}: ${found.services.map(({ name }) => name).join(', ')}`,
    ...(rows.length === 0 ? [] : [recordTable(rows, style)]),
    ...problems.map((text) => style.bad(text)),
    ...(steps.length === 0 ? [] : ['Before `trellis git add`, run:']),
    ...steps.map((line) => `  ${line}`),
  ].join('\n');
}

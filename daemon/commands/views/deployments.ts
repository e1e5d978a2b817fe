/** Formats the deployments of a project. */
import type { DeploymentRow } from '../../answers/deployment.ts';
import { listView, when, diffLines } from '../layout.ts';
import type { ViewContext } from '../terminal.ts';

const table = listView<DeploymentRow>('no deployments are recorded', (row) => ({
  NUMBER: String(row.number),
  STATE: row.state.replace('-', ' '),
  TIME: when(row.at),
  BY: row.author ?? row.operator,
  COMMIT: row.commit?.slice(0, 8) ?? '-',
  DESCRIPTION: row.message,
}));

/** Adds the details of the newest deployment, and of any that is held. */
export function deploymentList(rows: readonly DeploymentRow[], context: ViewContext): string {
  const details = rows
    .filter((row, index) => index === 0 || row.state === 'held')
    .map((row) => [row, detailsOf(row, context)] as const)
    .flatMap(([{ number }, lines]) =>
      lines.length === 0 ? [] : ['', `Deployment ${number}:`, ...lines.map((line) => `  ${line}`)],
    );
  return [table(rows, context).trimEnd(), ...details].join('\n');
}

function detailsOf(row: DeploymentRow, { style }: ViewContext): readonly string[] {
  const { plan, dataChanges, warnings, snapshot, error, todo } = row;
  return [
    ...plan,
    ...diffLines(row.diff ?? [], style),
    ...[...dataChanges, ...warnings].map((text) => style.warn(`warning: ${text}`)),
    ...(error === null ? [] : [style.bad(error)]),
    ...(todo === null ? [] : [todo]),
    ...(todo === null && snapshot !== null ? [`snapshot from before it: ${snapshot}`] : []),
  ];
}

/** A project's deployments, and the page of one. */
import { type DeploymentRow, isInProgress, withoutOutput } from '../../answers/deployment.ts';
import { useAnswer } from '../data/requests.ts';
import { Age } from '../parts/age.tsx';
import { Diff } from '../parts/diff.tsx';
import { capitalizeMessage, duration, sentence } from '../parts/format.ts';
import { NameLink } from '../parts/links.tsx';
import { Card, Empty, Table, withNote } from '../parts/page.tsx';
import { Paragraphs, Problem, Warnings } from '../parts/status.tsx';
import { DeploymentButtons } from './deployment-actions.tsx';
import { DeploymentCard } from './deployment-card.tsx';
import { DeploymentLog } from './deployment-log.tsx';
import { Commit, DeploymentBadge, deploymentUrl, personOf, titleOf } from './deployment-parts.tsx';

interface DeploymentsProps {
  readonly rows: readonly DeploymentRow[];
}

export function DeploymentList({ rows }: DeploymentsProps) {
  return (
    <Table label="Deployments" class="deployments" isCard rows={rows} by="number">
      {(row) => ({
        Deployment: withNote(
          <>
            <NameLink href={deploymentUrl(row.project, row.number)}>{titleOf(row)}</NameLink>{' '}
            {row.isCurrent && <span class="tag">Current</span>}
          </>,
          <>
            #{row.number} <Commit of={row.commit} />{' '}
            {row.error && capitalizeMessage(withoutOutput(row.error).slice(0, 200))}
          </>,
        ),
        Status: <DeploymentBadge state={row.state} />,
        By: personOf(row),
        Started: (
          <span class="unbroken">
            <Age of={row.at} /> ago
          </span>
        ),
        Duration: row.durationMs !== undefined && duration(row.durationMs),
        Actions: <DeploymentButtons row={row} rows={rows} />,
      })}
    </Table>
  );
}

export function DeploymentPage({ rows, number }: DeploymentsProps & { readonly number: string }) {
  const row = rows.find((one) => String(one.number) === number);
  if (row === undefined)
    return (
      <Empty title={`Deployment ${number} is not recorded`}>
        A project keeps its last 20 deployments.
      </Empty>
    );
  return (
    <>
      <DeploymentCard
        label={`Deployment ${number}`}
        row={row}
        rows={rows}
        buttons={<DeploymentButtons row={row} rows={rows} />}
      />
      <Card title="Log" class="about">
        <DeploymentLog row={row} />
      </Card>
      <Changes {...row} />
    </>
  );
}

function Changes(row: DeploymentRow) {
  const { project, number, state, plan } = row;
  // Until a deployment ends, its card has the data changes.
  const dataChanges = state === 'held' || isInProgress(row) ? [] : row.dataChanges;
  const warnings = [...dataChanges.map((text) => `at the time: ${text}`), ...row.warnings];
  const { answer, problem } = useAnswer('project/deployments', { project, number }, state);
  const diff = answer.value?.[0]?.diff ?? [];
  if (plan.length + warnings.length + diff.length === 0) return <Problem text={problem.value} />;
  return (
    <Card title="Changes" class="about">
      <Problem text={problem.value} />
      <Paragraphs texts={plan.map(sentence)} hasCode />
      <Warnings texts={warnings.map(sentence)} hasCode />
      <Diff of={diff} />
    </Card>
  );
}

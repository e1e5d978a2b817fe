/** The first tab of a project: its latest deployment, its failover, its problems and its services. */
import type { ComponentChildren } from 'preact';
import { isInProgress, type DeploymentRow } from '../../answers/deployment.ts';
import { ButtonLink } from '../parts/links.tsx';
import { Card, DataTable } from '../parts/page.tsx';
import { serviceColumns, ServiceRow } from '../services/service-group.tsx';
import { findingColumns, FindingRow } from '../views/finding-row.tsx';
import { DeploymentButtons } from './deployment-actions.tsx';
import { DeploymentCard } from './deployment-card.tsx';
import { DeploymentLog } from './deployment-log.tsx';
import { deploymentUrl, deploymentStates, titleOf } from './deployment-parts.tsx';
import { Placement } from './placement.tsx';
import type { Summary } from './summary.tsx';
import { StatusIcon } from '../parts/status.tsx';
import { Age } from '../parts/age.tsx';
import { ProjectUsers } from './users.tsx';

interface OverviewProps extends Summary {
  readonly deployments: readonly DeploymentRow[];
  /** Says where the project comes from, with the button that deploys it again. */
  readonly source: ComponentChildren;
}

/** The card of the deployment shows these, with buttons instead of commands. */
const ofDeployments = /^(git-|deployment-held)/;

export function ProjectOverview({ row, services, deployments, source, ...summary }: OverviewProps) {
  const findings = summary.findings.filter(({ id }) => !ofDeployments.test(id));
  const [latest] = deployments;
  return (
    <>
      <div class="project-top">
        {latest ? (
          <Latest row={latest} rows={deployments}>
            {source}
          </Latest>
        ) : (
          <section class="card deployment" aria-label="Source">
            {source}
          </section>
        )}
        {row && <Placement {...row} />}
      </div>
      {findings.length > 0 && (
        <Card title="Needs attention">
          <DataTable label="Findings" columns={findingColumns} class="findings in-full">
            {findings.map((finding) => (
              <FindingRow key={finding.id} finding={finding} />
            ))}
          </DataTable>
        </Card>
      )}
      {services.length > 0 && (
        <Card title="Services">
          <DataTable label="Services" columns={serviceColumns} class="services">
            {services.map(({ name }) => (
              <ServiceRow key={name} name={name} isApart={false} />
            ))}
          </DataTable>
        </Card>
      )}
      {row && <ProjectUsers {...row} />}
    </>
  );
}

interface LatestProps {
  readonly row: DeploymentRow;
  readonly rows: readonly DeploymentRow[];
  readonly children: ComponentChildren;
}

function Latest({ row, rows, children }: LatestProps) {
  const buttons = (
    <>
      <ButtonLink href={deploymentUrl(row.project, row.number)}>Log and changes</ButtonLink>
      <DeploymentButtons row={row} rows={rows} />
    </>
  );
  return (
    <DeploymentCard
      label={row.isCurrent ? 'Current deployment' : 'Latest deployment'}
      {...{ row, rows, buttons }}
    >
      {isInProgress(row) || row.error !== null ? (
        <DeploymentLog row={row} isCompact />
      ) : (
        row.state !== 'held' && <Earlier rows={rows.slice(1, 3)} />
      )}
      {children}
    </DeploymentCard>
  );
}

function Earlier({ rows }: Pick<LatestProps, 'rows'>) {
  if (rows.length === 0) return null;
  return (
    <ul class="earlier" aria-label="Earlier deployments">
      {rows.map((row) => (
        <li key={row.number}>
          <StatusIcon
            tone={deploymentStates[row.state].tone}
            word={deploymentStates[row.state].label}
          />
          <a class="clipped" href={deploymentUrl(row.project, row.number)}>
            #{row.number} {titleOf(row)}
          </a>
          <span class="unbroken">
            <Age of={row.at} /> ago
          </span>
        </li>
      ))}
    </ul>
  );
}

/** The first tab of a project: its problems, its services, and whether it survives the loss of a host. */
import { hostsOf, type Summary } from './summary.tsx';
import { serviceColumns, ServiceRow } from '../services/service-group.tsx';
import { Card, DataTable } from '../parts/page.tsx';
import { findingColumns, FindingRow } from '../views/finding-row.tsx';
import { usePolled } from '../data/requests.ts';
import { cluster } from '../data/store.ts';
import { Problem, Badge, Paragraphs } from '../parts/status.tsx';

export function ProjectOverview(summary: Summary) {
  const { findings, services } = summary;
  const hosts = hostsOf(summary);
  return (
    <>
      {findings.length > 0 && (
        <Card title="Needs attention">
          <DataTable label="Findings" columns={findingColumns} class="findings in-full">
            {findings.map((finding) => (
              <FindingRow key={finding.id} finding={finding} />
            ))}
          </DataTable>
        </Card>
      )}
      <Card title="Services" beside={<span class="muted">{hosts && `On ${hosts}`}</span>}>
        <DataTable label="Services" columns={serviceColumns} class="services">
          {services.map(({ name }) => (
            <ServiceRow key={name} name={name} isApart={false} />
          ))}
        </DataTable>
      </Card>
    </>
  );
}

export function Failover({ name, sites, findings }: Summary) {
  const { data, problem } = usePolled(
    'project/show',
    { project: name },
    10_000,
    `${cluster()?.hostsSeen} ${findings.length}`,
  );
  if (problem !== null || !data?.obstacles || sites === null) return <Problem text={problem} />;
  const obstacles = [
    ...data.obstacles.map(({ message, remedy }) => `${message} ${remedy}`),
    ...sites
      .filter(({ balancers }) => balancers.length < 2)
      .map((site) => `${site.name} has no second load balancer.`),
  ];
  const badge =
    obstacles.length === 0 ? (
      <Badge tone="ok" label="Survives the loss of a host" />
    ) : (
      <Badge tone="warn" label="Not protected" />
    );
  return (
    <Card title="Failover" class="about" beside={badge}>
      <Paragraphs texts={obstacles} hasCode />
      {obstacles.length === 0 && (
        <p class="muted">
          Another host has the data and is ready to take over. The latest writes, and files outside
          volumes, can be lost.
        </p>
      )}
    </Card>
  );
}

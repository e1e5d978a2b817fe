/** The first tab of a project: its problems, its services, and whether it survives the loss of a host. */
import { hostsOf, type Summary } from './summary.tsx';
import { serviceColumns, ServiceRow } from '../services/service-group.tsx';
import { Card, DataTable } from '../parts/page.tsx';
import { findingColumns, FindingRow } from '../views/finding-row.tsx';
import { usePolled } from '../data/requests.ts';
import { cluster } from '../data/store.ts';
import { listed } from '../../../crdt/listed.ts';
import { toObstacles, type Protection } from '../../answers/protection.ts';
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

const verdicts = {
  protected: { tone: 'ok', label: 'Protected' },
  preparing: { tone: 'busy', label: 'Preparing' },
  unprotected: { tone: 'warn', label: 'Not protected' },
} as const;

const lessProtected = { tone: 'warn', label: 'Less protected' } as const;

export function ProtectionBadge({ protection }: { readonly protection: Protection | undefined }) {
  if (protection === undefined) return null;
  const isLimited = protection.state === 'protected' && protection.limits !== undefined;
  return <Badge {...(isLimited ? lessProtected : verdicts[protection.state])} />;
}

export function Failover({ name, findings }: Summary) {
  const { data, problem } = usePolled(
    'project/show',
    { project: name },
    5_000,
    `${cluster()?.hostsSeen} ${findings.length}`,
  );
  if (problem !== null || !data?.protection) return <Problem text={problem} />;
  const { protection, obstacles } = data;
  const { state, standbys } = protection;
  return (
    <Card title="Failover" class="about" beside={<ProtectionBadge protection={protection} />}>
      <Paragraphs
        texts={[...(obstacles ?? []), ...toObstacles(protection.limits ?? [])].map(
          ({ message, remedy }) => `${message} ${remedy}`,
        )}
        hasCode
      />
      {state === 'protected' && (
        <p class="muted">
          Survives the loss of a host{protection.survivesSite === true && ' or a site'}
          {standbys.length > 0 && `, with a standby on ${listed(standbys)}`}. The latest writes, and
          files outside volumes, can be lost.
        </p>
      )}
    </Card>
  );
}

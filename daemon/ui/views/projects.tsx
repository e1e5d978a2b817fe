/** The list of projects, and the ways to add one. */
import { ProjectPage } from '../projects/project-page.tsx';
import { Address, hostsOf, ProjectBadge, summaryOf, useSites } from '../projects/summary.tsx';
import { ProtectionBadge } from '../projects/overview.tsx';
import { usePolled } from '../data/requests.ts';
import { Filter, filtered } from '../parts/filters.tsx';
import { route, at } from '../route.ts';
import { store } from '../data/store.ts';
import { projectOf, projectName } from '../services/list-order.ts';
import { ownProjects, hasPermission } from '../data/permissions.ts';
import { PageHead, Table } from '../parts/page.tsx';
import { ButtonLink, NameLink } from '../parts/links.tsx';
import { serviceTotals } from '../../answers/health-classes.ts';

export default function Projects() {
  const name = route.value.path[1];
  return name === undefined ? <List /> : <ProjectPage key={name} project={name} />;
}

function List() {
  const sites = useSites();
  const { data: rows } = usePolled('project/ls', {}, 5_000);
  const verdicts = new Map(rows?.map(({ name, protection }) => [name, protection]));
  const sources = new Set([...store.services.all().map(projectOf), ...ownProjects()]);
  const all = [...sources]
    .filter(Boolean)
    .toSorted()
    .map((name) => summaryOf(name, sites));
  const shown = filtered(all, (one) =>
    [one, ...one.services, ...(one.sites ?? [])].map(({ name }) => name),
  );
  const empty =
    all.length === 0
      ? 'No projects yet. A project is the services and data of one Compose file.'
      : 'No projects match the filter.';
  return (
    <>
      <PageHead title="Projects" of={sites}>
        {all.length > 0 && <Filter label="Filter projects" hint="name, service, domain" />}
        <div class="buttons">
          {hasPermission('admin') && <ButtonLink href={at(['adopt'])}>Move in</ButtonLink>}
          {hasPermission('admin') && <ButtonLink href={at(['git'])}>Deploy from Git</ButtonLink>}
          {(hasPermission('operator') || ownProjects().length > 0) && (
            <a class="button main" href={at(['services', 'new'], { by: 'file' })}>
              New project
            </a>
          )}
        </div>
      </PageHead>
      <Table label="Projects" isCard rows={shown} by="name" max={200} empty={empty}>
        {(one) => ({
          Project: <NameLink href={at(['projects', one.name])}>{projectName(one.name)}</NameLink>,
          Status: <ProjectBadge {...one} />,
          Failover: <ProtectionBadge protection={verdicts.get(one.name)} />,
          Address: <Address {...one} />,
          Services: serviceTotals(one.services),
          Hosts: hostsOf(one),
        })}
      </Table>
      {sources.has('') && (
        <p class="muted">
          Some <a href={at(['services'])}>services</a> belong to no project.
        </p>
      )}
    </>
  );
}

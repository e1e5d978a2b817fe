/** The list of projects. */
import { hasPermission } from '../data/permissions.ts';
import { store } from '../data/store.ts';
import { Filter, filtered } from '../parts/filters.tsx';
import { ButtonLink, NewProjectLink } from '../parts/links.tsx';
import { Empty, PageHead } from '../parts/page.tsx';
import { ProjectCards } from '../projects/project-cards.tsx';
import { ProjectPage } from '../projects/project-page.tsx';
import { useProjects } from '../projects/summary.tsx';
import { at, route } from '../route.ts';
import { projectOf } from '../services/list-order.ts';

const shownMax = 200;

export default function Projects() {
  const name = route.value.path[1];
  return name === undefined ? <List /> : <ProjectPage key={name} project={name} />;
}

function List() {
  const { all, ...loaded } = useProjects();
  const found = filtered(all, (one) =>
    [one, ...one.services, ...(one.sites ?? [])].map(({ name }) => name),
  );
  return (
    <>
      <PageHead title="Projects" of={loaded}>
        {all.length > 0 && <Filter label="Filter projects" hint="name, service, domain" />}
        <div class="buttons">
          {hasPermission('admin') && <ButtonLink href={at(['adopt'])}>Move in</ButtonLink>}
          <NewProjectLink />
        </div>
      </PageHead>
      {all.length === 0 && (
        <Empty title="No projects yet">
          A project is the services and data of one application, from a repository, a template, a
          file or an image.
        </Empty>
      )}
      {found.length > 0 && <ProjectCards projects={found.slice(0, shownMax)} />}
      {all.length > 0 && found.length === 0 && <p class="muted">No projects match the filter.</p>}
      {found.length > shownMax && <p class="muted">{found.length - shownMax} more not shown</p>}
      {store.services.all().some((one) => projectOf(one) === '') && (
        <p class="muted">
          Some <a href={at(['services'])}>services</a> belong to no project.
        </p>
      )}
    </>
  );
}

/** The service list, with unhealthy services first. Each row shows the status of every instance and links to the logs. */
import { useSignal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';
import { count } from '../../../crdt/listed.ts';
import { dependOn } from '../data/depend-on.ts';
import { store } from '../data/store.ts';
import { addKeys } from '../keys.ts';
import { Choice, choicesOf, Filter as Words, NameChoice } from '../parts/filters.tsx';
import { lazy } from '../parts/lazy.tsx';
import { useGradual } from '../parts/gradual.ts';
import { statusLabel } from '../parts/tone.ts';
import { go, route, setQuery } from '../route.ts';
import {
  filterNames,
  filterOf,
  isFiltering,
  matchesFilter,
  projectInAddress,
  anyProblem,
  type Filter,
} from '../services/filter.ts';
import { arrange, keepOrder, projectName, projectOf } from '../services/list-order.ts';
import { ServiceGroup } from '../services/service-group.tsx';
import { serviceTotals } from '../../answers/health-classes.ts';
import { Button } from '../parts/buttons.tsx';
import { NewProjectLink } from '../parts/links.tsx';
import { PageHead } from '../parts/page.tsx';

const Service = lazy(() => import('./service.tsx'));
const NewProject = lazy(() => import('./new-project.tsx'));
const ServiceEdit = lazy(() => import('./service-edit.tsx'));

export function Services() {
  const [, name, part] = route.value.path;
  if (name === undefined) return <List />;
  if (name === 'new') return <NewProject />;
  if (part === 'edit') return <ServiceEdit key={name} />;
  return <Service key={name} name={name} />;
}

function List() {
  const all = store.services.all();
  const filter = filterOf(route.value.query);
  useEffect(() => addKeys(rowKeys), []);
  if (all.length === 0) return <FirstSteps />;
  return (
    <>
      <PageHead title="Services">
        <span class="muted">
          {all.length} total: {serviceTotals(all)}
        </span>
        <NewProjectLink />
      </PageHead>
      <FilterBar filter={filter} />
      <Groups filter={filter} />
    </>
  );
}

const groupsAtOnce = 12;

function Groups({ filter }: { readonly filter: Filter }) {
  const found = store.services.all().filter((service) => matchesFilter(service, filter));
  const wanted = arrange(found);
  const isFiltered = isFiltering(filter);
  // When the filter changes, the list is sorted again, and rows that remain are not re-rendered.
  const shown = useMemo(() => ({ current: wanted }), [JSON.stringify(filter)]);
  const sorted = useSignal(0);
  dependOn(sorted);
  const { groups, moved } = keepOrder(shown.current, wanted);
  shown.current = groups;
  const sort = (): void => {
    shown.current = wanted;
    sorted.value++;
  };
  const shownGroups = groups.filter(({ services }) => !isFiltered || services.length > 0);
  const drawn = useGradual(shownGroups.length, groupsAtOnce);
  if (shownGroups.length === 0) return <p class="muted">No services match the filters.</p>;
  return (
    <>
      <p class="moved" role="status">
        {moved > 0 && (
          <>
            {count(moved, 'row is', 'rows are')} out of order.{' '}
            <Button onClick={sort}>Sort again</Button>
          </>
        )}
      </p>
      {shownGroups.slice(0, drawn).map(({ source, services }) => (
        <ServiceGroup
          key={source ?? 'wrong'}
          source={source}
          services={services}
          found={found}
          isOnly={shownGroups.length === 1}
          isFiltered={isFiltered}
        />
      ))}
    </>
  );
}

const rowKeys = [
  { keys: 'j', word: 'Next service', act: () => step(1) },
  { keys: 'k', word: 'Previous service', act: () => step(-1) },
  { keys: 'l', word: 'Open the logs of the selected service', act: () => openLog() },
];

/** Returns the links of the visible service rows, excluding those in collapsed projects. */
function links(): HTMLElement[] {
  return [...document.querySelectorAll<HTMLElement>('.service-row .name')].filter(
    (link) => link.closest('details:not([open])') === null,
  );
}

function step(by: 1 | -1): void {
  const all = links();
  const here = all.findIndex((link) => link.closest('tr')?.contains(document.activeElement));
  const next = here < 0 ? 0 : Math.min(all.length - 1, Math.max(0, here + by));
  all[next]?.focus();
}

function openLog(): void {
  const row = document.activeElement?.closest('.service-row') ?? links()[0]?.closest('tr');
  const log = row?.querySelector<HTMLAnchorElement>('.log');
  if (log != null) go(log.href);
}

function FilterBar({ filter }: { readonly filter: Filter }) {
  const services = store.services.all();
  const sources = [...new Set(services.map(projectOf))].toSorted();
  return (
    <search class="filters">
      <Words label="Filter services" hint="name, role, project, host, status" />
      <Choice
        name="state"
        all="All statuses"
        choices={[
          [anyProblem, 'Any problem'],
          ...choicesOf(
            services.map(({ condition }) => condition),
            statusLabel,
          ),
        ]}
      />
      <Choice name="role" all="All roles" choices={choicesOf(services.map(({ role }) => role))} />
      <Choice
        name="project"
        all="All projects"
        choices={sources.map((source) => [projectInAddress(source), projectName(source)])}
      />
      <NameChoice of="host" />
      {isFiltering(filter) && (
        <Button
          onClick={() => setQuery(Object.fromEntries(filterNames.map((name) => [name, null])))}
        >
          Clear filters
        </Button>
      )}
    </search>
  );
}

function FirstSteps() {
  return (
    <section class="card empty">
      <h1>No services yet</h1>
      <p>
        A service is a container that the cluster keeps running. If its host fails, it restarts on
        another. Services come with projects, from a repository, a template, a file or an image.
      </p>
      <NewProjectLink />
    </section>
  );
}

/** One collapsible project in the service list. The browser remembers which projects are collapsed. */
import type { ComponentChildren } from 'preact';
import type { LiveService } from '../../answers/live.ts';
import { missingPermission, hasPermission } from '../data/permissions.ts';
import { store, cluster } from '../data/store.ts';
import { Badge, WorkBadge, StatusIcon, Reason } from '../parts/status.tsx';
import { DataTable, Row, Card } from '../parts/page.tsx';
import { useGradual } from '../parts/gradual.ts';
import { Marks } from '../parts/marks.tsx';
import { Menu, type MenuEntry } from '../parts/menu.tsx';
import { shownCondition, toneOfWork } from '../parts/tone.ts';
import { at, go } from '../route.ts';
import { projectName, projectSummary, projectOf } from './list-order.ts';
import { askToRemoveAll } from './removal.ts';
import { projectAction } from './service-actions.ts';
import { causeOf, countsOf } from './status-format.ts';
import { NameLink } from '../parts/links.tsx';
import { jsonOrNull } from '../../../crdt/json.ts';
import { preference } from '../data/browser-storage.ts';
import { servicesIn } from '../projects/summary.tsx';

/**
 * The maximum number of collapsed projects to remember. The oldest entries are dropped, since their projects may no
 * longer exist.
 */
const foldedMax = 200;

const folded = preference('folded', (text): readonly unknown[] => [jsonOrNull(text) ?? []].flat());

interface ServiceGroupProps {
  /** The project, or null for the group of services with problems from all projects. */
  readonly source: string | null;
  readonly services: readonly string[];
  /** All services that match the filter, in any group. */
  readonly found: readonly LiveService[];
  /** Whether this is the only group in the list. */
  readonly isOnly: boolean;
  /** Whether a filter is active. Matching services are shown even if their project is collapsed. */
  readonly isFiltered: boolean;
}

export function ServiceGroup({ source, services, found, isOnly, isFiltered }: ServiceGroupProps) {
  const rows = (
    <DataTable
      label={source === null ? 'Unhealthy services' : projectName(source)}
      columns={serviceColumns}
      class="services"
    >
      {services.slice(0, useGradual(services.length, rowsAtOnce)).map((name) => (
        <ServiceRow key={name} name={name} isApart={source === null} />
      ))}
    </DataTable>
  );
  if (isOnly && (source ?? '') === '') return <section class="card list">{rows}</section>;
  if (source === null)
    return (
      <Card id="wrong" title="Unhealthy" class="list">
        {rows}
      </Card>
    );
  if (services.length === 0)
    return (
      <Project source={source}>
        <section class="card list" title={source}>
          <h2>{projectName(source)}</h2>
          <span class="muted">All services are listed under Unhealthy</span>
        </section>
      </Project>
    );
  // The heading counts the problems, so that they stay visible when the project is collapsed.
  const { text, tone } = projectSummary(found, source);
  const isOpen = isFiltered || !folded.value.includes(source);
  return (
    <Project source={source}>
      <details
        class="card list"
        open={isOpen}
        onToggle={(event) => {
          if (!isFiltered) keep(source, !event.currentTarget.open);
        }}
      >
        <summary title={source}>
          <h2>{projectName(source)}</h2>
          <span class="muted">
            {tone !== null && <StatusIcon tone={tone} />} {text}
          </span>
        </summary>
        {rows}
      </details>
    </Project>
  );
}

interface ProjectProps {
  readonly source: string;
  readonly children: ComponentChildren;
}

/**
 * Adds the project menu next to the project's heading. The menu cannot be inside the heading, because clicking the
 * heading collapses the group.
 */
function Project({ source, children }: ProjectProps) {
  if (source === '') return <>{children}</>;
  return (
    <div class="project">
      {children}
      <ProjectMenu source={source} />
    </div>
  );
}

export function ProjectMenu({
  source,
  ...button
}: {
  readonly source: string;
  readonly word?: string;
}) {
  const name = projectName(source);
  const not = missingPermission('operator');
  const isCompose = servicesIn(source).some((service) => service.isCompose);
  const menuEntry = (word: string, command: Parameters<typeof projectAction>[0]): MenuEntry => ({
    word,
    not,
    act: projectAction(command, { source, name }),
  });
  return (
    <Menu
      {...button}
      label={`Actions for project ${name}`}
      entries={[
        ...(isCompose
          ? [{ word: 'Edit', not, act: () => go(at(['projects', source, 'edit'])) }]
          : []),
        ...(cluster()?.environments && hasPermission('viewer')
          ? [{ word: 'Promote…', act: () => go(at(['promotion'])) }]
          : []),
        menuEntry('Restart all', 'restart'),
        menuEntry('Stop all', 'stop'),
        menuEntry('Start all', 'start'),
        { word: 'Remove all…', not, act: () => void askToRemoveAll(source) },
      ]}
    />
  );
}

function keep(source: string, isFolded: boolean): void {
  const others = folded.peek().filter((one) => one !== source);
  if (!isFolded && others.length === folded.peek().length) return;
  folded.value = isFolded ? [...others, source].slice(-foldedMax) : others;
}

/** The batch size: enough rows to fill a screen, but few enough to render in one frame. */
const rowsAtOnce = 80;

/** The number of instance markers that fit in the column. */
const marksMax = 10;

export const serviceColumns = [
  'Service',
  'Status',
  'Instances',
  'Details',
  'Image',
  'Role',
  'Actions',
];

interface ServiceRowProps {
  readonly name: string;
  /** Whether the row is listed outside its project's group. */
  readonly isApart: boolean;
}

/** One row of the service list. It re-renders only when its own service changes. */
export function ServiceRow({ name, isApart }: ServiceRowProps) {
  const service = store.services.row(name);
  if (service === undefined)
    return (
      <Row
        class="service-row gone muted"
        cells={[<span class="name">{name}</span>, <Badge tone="idle" label="Removed" />]}
      />
    );
  const { marks, image, role, todo } = service;
  const counts = countsOf(service);
  const cause = causeOf(service);
  return (
    <Row
      class="service-row"
      cells={[
        <>
          <NameLink href={at(['services', name])}>{name}</NameLink>
          {isApart && projectOf(service) !== '' && <small>{projectName(projectOf(service))}</small>}
        </>,
        <WorkBadge condition={shownCondition(service)} />,
        counts !== '' && (
          <>
            <Marks
              label={counts}
              marksMax={marksMax}
              marks={marks.map(({ slot, host, condition: state }) => ({
                id: slot,
                tone: toneOfWork(state),
                text: `${slot}${host === null ? '' : ` on ${host}`}: ${state}`,
              }))}
            />
            <small>{counts}</small>
          </>
        ),
        cause !== null && <Reason text={cause} todo={todo} />,
        <code>{image}</code>,
        role,
        <a
          class="button log"
          href={at(['services', name], { to: 'log' })}
          aria-label={`Logs of ${name}`}
        >
          Logs
        </a>,
      ]}
    />
  );
}

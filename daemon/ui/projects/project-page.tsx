/** The page of one project. Plugins add their own sections to its tabs. */
import { pluginPages } from '../../../plugins/generated/ui.ts';
import { Address, ProjectBadge, summaryOf, useSites, type Summary } from './summary.tsx';
import { ProjectOverview } from './overview.tsx';
import type { ProjectTab, Loader, ProjectProps } from '../plugin-page.ts';
import { lazy } from '../parts/lazy.tsx';
import { projectName } from '../services/list-order.ts';
import { hasPermission, missingPermission, ownProjects } from '../data/permissions.ts';
import { route, at } from '../route.ts';
import { Empty } from '../parts/page.tsx';
import { ProjectMenu } from '../services/service-group.tsx';
import { Tabs } from '../parts/links.tsx';
import { useMemo } from 'preact/hooks';
import { useInstancesOf } from '../data/live.ts';
import { UsageGraphs } from '../parts/load.tsx';
import { Problem, Warning } from '../parts/status.tsx';
import { LogSection } from '../views/service-log.tsx';
import { usePolled } from '../data/requests.ts';
import { cluster } from '../data/store.ts';
import { useDeployments } from './deployment-card.tsx';
import { DeploymentList, DeploymentPage } from './deployments.tsx';

const titles: Readonly<Record<ProjectTab, string>> = {
  overview: 'Summary',
  deployments: 'Deployments',
  logs: 'Logs',
  variables: 'Variables',
  data: 'Data and backups',
  usage: 'Usage',
  edit: 'Compose file',
  settings: 'Settings',
};

/** The tabs that help before a project's first successful deployment. */
const withoutServices: readonly string[] = ['overview', 'deployments', 'variables', 'settings'];

const Versions = lazy(() => import('./versions.tsx'));

const sections = [
  { variables: () => import('./variables.tsx'), edit: () => import('./compose-file.tsx') },
  ...pluginPages.map(({ inProject = {} }) => inProject),
].flatMap((loaders) =>
  Object.entries<Loader<ProjectProps>>(loaders).map(([tab, load]) => ({ tab, View: lazy(load) })),
);

function sectionsOf(tab: string, project: string) {
  return sections.map(({ tab: own, View }, i) => own === tab && <View key={i} project={project} />);
}

export function ProjectPage({ project }: ProjectProps) {
  const { data, problem } = usePolled(
    'project/ls',
    { all: true },
    3_000,
    cluster()?.newestEdit ?? '',
  );
  const summary = {
    ...summaryOf(project, useSites()),
    row: data?.find(({ name }) => name === project),
  };
  const isDeployed = summary.services.length > 0;
  const isKnown = isDeployed || summary.row !== undefined;
  const mayEdit =
    summary.services.some(({ isCompose }) => isCompose) &&
    missingPermission('operator') === undefined;
  const tabs = Object.entries(titles).filter(([id]) =>
    isDeployed ? id !== 'edit' || mayEdit : withoutServices.includes(id),
  );
  const wanted = route.value.path[2]?.replace('versions', 'deployments');
  const tab = tabs.find(([id]) => id === wanted)?.[0] ?? 'overview';
  const urlOf = (id: string): string =>
    at(['projects', project, ...(id === 'overview' ? [] : [id])]);
  return (
    <>
      <div class="over-list project-head">
        <h1>
          <a href={at(['projects'])}>Projects</a> / {projectName(project)}
        </h1>
        <ProjectBadge {...summary} />
        <Address {...summary} />
        {isDeployed && <ProjectMenu source={project} word="Actions" />}
      </div>
      <Problem text={problem} />
      {isKnown ? (
        <>
          <Tabs
            label="Project"
            links={tabs.map(([id, title]) => [urlOf(id), title])}
            current={urlOf(tab)}
          />
          <Tab tab={tab} {...summary} />
        </>
      ) : data === null ? (
        problem === null && <p class="muted">Loading…</p>
      ) : !hasPermission('viewer') && !ownProjects().includes(project) ? (
        <Empty title="You have no access to this project">Ask an admin for permission.</Empty>
      ) : (
        <Empty title="This project has no services">
          To deploy it, <a href={at(['services', 'new'])}>create a project</a> with this name.
        </Empty>
      )}
    </>
  );
}

function Tab({ tab, ...summary }: Summary & { readonly tab: string }) {
  const { name, row, services } = summary;
  const hasDeployments = row?.deployment !== undefined && ['overview', 'deployments'].includes(tab);
  const { data, problem } = useDeployments(name, hasDeployments);
  const [rows, number] = [data ?? [], route.value.path[3]];
  const isLoading = row === undefined || (hasDeployments && data === null);
  if (tab === 'logs' || tab === 'usage') return <OfService tab={tab} {...summary} />;
  if (isLoading && ['overview', 'deployments'].includes(tab))
    return problem === null ? <p class="muted">Loading…</p> : <Problem text={problem} />;
  if (tab === 'deployments' && number !== undefined)
    return <DeploymentPage rows={rows} number={number} />;
  return (
    <>
      <Problem text={problem} />
      {['variables', 'deployments', 'edit'].includes(tab) && <FailedVersions {...summary} />}
      {tab === 'overview' && (
        <ProjectOverview {...summary} deployments={rows} source={sectionsOf('source', name)} />
      )}
      {tab === 'deployments' && <DeploymentList rows={rows} />}
      {tab === 'deployments' &&
        rows.length === 0 &&
        (services.length > 0 ? (
          <Versions project={name} />
        ) : (
          <p class="muted">No deployments yet.</p>
        ))}
      {(services.length > 0 || tab !== 'overview') && sectionsOf(tab, name)}
    </>
  );
}

/** After an automatic rollback, the configuration is not what runs. */
function FailedVersions({ services }: Summary) {
  const failed = services.filter(({ change }) => change?.state === 'back');
  return failed.map(({ name }) => (
    <Warning key={name}>
      The current version of {name} failed, so the previous one is running.
    </Warning>
  ));
}

/** Shows the log or the usage of one service, starting with one that has a problem. */
function OfService({ tab, name, services }: Summary & { readonly tab: 'logs' | 'usage' }) {
  const first = useMemo(
    () => services.find(({ state }) => state === 'down' || state === 'degraded')?.name,
    [],
  );
  const names = services.map((one) => one.name);
  const service =
    names.find((one) => one === (route.value.query.get('service') ?? first)) ?? names[0]!;
  const urlOf = (one: string): string => at(['projects', name, tab], { service: one });
  const View = tab === 'usage' ? UsageGraphs : LogSection;
  useInstancesOf({ service });
  return (
    <>
      <Tabs
        label="Service"
        links={names.map((one) => [urlOf(one), one])}
        current={urlOf(service)}
      />
      <View key={service} service={service} />
    </>
  );
}

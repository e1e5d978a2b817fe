/** The page of one project. Plugins add their own sections to its tabs. */
import { pluginPages } from '../../../plugins/generated/ui.ts';
import { Address, ProjectBadge, summaryOf, useSites, type Summary } from './summary.tsx';
import { Failover, ProjectOverview } from './overview.tsx';
import type { ProjectTab, Loader, ProjectProps } from '../plugin-page.ts';
import { lazy } from '../parts/lazy.tsx';
import { composeProjectOf, projectName } from '../services/list-order.ts';
import { hasPermission, missingPermission, ownProjects } from '../data/permissions.ts';
import { route, at } from '../route.ts';
import { PageHead, Empty } from '../parts/page.tsx';
import { ProjectMenu } from '../services/service-group.tsx';
import { Tabs } from '../parts/links.tsx';
import { useMemo } from 'preact/hooks';
import { useInstancesOf } from '../data/live.ts';
import { UsageGraphs } from '../parts/load.tsx';
import { Warning } from '../parts/status.tsx';
import { LogSection } from '../views/service-log.tsx';

const titles: Readonly<Record<ProjectTab, string>> = {
  overview: 'Summary',
  logs: 'Logs',
  variables: 'Variables',
  versions: 'Versions',
  data: 'Data and backups',
  usage: 'Usage',
  edit: 'Compose file',
  settings: 'Automation',
};

const sections = [
  {
    variables: () => import('./variables.tsx'),
    versions: () => import('./versions.tsx'),
    edit: () => import('./compose-file.tsx'),
  },
  ...pluginPages.map(({ inProject = {} }) => inProject),
].flatMap((loaders) =>
  Object.entries<Loader<ProjectProps>>(loaders).map(([tab, load]) => ({ tab, View: lazy(load) })),
);

export function ProjectPage({ project }: ProjectProps) {
  const summary = summaryOf(project, useSites());
  const isDeployed = summary.services.length > 0;
  const mayEdit =
    summary.services.some((one) => composeProjectOf(one) !== null) &&
    missingPermission('operator') === undefined;
  const tabs = Object.entries(titles).filter(([id]) => id !== 'edit' || mayEdit);
  const tab = tabs.find(([id]) => id === route.value.path[2])?.[0] ?? 'overview';
  const urlOf = (id: string): string =>
    at(['projects', project, ...(id === 'overview' ? [] : [id])]);
  return (
    <>
      <PageHead under="Projects" title={projectName(project)}>
        <ProjectBadge {...summary} />
        <Address {...summary} />
        <div>{isDeployed && <ProjectMenu source={project} word="Actions" />}</div>
      </PageHead>
      {isDeployed ? (
        <>
          <Tabs
            label="Project"
            links={tabs.map(([id, title]) => [urlOf(id), title])}
            current={urlOf(tab)}
          />
          {['variables', 'versions', 'edit'].includes(tab) && <FailedVersions {...summary} />}
          {tab === 'overview' && <ProjectOverview {...summary} />}
          {(tab === 'logs' || tab === 'usage') && <OfService tab={tab} {...summary} />}
          {sections.map(
            ({ tab: own, View }, i) => own === tab && <View key={i} project={project} />,
          )}
          {tab === 'overview' && <Failover {...summary} />}
        </>
      ) : !hasPermission('viewer') && !ownProjects().includes(project) ? (
        <Empty title="You have no access to this project">Ask an admin for permission.</Empty>
      ) : (
        <Empty title="This project has no services">
          To deploy it, <a href={at(['services', 'new'], { by: 'file' })}>add its Compose file</a>.
        </Empty>
      )}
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

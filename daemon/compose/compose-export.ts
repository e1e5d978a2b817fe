/**
 * Converts a Trellis export of a project or other services to a Compose file. It is used by the daemon and by the web
 * UI's editor.
 */
import { objectsIn } from '../../crdt/compose/export/objects.ts';
import { composeText, type Exported } from '../../crdt/compose/export/project.ts';
import { plainName, projectsDir } from '../../crdt/compose/project-name.ts';
import { ClusterError, invalid } from '../base/errors.ts';
import type { ProjectGround } from '../answers/project.ts';
import type { Desired } from './file-input.ts';
import type { ComposeClient } from './read-project.ts';
import { notFound } from '../base/only-match.ts';

interface Cluster {
  desired(source?: string): Promise<Desired>;
  resources(project: string): Promise<Pick<ProjectGround, 'resources'>>;
}

export async function composeExport(cluster: Cluster, source?: string): Promise<string> {
  return composeText(await exportedOf(cluster, source));
}

/** Exports a project as a Compose file, or returns null if it is not a Compose project. */
export async function projectText(
  client: Pick<ComposeClient, 'call'>,
  name: string,
): Promise<string | null> {
  const cluster: Cluster = {
    desired: (source) =>
      client.call('desired/export', { format: 'json', source }) as Promise<Desired>,
    resources: (project) => client.call('project/ground', { project }),
  };
  const exported = await exportedOf(cluster, name);
  return exported.storage === undefined ? null : composeText(exported);
}

/**
 * Collects the services to export. Throws NOT_FOUND if the source has none, or USAGE if there are several projects to
 * choose from.
 */
async function exportedOf(cluster: Cluster, source?: string): Promise<Exported> {
  const name = source ?? onlyOf(projectsIn(await cluster.desired()));
  const own = await cluster.desired(name ?? undefined);
  const isNamed = name !== null && hasServicesOf(own, name);
  // Storage that a command created is not in its project's export. Only then is the whole environment needed.
  const home = isNamed && own.storage?.[name] === undefined ? await cluster.desired() : own;
  const stored = isNamed && projectsIn(home).includes(name) ? { [name]: home.storage?.[name] } : {};
  const {
    services,
    storage: [storage],
    errors,
  } = objectsIn(JSON.stringify({ services: own.services, storage: stored }));
  if (errors.length > 0)
    throw invalid(`cannot export ${name ?? 'the services'}: ${errors.join('; ')}`);
  if (services.length === 0) throw notFound('project or file', name ?? 'any', 'trellis project ls');
  const project = storage?.name ?? projectOf(name);
  if (storage === undefined) return { project, services, storage };
  const { resources = [] } = await cluster.resources(project);
  const { volumes = [] } = resources.find((one) => one.project === project) ?? {};
  const volumeNames = new Map(volumes.map((volume) => [volume.key, volume.name]));
  return { project, services, storage, volumeNames, sites: own.sites };
}

/** Lists the Compose projects, identified by the storage that they created. */
function projectsIn(desired: Desired): readonly string[] {
  return Object.entries(desired.storage ?? {})
    .filter(([name, { path }]) => path === `${projectsDir}/${name}` && hasServicesOf(desired, name))
    .map(([name]) => name);
}

function hasServicesOf({ services = {} }: Desired, project: string): boolean {
  return Object.keys(services).some((name) => name.startsWith(`${project}-`));
}

/**
 * Returns the name of the only Compose project, or null if there is none, in which case all services are exported.
 * Throws if there are several.
 */
function onlyOf([first, ...others]: readonly string[]): string | null {
  if (others.length === 0) return first ?? null;
  const reason = `there are several projects; choose one with --source: ${[first, ...others].join(', ')}`;
  throw new ClusterError('USAGE', { reason, command: 'export' });
}

/** Derives a project name from a source path: '/etc/site.yaml' becomes 'site'. */
function projectOf(source: string | null): string {
  const file = source?.split('/').at(-1) ?? '';
  return plainName(file.replace(/\.\w+$/, '')) || 'services';
}

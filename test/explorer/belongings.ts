/** Reads what each project has, for the Neighbors check: from the engines, from the client's replies, and from the API. */
import type { ProjectRow } from '../../daemon/answers/project.ts';
import type { SecretRow } from '../../plugins/secrets/operations/answers.ts';
import type { SnapshotsAnswer } from '../../plugins/storage/operations/storage-answers.ts';
import type { VariableRow } from '../../plugins/variables/commands.ts';
import type { Client } from './client.ts';
import type { ContainerState } from './cluster.ts';
import { outputOf } from './operator.ts';
import type { Run } from './run.ts';
import { Violation } from './state.ts';

export interface Belongings {
  /** Whether a deployment is in progress, which can replace containers and take a snapshot at any time. */
  readonly isDeploying: boolean;
  /** The running containers with their hosts and start times, except replaced ones that are draining. */
  readonly containers: readonly string[];
  readonly hosts: readonly string[];
  /** The images of all containers, including stopped ones. */
  readonly images: readonly string[];
  /** The other projects whose databases its running containers use. */
  readonly uses: readonly string[];
  /** The writes in its own database and in those that it uses, by project, as far as they respond. */
  readonly data: ReadonlyMap<string, readonly string[]>;
  /** The snapshots with a label. The others come and go with time. */
  readonly snapshots: readonly string[];
  readonly domains: readonly string[];
  /** The versions of its secrets, and its variables. */
  readonly secrets: readonly string[];
}

interface Environment {
  readonly hosts: readonly string[];
  readonly containers: readonly (ContainerState & { readonly host: string })[];
  readonly sites: Readonly<Record<string, { readonly service?: string }>>;
  readonly secrets: readonly SecretRow[];
  readonly projects: readonly ProjectRow[];
}

export async function observe(
  run: Run,
  projects: readonly string[],
): Promise<ReadonlyMap<string, Belongings>> {
  const clients = run.clients.filter(
    (client) => projects.includes(client.project.name) && isAtRest(run, client),
  );
  const found = new Map<string, Belongings>();
  for (const [env, own] of Map.groupBy(clients, ({ project }) => run.state.envOf(project))) {
    const environment = await readEnvironment(run, env);
    for (const client of own)
      found.set(client.project.name, await readProject(run, client, environment));
  }
  return found;
}

/** Whether only a command can change a project now. A host that is off has no further effects, but a faulty one has. */
function isAtRest({ state }: Run, { project }: Client): boolean {
  const members = state.members(state.envOf(project));
  const isAutomatic =
    state.autoUpdated.has(project.name) ||
    state.edits.get(project)?.includes('crashing') === true ||
    (project.name === 'shop' && state.setup.extras.includes('git'));
  return (
    !isAutomatic &&
    state.usable(state.envOf(project)).length > 0 &&
    members.every(
      (one) =>
        !one.isOn || (one.hasDaemon && !one.isIsolated && !one.isDiskFull && !one.isPluginBroken),
    )
  );
}

async function readEnvironment(run: Run, env: string): Promise<Environment> {
  const hosts = run.state.usable(env).map(({ name }) => name);
  const [containers, file, secrets, projects] = await Promise.all([
    Promise.all(
      hosts.map(async (host) =>
        (await run.cluster.containers(host)).map((one) => ({ ...one, host })),
      ),
    ),
    ask<Partial<Environment>>(run, hosts[0]!, 'desired/export', { format: 'json' }),
    ask<SecretRow[]>(run, hosts[0]!, 'secret/ls', {}),
    ask<ProjectRow[]>(run, hosts[0]!, 'project/ls', {}),
  ]);
  return {
    hosts,
    // The containers of a fork have the project's service names, and end when the fork expires.
    containers: containers.flat().filter(({ name }) => !/^\/?trellis-fork/.test(name)),
    sites: file?.sites ?? {},
    secrets: secrets ?? [],
    projects: projects ?? [],
  };
}

async function readProject(run: Run, client: Client, env: Environment): Promise<Belongings> {
  const { name, features } = client.project;
  const isOwn = (service = ''): boolean => service.startsWith(`${name}-`);
  const containers = env.containers.filter(({ service }) => isOwn(service));
  const running = containers.filter((one) => one.isRunning && !one.name.includes('.old'));
  const isUser = features.includes('uses-shop') && containers.length > 0;
  const used = run.clients.filter(
    (one) => one.isServed && (one === client || (isUser && one.project.name === 'shop')),
  );
  const [variables, ...snapshots] = await Promise.all([
    ask<VariableRow[]>(run, env.hosts[0]!, 'project/variables', { source: name }),
    ...env.hosts.map((host) =>
      ask<SnapshotsAnswer>(run, host, 'storage/snapshots', { name, all: true, here: true }),
    ),
  ]);
  return {
    isDeploying: env.projects.some(
      (one) => one.name === name && one.deployment?.state === 'rolling-out',
    ),
    containers: running.map(
      ({ service, id, host, startedAt }) =>
        `${service} ${id.slice(0, 12)} on ${host} since ${startedAt}`,
    ),
    hosts: [...new Set(running.map(({ host }) => host))],
    images: containers.map(({ imageId }) => imageId),
    uses:
      running.length === 0 ? [] : used.flatMap((one) => (one === client ? [] : one.project.name)),
    data: new Map(used.map(({ project, lastReply }) => [project.name, lastReply?.writes ?? []])),
    snapshots: snapshots
      .flatMap((answer) => answer?.snapshots ?? [])
      .flatMap(({ id, label }) => (label === '' ? [] : `${id} ${label}`)),
    domains: Object.entries(env.sites).flatMap(([domain, site]) =>
      isOwn(site.service) ? `${domain} ${JSON.stringify(site)}` : [],
    ),
    secrets: [
      ...env.secrets.flatMap((one) =>
        one.name.startsWith(`${name}.`) ? `${one.name} ${one.version}` : [],
      ),
      ...(variables ?? []).map((row) => JSON.stringify(row)),
    ],
  };
}

/** Returns null if the object does not exist, or is a storage that keeps no snapshots. */
async function ask<T>(
  { cluster }: Run,
  host: string,
  operation: string,
  params: object,
): Promise<T | null> {
  const result = await cluster.call(host, operation, params);
  if (result.code === 0) return JSON.parse(result.stdout) as T;
  if (/"code":"(NOT_FOUND|CONFLICT)"/.test(result.stdout)) return null;
  throw new Violation('Neighbors', `${operation} failed on ${host}: ${outputOf(result)}`);
}

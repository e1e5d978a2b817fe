/** Chooses the first host of a new project, checks that it leaves no data behind, and whether it can move later. */
import { ClusterError, refuse } from '../base/errors.ts';
import type { Desired } from './file-input.ts';
import type { ProjectGround } from '../answers/project.ts';
import { plainName, projectsDir } from '../../crdt/compose/project-name.ts';
import type { ComposeVolume, ComposeProject } from '../../crdt/compose/read.ts';
import { gpuDevices, lacksGpu } from '../../crdt/containers/gpus.ts';
import { shellQuote } from '../../crdt/text.ts';

type ClusterInfo = Pick<ProjectGround, 'hosts'>;
type Host = ProjectGround['hosts'][number];

const amongMax = 64;

interface StartRequirements {
  /** The project's role, or null if a new role will be created for all hosts. */
  readonly role: string | null;
  /**
   * The host resources that the project needs exclusively: ports such as '8123/tcp', and host-network images (see
   * `imageClaim`).
   */
  readonly ports: readonly string[];
  /** Whether the project uses paths or devices of the host where it is applied. */
  readonly isBound: boolean;
  readonly services: Desired['services'];
  readonly isFromGit?: boolean;
}

interface StartHost {
  /**
   * The chosen host, or null to let the planner decide, for example because an offline host may have the project's
   * files.
   */
  readonly host: string | null;
  /** Set if the choice only depends on the hosts' numbers of projects, to the possible hosts, the preferred one first. */
  readonly among?: readonly string[];
  readonly notes: readonly string[];
}

/**
 * Chooses the host on which a new project starts: the one with the fewest projects where its ports are free, and the
 * local host among equals. A host with data from an earlier project of the same name takes priority; if there are
 * several, the user must choose.
 */
export function firstHost(
  { hosts }: ClusterInfo,
  { role, ports, isBound, services = {}, isFromGit }: StartRequirements,
): StartHost {
  const able = hosts.filter(({ roles }) => role === null || roles.includes(role));
  const full = able.filter(({ hasFiles }) => hasFiles);
  if (full.length > 1) {
    const described = full.map(({ name, filesUsedUntilMs: ms, hasOutdatedFiles }) => {
      if (hasOutdatedFiles === true) return `${name} (outdated: another host took over later)`;
      return ms === undefined ? name : `${name} (in use until ${new Date(ms).toISOString()})`;
    });
    refuse(
      `${described.join(' and ')} have files from an earlier project with this name`,
      isFromGit
        ? `keep the project's directory in ${projectsDir} on one of them, and move it away on the others`
        : "choose which host's files to use with `--init-on HOST`",
    );
  }
  const found = full[0]?.name;
  if (found !== undefined || able.some(({ isAlive }) => !isAlive))
    return { host: found ?? null, notes: [] };
  const self = able.find(({ isSelf }) => isSelf);
  const voter = able.find(
    ({ isSoleVoter, leaseFault }) => isSoleVoter === true && leaseFault === null,
  );
  // In a two-host cluster only one host votes on leases, so a project on the other host would stop if either failed.
  // Leave the choice to the planner, which prefers the voting host and knows whether the project fits there.
  if (voter !== undefined && voter !== self && !isBound) return { host: null, notes: [] };
  const takenOn = ({ ports: taken = [] }: Host): string | undefined =>
    ports.find((port) => taken.includes(port));
  const all = Object.values(services);
  const free = able.filter((host) => host.leaseFault === null && takenOn(host) === undefined);
  const isFree = !isBound && voter === undefined && !all.some(usesItsHost);
  const idler = isFree ? lessBusy(free, self) : undefined;
  const spread = isFree && !all.some(hasPlacement) ? spreadAmong(free) : {};
  // Only the planner knows which hosts have the capacity and metadata that such a project needs.
  if (idler !== undefined && all.some(hasRequirements)) return { host: null, notes: [], ...spread };
  if (idler !== undefined) {
    const note = `the project starts on ${idler.name}, which runs the fewest projects; choose another host with --init-on HOST`;
    return { host: idler.name, notes: isFromGit ? [] : [note], ...spread };
  }
  const taken = self === undefined ? undefined : takenOn(self);
  const other = able.find((host) => takenOn(host) === undefined);
  if (self === undefined || taken === undefined || isBound || other === undefined)
    return { host: self?.name ?? null, notes: [], ...spread };
  const why = taken.startsWith('host/')
    ? `another service runs the same image with host networking on ${self.name}`
    : `port ${taken} of ${self.name} belongs to another service`;
  return { host: other.name, notes: [`the project starts on ${other.name}: ${why}`] };
}

/** Returns the host with the fewest projects, if it has fewer than the local host. */
function lessBusy(hosts: readonly Host[], self: Host | undefined): Host | undefined {
  const load = (host: Host | undefined): number => host?.projects ?? Number.POSITIVE_INFINITY;
  const fewest = Math.min(...hosts.map(load));
  return fewest < load(self) ? hosts.find((host) => load(host) === fewest) : undefined;
}

/** Other projects may be deployed before this one, so the daemon chooses again among the least busy hosts. */
function spreadAmong(hosts: readonly Host[]): Pick<StartHost, 'among'> {
  const among = hosts
    .filter(({ projects }) => projects !== undefined)
    .toSorted((a, b) => a.projects! - b.projects!)
    .slice(0, amongMax);
  const names = hosts
    .filter((host) => among.includes(host))
    .toSorted((a, b) => Number(b.isSelf) - Number(a.isSelf))
    .map(({ name }) => name);
  return names.length > 1 ? { among: names } : {};
}

type Fields = Readonly<Record<string, unknown>>;

/** Whether it matters to the user which host runs the service, in which case they expect the local one. */
function usesItsHost({ hostPaths, subnets, networkMode, ports = [] }: Fields): boolean {
  const isLocal = ({ host, reach }: Fields): boolean => host !== undefined && reach !== 'cluster';
  return (
    (hostPaths ?? subnets) !== undefined ||
    networkMode === 'host' ||
    (ports as Fields[]).some(isLocal)
  );
}

function hasRequirements(service: Fields): boolean {
  return service['resources'] !== undefined || hasPlacement(service);
}

function hasPlacement({ placement, platform }: Fields): boolean {
  return (placement ?? platform) !== undefined;
}

/** Explains why a project cannot fail over, or returns null if it can move with its data. */
export function noFailoverReason({ hosts }: ClusterInfo, role: string | null): string | null {
  const able = hosts.filter(({ roles }) => role === null || roles.includes(role));
  const [first] = able;
  if (first === undefined || able.some(({ leaseFault }) => leaseFault === null)) return null;
  return `the project cannot fail over to another host: no host supports failover (${first.name}: ${first.leaseFault})`;
}

interface NewProject {
  readonly name: string;
  readonly volumes: readonly ComposeVolume[];
  /** The project's role, or null if a new role will be created for all hosts. */
  readonly role: string | null;
  /** The host that the project starts on, or null if it is not known yet. */
  readonly host: string | null;
  readonly isFromGit?: boolean;
}

/**
 * Returns an error if Docker Compose left data in this host's Docker volumes that the project's storage lacks. The
 * containers would not see that data, and a database would be initialized again from scratch.
 */
export function leftoverVolumesError(
  info: ProjectGround,
  project: NewProject,
): ClusterError | null {
  const { hosts, volumes = [], begun = [] } = info;
  const self = hosts.find(({ isSelf }) => isSelf);
  const first = hosts.find(({ name }) => name === project.host);
  // If the project starts on another host that already has files from a project of this name, ignore the local Docker
  // volumes, because those files are newer.
  if (self === undefined || (first?.isSelf === false && first.hasFiles)) return null;
  const left = project.volumes
    .filter(({ part }) => !begun.includes(part.replace('volumes/', '')))
    .flatMap((volume) => {
      const found = volumes.find((one) => isOf(one, volume, project.name));
      return found === undefined ? [] : [{ ...found, part: volume.part }];
    });
  if (left.length === 0) return null;
  const names = left.map(({ name }) => name).join(', ');
  const discard = project.isFromGit ? 'delete them with `docker volume rm`' : 'use `--empty`';
  return new ClusterError('CONFLICT', {
    reason: `project ${project.name} is new and would start empty, but Docker on ${self.name} has files in ${left.length === 1 ? 'volume' : 'volumes'} ${names}`,
    todo: `${migrationHint(project, self, left)}; or ${discard} to start without them`,
  });
}

type Found = NonNullable<ProjectGround['volumes']>[number];

/** Whether Docker Compose would mount this Docker volume for a volume in the file. */
function isOf(found: Found, { name, engineName }: ComposeVolume, project: string): boolean {
  if (engineName !== null) return found.name === engineName;
  if (found.volume === name && plainName(found.project ?? '') === project) return true;
  const end = `_${name}`;
  return found.name.endsWith(end) && plainName(found.name.slice(0, -end.length)) === project;
}

function migrationHint(
  { name, role, host, isFromGit }: NewProject,
  self: ProjectGround['hosts'][number],
  left: readonly (Found & { readonly part: string })[],
): string {
  const retry = isFromGit ? `run \`trellis git sync ${name}\`` : 'apply again';
  if (role !== null && !self.roles.includes(role))
    return `to keep them, the project must start on that host: run \`trellis role add ${role} --host ${self.name}\` and ${retry}`;
  const commands = left.map(({ directory, part }) => {
    const target = `${projectsDir}/${name}/${part}`;
    return `mkdir -p ${target} && cp -a ${shellQuote(directory)}/. ${target}`;
  });
  // A project starts on the host that has its files, so a commit needs no flag.
  const there =
    isFromGit || host === null || host === self.name ? '' : ` with --init-on ${self.name}`;
  return `to keep them, run \`trellis adopt\` if the containers still exist; or stop the containers with \`docker compose down\`, run \`${commands.join(' && ')}\` as root on ${self.name}, and ${retry}${there}`;
}

/**
 * Returns `usual`, unless the project needs a GPU that only another host has: it could never leave a host where it
 * cannot run. `ask` checks the hosts for paths.
 */
export async function withGpu(
  usual: StartHost,
  { services, bound, role }: ComposeProject & { readonly role: string | null },
  ask: (paths: readonly string[]) => Promise<ProjectGround>,
): Promise<StartHost> {
  const needsGpu = services.some(
    ({ fields }) => fields['gpus'] !== undefined && fields['follows'] !== undefined,
  );
  if (!needsGpu || bound.length > 0) return usual;
  const { hosts } = await ask(gpuDevices);
  const able = hosts.filter(({ roles }) => role === null || roles.includes(role));
  // A host with the files of an earlier project comes first, and an offline host may have some.
  if (able.some(({ hasFiles, isAlive }) => hasFiles || !isAlive)) return usual;
  const equipped = able.flatMap(({ name, lacks }) =>
    lacks === undefined || lacksGpu(lacks) ? [] : name,
  );
  const [host] = equipped;
  if (host === undefined) return usual;
  if (equipped.includes(usual.host ?? '')) return { host: usual.host, notes: usual.notes };
  return { host, notes: [`the project starts on ${host}, which has a GPU`] };
}

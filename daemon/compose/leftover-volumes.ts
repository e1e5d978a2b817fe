/**
 * Detects data that Docker Compose left in this host's Docker volumes. A new project uses its own storage, so its
 * containers would not see that data, and a database would be initialized again from scratch.
 */
import { plainName, projectsDir } from '../../crdt/compose/project-name.ts';
import type { ComposeVolume } from '../../crdt/compose/read.ts';
import { shellWord } from '../../crdt/compose/shell-words.ts';
import { ClusterError } from '../errors.ts';
import type { ProjectGround } from '../operations/projects/project-answers.ts';

export interface NewProject {
  readonly name: string;
  /** The volumes that the project's services mount. */
  readonly volumes: readonly ComposeVolume[];
  /** The project's role, or null if a new role will be created for all hosts. */
  readonly role: string | null;
  /** The host that the project starts on, or null if it is not known yet. */
  readonly host: string | null;
}

/**
 * Returns an error if existing Docker volumes would be left behind, or null if there are none or the storage already
 * has their data.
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
  return new ClusterError('CONFLICT', {
    reason: `project ${project.name} is new and would start empty, but Docker on ${self.name} has files in ${left.length === 1 ? 'volume' : 'volumes'} ${names}`,
    todo: `${migrationHint(project, self, left)}; or use \`--empty\` to start without them`,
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
  { name, role, host }: NewProject,
  self: ProjectGround['hosts'][number],
  left: readonly (Found & { readonly part: string })[],
): string {
  if (role !== null && !self.roles.includes(role))
    return `to keep them, the project must start on that host: run \`trellis role add ${role} --host ${self.name}\` and apply again`;
  const commands = left.map(({ directory, part }) => {
    const target = `${projectsDir}/${name}/${part}`;
    return `mkdir -p ${target} && cp -a ${shellWord(directory)}/. ${target}`;
  });
  const there = host === null || host === self.name ? '' : ` with --init-on ${self.name}`;
  return `to keep them, stop the containers with \`docker compose down\`, run \`${commands.join(' && ')}\` as root on ${self.name}, and apply again${there}`;
}

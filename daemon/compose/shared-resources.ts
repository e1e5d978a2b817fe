/**
 * Finds the volumes, directories and names that Docker would share between projects, but that each project has for
 * itself in a cluster. New sharing is refused. A project that already runs that way gets a warning.
 */
import { plainName, projectsDir } from '../../crdt/compose/project-name.ts';
import { plainPath } from '../../crdt/compose/paths.ts';
import type { ComposeProject } from '../../crdt/compose/read.ts';
import { bridgeNamesOf } from '../../crdt/containers/bridge-names.ts';
import { volumeNamesLevel } from '../../crdt/file/project-origin.ts';
import { pathsOverlap } from '../../crdt/storage-path.ts';
import { refuse } from '../base/errors.ts';
import { isCommit } from './file-input.ts';
import type { ProjectGround, ProjectResources } from '../answers/project.ts';
import type { Params } from '../commands/client.ts';

interface Problem {
  readonly reason: string;
  readonly todo: string;
  readonly isRefused: boolean;
}

interface Checked {
  readonly made: ComposeProject;
  readonly info: ProjectGround;
  /** The project directory, or null if the file was read from a pipe. */
  readonly directory: string | null;
  /** The host that the project is pinned to. */
  readonly host: string | undefined;
}

type Volume = ProjectResources['volumes'][number] & { readonly project: string };

const toShare =
  'to share files, run both in one project with `include`, or mount an NFS volume or the same absolute path in both';

/** Returns warnings. Throws CONFLICT for the first refusal, except in a preview. */
export function checkSharing(
  client: { readonly params: Params; readonly isApplied: boolean },
  checked: Checked,
): readonly string[] {
  const { made, info } = checked;
  const all = info.resources ?? [];
  const own = all.find(({ project }) => project === made.name);
  const others = all.filter((one) => one !== own);
  const problems = [
    ...volumeProblems(checked, client.params),
    ...others.flatMap((other) => pathProblems(checked, own, other, client.params)),
    ...others.flatMap((other) => nameProblems(made, other)),
    ...others.flatMap((other) => hostnameProblems(made, other)),
  ];
  const refused = problems.find(({ isRefused }) => isRefused);
  if (refused !== undefined && client.isApplied) refuse(refused.reason, refused.todo);
  const lines = problems.map(
    ({ reason, todo, isRefused }) => `${isRefused ? 'apply would fail: ' : ''}${reason}; ${todo}`,
  );
  return [...new Set(lines)];
}

function storedVolumes({ name: project, volumes, mounts }: ComposeProject) {
  return volumes
    .filter(({ name }) => mounts.some(({ kind, source }) => kind === 'volume' && source === name))
    .map(({ part, engineName: name, isExternal }) => ({
      project,
      key: part.slice('volumes/'.length),
      name,
      isExternal,
    }));
}

function remembersNames({ resources, level = 0 }: ProjectGround): boolean {
  return resources !== undefined && level >= volumeNamesLevel;
}

export function volumeNamesParam(made: ComposeProject, info: ProjectGround): Params {
  const named = storedVolumes(made).flatMap(({ key, name }) => (name ? `${key} ${name}` : []));
  return remembersNames(info) ? { volumeNames: named } : {};
}

/** Whether Docker Compose uses one volume for both. Without a `name`, it is called PROJECT_KEY. */
function isSameVolume(a: Volume, b: Volume): boolean {
  if (a.name === null) return b.name === null ? isSameKey(a, b) : isSameVolume(b, a);
  if (b.name !== null) return a.name === b.name;
  const end = `_${b.key}`;
  return a.name.endsWith(end) && plainName(a.name.slice(0, -end.length)) === b.project;
}

function isSameKey(a: Volume, b: Volume): boolean {
  return a.project === b.project && a.key === b.key;
}

function volumeProblems({ made, info }: Checked, params: Params): readonly Problem[] {
  const isEmptyAllowed = params['empty'] === true;
  const discard = isCommit(params) ? 'only remove `external`' : 'use `--empty`';
  const wanted = storedVolumes(made);
  const applied = (info.resources ?? []).flatMap(({ project, volumes }) =>
    volumes.map((one) => ({ ...one, project })),
  );
  const known = [...applied.filter((one) => !wanted.some((now) => isSameKey(one, now))), ...wanted];
  return wanted.flatMap((volume): Problem | [] => {
    const { project, key, name, isExternal } = volume;
    const before = applied.find((one) => isSameKey(one, volume));
    const other = known.find((one) => one !== volume && isSameVolume(one, volume));
    const path = `${projectsDir}/${project}/volumes/${key}`;
    if (other !== undefined)
      return {
        reason: `Docker Compose would use one volume for ${key} and for ${other.key} of project ${other.project}, but here each has its own files`,
        todo:
          other.project === project
            ? `use the key ${other.key} for its files`
            : `${toShare}; to keep them apart, remove \`name\` and \`external\``,
        isRefused: before === undefined,
      };
    if (before !== undefined && remembersNames(info) && !isSameVolume(before, volume))
      return {
        reason: `volume ${key} keeps its files in ${path}, whatever its \`name\``,
        todo: 'to switch to a new volume, change its key as well',
        isRefused: false,
      };
    const hasFiles =
      info.hosts.some((host) => host.hasFiles) || info.volumes?.some((one) => one.name === name);
    if (!isExternal || before !== undefined || hasFiles === true || isEmptyAllowed) return [];
    return {
      reason: `volume ${key} is external, but no files of ${name} were found, so it would start empty`,
      todo: `copy the files to ${path} on the project's host and remove \`external\`, or ${discard} to start without them`,
      isRefused: true,
    };
  });
}

function pathProblems(
  { made, directory, host }: Checked,
  own: ProjectResources | undefined,
  other: ProjectResources,
  params: Params,
): readonly Problem[] {
  return made.mounts.flatMap(({ kind, source }): Problem | [] => {
    if (kind === 'pinned' && other.hostPaths.includes(source) && other.pinnedTo !== null)
      return other.pinnedTo === host
        ? []
        : {
            reason: `project ${other.project} also mounts ${source}, but on ${other.pinnedTo}, so the two do not share it`,
            todo: isCommit(params)
              ? 'to share it, run both in one project with `include`'
              : `to share it, use \`--init-on ${other.pinnedTo}\``,
            isRefused: false,
          };
    if (directory === null || !['directory', 'upload', 'pinned'].includes(kind)) return [];
    const path = plainPath(source.startsWith('/') ? source : `${directory}/${source}`);
    if (!other.copied.some((one) => pathsOverlap(one, path))) return [];
    // Applying one directory under two project names is the usual way to get two separate copies.
    const isSeparate = other.directory === directory;
    return {
      reason: `${source} is also mounted by project ${other.project}, which writes to its own copy, so the two do not share it`,
      todo: `${toShare}; if the files are only read, mount them with \`:ro\` in both`,
      isRefused: own === undefined && !isSeparate && other.copied.includes(path),
    };
  });
}

function nameProblems({ containerNames }: ComposeProject, other: ProjectResources): Problem[] {
  return containerNames
    .filter((name) => other.aliases.includes(name))
    .map((name) => ({
      reason: `container_name ${name} is also a name in project ${other.project}, and each project reaches its own container by it`,
      todo: 'rename one of them if other projects or commands use that name',
      isRefused: false,
    }));
}

function hostnameProblems(made: ComposeProject, other: ProjectResources): Problem[] {
  const own = { project: made.name, ...bridgeNamesOf(made.services.map(({ fields }) => fields)) };
  return [[own, other] as const, [other, own] as const].flatMap(([owner, client]) =>
    owner.hostnames
      .filter((name) => client.names.includes(name))
      .map((name) => ({
        reason: `\`hostname: ${name}\` in project ${owner.project} is also a name in project ${client.project}; on a host that runs both, a program that ignores /etc/hosts, such as nginx with \`resolver\`, can reach the wrong project`,
        todo: `remove that \`hostname\` from ${owner.project}, or make it unique`,
        isRefused: false,
      })),
  );
}

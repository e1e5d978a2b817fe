/**
 * Reads a Compose file for the CLI, using its directory and the caller's environment variables, and compares its
 * location with where the project was last applied from.
 */
import { mkdirSync, existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, join, sep } from 'node:path';
import type { Variables } from '../../../crdt/compose/variables.ts';
import type { DesiredInput, ProjectInput } from '../../compose/file-input.ts';
import type { Run } from '../../commands/spec.ts';
import { plainName } from '../../../crdt/compose/project-name.ts';
import { ClusterError, reasonOf } from '../../base/errors.ts';
import { projectDirectory } from './project-directory.ts';
import { readProject } from '../../compose/read-project.ts';
import type { ComposeFile } from '../../compose/project-texts.ts';
import type { ComposeProject } from '../../../crdt/compose/read.ts';
import { imageWithoutTag } from '../../../crdt/containers/image-name.ts';
import type { ProjectGround } from '../../answers/project.ts';
import { withoutUndefined } from '../../../crdt/compose/reading.ts';
import { shellQuote } from '../../../crdt/text.ts';
import { Confinement } from './confinement.ts';
import { sendBlob } from '../../compose/send-blob.ts';
import { unlessFailing } from '../../base/system-calls.ts';

export async function composeInput(run: Run, file: ComposeFile): Promise<DesiredInput> {
  const { confine } = run.params;
  const confinement = typeof confine === 'string' ? new Confinement(confine) : undefined;
  const isRemote = run.options.context !== undefined || confinement !== undefined;
  const files = projectDirectory(file.directory, isRemote, confinement);
  const variables = confinement
    ? { PWD: file.directory }
    : { ...run.terminal.env, TRELLIS_TOKEN: undefined };
  const client = {
    params: run.params,
    isApplied: run.command.words.join(' ') === 'apply' && run.params['dryRun'] !== true,
    files,
    variables: withoutUndefined(variables) as Variables,
    call: (name, params) => run.client.call(name, params),
    placeOf: (info, made, services) => {
      const directory = file.isPipe || confinement ? null : file.directory;
      const others = (info.others ?? []).filter(({ name }) => !hasOwnFile(name, file));
      const project = projectInput({ ...info, others }, made, { directory, services }, run);
      return { project, refusal: renamedProjectError(made, project) };
    },
  } satisfies Parameters<typeof readProject>[0];
  const made = await readProject(client, {
    ...file,
    directory: file.directory.replaceAll(sep, '/'),
  });
  const { images } = made;
  const notes = made.notes.map((note) => confinement?.withoutRoot(note) ?? note);
  const builds = (images?.builds ?? []).map(
    (build) =>
      confinement?.confineBuild(build, images!.directory, run.params['localImages'] === true) ?? {
        ...build,
        isFallback: build.isFallback && run.params['build'] !== true,
      },
  );
  return {
    ...made,
    notes,
    ...(confinement && { report: (answer) => ({ ...made.report!(answer), notes }) }),
    ...(images && { images: { ...images, builds } }),
    send: async () => {
      for (const directory of confinement ? [] : (made.directories ?? [])) makeDirectory(directory);
      for (const [hash, archive] of files.archivesIn(String(made.params['text'])))
        await sendBlob(run, hash, archive);
    },
  };
}

const siblingBytesMax = 1 << 20;

/** Whether another Compose file in the directory defines a project, which was therefore not renamed to this one. */
function hasOwnFile(project: string, { directory, fileName, isPipe }: ComposeFile): boolean {
  if (isPipe || fileName === '') return false;
  const defines = (name: string): boolean => {
    const path = join(directory, name);
    if (statSync(path).size > siblingBytesMax) return false;
    const [, named] = /^name:\s*["']?([\w-]+)/m.exec(readFileSync(path, 'utf8')) ?? [];
    const isDefault = /^(docker-)?compose\.ya?ml$/.test(name);
    return plainName(named ?? (isDefault ? basename(directory) : '')) === project;
  };
  // A file that this user cannot read says nothing about the project.
  return readdirSync(directory).some(
    (name) =>
      name !== fileName && /\.ya?ml$/.test(name) && unlessFailing(() => defines(name), false),
  );
}

/** Creates a mounted directory. On failure, throws INVALID with a command that creates it. */
function makeDirectory(directory: string): void {
  try {
    mkdirSync(directory, { recursive: true });
  } catch (error) {
    const reason = `cannot create ${directory}, which the file mounts: ${reasonOf(error)}; create it with \`sudo mkdir -p ${shellQuote(directory)}\``;
    throw new ClusterError('INVALID', { reason }, error);
  }
}

type Here = Pick<ProjectInput, 'directory' | 'services'>;
type Made = Pick<ComposeProject, 'name' | 'isNamed' | 'text'>;
type Origin = NonNullable<NonNullable<ProjectGround['project']>['origin']>;
type PreviousProject = NonNullable<ProjectInput['formerly']>;

function projectInput(
  info: ProjectGround,
  project: Made,
  here: Here,
  { options, params }: Run,
): ProjectInput {
  const origin = otherOrigin(info.project, project, here.directory, options.context !== undefined);
  if (origin === null) {
    const isRequested = params['project'] !== undefined;
    const previous = isRequested ? {} : previousProject(info, project, here.directory);
    return { ...here, isOthers: false, ...previous };
  }
  const { directory, host } = origin;
  return {
    ...here,
    isOthers: directory !== here.directory,
    warning: `project ${project.name} was last applied from ${directory} on ${host}: if that is a different project, give this one its own name with --project NAME`,
  };
}

/**
 * Looks for an existing project that was applied from this directory under another name, because the directory was
 * renamed or the source of the name has changed. An uncertain match only produces a warning.
 */
function previousProject(
  { others = [], othersElsewhere = [] }: ProjectGround,
  made: Made,
  directory: string | null,
): Pick<ProjectInput, 'formerly' | 'warning'> {
  if (directory === null) return {};
  const found = [
    ...others.filter((other) => isSameDirectory(other.directory, directory)),
    ...othersElsewhere.filter((other) => other.directory === directory),
  ].map((other) => ({
    ...other,
    isMoved: isGone(other.directory),
    likeness: similarityOf(imagesIn(made, other.name), other.images ?? {}),
  }));
  const sure = found.find(({ isMoved, likeness }) =>
    isMoved ? likeness === 'whole' && !made.isNamed : likeness !== 'none',
  );
  if (sure !== undefined) return { formerly: { name: sure.name, directory: sure.directory } };
  const maybe = found.find(
    ({ isMoved, likeness }) => !isMoved || likeness === 'whole' || likeness === 'most',
  );
  if (maybe === undefined) return {};
  const hint = maybe.isMoved
    ? `it resembles ${maybe.name}, whose directory ${maybe.directory} no longer exists`
    : `project ${maybe.name} was also applied from this directory`;
  return {
    warning: `${made.name} is a new project; ${hint}: if you renamed it, use \`--project ${maybe.name}\` to keep its data`,
  };
}

/**
 * Maps Compose service names to images, without tags and without the project prefix that services and built images
 * have.
 */
function imagesIn({ name, text }: Made, previousName = name): ReadonlyMap<string, string> {
  const { services = {} } = JSON.parse(text) as { services?: Record<string, { image: string }> };
  const own = (one: string): string => one.replace(`${name}-`, '');
  return new Map(
    Object.entries(services).map(([service, { image }]) => [
      own(service),
      imageWithoutTag(image).replace(new RegExp(`(${name}|${previousName})-`), ''),
    ]),
  );
}

/**
 * Compares two projects by service name and image, since names such as `db` are common. 'whole' means that all services
 * match and there are at least two, 'most' that more than half match, and 'some' that at least one does.
 */
function similarityOf(
  now: ReadonlyMap<string, string>,
  images: Readonly<Record<string, string>>,
): 'whole' | 'most' | 'some' | 'none' {
  const before = new Map(Object.entries(images));
  const shared = [...now].filter(([name, image]) => before.get(name) === image).length;
  const larger = Math.max(now.size, before.size);
  if (shared > 1 && shared === larger) return 'whole';
  if (shared === 0) return 'none';
  return shared * 2 > larger ? 'most' : 'some';
}

/**
 * Returns an error if applying a renamed project would create an empty second project while the original keeps running,
 * or else null.
 */
function renamedProjectError(
  { name, isNamed }: Made,
  { formerly }: ProjectInput,
): ClusterError | null {
  if (formerly === undefined) return null;
  const setName = isNamed
    ? `change \`name:\` or COMPOSE_PROJECT_NAME to ${formerly.name}`
    : `set \`name: ${formerly.name}\` in the file`;
  return new ClusterError('CONFLICT', {
    reason: `${describeMatch(formerly)}; applying it as ${name} would create a second project with no data`,
    todo: `if it is the same project, use --project ${formerly.name} or ${setName}; otherwise create a new one with --project ${name}`,
  });
}

function describeMatch({ name, directory }: PreviousProject): string {
  return isGone(directory)
    ? `project ${name} has the same services and was applied from ${directory}, which no longer exists`
    : `project ${name} was applied from this directory with similar services`;
}

/** Returns where a project was last applied from if that seems to be a different location, or else null. */
function otherOrigin(
  project: ProjectGround['project'],
  made: Made,
  directory: string | null,
  isRemote: boolean,
): Origin | null {
  const { origin, images } = project ?? {};
  if (origin === undefined || directory === null) return null;
  // If the directory that the project was last applied from no longer exists, either it was moved here or this is an
  // unrelated project with the same name. Compare their services to tell which.
  const isOther =
    images !== undefined &&
    isGone(origin.directory) &&
    ['none', 'some'].includes(similarityOf(imagesIn(made), images));
  if (isOther) return origin;
  return (origin.isSelf || isRemote) && isSameDirectory(origin.directory, directory)
    ? null
    : origin;
}

/** Whether two paths are the same directory. A directory that no longer exists is assumed to have been moved here. */
function isSameDirectory(before: string, now: string): boolean {
  if (isGone(before)) return true;
  // A directory that this user cannot access counts as a different one.
  return existsSync(before) && realpathSync(before) === realpathSync(now);
}

function isGone(directory: string): boolean {
  // The directory may exist but be inaccessible, for example in another user's home.
  return unlessFailing(() => statSync(directory, { throwIfNoEntry: false }) === undefined, false);
}

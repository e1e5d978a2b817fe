/**
 * Converts a Compose file to desired state using inputs that only the client has: variables, `.env` and local files.
 * Both the CLI and the web UI use it, so it has no direct access to the machine. It is loaded only for Compose files.
 */
import { readCompose, type ComposeProject, type ComposeInput } from '../../crdt/compose/read.ts';
import { differencesOf } from '../../crdt/compose/differences.ts';
import { directoryContaining } from '../../crdt/compose/imported-paths.ts';
import { ignoredDifferences } from '../../crdt/compose/ignored-differences.ts';
import type { ProjectFiles } from '../../crdt/compose/project-files.ts';
import { unreadableNotes } from '../../crdt/compose/unreadable-files.ts';
import type { Variables } from '../../crdt/compose/variables.ts';
import { labelPattern } from '../../crdt/file/field-reader.ts';
import type { FileError } from '../../crdt/file/file-tree.ts';
import { hostPorts, imagesOnHost } from './host-ports.ts';
import { ClusterError, refuse } from '../base/errors.ts';
import type { ProjectGround, ProjectSalt } from '../answers/project.ts';
import { clusterName, projectsDir } from '../../crdt/compose/project-name.ts';
import {
  hasWritableMounts,
  importNotes,
  storageParts,
  keepInitialContents,
} from './writable-mount-notes.ts';
import {
  choosePinnedHost,
  pinToHost,
  pathsToCheck,
  type Bound,
  type BoundHost,
} from './pinned-host.ts';
import {
  fileError,
  noDotEnv,
  refuseWarnings,
  unsetLines,
  warningNotes,
  type FilePlace,
} from './file-messages.ts';
import { firstHost, noFailoverReason, leftoverVolumesError, withGpu } from './first-host.ts';
import { checkSharing, volumeNamesParam } from './shared-resources.ts';
import { protectLiveFiles } from './live-files.ts';
import { withoutNewLimits } from './older-hosts.ts';
import { isCommit, type DesiredInput, type ProjectInput, type Desired } from './file-input.ts';
import { projectReport } from '../commands/views/project-report.ts';
import { projectTexts, type ComposeFile, type ProjectTexts } from './project-texts.ts';
import { isSameValue } from '../../crdt/same-value.ts';
import { refuseLost, type Trial } from './lost-variables.ts';
import { changedChoices, secretNotes, secretOptions, unattendedNotes } from './project-secrets.ts';
import { originNotes, plainVariables, variableParams, withdrawnNotes } from './stored-variables.ts';
import { readAllVariables } from '../../crdt/compose/env-text.ts';
import type { SecretOptions } from '../../crdt/compose/secrets/project-secrets.ts';
import { boundariesLevel } from '../../crdt/levels.ts';
import { environmentsLevel } from '../../crdt/environments.ts';
import type { CallParams, AnswerTo } from '../commands/call.ts';
import type { Params } from '../commands/client.ts';

/** The name of the role that is created and assigned to every host if no roles exist yet. */
const firstRole = 'main';

type ComposeCall = 'project/ground' | 'file/salt' | 'desired/diff' | 'desired/export' | 'site/ls';

/** The client that submits a Compose file, either the CLI or the web UI, with the inputs that only it has. */
export interface ComposeClient {
  /** The user's `project`, `role`, `beginOn`, `empty`, `profile`, `strict`, `secret`, `plain`, `keepSecrets` and `env`. */
  readonly params: Params;
  /**
   * True for a real apply. False for a preview, which prints the errors that would stop `apply` as notes instead of
   * failing.
   */
  readonly isApplied: boolean;
  /** The user has not seen the file, so notes name no lines. */
  readonly isGenerated?: boolean;
  /** The host directories that an adoption imports. By default, the cluster says which the project has imported. */
  readonly imported?: readonly string[];
  readonly files: ProjectFiles & { follow(project: ProjectSalt | null): void };
  /** The caller's environment variables, which override those in `.env`. */
  readonly variables: Variables;
  call<Name extends ComposeCall>(name: Name, params: CallParams<Name>): Promise<AnswerTo<Name>>;
  /**
   * Compares the project's directory with the one it was last applied from. `refusal` is set if the project seems to
   * exist already under another name.
   */
  placeOf(
    info: ProjectGround,
    made: ComposeProject,
    services: readonly string[],
  ): { readonly project: ProjectInput; readonly refusal: ClusterError | null };
}

/**
 * Converts a Compose project to the parameters for an apply. Throws if the file is invalid or conflicts with the
 * cluster's state.
 */
export async function readProject(
  client: ComposeClient,
  given: ComposeFile,
): Promise<Omit<DesiredInput, 'send'>> {
  const { files } = client;
  const reader = new Reader(client, given);
  const keepFrom = await reader.recall();
  // The file is read twice: first for the project name, and then with what the cluster knows about that project.
  const named = reader.first(requestedProfiles(client, reader.texts.variables) ?? []);
  const { name } = named;
  const info = await fetchProjectInfo(client, named);
  const salt = await adoptSalt(client, name, info);
  reader.use(name, info, keepFrom);
  const { texts, file } = reader;
  const requested = requestedProfiles(client, texts.variables);
  const role = chooseRole(info, textParam(client, 'role'), named.preferredRole);
  const stay = info.project === null ? noFailoverReason(info, role) : null;
  const previous = info.project?.profiles ?? [];
  const reading = {
    role: role ?? firstRole,
    mayMove: info.project?.mayMove ?? stay === null,
    profiles: requested ?? previous,
    ...clusterFacts(info, client.imported),
  };
  const made = reader.whole(reading);
  const known = withoutNewLimits(made.text, info.level);
  const applied = isCompared(made, known.text, info) ? await appliedAs(client, name) : {};
  await reader.refuseLost(made, applied, reading);
  const desired = JSON.parse(known.text) as Desired;
  const fileNotes = protectLiveFiles(desired, { made, files, ...file }, { applied, salt });
  const directoryNotes = keepInitialContents(desired, applied, name, files);
  const text = JSON.stringify(desired, null, 1);
  const { project, refusal } = client.placeOf(info, made, Object.keys(desired.services ?? {}));
  const { first, among, notes } = await chooseStart(client, info, { made, desired, role, refusal });
  const said = textParam(client, 'beginOn') ?? first;
  const bound = await pinnedHost(client, info, { ...made, role, applied, parts: made.bound, said });
  const profiles = isSameValue(previous, reading.profiles) ? {} : { profiles: reading.profiles };
  const { report, warnings } = reportOn(made, file, info, reading.mayMove && bound === null);
  return {
    report,
    params: {
      source: name,
      fileName: file.fileName,
      text: bound === null ? text : pinToHost(text, name, bound.host),
      ...variableParams(made, info),
      ...volumeNamesParam(made, info),
      ...((info.level ?? 0) >= environmentsLevel && { localVariables: made.localVariables }),
      ...startParams(info, role, first, among),
      ...(info.takesEmpty === true && client.params['empty'] === true && { empty: true }),
    },
    images: { ...made.images, ...file },
    project: { ...project, ...profiles, ...changedChoices(client.params, made, info) },
    directories: bound?.toMake ?? [],
    notes: [
      ...[project.warning ?? []].flat(),
      ...texts.more.flatMap((f) => (given.more?.includes(f) ? [] : `also using ${f.fileName}`)),
      ...(requested === undefined && previous.length > 0 ? [profileNote(previous, client)] : []),
      ...(await reader.notesOn({ ...made, warnings }, info)),
      ...known.notes,
      ...reader.originNotes(made, info).concat(withdrawnNotes(made, info, applied)),
      ...(reader.secrets?.protectsStored ? unattendedNotes(made, info, texts.variables) : []),
      ...secretNotes(made, info, applied, client.params),
      ...(stay === null ? notes : [stay, ...notes]),
      ...checkSharing(client, { made, info, directory: project.directory, host: bound?.host }),
      ...(bound?.notes ?? []),
      ...fileNotes,
      ...directoryNotes.concat(importNotes(desired, name)),
    ],
    inFile: (error) => errorInFile(error, file.fileName, made),
  };
}

function clusterFacts(
  info: ProjectGround,
  imported = info.imported ?? [],
): Pick<ComposeInput, 'imageChecks' | 'projectNetworks' | 'imported'> {
  return {
    imported,
    imageChecks: new Map(Object.entries(info.checks ?? {})),
    projectNetworks: (info.resources ?? []).flatMap(({ networks }) => networks),
  };
}

/** Prepares the project's report. `warnings` are those that it does not list as differences. */
function reportOn(
  made: ComposeProject,
  { fileName }: FilePlace,
  { hosts, isPlainNetwork }: ProjectGround,
  mayMove: boolean,
): Pick<DesiredInput, 'report'> & Pick<ComposeProject, 'warnings'> {
  const hasOtherHosts = hosts.length > 1;
  const canMove = hasOtherHosts && mayMove;
  const ignored = ignoredDifferences(made, fileName);
  const differences = [
    ...differencesOf({ ...made, hasOtherHosts, canMove, isPlainNetwork: isPlainNetwork === true }),
    ...ignored.differences,
  ];
  const names = Object.fromEntries(
    made.services.map(({ name }) => [name, clusterName(made.name, name)]),
  );
  return {
    report: (answer) => projectReport({ ...made, differences, canMove, names }, answer),
    warnings: ignored.others,
  };
}

function startParams(
  info: ProjectGround,
  role: string | null,
  first: string | null,
  among?: readonly string[],
): Params {
  return {
    ...(role === null ? { firstRole } : {}),
    ...(first === null ? {} : { beginOn: first }),
    ...(among && { beginAmong: among }),
    // `--init-on` only applies to a new project, so do not send it for an existing one. A note tells the user where
    // that project stays.
    ...(info.project === null ? {} : { beginOn: undefined }),
  };
}

/** Whether the project as it was last applied is needed to check or complete the new version. */
function isCompared(made: ComposeProject, text: string, info: ProjectGround): boolean {
  const { unset, unpassed, bound, secrets } = made;
  const stored = Object.keys({ ...info.secrets, ...info.stored?.variables });
  const reasons =
    unset.length + unpassed.length + bound.length + secrets.values.size + stored.length;
  return info.project !== null && (reasons > 0 || hasWritableMounts(text));
}

/** Chooses the host to pin the project to, after asking the hosts for its paths if that affects the choice. */
async function pinnedHost(
  client: ComposeClient,
  info: ProjectGround,
  bound: Bound,
): Promise<BoundHost | null> {
  const uses = pathsToCheck(info, bound);
  const checked = uses.length === 0 ? info : await askCluster(client, bound.name, { uses });
  return choosePinnedHost(checked, { ...bound, isFromGit: isCommit(client.params) });
}

function askCluster(
  client: ComposeClient,
  project: string,
  more: Partial<CallParams<'project/ground'>> = {},
): Promise<ProjectGround> {
  return client.call('project/ground', { ...envOf(client), ...more, project });
}

/**
 * Fetches the salt (the random value mixed into file hashes) that the project used before, so that unchanged files keep
 * their hashes.
 */
async function adoptSalt(
  client: ComposeClient,
  source: string,
  { project }: ProjectGround,
): Promise<ProjectSalt | null> {
  if (project === null || project.hasFiles === false) return null;
  if (project.hasFiles === undefined) {
    client.files.follow(null);
    return null;
  }
  try {
    const salt = await client.call('file/salt', { ...envOf(client), source });
    client.files.follow(salt);
    return salt;
  } catch (error) {
    // Operators who may not apply the project are refused its hash salt. Continue without it; their preview then shows
    // all files as changed.
    if ((error as { readonly code?: unknown }).code !== 'FORBIDDEN') throw error;
    return null;
  }
}

async function fetchProjectInfo(
  client: ComposeClient,
  { name, text, checkedImages, bound }: ComposeProject,
): Promise<ProjectGround> {
  const images = imagesOnHost(JSON.parse(text) as Desired);
  const params = {
    ...(images.length === 0 ? {} : { images }),
    ...(checkedImages.length === 0 ? {} : { checks: checkedImages }),
  };
  const info = await askCluster(client, name, params);
  checkStorageOwner(info, name, client.params);
  // The project's data may have a copy that no service mounts now, for example after `trellis down`.
  const { imported, project, hosts } = info;
  const mayHaveCopy =
    imported !== undefined &&
    (project !== null || hosts.some(({ hasFiles }) => hasFiles)) &&
    bound.some((path) => directoryContaining(imported, path) === undefined);
  return mayHaveCopy ? await askCluster(client, name, { ...params, findsImports: true }) : info;
}

type ReadingAs = Pick<
  ComposeInput,
  'role' | 'mayMove' | 'profiles' | 'imageChecks' | 'projectNetworks' | 'imported'
>;

/** Converts the same Compose files repeatedly with different options. */
class Reader {
  readonly client: ComposeClient;
  /** Until the cluster has been asked, assume that it can store secrets. */
  secrets: SecretOptions | undefined = { secret: [], plain: [], stored: {} };
  texts: ProjectTexts;
  readonly file: FilePlace;
  readonly #given: ComposeFile;
  /** The variables that override those in `.env`. */
  #variables: Variables;

  constructor(client: ComposeClient, given: ComposeFile) {
    [this.client, this.#given, this.#variables] = [client, given, client.variables];
    this.texts = projectTexts(client.files, given, client.variables);
    this.file = { fileName: this.texts.first.fileName, directory: given.directory };
  }

  /** Reads the files with the project's stored variables and secrets from now on. */
  use(project: string, info: ProjectGround, keepFrom: SecretOptions['keepFrom']): void {
    const { params, files, variables } = this.client;
    this.secrets = secretOptions(params, project, info, keepFrom);
    this.#variables = { ...variables, ...plainVariables(info) };
    this.texts = projectTexts(files, this.#given, this.#variables);
  }

  made(as: ReadingAs, tried: Trial = {}): ReturnType<typeof readCompose> {
    const { first, more: others, base, variables, envFiles } = this.texts;
    const secrets = this.secrets && {
      ...this.secrets,
      plain: [...this.secrets.plain, ...(tried.plain ?? [])],
      variablesWith: (overrides: Variables) =>
        readAllVariables(envFiles, { ...this.#variables, ...overrides }).ok,
    };
    const path = base === '' ? this.file.directory : base;
    return readCompose({
      ...first,
      ...as,
      base,
      more: others,
      directory: path.split('/').at(-1) ?? '',
      files: tried.files ?? this.client.files,
      variables: { ...variables, ...tried.variables },
      projectName: textParam(this.client, 'project'),
      secrets,
    });
  }

  /**
   * Fetches what the project has stored if the files may be invalid without those values. With `--keep-secrets`,
   * returns the applied services.
   */
  async recall(): Promise<SecretOptions['keepFrom']> {
    const { client, texts } = this;
    const isKeeping = client.params['keepSecrets'] === true;
    const mayUseVariables = [texts.first, ...texts.more].some(({ text }) =>
      /\$|env_file|include|extends/.test(text),
    );
    if (!isKeeping && !mayUseVariables) return undefined;
    const made = this.made({ role: firstRole, mayMove: true, profiles: [] });
    const project = 'ok' in made ? made.ok.name : made.name;
    const isComplete = 'ok' in made && texts.errors.length === 0;
    if (project === undefined || (isComplete && !isKeeping)) return undefined;
    // The errors of the file say what is wrong with such a name.
    if (project.length > 40 || !labelPattern.test(project)) return undefined;
    const info = await askCluster(client, project);
    const services = isKeeping ? ((await appliedAs(client, project)).services ?? {}) : undefined;
    this.use(project, info, services);
    return services;
  }

  refuseLost(made: ComposeProject, applied: Desired, as: ReadingAs): Promise<void> {
    const { client } = this;
    return refuseLost({
      made,
      fileName: this.file.fileName,
      applied,
      files: client.files,
      variables: this.texts.variables,
      isKeeping: client.params['keepSecrets'] === true,
      read: (trial) => {
        const tried = this.made(as, trial);
        return 'ok' in tried ? tried.ok : null;
      },
      diff: (params) => client.call('desired/diff', { ...envOf(client), ...params }),
    });
  }

  read(as: ReadingAs): ComposeProject {
    const made = this.made(as);
    const { errors, warnings, envFiles } = this.texts;
    if ('ok' in made) {
      if (errors[0] === undefined) return made.ok;
      throw fileError(errors[0].file, errors);
    }
    const more = unsetLines(this.file, [...warnings, ...made.unset], envFiles.length > 0);
    throw fileError(this.file.fileName, [...errors, ...made.errors], more);
  }

  /**
   * Returns the final conversion that will be applied. Throws if there are no services, or with `--strict` if there are
   * warnings.
   */
  whole(as: ReadingAs): ComposeProject {
    const made = this.read(as);
    requireServices(this.file, made);
    if (this.client.params['strict'] === true)
      refuseWarnings(this.file.fileName, [...this.texts.warnings, ...made.warnings]);
    return made;
  }

  /** Git reports the notes as warnings, so its deployments get none of these. */
  originNotes(made: ComposeProject, info: ProjectGround): readonly string[] {
    const { params, isApplied } = this.client;
    if (isApplied && params['confine'] !== undefined) return [];
    return originNotes(made, info, this.texts, !isApplied || params['verbose'] === true);
  }

  async notesOn(made: ComposeProject, { users }: ProjectGround): Promise<readonly string[]> {
    const { warnings, unset, siteHints } = made;
    // Suggest `trellis site add` for each route of another reverse proxy that has no equivalent site yet.
    const sites =
      siteHints.length === 0 ? [] : await this.client.call('site/ls', envOf(this.client));
    const names = new Set(sites.map(({ name }) => name));
    const { warnings: before, envFiles } = this.texts;
    const { fileName } = this.file;
    const hints = siteHints.filter(({ path }) => !names.has(path));
    const notesOf = (all: typeof warnings): readonly string[] =>
      this.client.isGenerated ? all.map(({ message }) => message) : warningNotes(fileName, all);
    return [
      // Remove duplicates, because `.env` can be read twice: for interpolation, and as a service's `env_file`.
      ...new Set(notesOf([...before, ...warnings])),
      ...(unset.length > 0 && envFiles.length === 0 ? [noDotEnv(this.file)] : []),
      ...unreadableNotes(made.privateFiles, users),
      ...notesOf(hints),
    ];
  }

  /**
   * Converts the Compose files for the first time, before the cluster is queried. If that fails, it retries with all
   * profiles enabled, because a service may depend on one whose profile the cluster remembers from the last apply.
   */
  first(profiles: readonly string[]): ComposeProject {
    const as = { role: firstRole, mayMove: true, profiles };
    if ('ok' in this.made(as) || this.texts.errors.length > 0) return this.read(as);
    const whole = this.made({ ...as, profiles: ['*'] });
    return 'ok' in whole ? whole.ok : this.read(as);
  }
}

/** Returns the requested profiles, or undefined to keep those of the last apply. An empty name selects no profiles. */
function requestedProfiles({ params }: ComposeClient, variables: Variables): string[] | undefined {
  const flags = params['profile'];
  const names = Array.isArray(flags)
    ? flags.map(String)
    : variables['COMPOSE_PROFILES']?.split(',');
  return names?.map((name) => name.trim()).filter((name) => name !== '');
}

function profileNote(profiles: readonly string[], { params }: ComposeClient): string {
  const [word, it] = profiles.length === 1 ? ['profile', 'it'] : ['profiles', 'them'];
  if (isCommit(params)) return `using ${word} ${profiles.join(', ')} from the last deployment`;
  return `using ${word} ${profiles.join(', ')} from the last apply: pass \`--profile ''\` to disable ${it}`;
}

function requireServices(file: { readonly fileName: string }, made: ComposeProject): void {
  if (made.services.length > 0) return;
  const names = made.idleProfiles.map((name) => `--profile ${name}`).join(' or ');
  const todo = names === '' ? '' : `; all services belong to profiles: enable one with ${names}`;
  throw new ClusterError('FILE_INVALID', {
    file: file.fileName,
    reason: `there are no services to run${todo}`,
  });
}

/**
 * Chooses a new project's starting host (`first`) if the user did not. Errors are thrown for `apply` and returned as
 * notes for a preview.
 */
async function chooseStart(
  client: ComposeClient,
  info: ProjectGround,
  project: {
    readonly made: ComposeProject;
    readonly desired: Desired;
    readonly role: string | null;
    readonly refusal: ClusterError | null;
  },
): Promise<{
  readonly first: string | null;
  readonly among?: readonly string[] | undefined;
  readonly notes: readonly string[];
}> {
  const { made, desired, role } = project;
  const requested = textParam(client, 'beginOn');
  if (info.project !== null) {
    const { runsOn } = info.project;
    const isFree = made.bound.length === 0;
    const isMoved = requested !== undefined && runsOn !== undefined && requested !== runsOn;
    const stay = `${made.name} already exists and stays on ${runsOn}: run \`trellis project move ${made.name} ${requested}\` to move it`;
    return { first: null, notes: isFree && isMoved ? [stay] : [] };
  }
  const [isBound, isFromGit] = [made.bound.length > 0, isCommit(client.params)];
  const needs = { role, ports: hostPorts(desired, info), isBound, services: desired.services };
  const ask = (uses: readonly string[]): Promise<ProjectGround> =>
    askCluster(client, made.name, { uses });
  const found =
    requested === undefined
      ? await withGpu(firstHost(info, { ...needs, isFromGit }), { ...made, role }, ask)
      : null;
  const first = found?.host ?? null;
  const parts = storageParts(desired).map(({ part }) => `${part}/`);
  const volumes = made.volumes.filter(({ part }) =>
    parts.some((one) => one.startsWith(`${part}/`)),
  );
  const host = requested ?? first;
  const isEmpty = client.params['empty'] === true;
  const refusal =
    project.refusal ??
    (isEmpty
      ? null
      : leftoverVolumesError(info, { name: made.name, volumes, role, host, isFromGit }));
  if (refusal !== null && client.isApplied) throw refusal;
  const isGoingOn = info.hosts.some(
    ({ name, hasFiles, hasOutdatedFiles }) => hasFiles && !hasOutdatedFiles && name === first,
  );
  const among = (info.level ?? 0) >= boundariesLevel ? found?.among : undefined;
  return {
    first,
    among,
    notes: [
      // The daemon reports its own choice.
      ...(among !== undefined && client.isApplied ? [] : (found?.notes ?? [])),
      ...(isGoingOn
        ? [`the project starts with the existing files on ${first} in ${projectsDir}/${made.name}`]
        : []),
      ...(refusal === null ? [] : [`apply would fail: ${refusal.message}`]),
    ],
  };
}

function envOf(client: ComposeClient): { readonly env?: string } {
  const env = textParam(client, 'env');
  return env === undefined ? {} : { env };
}

function textParam({ params }: ComposeClient, name: string): string | undefined {
  const value = params[name];
  return typeof value === 'string' ? value : undefined;
}

/** Maps the cluster's errors in the generated text back to the Compose file. Other errors are returned unchanged. */
function errorInFile(error: unknown, fileName: string, made: ComposeProject): unknown {
  const { errors } = (error as { details?: { errors?: unknown } }).details ?? {};
  if (!Array.isArray(errors)) return error;
  return fileError(fileName, made.inFile(errors as readonly FileError[]));
}

function checkStorageOwner({ project }: ProjectGround, name: string, params: Params): void {
  // A project adopts a storage that `backup restore --as` created.
  if (project === null || project.source === name || project.source === 'command') return;
  refuse(
    `a project named ${name} would need storage ${name}, which already belongs to ${project.source || 'an unknown source'}`,
    `choose another project name${isCommit(params) ? '' : ' with --project'}`,
  );
}

/** Chooses the project's role. Returns null if no role exists and one must be created. */
function chooseRole(
  { project, roles }: ProjectGround,
  requested: string | undefined,
  preferred: string | undefined,
): string | null {
  if (requested !== undefined) return requested;
  if (project !== null) return project.role;
  const names = roles.map(({ name }) => name);
  if (preferred !== undefined && names.includes(preferred)) return preferred;
  if (preferred !== undefined && names.length > 0) throw unknownRole(preferred, names);
  // Prefer roles that have hosts, because a role without hosts cannot run anything.
  const carried = roles.filter(({ hosts }) => hosts.length > 0);
  const [only, ...others] = carried.length === 1 ? carried : roles;
  if (others.length === 0) return only?.name ?? null;
  throw new ClusterError('CONFLICT', {
    reason: `there are several roles: ${names.join(', ')}`,
    todo: 'choose one with --role',
    roles: names,
  });
}

export function unknownRole(preferred: string, roles: readonly string[]): ClusterError {
  const reason = `role ${preferred} does not exist`;
  const todo = `choose another with --role, or run \`trellis role add ${preferred} --host HOST\``;
  return new ClusterError('CONFLICT', { reason, todo, roles });
}

async function appliedAs(client: ComposeClient, source: string): Promise<Desired> {
  const params = { ...envOf(client), source, format: 'json' } as const;
  return (await client.call('desired/export', params)) as Desired;
}

/** Combines a Compose project's file with its settings, and keeps track of which of the two has the backup schedule. */
import { joined } from '../../../crdt/compose/paths.ts';
import { secretsIn } from '../../../crdt/compose/secrets/uses.ts';
import { equalLeaves, type LeafPut } from '../../../crdt/document/leaves.ts';
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import { localVariables } from '../../../crdt/file/project-origin.ts';
import {
  projectSettingPut,
  projectSettingsLevel,
  settingsOf,
  type ProjectSettings,
} from '../../../crdt/file/project-settings.ts';
import { levelOf } from '../../../crdt/levels.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import { nameSchema } from '../../../crdt/records.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { isComposeProject, projectOf } from '../../../crdt/projects/project.ts';
import { refuse } from '../../base/errors.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import type { ProjectGround } from '../../answers/project.ts';

export function storesSettings(view: EnvView): boolean {
  return levelOf(view.needs) >= projectSettingsLevel;
}

/** Whether an object had a field when the files of its Compose project were last applied. */
export function wasApplied(
  node: NodeApi,
  { id, source }: { readonly id: ObjectId; readonly source: string },
  pointer: string,
): boolean {
  if (!isComposeProject(node.envView(), source)) return false;
  return (node.readerAtLastApply(envDoc(node), source)?.leaf(id, pointer) ?? null) !== null;
}

function isBackupInFile(node: NodeApi, project: string): boolean {
  const view = node.envView();
  const storage = view.storage.get(project);
  if (storage?.backup === undefined || settingsOf(view, project).hasBackup) return false;
  return wasApplied(node, storage, '/backup/repository');
}

/** Lists the secrets of a project that hold the values of stored variables. */
function storedSecrets(view: EnvView, project: string): readonly string[] {
  const { variables, overrides } = settingsOf(view, project);
  return [
    ...[...variables].flatMap(([name, value]) => (value === true ? `${project}.${name}` : [])),
    ...secretsIn([...overrides.values()].flatMap((entries) => [...entries.values()])),
  ].filter((name) => name.startsWith(`${project}.`) && view.secrets.has(name));
}

/** Returns the file with the project's settings, and the writes that go with applying it. */
export function withSettings(
  node: NodeApi,
  project: string,
  file: DesiredFile,
  fromEnvFiles?: readonly string[],
): { file: DesiredFile; puts: readonly LeafPut[]; replacesBackup: boolean } {
  const view = node.envView();
  const own = file.storage?.find(({ name }) => name === project);
  if (own === undefined || !storesSettings(view)) return { file, puts: [], replacesBackup: false };
  const settings = settingsOf(view, project);
  const services = file.services.map((service) => {
    const overrides = settings.overrides.get(service.name);
    if (overrides === undefined) return service;
    const env = new Map(Object.entries(service.env ?? {}));
    for (const [name, text] of overrides)
      if (text === false) env.delete(name);
      else if (secretsIn(text).every((secret) => view.secrets.has(secret))) env.set(name, text);
    return { ...service, env: Object.fromEntries(env) };
  });
  const backup = isBackupInFile(node, project) ? undefined : view.storage.get(project)?.backup;
  const hasBackup = backup !== undefined && own.backup === undefined;
  const storage = (file.storage ?? []).map((one) =>
    one === own && hasBackup ? { ...one, backup } : one,
  );
  // A file that declares a secret owns it, and `--prune` could then remove it.
  const stored = storedSecrets(view, project);
  const secrets = (file.secrets ?? []).filter(({ name }) => !stored.includes(name));
  const puts: LeafPut[] = [];
  if (hasBackup !== settings.hasBackup)
    puts.push(projectSettingPut(project, ['backup'], hasBackup || null));
  const record = fromEnvFiles && [...fromEnvFiles, ...unusedEnvFiles(settings, fromEnvFiles)];
  if (record !== undefined && !equalLeaves(record, settings.fromEnvFiles))
    puts.push(projectSettingPut(project, ['fromEnvFiles'], record));
  const replacesBackup = backup !== undefined && !hasBackup;
  return { file: { ...file, services, storage, secrets }, puts, replacesBackup };
}

/** Returns the entries of env files that were stored for a later deployment, as long as their values are stored. */
function unusedEnvFiles(settings: ProjectSettings, used: readonly string[]): readonly string[] {
  return (settings.fromEnvFiles ?? []).filter((entry) => {
    const [service = '', name = '', path] = entry.split(' ');
    if (service === '*') return settings.variables.has(name);
    const isStored = path === '*' && settings.overrides.get(service)?.has(name) === true;
    return isStored && !used.some((one) => one.startsWith(`${service} ${name} `));
  });
}

/** Records which variables take the place of an env file. Those of one service count for a file at any path. */
export function envFilePuts(
  view: EnvView,
  project: string,
  path: string,
  variables: readonly { readonly service: string; readonly name: string }[],
): readonly LeafPut[] {
  if (!storesSettings(view) || !nameSchema.safeParse(project).success) return [];
  const added = variables.map(({ service, name }) =>
    service === '' ? `* ${name} ${joined('', path)}` : `${service} ${name} *`,
  );
  const record = new Set([...envFileRecord(view, project), ...added]);
  return [projectSettingPut(project, ['fromEnvFiles'], [...record])];
}

/** Returns `StoredVariables.fromEnvFiles`. */
function envFileRecord(view: EnvView, project: string): readonly string[] {
  const { fromEnvFiles, overrides } = settingsOf(view, project);
  if (fromEnvFiles !== null) return fromEnvFiles;
  // Without a record, any variable that is not written in the Compose file may be from any `env_file`.
  return projectOf(view, project).services.flatMap(({ name, env }) => {
    const hidden = Object.keys(env).filter((one) => secretsIn(env[one]).length > 0);
    return [...localVariables(view, name), ...hidden]
      .filter((one) => overrides.get(name)?.has(one) !== true)
      .map((one) => `${name} ${one} *`);
  });
}

/** Marks a backup schedule as a setting if an edited export changes it. Throws CONFLICT if the project's files define it. */
export function backupSettingPuts(
  node: NodeApi,
  was: DesiredFile,
  file: DesiredFile,
): readonly LeafPut[] {
  const view = node.envView();
  return (file.storage ?? []).flatMap(({ name, backup }) => {
    const old = was.storage?.find((one) => one.name === name);
    if (old === undefined || isSameValue(old.backup ?? null, backup ?? null)) return [];
    if (!isComposeProject(view, name) || !storesSettings(view)) return [];
    if (!isBackupInFile(node, name)) return projectSettingPut(name, ['backup'], true);
    // The editor has the whole project, and takes the place of its files unless those are in Git.
    if (was.services.length > 0 && view.gitProjects?.has(name) !== true) return [];
    return refuse(
      `the Compose file of ${name} defines its backup schedule`,
      'change `x-trellis.backup` in that file, or remove it there to set the schedule here',
    );
  });
}

/** Returns what a client needs to read a project's files together with its stored variables. */
export function variablesRow(
  view: EnvView,
  project: string,
  isViewer: boolean,
): Pick<ProjectGround, 'stored'> {
  const { variables, overrides } = settingsOf(view, project);
  const secrets = storedSecrets(view, project);
  const known = [...variables].flatMap(([name, value]): [string, string | null][] => {
    if (value !== true) return isViewer ? [] : [[name, value]];
    return secrets.includes(`${project}.${name}`) ? [[name, null]] : [];
  });
  const stored = {
    variables: Object.fromEntries(known),
    overrides: Object.fromEntries([...overrides].map(([name, own]) => [name, [...own.keys()]])),
    secrets,
    fromEnvFiles: envFileRecord(view, project),
  };
  return { stored };
}

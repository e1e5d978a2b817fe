/** Uses the variables that the cluster stores for a project when its files are read, and says where each variable is from. */
import { readAllVariables } from '../../crdt/compose/env-text.ts';
import { nodeAt } from '../../crdt/compose/nodes.ts';
import { clusterName } from '../../crdt/compose/project-name.ts';
import type { ComposeProject } from '../../crdt/compose/read.ts';
import type { Variables } from '../../crdt/compose/variables.ts';
import { projectSettingsLevel } from '../../crdt/file/project-settings.ts';
import { listed } from '../../crdt/listed.ts';
import type { ProjectGround } from '../answers/project.ts';
import type { Desired } from './file-input.ts';
import { secretsParam } from './project-secrets.ts';
import type { ProjectTexts } from './project-texts.ts';
import type { Params } from '../commands/client.ts';

const namedMax = 50;

/** Returns the stored variables that are not secret. */
export function plainVariables({ stored }: ProjectGround): Variables {
  const all = Object.entries(stored?.variables ?? {});
  return Object.fromEntries(all.filter((pair): pair is [string, string] => pair[1] !== null));
}

/** Returns the values of the project's secrets, except those that a setting replaces, and the record of its `env_file` entries. */
export function variableParams(made: ComposeProject, { stored, level = 0 }: ProjectGround): Params {
  const values = new Map(
    [...made.secrets.values].filter(([one]) => !stored?.secrets.includes(one)),
  );
  const { fromEnvFiles } = made;
  return {
    ...secretsParam({ ...made, secrets: { ...made.secrets, values } }),
    ...(stored && level >= projectSettingsLevel && fromEnvFiles && { fromEnvFiles }),
  };
}

/** Names the stored variables that a service with an `env_file` had at the last deployment, and no longer gets. */
export function withdrawnNotes(
  made: ComposeProject,
  { stored }: ProjectGround,
  applied: Desired,
): readonly string[] {
  return made.services.flatMap(({ name: key, written, fields }) => {
    if (stored === undefined || nodeAt(written, 'env_file') === undefined) return [];
    const service = clusterName(made.name, key);
    const own = [...Object.keys(fields['env'] ?? {}), ...(stored.overrides[service] ?? [])];
    const names = Object.keys(applied.services?.[service]?.['env'] ?? {}).filter(
      (name) => Object.hasOwn(stored.variables, name) && !own.includes(name),
    );
    if (names.length === 0) return [];
    return `${service} no longer gets stored variables that its files do not name: ${listed(names, namedMax)}; list those that it needs in \`environment\`, and change any secret that it should not have had`;
  });
}

/** Names the stored variables and those of each env file. Without `isFull`, names only the values that are overridden. */
export function originNotes(
  { name: project }: ComposeProject,
  { stored }: ProjectGround,
  { envFiles }: ProjectTexts,
  isFull: boolean,
): readonly string[] {
  const { variables = {}, overrides = {} } = stored ?? {};
  const names = Object.keys(variables).toSorted();
  const note = (what: string, own: readonly string[]): string[] =>
    own.length === 0 ? [] : [`${what}: ${listed(own, namedMax)}`];
  const ofFiles = envFiles.flatMap((file) => {
    const own = readAllVariables([file], {}).ok;
    const others = Object.keys(own).filter((name) => !names.includes(name));
    const replaced = names.filter(
      (name) => Object.hasOwn(own, name) && own[name] !== variables[name],
    );
    return [
      ...note(`variables from ${file.fileName}`, isFull && names.length > 0 ? others : []),
      ...note(`stored variables override those in ${file.fileName}`, replaced),
    ];
  });
  return [
    ...note(`stored variables of ${project}`, isFull ? names : []),
    ...ofFiles,
    ...Object.entries(overrides).flatMap(([service, own]) =>
      note(`stored variables of ${service}, which override its files`, own),
    ),
  ];
}

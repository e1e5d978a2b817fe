/** Finds the variables and services of a Compose project, even if it cannot be deployed yet. The web UI uses this file too. */
import { exampleOf, isDotEnv } from '../../crdt/compose/env-files.ts';
import { loadFiles } from '../../crdt/compose/load.ts';
import { entriesOf, itemsOf, nodeAt, scalarText, textIn } from '../../crdt/compose/nodes.ts';
import { loadingOf, type Loading } from '../../crdt/compose/parse-file.ts';
import { joined } from '../../crdt/compose/paths.ts';
import type { ProjectFiles } from '../../crdt/compose/project-files.ts';
import {
  hasPassword,
  isHarmlessValue,
  isSecretName,
  variablesInPasswords,
} from '../../crdt/compose/secrets/guess.ts';
import { variablesIn, type VariableUse } from '../../crdt/compose/variables.ts';
import { FileErrors, type FileNode } from '../../crdt/file/file-tree.ts';
import type { ProjectNeeds, VariableNeed } from '../answers/project-needs.ts';
import type { ProjectTexts } from './project-texts.ts';

const variablesMax = 500;
/** A variable with several uses gets the state that comes first here. */
const states: readonly VariableNeed['state'][] = ['required', 'missing', 'default'];

/** `stored` names the variables for which the cluster has values. */
export function projectNeeds(
  files: ProjectFiles,
  { first, more, base, variables }: ProjectTexts,
  stored: readonly string[],
): ProjectNeeds {
  const needs = new Map<string, VariableNeed>();
  const add = (need: VariableNeed): void => {
    const { state, isSecret } = needs.get(need.name) ?? need;
    const first = states.indexOf(state) < states.indexOf(need.state) ? needs.get(need.name)! : need;
    needs.set(need.name, { ...first, isSecret: isSecret || need.isSecret });
  };
  const onText: Loading['onText'] = (text, entry, values) => {
    const inPasswords = variablesInPasswords(entry, text);
    for (const use of variablesIn(text)) add(needOf(use, values, inPasswords.has(use.name)));
  };
  const loading = { ...loadingOf({ files, base }, new FileErrors(''), variables), onText };
  const services = entriesOf(nodeAt(loadFiles([first, ...more], loading) ?? undefined, 'services'));
  for (const { value } of services) {
    for (const name of passedThrough(nodeAt(value, 'environment')))
      add(needOf({ name, operator: '', other: '', isNested: !isSecretName(name) }, variables));
    for (const need of fromExamples(files, base, nodeAt(value, 'env_file'))) add(need);
  }
  return {
    variables: [...needs.values()].slice(0, variablesMax).map((need) => ({
      ...need,
      ...(stored.includes(need.name) && { state: 'stored' as const, value: '' }),
      ...(need.isSecret && { value: '' }),
    })),
    services: services.map(({ key, value }) => ({ name: key, ports: portsOf(files, value) })),
  };
}

function needOf(
  { name, operator, other, isNested }: VariableUse & { readonly isNested: boolean },
  values: Loading['variables'],
  isInPassword = false,
): VariableNeed {
  const given = Object.hasOwn(values, name) ? values[name] : undefined;
  const value = given || (operator.endsWith('-') ? other : '');
  const isSecret =
    ((isSecretName(name) || isInPassword) && (value === '' || !isHarmlessValue(value))) ||
    hasPassword(value);
  const isDemanded = operator.endsWith('?');
  const need = { name, isSecret, value, hint: isDemanded ? other.slice(0, 200) : '' };
  if (given || isNested || /[-+]$/.test(operator)) return { ...need, state: 'default' };
  // A commit fails if a password has no value.
  const isRequired = isDemanded || (given === undefined && isSecretName(name));
  return { ...need, state: isRequired ? 'required' : 'missing' };
}

/** Lists the entries of `environment` that have no value, and so take that of a variable. */
function passedThrough(environment: FileNode | undefined): readonly string[] {
  if (environment?.kind === 'list')
    return environment.items
      .map((item) => scalarText(item) ?? '')
      .filter((one) => /^\w+$/.test(one));
  return entriesOf(environment).flatMap(({ key, value }) =>
    value.kind === 'scalar' && value.value === null ? key : [],
  );
}

/** For an `env_file` that is missing and takes stored variables, lists the variables of the example that is next to it. */
function fromExamples(
  files: ProjectFiles,
  base: string,
  envFiles: FileNode | undefined,
): readonly VariableNeed[] {
  return itemsOf(envFiles).flatMap((item) => {
    const path = scalarText(item) ?? textIn(item, 'path') ?? '';
    if (path === '' || files.text(path) !== null) return [];
    if (textIn(item, 'required') === 'false' && !isDotEnv(base, path)) return [];
    return Object.entries(exampleOf(files, path)).map(([name, value]): VariableNeed => {
      const isSecret = isSecretName(name) || hasPassword(value);
      const hint = isSecret || value === '' ? '' : `Example: ${value.slice(0, 200)}`;
      return { name, state: 'missing', isSecret, value: '', hint };
    });
  });
}

function portsOf(files: ProjectFiles, service: FileNode): readonly number[] {
  const listed = ['ports', 'expose']
    .flatMap((field) => itemsOf(nodeAt(service, field)))
    .map((item) =>
      /(?:^|:)(\d+)(?:\/tcp)?$/.exec(scalarText(item) ?? textIn(item, 'target') ?? ''),
    );
  const build = nodeAt(service, 'build');
  const context = scalarText(build) ?? textIn(build, 'context') ?? '.';
  const isLocal = build !== undefined && !context.includes(':');
  const dockerfile =
    isLocal && files.text(joined(context, textIn(build, 'dockerfile') ?? 'Dockerfile'));
  const exposed = (dockerfile || '').matchAll(/^[ \t]*EXPOSE[ \t]+(\d+)/gim);
  return [...new Set([...listed, ...exposed].flatMap((found) => (found ? Number(found[1]) : [])))];
}

/** Lists and changes the variables of a project. */
import { z } from 'zod';
import commands, { type VariableRow, type VariablesChanged } from './commands.ts';
import { literal, parseTemplate } from '../../crdt/file/templates.ts';
import { firstOf, listed } from '../../crdt/listed.ts';
import { compareText } from '../../crdt/codec.ts';
import type { EnvView } from '../../crdt/model.ts';
import type { Service } from '../../crdt/objects.ts';
import type { Edit, LeafPut } from '../../crdt/document/leaves.ts';
import { hasPassword, isHarmlessValue, isSecretName } from '../../crdt/compose/secrets/guess.ts';
import {
  projectSettingPut,
  projectSettingsLevel,
  settingsOf,
} from '../../crdt/file/project-settings.ts';
import { nameSchema } from '../../crdt/records.ts';
import { variablesPointer, localVariables } from '../../crdt/file/project-origin.ts';
import { isSameValue } from '../../crdt/same-value.ts';
import { shortSource } from '../../crdt/file/edit-message.ts';
import { commandSource } from '../../crdt/kinds/object.ts';
import { definePlugin, deploy, editOfObjects, withDefaults } from '../../daemon/sdk/daemon.ts';
import {
  nodeOf,
  handle,
  objectIds,
  type OperationContext,
  type ParamsOf,
} from '../../daemon/sdk/operations.ts';
import { invalid, refuse } from '../../daemon/sdk/basics.ts';
import {
  envFilePuts,
  isComposeProject,
  storesSettings,
  type NodeApi,
  findProject,
  projectOf,
} from '../../daemon/sdk/cluster.ts';

const changeSchema = z.strictObject({
  service: z
    .string()
    .max(200)
    .default('')
    .describe('Omit it to store a variable of the whole project.'),
  name: z.string().min(1).max(200),
  value: z.string().max(65_536).nullable().describe('Null removes the variable.'),
  origin: z
    .enum(['file', 'local', 'secret'])
    .optional()
    .describe(
      'By default a variable keeps its origin. A new one gets `secret` if it looks like one, and otherwise `file`.',
    ),
});

const changeParams = {
  variables: z.array(changeSchema).min(1).max(1_000),
  envFile: z
    .string()
    .min(1)
    .max(4_096)
    .optional()
    .describe('The `env_file` whose place the variables take if it is missing.'),
};

type ChangeParams = ParamsOf<(typeof commands)['project set-variables']> &
  z.infer<z.ZodObject<typeof changeParams>>;

/** `secret` names the secret that gets the value if the origin is `secret`. */
type VariableChange = z.infer<typeof changeSchema> & { readonly secret?: string };

type ServiceVariables = Pick<Service, 'name' | 'source' | 'env'>;

/** These choose the project and its files, which happens before its variables are known. */
const unstorable = new Set(['COMPOSE_PROJECT_NAME', 'COMPOSE_FILE', 'COMPOSE_PATH_SEPARATOR']);

export default definePlugin({
  operations: () => [
    handle(commands['project variables'], (context, given) => {
      const node = nodeOf(context, given);
      const view = node.envView();
      const stored = storedRows(view, given.source);
      const isKnown = stored.length > 0 || view.gitProjects?.has(given.source) === true;
      return servicesOf(node, given.source, isKnown)
        .flatMap((service) => rowsOf(view, service))
        .concat(stored)
        .map((row) => (context.isViewer === true ? { ...row, value: null } : row))
        .toSorted((a, b) => compareText(a.service, b.service) || compareText(a.name, b.name));
    }),
    handle(commands['project set-variables'], {
      params: changeParams,
      run: setVariables,
    }),
  ],
});

async function setVariables(
  context: OperationContext,
  { variables, envFile, ...given }: ChangeParams,
): Promise<VariablesChanged> {
  const node = nodeOf(context, given);
  const [view, project] = [node.envView(), given.source];
  const isFile = envFile !== undefined;
  const mayBeNew = isFile || variables.every(({ service }) => service === '');
  const all = servicesOf(node, project, mayBeNew);
  const secrets = new Map<string, string>();
  const shared = variables.filter(({ service }) => service === '');
  const stored = storeShared(view, project, shared, secrets);
  const own = variables
    .filter(({ service }) => service !== '')
    .map((change) => (isFile ? fromEnvFile(project, change) : change));
  const byService = Map.groupBy(own, ({ service }) => service);
  const later = [...byService].flatMap(([name, changes]) => {
    if (all.some((one) => one.name === name)) return [];
    if (!isFile || view.services.has(name) || !isServiceName(project, name))
      throw invalid(`${project} has no service named ${name}`);
    return { name, puts: storeForLater(view, project, name, changes, secrets) };
  });
  const edits = all.flatMap((before) => {
    const changes = byService.get(before.name) ?? [];
    const copies = copiesOf(view, before, stored.plain);
    if (changes.length + copies.length === 0) return [];
    const { after, puts } = changed(view, before, [...copies, ...changes], secrets);
    return { before, after, puts: [...puts, ...overridePuts(view, after, changes)] };
  });
  const created = [...secrets.keys()].filter((name) => !view.secrets.has(name));
  const fileName = `the variables of ${project}`;
  const edit = await editOfObjects(
    context,
    fileName,
    { services: edits.map(({ before }) => before) },
    {
      services: edits.map(({ after }) => after),
      secrets: withDefaults(
        'secret',
        created.map((name) => ({ name })),
      ),
    },
  );
  const params = {
    ...given,
    fileName,
    secrets: Object.fromEntries(secrets),
    extraPuts: [
      ...stored.puts,
      ...[...edits, ...later].flatMap(({ puts }) => puts),
      ...(isFile ? envFilePuts(view, project, envFile, variables.filter(hasValue)) : []),
      ...ownerPuts(context, project, [...secrets.keys()]),
    ],
  };
  const names = firstOf([...new Set(variables.map(({ name }) => name))]);
  const message = `project ${shortSource(project)}: change ${names}`.slice(0, 400);
  const beforeWrite = (written: Edit): Edit => ({ ...written, message });
  // A newer image with the same tag on this host must not be deployed along with a variable.
  const answer = await deploy(context, params, { ...edit, hasImages: true, beforeWrite });
  const direct = edits.map(({ before }) => `${before.name}: variables changed`);
  const waiting = later.map(({ name }) => `${name}: stored for its first deployment`);
  const notes = [...stored.notes, ...direct, ...waiting, ...nextStep(view, project, stored.puts)];
  return {
    ...answer,
    notes: answer.changed === 0 ? [...stored.notes, 'no changes needed'] : notes,
  };
}

/** Throws NOT_FOUND for a project without services, unless it may be one that is not deployed yet. */
function servicesOf(node: NodeApi, project: string, mayBeNew: boolean): readonly Service[] {
  return (mayBeNew ? projectOf(node.envView(), project) : findProject(node, project)).services;
}

function looksSecret(name: string, value: string): boolean {
  if (value.includes('{{secret.')) return false;
  return (isSecretName(name) && !isHarmlessValue(value)) || hasPassword(value);
}

function storedRows(view: EnvView, project: string): readonly VariableRow[] {
  return [...settingsOf(view, project).variables].map(([name, value]) => ({
    service: '',
    name,
    origin: value === true ? 'secret' : 'local',
    value: value === true ? `${project}.${name}` : value,
    isStored: true,
  }));
}

/** Changes the variables of the whole project, and adds the new values of secrets to `secrets`, in base64. */
function storeShared(
  view: EnvView,
  project: string,
  changes: readonly VariableChange[],
  secrets: Map<string, string>,
): { puts: LeafPut[]; notes: string[]; plain: Map<string, string> } {
  const [puts, notes, plain] = [[] as LeafPut[], [] as string[], new Map<string, string>()];
  if (changes.length > 0) refuseUnstorable(view, project);
  const { variables, overrides } = settingsOf(view, project);
  for (const { name, value, origin } of changes) {
    refuseInvalid(name, value);
    const [old, secret] = [variables.get(name), `${project}.${name}`];
    const services = [...overrides].flatMap(([service, own]) => (own.has(name) ? service : []));
    if (value === null && old === undefined && services.length === 0)
      notes.push(`${name}: not stored, so nothing is removed`);
    else if (value === null) {
      puts.push(projectSettingPut(project, ['variables', name], null));
      for (const one of services)
        puts.push(projectSettingPut(project, ['overrides', one, name], null));
      const rest = `; its secret stays until you run \`trellis secret rm ${secret}\``;
      notes.push(`${name}: removed${old === true ? rest : ''}`);
    } else if (unstorable.has(name)) notes.push(`${name}: skipped, because it cannot be stored`);
    else {
      const guess = old === undefined && (looksSecret(name, value) || view.secrets.has(secret));
      const isSecret =
        value !== '' &&
        (origin ? origin === 'secret' : old === true || guess || hasPassword(value));
      if (isSecret) secrets.set(secret, Buffer.from(value).toString('base64'));
      else plain.set(name, value);
      puts.push(projectSettingPut(project, ['variables', name], isSecret || value));
      const rest = services.length === 0 ? '' : `; another value is stored for ${listed(services)}`;
      notes.push(`${name}: stored${isSecret ? ` as secret ${secret}` : ''}${rest}`);
    }
  }
  return { puts, notes, plain };
}

function refuseInvalid(name: string, value: string | null): void {
  // The name is not repeated, because it may be a value that was typed in the wrong place.
  if (!/^[\w.-]{1,150}$/.test(name) || name === '__proto__')
    throw invalid(
      "a variable's name must be at most 150 letters, digits, underscores, dots or dashes",
    );
  if (value?.includes('\0')) throw invalid(`the value of ${name} contains a NUL character`);
}

/** The values of a service's env file are local, and never replace a secret that other services use. */
function fromEnvFile(project: string, change: VariableChange): VariableChange {
  const { service, name, value, origin } = change;
  const secret = `${shortSource(project)}.${service}.${name}`.replaceAll(/[^\w.-]/g, '_');
  const isSecret = value !== null && value !== '' && looksSecret(name, value);
  return { ...change, secret, origin: origin ?? (isSecret ? 'secret' : 'local') };
}

function hasValue({ name, value }: VariableChange): boolean {
  return value !== null && !unstorable.has(name);
}

function isServiceName(project: string, name: string): boolean {
  return name.startsWith(`${project}-`) && nameSchema.safeParse(name).success;
}

/** Stores the env file of a service that cannot be deployed without it. */
function storeForLater(
  view: EnvView,
  project: string,
  service: string,
  changes: readonly VariableChange[],
  secrets: Map<string, string>,
): readonly LeafPut[] {
  refuseUnstorable(view, project);
  for (const { name, value } of changes) refuseInvalid(name, value);
  const empty: ServiceVariables = { name: service, source: project, env: {} };
  const { env } = changed(view, empty, changes, secrets).after;
  return changes.map(({ name }) =>
    projectSettingPut(project, ['overrides', service, name], env[name] ?? null),
  );
}

function refuseUnstorable(view: EnvView, project: string): void {
  if (project.length > 40 || !nameSchema.safeParse(project).success)
    throw invalid(
      `${project} is not the name of a Compose project; choose a service with --service`,
    );
  if (!storesSettings(view))
    refuse(
      `stored variables require feature level ${projectSettingsLevel}`,
      `upgrade all hosts and run \`trellis env set level ${projectSettingsLevel}\``,
    );
}

/** Without a repository the cluster cannot read the files again, so it updates the plain copies of a stored variable itself. */
function copiesOf(
  view: EnvView,
  service: Service,
  plain: ReadonlyMap<string, string>,
): readonly VariableChange[] {
  if (view.gitProjects?.has(service.source) === true) return [];
  const { variables } = settingsOf(view, service.source);
  return rowsOf(view, service).flatMap(({ name, value, origin, isStored }) => {
    const next = plain.get(name);
    const isCopy = origin === 'local' && !isStored && value === variables.get(name);
    return isCopy && next !== undefined ? { service: service.name, name, value: next } : [];
  });
}

/** Stores the changed variables of a service, so that the next deployment keeps them. */
function overridePuts(
  view: EnvView,
  { name: service, source, env }: Service,
  changes: readonly VariableChange[],
): readonly LeafPut[] {
  if (!storesSettings(view) || !isComposeProject(view, source)) return [];
  const stored = settingsOf(view, source).overrides.get(service);
  return changes.map(({ name, value }) => {
    // Removing a stored variable lets the files decide again. Any other removal must be remembered.
    const removal = typeof stored?.get(name) === 'string' ? null : false;
    return projectSettingPut(
      source,
      ['overrides', service, name],
      value === null ? removal : env[name]!,
    );
  });
}

/** Takes the secrets of stored variables away from the project's files, whose next apply could remove them. */
function ownerPuts(
  context: OperationContext,
  project: string,
  names: readonly string[],
): readonly LeafPut[] {
  const node = nodeOf(context);
  const [view, newId] = [node.envView(), objectIds(context, node)];
  if (!storesSettings(view) || !isComposeProject(view, project)) return [];
  return names.flatMap((name) => {
    const { id = newId('secret', name), source = project } = view.secrets.get(name) ?? {};
    return source === project ? { object: id, pointer: '/source', value: commandSource } : [];
  });
}

function nextStep(view: EnvView, project: string, puts: readonly LeafPut[]): readonly string[] {
  if (puts.length === 0) return [];
  const git = view.gitProjects?.get(project);
  if (git?.paused) return [`${project} is paused, and gets the variables when you resume it`];
  if (git !== undefined)
    return [`${project} is deployed again unless it has drifted; see \`trellis git ls\``];
  return isComposeProject(view, project)
    ? [`run \`trellis apply\` to use the variables everywhere in the Compose file of ${project}`]
    : [`${project} is not deployed yet; its first deployment will use the variables`];
}

function rowsOf(view: EnvView, { name: service, source, env }: ServiceVariables): VariableRow[] {
  const local = localVariables(view, service);
  const stored = settingsOf(view, source).overrides.get(service);
  return Object.entries(env).map(([name, text]) => {
    const row = { service, name, ...(stored?.has(name) && { isStored: true as const }) };
    const [first, ...rest] = parseTemplate(text).parts;
    if (typeof first === 'object' && first.kind === 'secret' && rest.length === 0)
      return { ...row, origin: 'secret', value: first.name };
    const value = text.replaceAll('{{braces}}', '{{');
    return { ...row, origin: local.includes(name) ? 'local' : 'file', value };
  });
}

/** Applies changes to a service, and adds the new values of secrets to `secrets`, in base64. */
function changed<One extends ServiceVariables>(
  view: EnvView,
  service: One,
  changes: readonly VariableChange[],
  secrets: Map<string, string>,
): { readonly after: One; readonly puts: readonly LeafPut[] } {
  const rows = rowsOf(view, service);
  const env = new Map(Object.entries(service.env));
  const before = localVariables(view, service.name).toSorted();
  const local = new Set(before);
  for (const { name, value, ...change } of changes) {
    const old = rows.find((row) => row.name === name);
    const origin =
      change.origin ?? old?.origin ?? (looksSecret(name, value ?? '') ? 'secret' : 'file');
    if (value === null) env.delete(name);
    else if (origin === 'secret') {
      const secret =
        change.secret ??
        (old?.origin === 'secret' ? old.value! : unusedSecretName(view, service, name));
      const encoded = Buffer.from(value).toString('base64');
      if ((secrets.get(secret) ?? encoded) !== encoded)
        throw invalid(`several variables use secret ${secret}, so they need the same value`);
      secrets.set(secret, encoded);
      env.set(name, `{{secret.${secret}}}`);
    } else {
      env.set(name, escaped(value, env.get(name)));
      if (origin === 'local') local.add(name);
      else local.delete(name);
    }
  }
  const value = [...local].toSorted();
  const put = { object: 'settings', pointer: variablesPointer(service.name), value } as const;
  return {
    after: { ...service, env: Object.fromEntries(env) },
    puts: isSameValue(before, value) ? [] : [put],
  };
}

/** A new variable must not replace the value of a secret that something else uses. */
function unusedSecretName(view: EnvView, { source }: ServiceVariables, variable: string): string {
  const base = `${shortSource(source)}.${variable}`.replaceAll(/[^\w.-]/g, '_');
  let name = base;
  for (let number = 2; view.secrets.has(name); number++) name = `${base}-${number}`;
  return name;
}

/** As in a Compose file, braces are text, except around a secret or a reference that the value already had. */
function escaped(value: string, previous = ''): string {
  return value
    .split(/(\{\{[^{}]*\}\})/)
    .map((part, i) =>
      i % 2 === 1 && (part.startsWith('{{secret.') || previous.includes(part))
        ? part
        : literal(part),
    )
    .join('');
}

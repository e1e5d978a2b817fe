/** Makes a project from a template: chooses its values and domains, confines it, and applies it. */
import { readDomain, isWildcard } from '../../../crdt/addresses/site-name.ts';
import { readAllVariables } from '../../../crdt/compose/env-text.ts';
import { plainName } from '../../../crdt/compose/project-name.ts';
import { hasPassword, isHarmlessValue, isSecretName } from '../../../crdt/compose/secrets/guess.ts';
import { type Variables, replaceVariables } from '../../../crdt/compose/variables.ts';
import { type LeafPut, type Edit } from '../../../crdt/document/leaves.ts';
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import type { FileError } from '../../../crdt/file/file-tree.ts';
import { projectSettingPut, settingsOf } from '../../../crdt/file/project-settings.ts';
import { commandSource } from '../../../crdt/kinds/object.ts';
import { listed } from '../../../crdt/listed.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import {
  grantCommand,
  type VariableNeed,
  type GrantNeed,
} from '../../../daemon/answers/project-needs.ts';
import type { ProjectGround } from '../../../daemon/answers/project.ts';
import { asClusterError, ClusterError, invalid, refuse } from '../../../daemon/base/errors.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { newSalt } from '../../../daemon/compose/salt.ts';
import { ExtraFiles } from '../../../daemon/compose/extra-files.ts';
import { readProject, type ComposeClient } from '../../../daemon/compose/read-project.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { parse } from '../../../daemon/operations/desired/compare-file.ts';
import { deploy } from '../../../daemon/operations/desired/run-apply.ts';
import { objectIds } from '../../../daemon/operations/object-ids.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { outsideUses } from '../../../daemon/operations/projects/outside-uses.ts';
import { siblingDomain, type TemplateDetails } from '../answers.ts';
import { textOf, type Converted as ReadParams, type Given } from '../input.ts';
import { originPut, type TemplateOrigin } from '../schema.ts';
import { findTemplate, templateRow, type Template } from './catalogs.ts';
import { addressOf, convert, type Converted } from './convert.ts';
import { generate, generatedKind, signingKey, signToken } from './generated.ts';
import { repositoryOf } from '../../../crdt/privileges/project-claims.ts';
import { hasServices, projectOf } from '../../../crdt/projects/project.ts';

/** The random inputs of a plan: the generated values, and the salt of the template's files. */
interface RandomInputs {
  readonly generated: Variables;
  readonly salt: string;
}

/** The inputs of the last previews, by operator and project, so that an import has the plan that was shown. */
const previewed = memoized((_node: NodeApi) => new Map<string, RandomInputs>());
const previewsMax = 100;

function randomInputs(
  context: OperationContext,
  given: Given,
  project: string,
  { defaults }: Converted,
): RandomInputs {
  const [all, key] = [previewed(nodeOf(context)), `${context.caller.session?.operator} ${project}`];
  const names = [...defaults.keys()].filter((name) =>
    ['secret', 'user'].includes(generatedKind(name) ?? ''),
  );
  const earlier = all.get(key);
  const inputs = {
    generated: { ...generate(names), ...earlier?.generated },
    salt: earlier?.salt ?? newSalt(),
  };
  all.delete(key);
  if (given.dryRun) all.set(key, inputs);
  if (all.size > previewsMax) all.delete(all.keys().next().value!);
  return inputs;
}

function projectFor(template: string): string {
  return plainName(template.split('/')[1]!).slice(0, 40).replace(/-+$/, '');
}

function originOf(node: NodeApi, project: string, { name }: Template): TemplateOrigin | undefined {
  const origin = node.envView().templateOrigins?.get(project);
  return origin?.template === name ? origin : undefined;
}

/** Lists the variables for which the cluster has a value, including secrets that were stored under their names. */
function storedNames(node: NodeApi, project: string, { defaults }: Converted): readonly string[] {
  const view = node.envView();
  const { variables } = settingsOf(view, project);
  return [...defaults.keys()].filter(
    (name) =>
      variables.has(name) || view.secrets.get(`${project}.${name}`)?.source === commandSource,
  );
}

function isSecret(name: string, value: string): boolean {
  const kind = generatedKind(name);
  if (kind !== null) return kind !== 'user';
  return (isSecretName(name) && (value === '' || !isHarmlessValue(value))) || hasPassword(value);
}

export async function describeTemplate(
  context: OperationContext,
  templateName: string,
  project = projectFor(templateName),
): Promise<TemplateDetails> {
  const [node, template] = [nodeOf(context), await findTemplate(context, templateName)];
  const converted = convert(template);
  const [stored, origin] = [
    storedNames(node, project, converted),
    originOf(node, project, template),
  ];
  const variables = [...converted.defaults].flatMap(([name, fallback]): VariableNeed[] => {
    const kind = generatedKind(name);
    if (addressOf(name) !== null || kind === 'token') return [];
    const need = {
      name,
      isSecret: isSecret(name, fallback ?? ''),
      hint: '',
      value: fallback ?? '',
    };
    if (stored.includes(name)) return [{ ...need, state: 'stored', value: '' }];
    if (kind !== null) return [{ ...need, state: 'generated', value: generate([name])[name]! }];
    return [{ ...need, state: fallback === null ? 'required' : 'default' }];
  });
  const routes = new Map(converted.routes.toReversed().map((route) => [route.name, route.service]));
  const images = Object.values(converted.compose.services).map(({ image }) =>
    replaceVariables(String(image), {}, { unset: () => undefined, error: () => undefined }),
  );
  return {
    ...templateRow(template),
    images: [...new Set(images)],
    variables,
    addresses: addressNames(converted).map((name) => ({
      name,
      service: routes.get(name)!,
      domain: origin?.domains[name] ?? null,
    })),
    tls: origin?.tls ?? null,
  };
}

function addressNames({ routes }: Converted): readonly string[] {
  return [...new Set(routes.map(({ name }) => name))];
}

function chooseDomains(
  given: Given,
  converted: Converted,
  earlier: TemplateOrigin | undefined,
): TemplateOrigin {
  const names = addressNames(converted);
  const typed = new Map<string, string>();
  for (const text of given.domain ?? []) {
    const [written = '', name = names[0]] = text.split('=').toReversed();
    const domain = readDomain(written.trim().replace(/^https?:\/\/|\/$/gi, ''));
    if (name === undefined || !names.includes(name))
      throw invalid(
        `${given.name} has ${names.length === 0 ? 'no web address, so it takes no --domain' : `the addresses ${listed(names)}, but not ${name}`}`,
      );
    if (domain === null || isWildcard(domain))
      throw invalid(`${JSON.stringify(written)} is not a domain such as app.example.com`);
    typed.set(name, domain);
  }
  const domainOf = (name = ''): string | undefined => typed.get(name) ?? earlier?.domains[name];
  const first = domainOf(names[0]);
  if (names.length > 0 && first === undefined)
    refuse(
      `${given.name} needs a domain`,
      'give one with --domain, and point its DNS record to your hosts',
    );
  const domains = Object.fromEntries(
    names.map((name) => [name, domainOf(name) ?? siblingDomain(first!, name)]),
  );
  return { template: given.name, domains, tls: given.tls ?? earlier?.tls ?? 'acme' };
}

/** Returns the values of the address variables, and the sites. An address without a route stands for the first. */
function withDomains({ routes, defaults }: Converted, { domains, tls }: TemplateOrigin) {
  const variables = [...defaults.keys()].flatMap((variable) => {
    const address = addressOf(variable);
    const route = routes.find(({ name }) => name === address?.name) ?? routes[0];
    if (address === null || route === undefined) return [];
    const scheme = address.isUrl ? `http${tls === 'off' ? '' : 's'}://` : '';
    return [[variable, scheme + domains[route.name]! + route.path] as const];
  });
  const sites = routes.map(({ name, service, port, path }) => {
    const isAlone = routes.every((one) => one.name !== name || one.path === path);
    const site = {
      service,
      tls,
      ...(port && { port: Number(port) }),
      ...(path && isAlone && { stripPrefix: true }),
    };
    return [domains[name]! + path, site] as const;
  });
  return { variables: Object.fromEntries(variables), sites: Object.fromEntries(sites) };
}

/** Returns the values that are new to the cluster: those that the caller has set, and generated ones. */
function chooseValues(
  node: NodeApi,
  given: Given,
  project: string,
  converted: Converted,
  generated: Variables,
): Variables {
  const file = readAllVariables(
    [{ fileName: '--env-file', text: textOf('--env-file', given.envFile) }],
    {},
  );
  const [fault] = [...file.errors, ...file.warnings];
  if (fault !== undefined) throw invalid(`--env-file, line ${fault.line}: ${fault.message}`);
  const typed = Object.entries({ ...file.ok, ...given.set });
  const unknown = typed
    .map(([name]) => name)
    .filter((name) => !converted.defaults.has(name) || addressOf(name));
  if (unknown.length > 0)
    refuse(
      `${given.name} has no variable ${listed(unknown, 10)}`,
      `see \`trellis project templates ${given.name}\``,
    );
  const values = Object.fromEntries(
    typed.filter(([name, value]) => value !== '' || !generatedKind(name)),
  );
  const stored = storedNames(node, project, converted);
  const open = [...converted.defaults.keys()].filter(
    (name) => !values[name] && !stored.includes(name),
  );
  const required = open.filter((name) => converted.defaults.get(name) === null);
  if (required.length > 0)
    refuse(
      `${given.name} needs a value for ${listed(required, 20)}`,
      'give each with --set NAME=VALUE',
    );
  for (const name of open) if (Object.hasOwn(generated, name)) values[name] = generated[name]!;
  for (const name of converted.defaults.keys()) {
    if (generatedKind(name) !== 'token' || values[name]) continue;
    if (values[signingKey]) values[name] = signToken(name, values[signingKey]);
    else if (open.includes(name))
      refuse(`${name} is signed with ${signingKey}`, `give either with --set`);
  }
  return values;
}

/** Applies the limits of a project from Git. The person who imports the template grants its ports and domains. */
function confine(
  node: NodeApi,
  given: Given,
  project: string,
  file: DesiredFile,
  domains: readonly string[],
): void {
  const { grants, privileges, refusals } = outsideUses(node, project, file);
  const { services, templateOrigins } = node.envView();
  // An image that was pushed for one template is not a secret from the next.
  const shared = [...services.values()].flatMap((one) =>
    templateOrigins?.has(one.source) ? repositoryOf(one.image) : [],
  );
  const chosen: Partial<Record<GrantNeed['kind'], readonly string[]>> = {
    domain: domains,
    image: shared,
  };
  const open = grants.filter(
    ({ kind, name }) => kind !== 'port' && chosen[kind]?.includes(name) !== true,
  );
  if (refusals.length > 0)
    refuse(
      `${given.name} may not ${listed(refusals, 5)}`,
      'choose another domain, project name or template',
    );
  if (open.length > 0)
    refuse(
      `${given.name} uses ${listed(
        open.map(({ kind, name }) => `${kind} ${name}`),
        5,
      )}, which ${project} does not own`,
      `to allow that, run \`${grantCommand(project, open)}\``,
    );
  if (privileges.length > 0 && !given.privileged)
    throw new ClusterError('CONFLICT', {
      reason: `${given.name} needs access to its host: ${listed(privileges, 5)}`,
      todo: 'if you trust it with root on your hosts, import it as an admin with --privileged',
      needsPrivileges: true,
    });
}

function refuseOtherProject(
  node: NodeApi,
  given: Given,
  project: string,
  template: Template,
): void {
  const { repository, services } = projectOf(node.envView(), project);
  if (repository === undefined && services.length === 0) return;
  const isOwn = originOf(node, project, template) !== undefined && repository === undefined;
  if (!isOwn || given.project === undefined)
    refuse(
      `project ${project} already exists`,
      `choose another name with --project${isOwn ? `, or update it with \`--project ${project}\`` : ''}`,
    );
}

/** Stores the values as variables of the project, so that they outlive it together with its data. */
function storingPuts(
  context: OperationContext,
  project: string,
  values: Variables,
  file: DesiredFile,
): LeafPut[] {
  const node = nodeOf(context);
  const newId = objectIds(context, node);
  return Object.entries(values).flatMap(([name, value]): LeafPut[] => {
    const secret = `${project}.${name}`;
    const put = (stored: string | true): LeafPut =>
      projectSettingPut(project, ['variables', name], stored);
    if (value === '' || !isSecret(name, value)) return [put(value)];
    if (file.secrets?.some((one) => one.name === secret) !== true) return [];
    const object = node.envView().secrets.get(secret)?.id ?? newId('secret', secret);
    return [put(true), { object, pointer: '/source', value: commandSource }];
  });
}

/** Reads the project as `apply` would, as if the new values had replaced the stored ones. */
function clientOf(
  context: OperationContext,
  given: Given,
  project: string,
  converted: Converted,
  values: Variables,
  addresses: Variables,
): Omit<ComposeClient, 'files'> {
  const node = nodeOf(context);
  const kept = storedNames(node, project, converted).filter((name) => !Object.hasOwn(values, name));
  const call: ComposeClient['call'] = async (operation, params) => {
    const answer = await context.remote(node.self.host, callOf(operation, params));
    const { stored } = answer as ProjectGround;
    if (operation !== 'project/ground' || stored === undefined) return answer;
    const variables = Object.fromEntries(
      kept.map((name) => [name, stored.variables[name] ?? null]),
    );
    const secrets = stored.secrets.filter(
      (name) => !Object.hasOwn(values, name.slice(project.length + 1)),
    );
    return Object.assign({}, answer, { stored: { ...stored, variables, secrets } });
  };
  const names = Object.keys(values).filter((name) => values[name] !== '');
  const { secret = [], plain = [] } = Object.groupBy(names, (name) =>
    isSecret(name, values[name]!) ? 'secret' : 'plain',
  );
  const { role, beginOn, empty, env } = given;
  return {
    params: { project, role, beginOn, empty, env, secret, plain },
    isApplied: true,
    isGenerated: true,
    variables: { ...values, ...addresses },
    call,
    placeOf: () => ({ project: { directory: null, services: [], isOthers: false }, refusal: null }),
  };
}

export async function installTemplate(
  context: OperationContext,
  given: Given,
): Promise<ApplyAnswer> {
  const [node, template] = [nodeOf(context, given), await findTemplate(context, given.name)];
  const [converted, project] = [convert(template), given.project ?? projectFor(template.name)];
  if (given.hints !== undefined || given.unsigned)
    throw invalid('--hints and --unsigned do not apply to a template');
  refuseOtherProject(node, given, project, template);
  const origin = chooseDomains(given, converted, originOf(node, project, template));
  const { variables, sites } = withDomains(converted, origin);
  const { generated, salt } = randomInputs(context, given, project, converted);
  const values = chooseValues(node, given, project, converted, generated);
  const files = new ExtraFiles(converted.files, salt);
  const client = { ...clientOf(context, given, project, converted, values, variables), files };
  const text = JSON.stringify(converted.compose, null, 1);
  const more = [{ fileName: given.name, text: JSON.stringify({ 'x-trellis': { sites } }) }];
  const source = { text, more, fileName: given.name, directory: '', isPipe: true, isChosen: false };
  const made = await readProject(client, source).catch((error: unknown) =>
    Promise.reject(withoutLines(error)),
  );
  if (made.images!.builds.length > 0)
    refuse(`${given.name} builds an image`, 'deploy it from Git instead');
  const options = {
    noPlan: false,
    noPush: false,
    pull: false,
    now: false,
    prune: true,
    overwrite: true,
    set: {},
  };
  const params = {
    ...given,
    ...options,
    ...(made.params as ReadParams),
    fileName: given.name,
    looks: Object.fromEntries(made.images!.looks),
  };
  try {
    const file = await parse(context, node, params);
    confine(node, given, project, file, Object.keys(sites));
    if (!given.dryRun)
      for (const archive of files.packed.values()) await context.blobs.put(archive);
    const extraPuts = [...storingPuts(context, project, values, file), originPut(project, origin)];
    const beforeWrite = (edit: Edit): Edit => ({
      ...edit,
      message: hasServices(node.envView(), project)
        ? `update ${project} from ${given.name}`
        : `install ${given.name} as ${project}`,
    });
    const answer = await deploy(context, { ...params, extraPuts }, { file, beforeWrite });
    const withdrawn = template.isIgnored
      ? [`the authors of the catalog have withdrawn ${given.name}`]
      : [];
    const warnings = [...new Set([...withdrawn, ...made.notes, ...answer.plan!.warnings])];
    return { ...answer, ...made.report!(answer), plan: { ...answer.plan!, warnings } };
  } catch (error) {
    throw withoutLines(made.inFile!(error));
  }
}

/** The lines of the converted file would mean nothing to the user. */
function withoutLines(cause: unknown): unknown {
  const { code, details } = asClusterError(cause);
  if (code !== 'FILE_INVALID' || !Array.isArray(details['errors'])) return cause;
  const reasons = (details['errors'] as FileError[]).map(({ message }) => message);
  return invalid(
    `${String(details['file'])} cannot be installed: ${[...new Set(reasons)].join('; ')}`,
  );
}

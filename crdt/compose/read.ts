/**
 * Converts a Compose file to a `trellis/v1` desired-state file, reporting errors and warnings with line numbers. The
 * conversion does no I/O, so it can also run in a browser. The daemon reads only those that are imported as packages.
 *
 * All services of a project are tied to one storage (its data directory), so the project runs on one host and moves as
 * a unit with its data. See `fields.ts` for how each field is handled.
 */
import { parseDesiredFile } from '../file/desired-file.ts';
import { label, labelPattern } from '../file/field-reader.ts';
import { fieldsOf, FileErrors } from '../file/file-tree.ts';
import type { FileError, FileNode, MapEntry } from '../file/file-tree.ts';
import { inBuildOrder } from './build.ts';
import type { ImageBuild, TagLookupPolicy } from './image-build.ts';
import { withComposeLabels } from './compose-labels.ts';
import { checkDependencyCycles } from './dependency-cycles.ts';
import { expandReplicas, waitingForAll } from './replicas.ts';
import { withExtension } from './extension.ts';
import { readFields, fieldAlternatives, supportedFields } from './fields.ts';
import { fieldsOfServices, innerFields, isService } from './indentation.ts';
import { loadFiles } from './load.ts';
import { itemsOf, textIn, scalarText, nodeAt } from './nodes.ts';
import { extensionKey, type ComposeText, loadingOf } from './parse-file.ts';
import { mapErrorsToCompose } from './error-mapping.ts';
import { projectOf } from './project.ts';
import { clusterName, projectName, projectsDir, explicitName } from './project-name.ts';
import type { SiteHint } from './proxies/site-hints.ts';
import {
  ServiceReading,
  type ComposeMount,
  type ComposeService,
  type DesiredFields,
  type Named,
  type Project,
  unlessEmpty,
} from './reading.ts';
import type { PrivateFile, ProjectFiles } from './project-files.ts';
import type { ComposeWarning } from './warnings.ts';
import { readReplication, replicationKeys, readStandbys } from './replication.ts';
import { isEmptyValue } from './top.ts';
import type { Variables } from './variables.ts';
import { volumePart } from './volumes.ts';
import { withSharedDirectories, withWriters } from './written-files.ts';
import {
  checkOtherFields,
  loadMarked,
  projectSecrets,
  type MarkedFiles,
} from './secrets/marked-files.ts';
import type { SecretOptions, SecretValues } from './secrets/project-secrets.ts';
import { withReferences } from './secrets/references.ts';
import { withExternalSecrets } from './secrets/uses.ts';
import { localVariablesOf } from './local-variables.ts';
import { projectSites, withSitePorts } from './proxies/label-sites.ts';

export interface ComposeInput extends ComposeText {
  /** Override files, merged over the first file in order. */
  readonly more?: readonly ComposeText[];
  /**
   * The directory of the first file, relative to the root of `files`. Paths in all files are resolved against it.
   * Defaults to that root.
   */
  readonly base?: string;
  /** The name of the project directory, used as the default project name. */
  readonly directory: string;
  readonly files: ProjectFiles;
  /** The caller's environment variables, merged over those from `.env`. */
  readonly variables: Variables;
  /** The profiles to enable; '*' enables all. */
  readonly profiles: readonly string[];
  /** A project name that overrides all other sources. */
  readonly projectName?: string | undefined;
  readonly role: string;
  /**
   * Whether the project can fail over to another host. False if the hosts of its role cannot hold leases, which
   * failover requires; its data then stays on one host.
   */
  readonly mayMove: boolean;
  /** Whether each image defines a health check. Omitted if the images have not been inspected. */
  readonly imageChecks?: ReadonlyMap<string, boolean>;
  /** The networks that the cluster's projects declare, such as 'shop.back'. */
  readonly projectNetworks?: readonly string[];
  /** The host directories that `trellis project import-dir` has copied into the project. */
  readonly imported?: readonly string[];
  /** Omitted if the cluster cannot store secrets, in which case all values stay in the converted file. */
  readonly secrets?: SecretOptions | undefined;
}

export interface ComposeVolume {
  /** The volume's key in the Compose file. */
  readonly name: string;
  /** The Docker volume name set in the file, or null if none is set. */
  readonly engineName: string | null;
  readonly isExternal: boolean;
  /** The volume's path within the project's storage. */
  readonly part: string;
}

export interface ComposeProject {
  readonly name: string;
  /** Whether the project name was set explicitly instead of derived from the directory. */
  readonly isNamed: boolean;
  readonly preferredRole: string | undefined;
  /** The generated desired-state file, as JSON. */
  readonly text: string;
  /** The secrets that `text` declares, and the names from `--secret` and `--plain` that the project has. */
  readonly secrets: { readonly values: SecretValues; readonly matched: ReadonlySet<string> };
  readonly warnings: readonly ComposeWarning[];
  /**
   * Suggested `trellis site add` commands that replace the routes which the Compose file defines for another reverse
   * proxy.
   */
  readonly siteHints: readonly SiteHint[];
  readonly services: readonly ComposeService[];
  readonly mounts: readonly ComposeMount[];
  readonly adopted: Project['adopted'];
  readonly privateFiles: readonly PrivateFile[];
  readonly volumes: readonly ComposeVolume[];
  readonly containerNames: readonly string[];
  /** Variables that are referenced without a default and are not set. */
  readonly unset: readonly string[];
  /** Variables that should be passed through to containers but are not set. */
  readonly unpassed: readonly string[];
  /** The variables of each service whose values come from outside the Compose file. */
  readonly localVariables: Readonly<Record<string, readonly string[]>>;
  /** The variables that are from an `env_file`, as 'SERVICE NAME PATH'. Undefined if no service has such a file. */
  readonly fromEnvFiles?: readonly string[] | undefined;
  readonly images: {
    /** The images to build, in build order. */
    readonly builds: readonly ImageBuild[];
    readonly looks: ReadonlyMap<string, TagLookupPolicy>;
  };
  /**
   * Images that must be inspected for a built-in health check, because a `depends_on` entry waits for a service with
   * that image to be healthy.
   */
  readonly checkedImages: readonly string[];
  /** Host paths and devices that pin the project to one host. */
  readonly bound: readonly string[];
  /** Bind-mounted host directories that pin the project to one host and do not exist on this host yet. */
  readonly missing: readonly string[];
  /** The profiles of services that are not enabled. */
  readonly idleProfiles: readonly string[];
  /** Maps errors found later in the generated `text` back to the Compose file. */
  inFile(errors: readonly FileError[]): readonly FileError[];
}

/** The converted project, or its errors. `unset` lists warnings about unset variables, which may have caused the errors. */
type ComposeResult =
  | { readonly ok: ComposeProject }
  | {
      readonly errors: readonly FileError[];
      readonly unset: readonly ComposeWarning[];
      /** The project's name, if the file could be parsed. */
      readonly name?: string;
    };

const topFields = {
  known: ['version', 'name', 'services', 'volumes', 'networks', 'secrets', 'configs', extensionKey],
  instead: { models: fieldAlternatives.models },
  inner: fieldsOfServices,
} as const;

export function readCompose(input: ComposeInput): ComposeResult {
  const errors = new FileErrors(input.fileName);
  const texts = [input, ...(input.more ?? [])];
  const vault = projectSecrets(texts, input.secrets, errors);
  const variables = vault?.markStoredVariables(input.variables) ?? input.variables;
  const loading = loadingOf(input, errors, variables);
  const tree = loadFiles(texts, loading);
  const unset = [...loading.warnings];
  if (tree === null) return { errors: errors.sorted(), unset };
  const marked = vault && loadMarked(texts, loading, vault);
  const top = fieldsOf(tree, '', errors, topFields);
  const name = projectName(input, top?.get('name'), errors);
  const refused = (found: readonly FileError[] = errors.sorted()): ComposeResult => ({
    errors: masked(found, vault),
    unset,
    name,
  });
  if (top === null) return refused();
  const all = top.get('services')?.value;
  if (all?.kind !== 'map') {
    errors.add(all ?? tree, 'services', '`services` must be a map of service names to definitions');
    return refused();
  }
  const active = all.entries.filter(({ value }) => isActive(value, input.profiles));
  const idle = all.entries.filter((entry) => !active.includes(entry));
  const services = namesIn(active, name, errors);
  const markedConfigs = marked?.configs ?? new Set();
  const found = { name, loading, services, active, idle, vault, markedConfigs };
  const project = projectOf(top, found, input);
  const extension = nodeAt(tree, extensionKey);
  const labeling = { name: explicitName(input, top.get('name')), extension };
  const { sites, read } = readServices(project, marked, extension);
  const named = withComposeLabels(read, project, labeling);
  const storage = { [name]: storageOf(input, name, top.get(extensionKey), errors) };
  const secrets = vault?.values ?? new Map();
  const text = JSON.stringify(desiredFile(input.role, named, secrets, { storage, sites }), null, 1);
  const parsed = parseDesiredFile(withExternalSecrets(text), input.fileName);
  const later = 'errors' in parsed ? mapErrorsToCompose(parsed.errors, project, extension) : [];
  if (errors.count > 0) return refused(withLater(errors, later));
  if (later.length > 0) return refused(later);
  return {
    ok: {
      name,
      text,
      secrets: { values: secrets, matched: vault?.choices.matched ?? new Set() },
      warnings: masked(loading.warnings, vault),
      services: composeServices(project, named),
      mounts: withSharedDirectories(project, named),
      adopted: project.adopted,
      privateFiles: project.privateFiles,
      volumes: volumesOf(project, nodeAt(tree, 'volumes')),
      containerNames: [...project.containers.keys()],
      preferredRole: scalarText(nodeAt(tree, extensionKey, 'role'))?.trim(),
      siteHints: masked(project.siteHints, vault),
      isNamed: labeling.name !== undefined,
      unset: [...loading.unset],
      unpassed: [...project.unpassed],
      localVariables: localVariablesOf(active, services, 'ok' in parsed ? parsed.ok.services : []),
      fromEnvFiles: vault?.fromEnvFiles && [...vault.fromEnvFiles].toSorted(),
      checkedImages: [...project.checkedImages],
      bound: [...project.bound],
      missing: [...project.missing],
      images: { builds: inBuildOrder(project), looks: project.looks },
      idleProfiles: [...new Set([...project.idle.values()].flat())],
      inFile: (found) => masked(mapErrorsToCompose(found, project, extension), vault),
    },
  };
}

function composeServices(project: Project, named: readonly Named[]): readonly ComposeService[] {
  const fields = new Map(named);
  return project.active.map(({ key, value }) => ({
    name: key,
    written: value,
    fields: fields.get(project.services.get(key) ?? key) ?? {},
  }));
}

function volumesOf({ volumes }: Project, section: FileNode | undefined): readonly ComposeVolume[] {
  return [...volumes].map(([name, { engineName }]) => ({
    name,
    engineName,
    isExternal: itemsOf(nodeAt(section, name, 'external')).some((node) => !isEmptyValue(node)),
    part: volumePart(name),
  }));
}

function readServices(
  project: Project,
  marked: MarkedFiles | null,
  extension: FileNode | undefined,
): { readonly read: readonly Named[]; readonly sites: unknown } {
  const { active } = project;
  project.vault?.setProject(project.name, project.secrets);
  const single = active.map((entry) => readService(project, entry));
  const all = new Map(single.map(({ name, fields }) => [name, fields]));
  const read = single.map(({ name, fields, service }): readonly Named[] =>
    service === null ? [[name, fields]] : expandReplicas(service, fields, all),
  );
  checkNameCollisions(project, read);
  checkDependencyCycles(project);
  if (marked !== null) checkOtherFields(project, marked);
  const copies = marked === null ? read : withReferences(project, marked, read);
  const extended = single.map(({ service }, i) => {
    const own = copies[i] ?? [];
    if (service === null || own[0] === undefined) return own;
    const fields = withExtension(service, withWrittenReferences(service, own[0][1]));
    return own.map(([name]): Named => [name, fields]);
  });
  const named = withWriters(waitingForAll(extended));
  const sites = projectSites(project, extension, single);
  return { read: project.hasLabelSites ? withSitePorts(named, sites) : named, sites };
}

function masked<T extends { readonly message: string }>(
  all: readonly T[],
  vault: Project['vault'],
): readonly T[] {
  if (vault === null) return all;
  return all.map((one) => ({ ...one, message: vault.variables.mask(one.message) }));
}

/** Adds the validation errors of the generated file, except those on a line that already has an error. */
function withLater(errors: FileErrors, later: readonly FileError[]): readonly FileError[] {
  const reported = errors.sorted();
  const isReported = ({ file, line }: FileError): boolean =>
    line === 0 || reported.some((one) => one.file === file && one.line === line);
  errors.take(later.filter((one) => !isReported(one)));
  return errors.sorted();
}

function desiredFile(
  role: string,
  named: readonly Named[],
  secrets: SecretValues,
  sections: DesiredFields,
): DesiredFields {
  const declared = [...secrets.keys()].toSorted().map((secret) => [secret, {}] as const);
  return {
    apiVersion: 'trellis/v1',
    services: Object.fromEntries(named.map(([service, fields]) => [service, { role, ...fields }])),
    ...sections,
    secrets: unlessEmpty(Object.fromEntries(declared)),
  };
}

function readService(
  project: Project,
  entry: MapEntry,
): { name: string; fields: DesiredFields; service: ServiceReading | null } {
  const path = `services.${entry.key}`;
  const name = project.services.get(entry.key) ?? entry.key;
  const rules = { known: supportedFields, instead: fieldAlternatives, inner: innerFields };
  const fields = isService(entry, project.active, project.errors)
    ? fieldsOf(entry.value, path, project.errors, rules)
    : null;
  // Return an empty service in place of the invalid one, so that references to it do not cause further errors.
  if (fields === null) return { name, fields: {}, service: null };
  const service = new ServiceReading(project, entry, fields);
  if (service.node('image') === undefined && service.node('build') === undefined)
    project.errors.add(entry.at, path, `${path} has no image`);
  return { name, fields: readFields(service), service };
}

/** Whether a service is enabled. A service with profiles is only enabled if one of them is selected. */
function isActive(service: FileNode, asked: readonly string[]): boolean {
  const profiles = itemsOf(nodeAt(service, 'profiles')).map((node) => scalarText(node) ?? '');
  return (
    profiles.length === 0 || asked.includes('*') || profiles.some((name) => asked.includes(name))
  );
}

/** Reads the storage settings in the top-level `x-trellis`. `copies: 0` keeps the data on a single host. */
function storageOf(
  { role, mayMove }: ComposeInput,
  project: string,
  entry: MapEntry | undefined,
  errors: FileErrors,
): DesiredFields {
  const known = [
    'adopted',
    'composeLabels',
    'copies',
    'paths',
    'proxy',
    'secrets',
    'role',
    'sites',
    'sitesFromLabels',
    ...replicationKeys,
  ];
  const fields = entry && fieldsOf(entry.value, extensionKey, errors, { known });
  const preferred = fields?.get('role');
  if (preferred !== undefined) label(preferred.value, `${extensionKey}.role`, errors);
  const copies = textIn(entry?.value, 'copies');
  const { volume, lease, placement, ...replication } = readReplication(fields ?? new Map(), errors);
  const isCopied = copies !== '0';
  const standbys = isCopied
    ? readStandbys(fields?.get('copies'), volume !== undefined, errors)
    : undefined;
  return {
    role,
    path: `${projectsDir}/${project}`,
    ...(mayMove && isCopied ? { driver: 'sync', ...(standbys !== undefined && { standbys }) } : {}),
    ...(mayMove ? { exclusive: true, lease, placement } : {}),
    ...(volume === undefined ? {} : { driver: 'iscsi', exclusive: true, size: volume }),
    ...(volume === undefined || isCopied ? {} : { copies: 1 }),
    ...replication,
  };
}

function namesIn(
  services: readonly MapEntry[],
  project: string,
  errors: FileErrors,
): ReadonlyMap<string, string> {
  const names = new Map<string, string>();
  for (const { key, at } of services) {
    const path = `services.${key}`;
    const name = clusterName(project, key);
    if (!/^[A-Za-z0-9._-]+$/.test(key) || !labelPattern.test(name))
      errors.add(
        at,
        path,
        `${path}: ${name} is not a valid service name; use letters, digits and dashes, and end with a letter or digit`,
      );
    names.set(key, name);
  }
  return names;
}

/** Reports an error if two Compose services, or their numbered replicas, would get the same cluster-wide name. */
function checkNameCollisions(
  { active, errors }: Project,
  copies: readonly (readonly Named[])[],
): void {
  const owners = new Map<string, string>();
  for (const [i, { key, at }] of active.entries()) {
    const path = `services.${key}`;
    for (const [name] of copies[i] ?? []) {
      const other = owners.get(name);
      if (other !== undefined)
        errors.add(
          at,
          path,
          `${path}: ${other} and ${key} would both be named ${name} in the cluster; rename one of them`,
        );
      owners.set(name, key);
    }
  }
}

/** A reference after `literal` has escaped it. */
const escapedReference = /\{\{braces\}\}( {0,8}secret\.[\w.:-]{1,200} {0,8}\}\})/g;

/** Keeps `{{secret.NAME}}` as a reference where the Compose file spells it out. All other templates stay literal text. */
function withWrittenReferences(service: ServiceReading, fields: DesiredFields): DesiredFields {
  const restored = ['env', 'command'].flatMap((field) => {
    if (fields[field] === undefined) return [];
    const origin = field === 'env' ? 'environment' : field;
    const text = JSON.stringify(fields[field]).replaceAll(escapedReference, (whole, rest) => {
      const reference = `{{${String(rest)}`;
      // With spaces, it is more likely a template of the application. The value of a variable is never a template.
      const isWritten =
        !reference.includes(' ') &&
        JSON.stringify(service.node(origin) ?? null).includes(reference) &&
        !Object.values(service.variables).some((value) => value.includes(reference));
      if (isWritten) return reference;
      const words = `passes ${reference} on as text; to use the secret, write the reference without spaces in the Compose file itself`;
      service.fieldWarning(origin, words);
      return whole;
    });
    return [[field, JSON.parse(text) as unknown] as const];
  });
  return { ...fields, ...Object.fromEntries(restored) };
}

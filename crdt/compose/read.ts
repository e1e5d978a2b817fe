/**
 * A Compose file as a desired-state file: text and variables in, text of `trellis/v1` out, with every error and warning by its
 * line. Pure, so that a page can do the same with a folder that is dropped on it; no daemon ever reads a Compose file.
 *
 * A project is a unit. It has one storage, which all of its services follow, so that it runs on one host and moves as a whole with
 * its data. Read `fields.ts` for what becomes of each field.
 */
import { parseDesiredFile } from '../file/desired-file.ts';
import { labelPattern } from '../file/field-reader.ts';
import { fieldsOf, FileErrors } from '../file/file-tree.ts';
import type { FileError, FileNode, MapEntry } from '../file/file-tree.ts';
import { inBuildOrder } from './build.ts';
import type { ImageBuild, ImageLook } from './image-build.ts';
import { checkCircles } from './circles.ts';
import { copiesOf, waitingForAll } from './copies.ts';
import { readFields, serviceFields } from './fields.ts';
import { fieldsOfServices, innerFields, isService } from './indentation.ts';
import { loadFiles } from './load.ts';
import { entryOf, itemsOf, textIn, textOf } from './nodes.ts';
import { ours } from './one-file.ts';
import type { ComposeText, Loading } from './one-file.ts';
import { inComposeWords } from './places.ts';
import { projectOf } from './project.ts';
import { clusterName, projectName, projectsDir, saidName } from './project-name.ts';
import { addSiteHints } from './proxies/site-hints.ts';
import type { SiteHint } from './proxies/site-hints.ts';
import { ServiceReading } from './reading.ts';
import type { ProjectFiles } from './project-files.ts';
import type { Named, Project } from './reading.ts';
import type { ComposeWarning } from './warnings.ts';
import { readReplication, replicationKeys } from './replication.ts';
import { topFields } from './top.ts';
import type { Variables } from './variables.ts';
import { volumePart } from './volumes.ts';
import { withWriters } from './written-files.ts';

export interface ComposeInput extends ComposeText {
  /** Laid over the first, one after the other. */
  readonly more?: readonly ComposeText[];
  /** Directory of the first, in which all their paths begin, from where `files` looks. Absent: there. */
  readonly base?: string;
  /** The directory's own name, from which a project has its name when nobody says another. */
  readonly directory: string;
  readonly files: ProjectFiles;
  /** Of the caller, with those of `.env` below them. */
  readonly variables: Variables;
  /** Services of these are run too; '*' is all. */
  readonly profiles: readonly string[];
  /** Wins over all other names. */
  readonly projectName?: string | undefined;
  readonly role: string;
  /** False: hosts of the role cannot hold leases, and the data stays where it is. */
  readonly mayMove: boolean;
  /** Does an image bring a health check? Absent: nobody has looked. */
  readonly imageChecks?: ReadonlyMap<string, boolean>;
}

export interface ComposeVolume {
  /** As the file calls it. */
  readonly name: string;
  /** As the file wants an engine to call it; null: it does not say. */
  readonly engineName: string | null;
  /** Where the project's storage has it. */
  readonly part: string;
}

export interface ComposeProject {
  readonly name: string;
  /** Somebody has said the name; false: it is that of the directory. */
  readonly isNamed: boolean;
  /** A desired-state file, as JSON. */
  readonly text: string;
  readonly warnings: readonly ComposeWarning[];
  /** Commands that create the sites which the file declares for another reverse proxy. */
  readonly siteHints: readonly SiteHint[];
  /** Of all that the file declares. */
  readonly volumes: readonly ComposeVolume[];
  /** Variables that are named without a default and have no value. */
  readonly unset: readonly string[];
  /** Variables that containers are to get under their own names, and that have no value. */
  readonly unpassed: readonly string[];
  readonly images: {
    /** In their order. */
    readonly builds: readonly ImageBuild[];
    readonly looks: ReadonlyMap<string, ImageLook>;
  };
  /** Images of which it matters whether they bring a health check: somebody waits for their services to be healthy. */
  readonly checkedImages: readonly string[];
  /** Paths and devices of a host that its services use: it can only be there. */
  readonly bound: readonly string[];
  /** Directories among them that are not here. */
  readonly missing: readonly string[];
  /** Profiles of services that are left out. */
  readonly idleProfiles: readonly string[];
  /** Errors that somebody else finds in `text`, said of the file. */
  inFile(errors: readonly FileError[]): readonly FileError[];
}

/** `unset`: warnings about variables that have no value, which may be why a field is wrong. */
type ComposeResult =
  | { readonly ok: ComposeProject }
  | { readonly errors: readonly FileError[]; readonly unset: readonly ComposeWarning[] };

export function readCompose(input: ComposeInput): ComposeResult {
  const errors = new FileErrors(input.fileName);
  const warnings: ComposeWarning[] = [];
  const { files, variables, base = '', more = [] } = input;
  const loading: Loading = {
    files,
    errors,
    warnings,
    variables,
    base,
    unset: new Set(),
    expansion: { chars: 0, warned: new Set() },
    trail: [],
    owners: new Map(),
  };
  const tree = loadFiles([input, ...more], loading);
  const told = [...warnings];
  const refused = (found: readonly FileError[] = errors.sorted()): ComposeResult => ({
    errors: found,
    unset: told,
  });
  if (tree === null) return refused();
  const top = fieldsOf(tree, '', errors, { ...topFields, inner: fieldsOfServices });
  const name = projectName(input, top?.get('name'), errors);
  if (top === null) return refused();
  const all = top.get('services')?.value;
  if (all?.kind !== 'map') {
    errors.add(all ?? tree, 'services', '`services` must be a map of names');
    return refused();
  }
  const active = all.entries.filter(({ value }) => isActive(value, input.profiles));
  const idle = all.entries.filter((entry) => !active.includes(entry));
  const services = namesIn(active, name, errors);
  const { imageChecks = new Map() } = input;
  const project = projectOf(top, { name, loading, services, active, idle, imageChecks });
  const copies = active.map((entry) => readService(project, entry, active));
  checkTwins(active, copies, errors);
  checkCircles(active, project);
  const named = withWriters(waitingForAll(copies));
  const settings = storageSettings(top.get(ours), errors);
  const text = JSON.stringify(desiredFile(input, { name, named, ...settings }), null, 1);
  const parsed = parseDesiredFile(text, input.fileName);
  const later = 'errors' in parsed ? inComposeWords(parsed.errors, project, active) : [];
  if (errors.count > 0) return refused(withLater(errors, later));
  if (later.length > 0) return refused(later);
  const volumes = [...project.volumes].map(([volume, { engineName }]) => ({
    name: volume,
    engineName,
    part: volumePart(volume),
  }));
  return {
    ok: {
      name,
      text,
      warnings,
      volumes,
      siteHints: project.siteHints,
      isNamed: saidName(input, top.get('name')) !== undefined,
      unset: [...loading.unset],
      unpassed: [...project.unpassed],
      checkedImages: [...project.checkedImages],
      bound: [...project.bound],
      missing: [...project.missing],
      images: { builds: inBuildOrder(project), looks: project.looks },
      idleProfiles: [...new Set([...project.idle.values()].flat())],
      inFile: (found) => inComposeWords(found, project, active),
    },
  };
}

/** All faults: those of the result too, unless they come of one that is told already. */
function withLater(errors: FileErrors, later: readonly FileError[]): readonly FileError[] {
  const told = errors.sorted();
  const isTold = ({ file, line }: FileError): boolean =>
    line === 0 || told.some((one) => one.file === file && one.line === line);
  errors.take(later.filter((one) => !isTold(one)));
  return errors.sorted();
}

function desiredFile(
  { role, mayMove }: ComposeInput,
  project: {
    readonly name: string;
    readonly named: readonly Named[];
    /** False: nobody wants copies of its data. */
    readonly copied: boolean;
    readonly replication: Readonly<Record<string, unknown>>;
  },
): Record<string, unknown> {
  const { name, named, copied, replication } = project;
  const storage = {
    role,
    path: `${projectsDir}/${name}`,
    ...(mayMove && copied ? { driver: 'sync' } : {}),
    ...(mayMove ? { exclusive: true } : {}),
    ...replication,
  };
  return {
    apiVersion: 'trellis/v1',
    services: Object.fromEntries(named.map(([service, fields]) => [service, { role, ...fields }])),
    storage: { [name]: storage },
  };
}

function readService(
  project: Project,
  entry: MapEntry,
  all: readonly MapEntry[],
): readonly Named[] {
  const path = `services.${entry.key}`;
  const rules = { ...serviceFields(path), inner: innerFields };
  const fields = isService(entry, all, project.errors)
    ? fieldsOf(entry.value, path, project.errors, rules)
    : null;
  // Others may name it, and are not to blame.
  if (fields === null) return [[project.services.get(entry.key) ?? entry.key, {}]];
  const service = new ServiceReading(project, entry, fields);
  if (service.node('image') === undefined && service.node('build') === undefined)
    project.errors.add(entry.at, path, `${path} has no image`);
  const desired = readFields(service);
  addSiteHints(service, desired);
  return copiesOf(service, desired);
}

/** A service with profiles is left out unless one of them is asked for. */
function isActive(service: FileNode, asked: readonly string[]): boolean {
  const profiles = itemsOf(entryOf(service, 'profiles')?.value).map((node) => textOf(node) ?? '');
  return (
    profiles.length === 0 || asked.includes('*') || profiles.some((name) => asked.includes(name))
  );
}

/** `x-trellis: { copies: 0 }`: the data is on one host alone. */
function storageSettings(
  entry: MapEntry | undefined,
  errors: FileErrors,
): { readonly copied: boolean; readonly replication: Record<string, unknown> } {
  if (entry === undefined) return { copied: true, replication: {} };
  const fields = fieldsOf(entry.value, ours, errors, {
    known: ['copies', 'paths', ...replicationKeys],
  });
  const copies = textIn(entry.value, 'copies');
  if (copies !== undefined && copies !== '0')
    errors.add(
      entry.at,
      ours,
      `${ours}.copies can only be 0: left out, every host of the role has a copy`,
    );
  return { copied: copies !== '0', replication: readReplication(fields ?? new Map(), errors) };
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
        `${path}: ${name} is no name for a service; rename it with letters, digits and dashes, ending in a letter or digit`,
      );
    names.set(key, name);
  }
  return names;
}

/** Two names of the file may be one in the cluster, also that of a further instance. */
function checkTwins(
  services: readonly MapEntry[],
  copies: readonly (readonly Named[])[],
  errors: FileErrors,
): void {
  const owners = new Map<string, string>();
  for (const [i, { key, at }] of services.entries()) {
    const path = `services.${key}`;
    for (const [name] of copies[i] ?? []) {
      const other = owners.get(name);
      if (other !== undefined)
        errors.add(
          at,
          path,
          `${path}: ${other} and ${key} are both ${name} on the cluster; rename one`,
        );
      owners.set(name, key);
    }
  }
}

/**
 * Parses a desired-state file in YAML or JSON and validates all of it before anything is changed. Unknown fields, and
 * fields that this release does not support yet, are each reported by name and line.
 */
import { exclusiveErrors } from '../exclusive-errors.ts';
import { splitZone } from '../schedule/schedule.ts';
import { labelPattern, isNull } from './field-reader.ts';
import { fieldsOf, FileErrors, nearest, notMap, parseTree } from './file-tree.ts';
import type { FileError, FileNode, MapEntry } from './file-tree.ts';
import { compareText } from '../codec.ts';
import { containerErrors, hasCheckedSettings } from '../containers/container-errors.ts';
import type { ObjectId } from '../ids.ts';
import {
  objectKinds,
  sectionInFile,
  tableOf,
  listsOf,
  type SpecLists,
  type ObjectKind,
  type ObjectOf,
  type SpecOf,
} from '../kinds/kinds.ts';
import { isProblem, objectFromLeaves, objectToLeaves, readObject } from '../kinds/object.ts';
import { numberMax, numberMin } from '../addresses/numbers.ts';
import type { ServiceSpec } from '../kinds/service.ts';
import type { Storage, ImageEntry } from '../objects.ts';
import { describeCycle, neededToStart, startCycles } from '../containers/start-cycles.ts';
import type { StartNeeds } from '../containers/start-cycles.ts';
import { checkFiles, type FileCheckContext } from './check-files.ts';
import { withSentFiles } from './from-files.ts';
import { keysIn, reporterFor, type Where, type Report } from './locate.ts';
import { kubernetesMessage } from './syntax-errors.ts';
import { serviceReferencesOf, type ServiceReference } from './templates.ts';
import { unknownZoneMessage, zonesOf } from '../window-text.ts';
import { pluginSchemas } from '../../plugins/generated/schema.ts';
import type { PluginSettings } from '../plugin-schema.ts';
import { entriesOf, nodeAt } from '../compose/nodes.ts';
import type { ObjectSpec } from '../kinds/field.ts';

/**
 * The maximum number of service ports in an environment, because each needs its own cluster port from the range 20000
 * to 29999.
 */
export const portsMax = numberMax - numberMin + 1;

/** A parsed desired-state file, without defaults. Objects are sorted by name. */
export interface DesiredFile extends SpecLists {
  readonly fileName: string;
}

/** The existing services that a file may refer to in addition to its own. An `EnvView` can be used. */
export interface ExistingServices extends PluginSettings, FileCheckContext {
  readonly services: ReadonlyMap<
    string,
    StartNeeds & { readonly ports: readonly { readonly name: string }[] }
  >;
  readonly storage?: ReadonlyMap<string, Storage>;
  readonly images?: ReadonlyMap<string, ImageEntry>;
  /**
   * Returns what already uses a TCP port on the hosts of a role, followed by a suggested fix, to complete the error
   * 'port N belongs to …'. Returns null if nothing is known to use it.
   */
  portOwner?(port: number, role: string): string | null;
  /** Whether a time zone exists. If omitted, time zones are not checked. */
  isTimeZone?(zone: string): boolean;
  readonly roles?: ReadonlyMap<string, unknown>;
  hasRole?(name: string): boolean;
}

const topFields = ['apiVersion', ...objectKinds.map(sectionInFile)];

/**
 * Parses a desired-state file, or returns all of its errors sorted by line. `existing` lists the environment's current
 * services, which the file may refer to. The text is limited to `textBytesMax`; 10,000 services take about two seconds.
 */
export function parseDesiredFile(
  text: string | FileNode,
  fileName: string,
  existing?: ExistingServices,
): { ok: DesiredFile } | { errors: FileError[] } {
  const errors = new FileErrors(fileName);
  const written = typeof text === 'string' ? parseTree(text, errors) : text;
  if (written === null) return { errors: errors.sorted() };
  const tree = withSentFiles(written, existing?.sent ?? [], errors);
  const foreign = foreignFormat(tree);
  if (foreign !== null) {
    errors.add(tree, '', foreign);
    return { errors: errors.sorted() };
  }
  const top = fieldsOf(tree, '', errors, {
    known: topFields,
    otherNames: { version: 'apiVersion', volumes: 'storage' },
  });
  if (top === null) return { errors: errors.sorted() };
  checkVersion(tree, top.get('apiVersion'), errors);
  const lists = listsOf((kind) => readSection(kind, top.get(sectionInFile(kind))?.value, errors));
  const file = { fileName, ...withSecretValues(lists as SpecLists) };
  const services = new Map<string, KnownService>(existing?.services);
  for (const service of file.services) services.set(service.name, service);
  const checking = { file, services, tree, errors, existing, report: reporterFor(tree, errors) };
  const ports = portsByService(checking);
  checkReferences(checking, ports);
  checkDependencyCycles(checking);
  checkExclusive(checking);
  checkContainers(checking);
  checkHostPorts(checking);
  checkWindows(checking);
  for (const schema of pluginSchemas) schema.checkFile?.(file, tree, errors, existing);
  checkFiles(file, { tree, errors }, existing ?? {}, ports);
  return errors.count > 0 ? { errors: errors.sorted() } : { ok: file };
}

function withSecretValues(lists: SpecLists): SpecLists {
  const { values: all = [], secrets: declared = [], ...others } = lists;
  const moved = all.flatMap(({ name, description, isSecret }) =>
    isSecret === true
      ? { name, isConfig: true, ...(description !== undefined && { description }) }
      : [],
  );
  if (moved.length === 0) return lists;
  const values = all.filter(({ isSecret }) => isSecret !== true);
  const names = new Set([...moved, ...declared].map(({ name }) => name));
  const secrets = [...names].toSorted(compareText).map((name) => ({
    ...declared.find((one) => one.name === name),
    ...moved.find((one) => one.name === name),
    name,
  }));
  return { ...others, ...(values.length > 0 && { values }), secrets };
}

/** Recognizes files written for other tools, so that they get one clear error instead of a list of unknown fields. */
function foreignFormat(tree: FileNode): string | null {
  const textOf = (name: string): string => {
    const value = nodeAt(tree, name);
    return value?.kind === 'scalar' ? value.text : '';
  };
  const kind = textOf('kind');
  if (kind !== '' && textOf('apiVersion') !== 'trellis/v1') return kubernetesMessage(kind);
  return isComposeV1(tree)
    ? 'is a version 1 Compose file; move its contents under `services:` and declare its volumes under `volumes:`'
    : null;
}

/** Whether a file is a version 1 Compose file, which has only services at the top level. */
function isComposeV1(tree: FileNode): boolean {
  const entries = entriesOf(tree);
  const isService = ({ key: name, value }: MapEntry): boolean =>
    name !== 'services' && entriesOf(value).some(({ key }) => key === 'image' || key === 'build');
  return entries.length > 0 && entries.every(isService);
}

function checkVersion(tree: FileNode, entry: MapEntry | undefined, errors: FileErrors): void {
  if (entry === undefined) {
    errors.add(tree, 'apiVersion', 'apiVersion is missing; write `apiVersion: trellis/v1`');
  } else if (entry.value.kind !== 'scalar' || entry.value.value !== 'trellis/v1') {
    errors.add(entry.value, 'apiVersion', 'apiVersion must be trellis/v1');
  }
}

function readSection(
  kind: ObjectKind,
  value: FileNode | undefined,
  errors: FileErrors,
): readonly ObjectSpec[] {
  if (value === undefined || isNull(value)) return [];
  const [path, { countMax: max }] = [sectionInFile(kind), tableOf(kind)];
  if (value.kind !== 'map') {
    notMap(value, path, errors, 'must be a map of names to definitions');
    return [];
  }
  if (value.entries.length > max) {
    errors.add(value, path, `${path} has more than ${max} entries`);
    return [];
  }
  const all = value.entries.flatMap((entry) => readObject(kind, entry.key, entry, errors) ?? []);
  return all.toSorted((a, b) => compareText(a.name, b.name));
}

type KnownService = StartNeeds & { readonly ports?: readonly { readonly name: string }[] };

/** A parsed file whose objects are validated against each other and against the environment. */
interface Checking {
  /**
   * Omits objects that have errors. Their names are taken from `tree` instead, so that references to them are not
   * reported as further errors.
   */
  readonly file: DesiredFile;
  /** The services of the file and of the environment. The file takes precedence. */
  readonly services: ReadonlyMap<string, KnownService>;
  readonly tree: FileNode;
  readonly errors: FileErrors;
  readonly existing: ExistingServices | undefined;
  readonly report: Report;
}

/** Suggests a similar name, but only for the first few errors, because the search is slow. */
function similarNameHint(name: string, names: Iterable<string>, errors: FileErrors): string {
  const near = errors.count < 20 ? nearest(name, names) : null;
  return near === null ? '' : `; did you mean ${near}?`;
}

/** Fills in the defaults of each spec, and drops those that are contradictory. */
export function withDefaults<K extends ObjectKind>(
  kind: K,
  specs: readonly SpecOf<K>[],
): ObjectOf<K>[] {
  return specs
    .map((spec) => objectFromLeaves(kind, '' as ObjectId, objectToLeaves(kind, spec)))
    .filter((object): object is ObjectOf<K> => !isProblem(object));
}

/** Returns the port names of each service in the file or the environment. */
function portsByService({ services }: Checking): Map<string, ReadonlySet<string>> {
  return new Map(
    [...services].map(([name, { ports = [] }]) => [name, new Set(ports.map((one) => one.name))]),
  );
}

interface Reference extends ServiceReference {
  readonly where: Where;
}

function checkReferences(
  { file, tree, errors, report }: Checking,
  known: ReadonlyMap<string, ReadonlySet<string>>,
): void {
  const total = [...known.values()].reduce((sum, { size }) => sum + size, 0);
  if (total > portsMax)
    errors.add(
      tree,
      'services',
      `the services have ${total} ports in total; the limit is ${portsMax}`,
    );
  const named = namesIn(tree, 'services');
  for (const own of file.services)
    for (const { service, port, where } of referencesIn(own)) {
      const ports = known.get(service);
      if (where[2] === 'dependsOn' && service === own.name) {
        report(where, 'a service cannot depend on itself');
      } else if (ports === undefined) {
        if (named.has(service)) continue;
        const hint = similarNameHint(service, known.keys(), errors);
        report(where, `there is no service named ${service}${hint}`);
      } else if (port !== undefined && !ports.has(port)) {
        const has = ports.size === 0 ? 'it has no ports' : `its ports are ${[...ports].join(', ')}`;
        report(where, `service ${service} has no port named ${port}; ${has}`);
      }
    }
}

function referencesIn({ name, dependsOn = [], env = {}, command = [] }: ServiceSpec): Reference[] {
  const at = (where: Where, all: readonly ServiceReference[]): Reference[] =>
    all.map((reference) => ({ ...reference, where: ['services', name, ...where] }));
  return [
    ...dependsOn.flatMap((one, i) => at(['dependsOn', i], [one])),
    ...Object.entries(env).flatMap(([key, text]) => at(['env', key], serviceReferencesOf([text]))),
    ...command.flatMap((text, i) => at(['command', i], serviceReferencesOf([text]))),
  ];
}

/** Reports dependency cycles that involve a service in this file. Cycles among existing services are ignored. */
function checkDependencyCycles({ file, services, report }: Checking): void {
  // Skip self-dependencies, which are reported on the field that declares them.
  const edges = new Map(
    [...services].map(([name, service]) => [
      name,
      neededToStart(service).flatMap(([other]) => (other === name ? [] : [other])),
    ]),
  );
  const own = new Set(file.services.map(({ name }) => name));
  for (const cycle of startCycles(edges, own)) {
    const [first = '', second = ''] = cycle;
    const needs = neededToStart(services.get(first) ?? {});
    const field = needs.find(([name]) => name === second)?.[1] ?? 'dependsOn';
    report(['services', first, field], describeCycle(cycle));
  }
}

function namesIn(tree: FileNode, section: string): Set<string> {
  return new Set(keysIn(tree, section).filter((key) => labelPattern.test(key)));
}

/**
 * Checks that the settings of the file's services are consistent with the storage they use. Services that are not in
 * the file are checked later, when it is applied.
 */
function checkExclusive({ file, tree, errors, existing, report }: Checking): void {
  const own = withDefaults('storage', file.storage ?? []);
  const storage = new Map([
    ...(existing?.storage ?? []),
    ...own.map((one) => [one.name, one] as const),
  ]);
  const named = namesIn(tree, 'storage');
  const concerned = file.services.filter(({ isExclusive, follows, lease, placement, run }) => {
    if (follows !== undefined) return storage.has(follows) || !named.has(follows);
    return isExclusive === true || [lease, placement, run].some((one) => one !== undefined);
  });
  const services = withDefaults('service', concerned);
  for (const { object, field, words } of exclusiveErrors(services, storage)) {
    const section = object.kind === 'service' ? 'services' : 'storage';
    if (!namesIn(tree, section).has(object.name)) continue;
    const follows = services.find((service) => service.name === object.name)?.follows ?? '';
    const isMissing = field === 'follows' && !storage.has(follows);
    const hint = isMissing ? similarNameHint(follows, storage.keys(), errors) : '';
    report([section, object.name, field], `${words}${hint}`);
  }
}

function checkContainers({ file, tree, existing, report }: Checking): void {
  if (!file.services.some(hasCheckedSettings)) return;
  const services = withDefaults('service', file.services);
  const named = namesIn(tree, 'services');
  const isElsewhere = (name: string): boolean =>
    named.has(name) || existing?.services.has(name) === true;
  for (const { service, field, words } of containerErrors(services, isElsewhere))
    report(['services', service, field], words);
}

/** Rejects host ports that are already in use, which would keep the container from starting or block access to its host. */
function checkHostPorts({ file, existing, report }: Checking): void {
  for (const { name, role, ports = [] } of file.services) {
    for (const [i, { host, protocol = 'tcp' }] of ports.entries()) {
      if (host === undefined || protocol !== 'tcp') continue;
      const owner = existing?.portOwner?.(host, role) ?? null;
      if (owner !== null)
        report(['services', name, 'ports', i, 'host'], `port ${host} belongs to ${owner}`, {
          takenPort: `${host}/tcp`,
        });
    }
  }
}

function checkWindows({ file, existing, report }: Checking): void {
  if (existing?.isTimeZone === undefined) return;
  const isUnknown = (zone: string): boolean => existing.isTimeZone?.(zone) === false;
  for (const { name, window = '', run = '', timeZone = splitZone(run).timeZone } of file.services) {
    const zone = zonesOf(window).find(isUnknown);
    if (zone !== undefined) report(['services', name, 'window'], unknownZoneMessage(zone));
    else if (timeZone !== undefined && isUnknown(timeZone))
      report(['services', name, 'timeZone'], unknownZoneMessage(timeZone));
  }
}

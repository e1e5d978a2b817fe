/**
 * Merges Compose files as Docker Compose does for multiple `-f` options and `compose.override.yaml`, and merges a
 * service over the one it extends. Maps are merged, lists are concatenated, and single values, including commands, are
 * replaced. `!override` replaces a value and `!reset` removes it. Variables are interpolated before merging.
 */
import { isNull } from '../file/field-reader.ts';
import type { FileNode, MapEntry } from '../file/file-tree.ts';
import { itemsOf, placeOf, textIn, scalarText, mapEntries, scalarAt, mapAt } from './nodes.ts';

const replacing = '!override';
const removing = '!reset';
export const mergeTags: readonly string[] = [replacing, removing];

/** Merges two values. `path` is their key path in the file. */
type Merge = (base: FileNode, over: FileNode, path: readonly string[]) => FileNode;

const replace: Merge = (_, over) => over;
const mergePairs: Merge = (base, over, path) => mergeMaps(pairs(base), pairs(over), path, replace);

/**
 * Special merge rules by path, where `*` is the name of a service, network or volume. Other values are merged according
 * to their type.
 */
const special: Readonly<Record<string, Merge>> = {
  'networks.*.ipam.config': mergeSubnets,
  'networks.*.labels': mergePairs,
  'services.*.annotations': mergePairs,
  'services.*.build': (base, over, path) => mergeMaps(contextOf(base), contextOf(over), path),
  'services.*.build.additional_contexts': mergePairs,
  'services.*.build.args': mergePairs,
  'services.*.build.extra_hosts': mergeHosts,
  'services.*.build.labels': mergePairs,
  'services.*.command': replace,
  'services.*.configs': mergeBy(fileTargetOf),
  'services.*.depends_on': mergeNames(started),
  'services.*.deploy.labels': mergePairs,
  'services.*.devices': mergeBy(targetOf),
  'services.*.dns': append,
  'services.*.dns_search': append,
  'services.*.entrypoint': replace,
  'services.*.env_file': append,
  'services.*.environment': mergePairs,
  'services.*.extra_hosts': mergeHosts,
  'services.*.healthcheck.test': replace,
  'services.*.label_file': append,
  'services.*.labels': mergePairs,
  'services.*.logging': mergeLogging,
  'services.*.networks': mergeNames(nothing),
  'services.*.secrets': mergeBy(fileTargetOf),
  'services.*.sysctls': mergePairs,
  'services.*.tmpfs': append,
  'services.*.ulimits': (base, over, path) => mergeMaps(base, over, path, replace),
  'services.*.volumes': mergeBy(targetOf),
  'volumes.*.labels': mergePairs,
};

export function mergeFiles(base: FileNode, over: FileNode): FileNode {
  return mergeMaps(withoutTags(base), over, []);
}

export function mergeService(base: FileNode, over: FileNode): FileNode {
  return mergeMaps(withoutTags(base), over, ['services', '*']);
}

/**
 * Removes fields tagged `!reset` and strips the YAML tags from all other fields, because a tag only affects the files
 * merged before the one that contains it.
 */
export function withoutTags({ tag: _tag, ...node }: FileNode): FileNode {
  if (node.kind !== 'map') return node;
  const kept = node.entries.filter(({ value }) => value.tag !== removing);
  return mapEntries({ ...node, entries: kept }, ({ value }) => withoutTags(value));
}

function mergeField(base: FileNode, over: FileNode, path: readonly string[]): FileNode {
  const pattern = path.map((key, i) => (i === 1 ? '*' : key)).join('.');
  const merge = Object.hasOwn(special, pattern) ? special[pattern] : undefined;
  if (merge !== undefined) return merge(base, over, path);
  if (base.kind === 'map' || isNull(over)) return mergeMaps(base, over, path);
  if (base.kind !== 'list' && over.kind !== 'list') return over;
  return append(base, over);
}

function append(base: FileNode, over: FileNode): FileNode {
  return { ...placeOf(over), kind: 'list', items: unique([...itemsOf(base), ...itemsOf(over)]) };
}

/** Merges two maps. If either value is not a map, the overriding value is used as is and validated later. */
function mergeMaps(
  base: FileNode,
  over: FileNode,
  path: readonly string[],
  merge: Merge = mergeField,
): FileNode {
  if (base.kind !== 'map' || over.kind !== 'map') return isNull(over) ? base : over;
  const more = new Map(over.entries.map((entry) => [entry.key, entry]));
  const merged = base.entries.map((entry) => {
    const found = more.get(entry.key);
    more.delete(entry.key);
    if (found === undefined || found.value.tag !== undefined) return found ?? entry;
    return { ...found, value: merge(entry.value, found.value, [...path, entry.key]) };
  });
  return { ...base, entries: [...merged, ...more.values()] };
}

/** Converts the list form `[A=b]` to the map form `{ A: b }`. */
function pairs(node: FileNode, separator = /=/, twice: Merge = replace): FileNode {
  return mapOf(node, twice, (text, at) => {
    const equals = text.search(separator);
    if (equals < 0) return { key: text, at, value: nothing(at) };
    const substitutions = at.kind === 'scalar' ? (at.substitutions ?? 0) : 0;
    const value = { ...scalarAt(at, text.slice(equals + 1)), substitutions };
    return { key: text.slice(0, equals), at, value };
  });
}

/** Merges two maps, each of which may have the list form `[a]` for `{ a: … }`. */
function mergeNames(value: (at: FileNode) => FileNode): Merge {
  const names = (node: FileNode): FileNode =>
    mapOf(node, replace, (key, at) => ({ key, at, value: value(at) }));
  return (base, over, path) => mergeMaps(names(base), names(over), path);
}

/** Converts a list to a map. `twice` combines the values of duplicate keys. */
function mapOf(
  list: FileNode,
  twice: Merge,
  entry: (text: string, at: FileNode) => MapEntry,
): FileNode {
  if (list.kind !== 'list') return list;
  const entries = new Map<string, MapEntry>();
  for (const item of list.items) {
    const next = entry(scalarText(item) ?? '', item);
    const first = entries.get(next.key);
    const value = first === undefined ? next.value : twice(first.value, next.value, []);
    entries.set(next.key, { ...next, value });
  }
  return { kind: 'map', ...placeOf(list), entries: [...entries.values()] };
}

function started(at: FileNode): FileNode {
  return mapAt(at, { condition: scalarAt(at, 'service_started'), required: scalarAt(at, 'true') });
}

function nothing(at: FileNode): FileNode {
  return scalarAt(at, null);
}

function contextOf(build: FileNode): FileNode {
  return scalarText(build) === undefined ? build : mapAt(build, { context: build });
}

/** Merges `logging`. Options are specific to a driver, so changing the driver discards the base options. */
function mergeLogging(base: FileNode, over: FileNode, path: readonly string[]): FileNode {
  const [before, after] = [textIn(base, 'driver'), textIn(over, 'driver')];
  const isOther = before !== undefined && after !== undefined && before !== after;
  return isOther ? over : mergeMaps(base, over, path);
}

/**
 * Merges `extra_hosts`, keeping the addresses from both files. The overriding file's address comes first, because a
 * name with several addresses only gets the first one (and a warning).
 */
function mergeHosts(base: FileNode, over: FileNode, path: readonly string[]): FileNode {
  const [below, above] = [pairs(base, /[=:]/, append), pairs(over, /[=:]/, append)];
  return mergeMaps(below, above, path, (first, second) => append(second, first));
}

/**
 * Merges `ipam.config`. Only the subnets of the overriding file are kept; if the base file lists the same subnet, the
 * two entries are merged.
 */
function mergeSubnets(base: FileNode, over: FileNode, path: readonly string[]): FileNode {
  if (over.kind !== 'list') return over;
  const items = over.items.map((item) => {
    const same = itemsOf(base).find((one) => textIn(one, 'subnet') === textIn(item, 'subnet'));
    return same === undefined ? item : mergeMaps(same, item, [...path, '*']);
  });
  return { ...over, items };
}

function mergeBy(key: (item: FileNode) => string): Merge {
  return (base, over) => {
    const keys = new Set(itemsOf(over).map(key));
    const kept = itemsOf(base).filter((item) => !keys.has(key(item)));
    return { ...placeOf(over), kind: 'list', items: [...kept, ...itemsOf(over)] };
  };
}

function fileTargetOf(mount: FileNode): string {
  return scalarText(mount) ?? textIn(mount, 'target') ?? textIn(mount, 'source') ?? '';
}

function targetOf(mount: FileNode): string {
  const [first = '', second = first] = (scalarText(mount) ?? '').split(':');
  // In a device entry such as `/dev/sda:rw`, the part after the colon is the permissions and not a target path.
  const short = second.startsWith('/') ? second : first;
  return (textIn(mount, 'target') ?? textIn(mount, 'source') ?? short).replace(/(?<=.)\/+$/, '');
}

/** Removes duplicate scalar items, such as a port that is listed twice. */
function unique(items: readonly FileNode[]): FileNode[] {
  const texts = new Set<string>();
  return items.filter((item) => {
    const text = scalarText(item);
    return text === undefined || (!texts.has(text) && texts.add(text));
  });
}

/**
 * Expands the short forms known from `docker run` and Compose into maps, keeping source positions, so that field
 * readers only handle one form. Other nodes are returned unchanged.
 */
import { splitWords } from '../compose/shell-words.ts';
import type { FileErrors, FileNode, ListNode, MapEntry, ScalarNode } from './file-tree.ts';
import { hostAddressHint, isHostAddress, readHostAddress } from '../addresses/host-address.ts';
import { textIn, placeOf, scalarAt, mapAt } from '../compose/nodes.ts';

type Value = string | number;

/**
 * Expands ports such as `8080:80`, `53:53/udp`, `127.0.0.1:8080:80` or `80`, alone or in a list. Unnamed ports get a
 * generated name.
 */
export function longPorts(given: FileNode, path: string, errors: FileErrors): FileNode {
  const node = asPortText(given);
  if (node.kind === 'map' && textIn(node, 'container') === undefined) return node;
  if (node.kind !== 'list') return longPorts(listOfOne(node), path, errors);
  const names = new Set(node.items.flatMap((item) => textIn(item, 'name') ?? []));
  const items = node.items.map(asPortText).flatMap((item, i): FileNode[] => {
    const port = item.kind === 'scalar' ? longPort(item, `${path}[${i}]`, errors) : item;
    if (port?.kind !== 'map' || textIn(port, 'name') !== undefined)
      return port === null ? [] : [port];
    const name = portName(port, names);
    names.add(name);
    return [{ ...port, entries: [entryOf(port, 'name', name), ...port.entries] }];
  });
  return { ...node, items };
}

/** Treats `8080: 80`, which YAML parses as a map because of the space, as the port string '8080:80'. */
export function asPortText(node: FileNode): FileNode {
  const [entry, ...others] = node.kind === 'map' ? node.entries : [];
  if (entry === undefined || others.length > 0 || !/^\d+$/.test(entry.key)) return node;
  if (entry.value.kind !== 'scalar' || !/^\d+(\/\w+)?$/.test(entry.value.text)) return node;
  return scalarAt(node, `${entry.key}:${entry.value.text}`);
}

const portPattern = /^(?:(?:(\[[^\]]*\]|[^:]*):)?(\d*(?:-\d+)?):)?(\d+(?:-\d+)?)(?:\/(tcp|udp))?$/i;

/**
 * Expands one port string, or returns null after reporting an error. As in a Compose file, a host port is published on
 * every host.
 */
function longPort(node: ScalarNode, path: string, errors: FileErrors): FileNode | null {
  const text = node.text.trim();
  const match = portPattern.exec(text);
  const report = (words: string): null => {
    errors.add(node, path, `${path}: ${JSON.stringify(text)} ${words}`);
    return null;
  };
  if (match === null)
    return report(
      "is not a valid port; write '8080:80' to publish container port 80 as host port 8080, or just 80",
    );
  const [, address = '', outside = '', inside = '', protocol = 'tcp'] = match;
  if (`${outside}${inside}`.includes('-')) return report('is a range; list each port separately');
  const isLoopback = /^(127\..*|localhost|\[::1\])$/.test(address);
  const isAny = ['', '0.0.0.0', '[::]'].includes(address);
  const bound = isLoopback || isAny ? null : readHostAddress(address);
  if (!isLoopback && !isAny && bound === null)
    return report(`contains ${address}, which is not ${hostAddressHint}`);
  const reach = isAny ? { expose: 'public', reach: 'cluster' } : { reach: bound ?? 'loopback' };
  return mapOf(node, {
    container: Number(inside),
    ...(outside === '' ? {} : { host: Number(outside), ...reach }),
    ...(protocol.toLowerCase() === 'tcp' ? {} : { protocol: 'udp' }),
  });
}

/** Generates a port name such as 'p80' or 'p53-udp', adding the host port or address if that name is taken. */
function portName(port: FileNode, taken: ReadonlySet<string>): string {
  const protocol = textIn(port, 'protocol')?.toLowerCase() ?? 'tcp';
  const plain = `p${textIn(port, 'container') ?? ''}${protocol === 'tcp' ? '' : `-${protocol}`}`;
  const reach = textIn(port, 'reach');
  const end = isHostAddress(reach) ? reach.replaceAll(/[.:]+/g, '-') : textIn(port, 'host');
  return taken.has(plain) ? `${plain}-${end ?? 'more'}` : plain;
}

/** Converts a list of `NAME=value` to a map. */
export function longPairs(node: FileNode): FileNode {
  if (node.kind !== 'list') return node;
  const entries = node.items.map((item): MapEntry | null => {
    const text = item.kind === 'scalar' ? item.text : '';
    const equals = text.indexOf('=');
    return equals < 1 ? null : entryOf(item, text.slice(0, equals), text.slice(equals + 1));
  });
  if (entries.includes(null)) return node;
  return { kind: 'map', entries: entries as MapEntry[], ...placeOf(node) };
}

/**
 * Expands the short form `count: 3` to `count: { perRole: 3 }`, which means three instances in total on the hosts of
 * the service's role.
 */
export function longCount(node: FileNode): FileNode {
  return node.kind === 'scalar' ? mapAt(node, { perRole: node }) : node;
}

/** Expands the short form `dependsOn: [db]`. */
export function longDependencies(node: FileNode): FileNode {
  const list = node.kind === 'scalar' ? listOfOne(node) : node;
  if (list.kind !== 'list') return node;
  const items = list.items.map((item) =>
    item.kind === 'scalar' ? mapOf(item, { service: item.text }) : item,
  );
  return { ...list, items };
}

/** Expands a short health check: `http: /healthz` sets the path, and `http: web` sets the port. */
export function longCheck(node: FileNode): FileNode {
  if (node.kind !== 'scalar') return node;
  return mapOf(node, { [node.text.startsWith('/') ? 'path' : 'port']: node.text });
}

/**
 * Splits a command string into arguments using shell quoting rules. Returns null if it needs a real shell or has an
 * unclosed quote.
 */
export function commandWords(text: string): string[] | null {
  const words = splitWords(text);
  return words?.some((word) => /^([|&;]+|[<>]+.*|2>.*)$/.test(word)) === true ? null : words;
}

function listOfOne(node: FileNode): ListNode {
  return { kind: 'list', items: [node], ...placeOf(node) };
}

function mapOf(at: FileNode, fields: Readonly<Record<string, Value>>): FileNode {
  const entries = Object.entries(fields).map(([key, value]) => entryOf(at, key, value));
  return { kind: 'map', entries, ...placeOf(at) };
}

function entryOf(at: FileNode, key: string, value: Value): MapEntry {
  return { key, at, value: scalarAt(at, value) };
}

/**
 * Reads `ports` and `expose`. A published port is reachable on every host of the project's role, so those behave
 * like a single Docker host. With `mode: host`, or when bound to 127.0.0.1, it is reachable only on the host that runs
 * the service. A port bound to another IP address is reachable only at that address, on whichever host has it.
 */
import type { FileNode } from '../file/file-tree.ts';
import { isHostAddress, readHostAddress } from '../addresses/host-address.ts';
import type { PortReach } from '../objects.ts';
import { portsMax } from '../kinds/ports.ts';
import { asPortText } from '../file/short-forms.ts';
import { scalarText, itemsOf, nodeAt, textIn } from './nodes.ts';
import type { DesiredFields, ServiceReading } from './reading.ts';
import { networkHint, readNetwork } from '../addresses/networks.ts';
import { extensionKey } from './parse-file.ts';

interface Published {
  readonly container: number;
  /** The published host port, or null if the port is only reachable from inside the cluster. */
  readonly host: number | null;
  readonly protocol: string;
  readonly reach: PortReach | 'host';
}

const portMax = 65_535;
const expandedMax = 16 * portsMax;
const portHint = `use a number from 1 to ${portMax} or a range such as 8000-8010`;

export function portsOf(service: ServiceReading): DesiredFields {
  const items = itemsOf(service.node('ports')).map(asPortText);
  const published = expand(items, (item) =>
    item.kind === 'scalar' ? shortPort(service, item) : longPort(service, item),
  );
  const taken = new Set(published.map(({ container, protocol }) => `${container}/${protocol}`));
  const exposed = expand(service.texts('expose') ?? [], (text) =>
    exposedPort(service, text),
  ).filter(
    ({ container, protocol }, _, found) =>
      found.length > expandedMax || !taken.has(`${container}/${protocol}`),
  );
  const all = [...published, ...exposed];
  if (all.length === 0) return {};
  if (all.length > portsMax) {
    const field = published.length > portsMax || exposed.length === 0 ? 'ports' : 'expose';
    const todo =
      field === 'ports'
        ? 'use a smaller range, or `network_mode: host` without `ports`'
        : 'remove the range: services in the same project can reach each other on any port';
    const words = `has more than ${portsMax} ports, the limit for one service; ${todo}`;
    return service.fieldError(field, words) ?? {};
  }
  return {
    ports: service.text('network_mode') === 'host' ? hostNetworkPorts(service, all) : named(all),
  };
}

/**
 * Expands port entries and ranges into a list of distinct ports. If the list grows far beyond the port limit, returns
 * early without removing duplicates, so that the caller still sees too many ports and reports an error.
 */
function expand<T>(entries: readonly T[], read: (entry: T) => Published[]): Published[] {
  const ports: Published[] = [];
  for (const entry of entries) if (ports.push(...read(entry)) > expandedMax) return ports;
  return distinct(ports);
}

/** A port that is listed twice, in any syntax, counts once; the later entry wins. */
function distinct(ports: readonly Published[]): Published[] {
  const keyOf = ({ container, host, protocol, reach }: Published): string =>
    `${reach === 'host' || host === null ? 'cluster' : reach} ${host}:${container}/${protocol}`;
  return [...new Map(ports.map((port) => [keyOf(port), port])).values()];
}

/** Converts ports for host networking, where the process listens directly on its container ports. */
function hostNetworkPorts(service: ServiceReading, ports: readonly Published[]): DesiredFields[] {
  for (const { container, host } of ports)
    if (host !== null && host !== container)
      service.fieldWarning(
        'ports',
        `does not publish port ${host}: with host networking the process listens directly on port ${container}`,
      );
  const plain = distinct(ports.map((port) => ({ ...port, host: null })));
  return named(plain).map((port) => ({ ...port, host: port['container'] }));
}

/**
 * Gives ports names such as 'p80' and 'p53-udp'. If a container port is published more than once, later names also
 * include the host port or address.
 */
function named(ports: readonly Published[]): DesiredFields[] {
  const names = new Set<string>();
  return ports.map(({ container, host, protocol, reach }, i) => {
    const plain = `p${container}${protocol === 'tcp' ? '' : `-${protocol}`}`;
    const end = isHostAddress(reach) ? reach.replaceAll(/[.:]+/g, '-') : (host ?? 'more');
    const name = [plain, `${plain}-${end}`].find((one) => !names.has(one)) ?? `${plain}-n${i}`;
    names.add(name);
    const isPublic = host !== null && reach !== 'loopback' && !isHostAddress(reach);
    return {
      name,
      container,
      ...(protocol === 'tcp' ? {} : { protocol }),
      ...(host === null ? {} : { host, reach }),
      ...(isPublic ? { expose: 'public' } : {}),
    };
  });
}

/** Parses the short syntax `[[ADDRESS:]HOST:]CONTAINER[/PROTOCOL]`. Both ports can be ranges. */
function shortPort(service: ServiceReading, node: FileNode): Published[] {
  const text = (scalarText(node) ?? '').trim().toLowerCase();
  const match = /^(?:(?:(.*):)?([\d-]*):)?(\d+(?:-\d+)?)(?:\/(tcp|udp|sctp))?$/.exec(text);
  const refuse = (words: string): Published[] => service.error(node, 'ports', words) ?? [];
  const shown = JSON.stringify(text);
  if (match === null) return refuse(`entry ${shown} does not match [ADDRESS:][HOST:]CONTAINER`);
  const [, address = '', written = '', inside = '', protocol = 'tcp'] = match;
  const outside = fixedPort(written);
  const reach = reachOf(service, node, address);
  const wrong = [outside, inside].find((one) => one !== '' && range(one).length === 0);
  if (wrong !== undefined) return refuse(`${shown}: ${wrong} is not a valid port: ${portHint}`);
  const containers = range(inside);
  const hosts = outside === '' ? null : range(outside);
  // A host range for a single container port means any free port in the range, so use the first.
  if (containers.length === 1 && hosts !== null) hosts.splice(1);
  if (reach === null || !isSupported(service, node, protocol)) return [];
  if (hosts !== null && hosts.length !== containers.length)
    return refuse(`${shown}: the host and container port ranges must be the same size`);
  return containers.map((container, i) => ({
    container,
    host: hosts?.[i] ?? null,
    protocol,
    reach,
  }));
}

function longPort(service: ServiceReading, node: FileNode): Published[] {
  const known = ['name', 'target', 'published', 'host_ip', 'protocol', 'app_protocol', 'mode'];
  if (service.fieldsIn(node, 'ports', known) === null) return [];
  const of = (key: string): string => textIn(node, key) ?? '';
  const reach = reachOf(service, node, of('host_ip'));
  const [container = 0] = range(of('target'));
  const published = fixedPort(of('published'));
  const protocol = of('protocol').toLowerCase() || 'tcp';
  const [host = null] = published === '' ? [] : range(published);
  if (published !== '' && host === null) {
    service.error(node, 'ports', `${JSON.stringify(published)} is not a valid port: ${portHint}`);
    return [];
  }
  if (container === 0) service.error(node, 'ports', 'requires `target`, the container port');
  if (reach === null || container === 0) return [];
  if (!isSupported(service, node, protocol)) return [];
  const isHostOnly = reach === 'cluster' && of('mode') === 'host';
  return [{ container, host, protocol, reach: isHostOnly ? 'host' : reach }];
}

/** Treats host port 0 like an omitted host port: both mean any port. */
function fixedPort(text: string): string {
  return text === '0' ? '' : text;
}

function exposedPort(service: ServiceReading, text: string): Published[] {
  const [, inside, protocol = 'tcp'] =
    /^(\d+(?:-\d+)?)(?:\/(tcp|udp))?$/.exec(text.toLowerCase()) ?? [];

  if (inside === undefined || range(inside).length === 0) {
    service.fieldError('expose', `${JSON.stringify(text)} is not a valid port: ${portHint}`);
    return [];
  }
  return range(inside).map((container) => ({ container, host: null, protocol, reach: 'host' }));
}

/**
 * Determines where a port is reachable from the address it is bound to. A specific IP address is served by whichever
 * host has that address, even if the project runs elsewhere. Returns null after reporting an error.
 */
function reachOf(
  service: ServiceReading,
  node: FileNode,
  address: string,
): Published['reach'] | null {
  if (['', '0.0.0.0', '[::]', '::'].includes(address)) return 'cluster';
  if (address.startsWith('127.') && address !== '127.0.0.1')
    service.warn(
      node,
      'ports',
      `address ${address} is ignored: the port is published on 127.0.0.1`,
    );
  if (/^127\.|^localhost$|^(\[::1\]|::1)$/.test(address)) return 'loopback';
  const found = readHostAddress(address);
  if (found === null)
    service.error(
      node,
      'ports',
      `${JSON.stringify(address)} is not a host IP address such as 192.168.1.5`,
    );
  return found;
}

function isSupported(service: ServiceReading, node: FileNode, protocol: string): boolean {
  if (protocol !== 'sctp') return true;
  return service.unsupported(node, 'ports', 'sctp', 'use `network_mode: host` instead') ?? false;
}

/** Expands a port or port range. Returns an empty list if it is invalid. */
function range(text: string): number[] {
  const [first = Number.NaN, last = first] = text.split('-').map(Number);
  const length = last - first + 1;
  if (!Number.isInteger(length) || length < 1 || first < 1 || last > portMax) return [];
  return Array.from({ length: Math.min(length, portsMax + 1) }, (_, i) => first + i);
}

/**
 * Reads `x-trellis: { allow }`, the networks that may connect to a service's published ports. Compose has no equivalent
 * field.
 */
export function allowOf(service: ServiceReading): DesiredFields {
  const declared = nodeAt(service.node(extensionKey), 'allow');
  if (declared === undefined) return {};
  const allow = itemsOf(declared).flatMap((item) => {
    const network = readNetwork(scalarText(item) ?? '');
    if (network === null) service.error(item, `${extensionKey}.allow`, `must be ${networkHint}`);
    return network ?? [];
  });
  return { allow };
}

/**
 * Reads the top-level `networks`. A project's networks are prefixed with its name. A network that is external or has an
 * explicit `name` is shared by all projects in the environment that use that name, as long as they run on the same
 * host.
 */
import { join, type MapEntry } from '../file/file-tree.ts';
import { warnOfIgnored } from './ignored.ts';
import { itemsOf, textIn, nodeAt } from './nodes.ts';
import { warnAt } from './warnings.ts';
import { readDeclarations, nonEmptyEntry } from './top.ts';
import type { Loading } from './parse-file.ts';

export interface DeclaredNetwork {
  /** The network's name in the cluster. */
  readonly name: string;
  /** The required subnet, or null to allow any. */
  readonly subnet: string | null;
  /** Whether the network has no external connectivity. */
  readonly isInternal: boolean;
}

const known = [
  'attachable',
  'driver',
  'driver_opts',
  'enable_ipv4',
  'enable_ipv6',
  'external',
  'internal',
  'ipam',
  'labels',
  'name',
] as const;

export const defaultNetwork = 'default';

export function readNetworks(
  project: string,
  entry: MapEntry | undefined,
  loading: Loading,
): ReadonlyMap<string, DeclaredNetwork> {
  const { errors, warnings } = loading;
  const found = readDeclarations('networks', entry, { errors, known }, (fields, own, path) => {
    const warn = (field: string, words: string): void =>
      warnAt(warnings, fields.get(field)!.at, join(path, field), `${path}.${field} ${words}`);
    if (!['bridge', 'overlay', undefined].includes(textIn(own.value, 'driver')))
      warn('driver', 'is ignored: the services use a bridge network on their host');
    if (nonEmptyEntry(fields, 'driver_opts') !== undefined)
      warn('driver_opts', 'is ignored: the network uses the default options');
    warnOfIgnored(warnings, 'network', own.value, path);
    if (textIn(own.value, 'enable_ipv4') === 'false') warn('enable_ipv4', 'is ignored');
    const external = nonEmptyEntry(fields, 'external');
    const engineName =
      textIn(own.value, 'name') ?? (external && (textIn(external.value, 'name') ?? own.key));
    return {
      name: networkName(project, own.key, engineName),
      subnet: subnetIn(nonEmptyEntry(fields, 'ipam'), path, loading),
      isInternal: textIn(own.value, 'internal') === 'true',
    };
  });
  const name = networkName(project, defaultNetwork, undefined);
  return new Map([[defaultNetwork, { name, subnet: null, isInternal: false }], ...found]);
}

/**
 * Returns the cluster-wide name of a network. Network `back` of project shop becomes 'shop.back', whether it is
 * referred to by that key or by its Docker name `shop_back`.
 */
export function networkName(project: string, key: string, engineName: string | undefined): string {
  const own = `${project}.${plain(key)}`;
  if (engineName === undefined || plain(engineName) === plain(`${project}_${key}`)) return own;
  const end = engineName.endsWith(`_${defaultNetwork}`)
    ? engineName.lastIndexOf('_')
    : engineName.indexOf('_');
  if (end < 0) return plain(engineName);
  return `${plain(engineName.slice(0, end))}.${plain(engineName.slice(end + 1))}`;
}

function plain(name: string): string {
  return name.toLowerCase().replaceAll('_', '-');
}

/** Returns the first IPv4 subnet in `ipam`, or null if there is none. Warns about the settings that are ignored. */
function subnetIn(entry: MapEntry | undefined, path: string, { warnings }: Loading): string | null {
  if (entry === undefined) return null;
  const where = join(path, 'ipam');
  const ranges = itemsOf(nodeAt(entry.value, 'config'));
  const subnets = ranges.flatMap((range) => textIn(range, 'subnet') ?? []);
  const [subnet = null, ...others] = subnets.filter((text) => !text.includes(':'));
  const unused = [
    ...((textIn(entry.value, 'driver') ?? 'default') === 'default' ? [] : ['driver']),
    ...subnets.filter((text) => text.includes(':')),
    ...others,
    ...ranges.flatMap((range) =>
      ['ip_range', 'aux_addresses', 'gateway'].filter(
        (field) =>
          nodeAt(range, field) !== undefined && !isFirst(textIn(range, field) ?? '', subnet),
      ),
    ),
  ];
  if (unused.length > 0)
    warnAt(warnings, entry.at, where, `${where}: ignoring ${unused.join(', ')}`);
  return subnet;
}

/** Whether an address is the first in its subnet, which Docker uses as the gateway anyway. */
function isFirst(address: string, subnet: string | null): boolean {
  const first = subnet?.replace(/(\d+)\/\d+$/, (_, last: string) => String(Number(last) + 1));
  return first === address;
}

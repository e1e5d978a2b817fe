/**
 * Reads `networks`, `container_name`, `hostname` and `links`, which define the names that other services of a project
 * use to reach this one. A service without `networks` joins the project's default network.
 */
import { isHostName } from '../containers/settings/setting.ts';
import { join, type Place } from '../file/file-tree.ts';
import { nodeAt, textsOf, textIn, entryOf } from './nodes.ts';
import { unlessEmpty, type DesiredFields, type ServiceReading } from './reading.ts';
import { swarmTemplate } from './swarm-templates.ts';
import { isEmptyValue } from './top.ts';
import { defaultNetwork, type DeclaredNetwork } from './top-networks.ts';

interface Joined {
  readonly network: DeclaredNetwork;
  /** Additional names of the service in this network. */
  readonly aliases: readonly string[];
  /** The static IP address, or null to let Docker assign one. */
  readonly address: string | null;
}

export function networksOf(service: ServiceReading): DesiredFields {
  const { links } = service.project;
  const name = hostNameOf(service);
  const whole = qualifiedName(service, name);
  const hostname = whole ?? name;
  const mode = service.text('network_mode') ?? 'bridge';
  if (!['bridge', 'default'].includes(mode)) {
    const networks = service.node('networks');
    if (networks !== undefined)
      service.error(networks, 'networks', `and network_mode (${mode}) are mutually exclusive`);
    return { hostname };
  }
  const container = service.text('container_name');
  if (container !== undefined && !isHostName(container))
    service.fieldError(
      'container_name',
      'must be a name of at most 63 letters, digits, dashes and dots: other services use it as a DNS name',
    );
  // Leave invalid host names out of the DNS aliases. The error is reported at the field that defines the name.
  const own = [container, name, whole].filter((one) => one !== undefined && isHostName(one));
  if (!isHostName(service.name))
    service.fieldWarning(
      'networks',
      'cannot resolve the service name because it is too long for DNS; add a shorter alias',
    );
  const names = [...[service.name].filter(isHostName), ...own, ...(links.get(service.name) ?? [])];
  const all = joined(service);
  const isInternal = all.length > 0 && all.every(({ network }) => network.isInternal);
  const by = (of: (one: Joined) => unknown): DesiredFields | undefined => {
    const entries = all.map((one) => [one.network.name, of(one)] as const);
    return unlessEmpty(Object.fromEntries(entries.filter(([, value]) => value !== null)));
  };
  return {
    hostname,
    networks: by(({ aliases }) => [...new Set([...names, ...aliases])]) ?? {},
    addresses: by(({ address }) => address),
    subnets: by(({ network }) => network.subnet),
    internal: isInternal ? true : undefined,
  };
}

/** Reads `hostname`. Returns undefined if it is unset or contains a template that only Docker Swarm can expand. */
function hostNameOf(service: ServiceReading): string | undefined {
  const name = service.text('hostname');
  const template = swarmTemplate(name ?? '');
  if (template === null) return name;
  const words = `is ignored: only Docker Swarm expands ${template}`;
  service.fieldWarning('hostname', words);
  return undefined;
}

const hostNameCharsMax = 63;

/** Joins `hostname` and `domainname` into a fully qualified name such as 'mail.example.com'. */
function qualifiedName(service: ServiceReading, name: string | undefined): string | undefined {
  const domain = service.text('domainname');
  if (domain === undefined) return undefined;
  const whole = name === undefined ? '' : `${name}.${domain}`;
  if (whole !== '' && whole.length <= hostNameCharsMax && !name?.endsWith(domain)) return whole;
  if (name?.endsWith(domain) !== true)
    service.fieldWarning(
      'domainname',
      whole === ''
        ? 'is ignored without `hostname`'
        : 'is ignored: the fully qualified name is too long',
    );
  return undefined;
}

function joined(service: ServiceReading): readonly Joined[] {
  const node = service.node('networks');
  const { networks } = service.project;
  const found = new Map<string, Joined>();
  const add = (at: Place, name: string, more: Partial<Joined> = {}): void => {
    const network = networks.get(name);
    if (network !== undefined) found.set(name, { network, aliases: [], address: null, ...more });
    else
      service.error(
        at,
        'networks',
        `refers to ${name}, which is not declared in the top-level \`networks\` section`,
      );
  };
  if (node === undefined || isEmptyValue(node)) add(service.at('image'), defaultNetwork);
  else if (node.kind !== 'map') for (const name of service.texts('networks') ?? []) add(node, name);
  else
    for (const { key, at, value } of node.entries) {
      const path = join('networks', key);
      if (value.kind !== 'scalar') service.fieldsIn(value, path, known);
      for (const field of unused) {
        const entry = entryOf(value, field);
        if (entry !== undefined) service.warn(entry.at, join(path, field), 'is ignored');
      }
      const aliases = textsOf(nodeAt(value, 'aliases'));
      for (const alias of aliases.filter((one) => !isHostName(one)))
        service.error(
          at,
          'networks',
          `alias ${JSON.stringify(alias)} must be a host name of at most 63 letters, digits, dashes and dots`,
        );
      add(at, key, {
        aliases: aliases.filter(isHostName),
        address: textIn(value, 'ipv4_address') ?? null,
      });
    }
  return [...found.values()];
}

const unused = ['ipv6_address', 'link_local_ips', 'mac_address'] as const;
const known = [
  'aliases',
  'driver_opts',
  'gw_priority',
  'interface_name',
  'ipv4_address',
  'priority',
  ...unused,
];

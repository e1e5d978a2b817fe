/** Exports a service's volumes and networks in Compose syntax, along with the top-level declarations they need. */
import type { Service } from '../../objects.ts';
import { parseStoragePart } from '../../containers/mount-text.ts';
import { networkVolumesOf, type NetworkVolume } from '../../containers/network-volume.ts';
import { hash32 } from '../../hash32.ts';
import { hostPathOfPart } from '../imported-paths.ts';
import { defaultNetwork } from '../top-networks.ts';
import { type DesiredFields, unlessEmpty, withoutUndefined } from '../reading.ts';

/** Project-level state that is collected while the services are exported. */
export interface ExportContext {
  readonly project: string;
  readonly keyOf: (name: string) => string;
  /** Top-level declarations by name. */
  readonly volumes: Map<string, DesiredFields | null>;
  readonly networks: Map<string, DesiredFields>;
  /** The secret that each external secret and each variable stands for. */
  readonly secrets: Map<string, string>;
  readonly variables: Map<string, string>;
  /** Docker Compose obeys variables such as COMPOSE_FILE, so those that are written to `.env` need a prefix. */
  readonly variablePrefix: string;
}

export function volumesIn(service: Service, context: ExportContext): readonly unknown[] {
  const { hostPaths = {}, mounts = {} } = service;
  return [
    ...Object.entries(mounts).flatMap(([target, text]) => mountIn(target, text, context) ?? []),
    ...Object.entries(hostPaths).map(([target, text]) => {
      const [source = '', options] = text.split(':');
      return [source, target, ...(options === undefined ? [] : [options])].join(':');
    }),
    ...networkVolumesOf(service).map((volume) => networkMountIn(volume, context)),
  ];
}

/** Exports a network volume under a generated name, because the cluster does not store the original volume name. */
function networkMountIn(
  { target, type, device, options, isReadOnly, isNoCopy }: NetworkVolume & { target: string },
  { volumes }: ExportContext,
): string {
  const name = `${type}-${hash32(`${device} ${options}`).toString(16)}`;

  const o = options === '' ? {} : { o: escapeDollars(options) };
  volumes.set(name, { driver_opts: { type, device: escapeDollars(device), ...o } });
  const flags = [isReadOnly ? 'ro' : '', isNoCopy ? 'nocopy' : ''].filter(Boolean).join(',');
  return [name, target, flags].filter(Boolean).join(':');
}

/**
 * Converts a storage mount to a Compose `volumes` entry. Returns null if Compose syntax cannot express the mounted
 * directory.
 */
function mountIn(target: string, text: string, { volumes }: ExportContext): unknown {
  const part = parseStoragePart(text);
  const [kind, name = '', ...inner] = part?.part.split('/') ?? [];
  if (part === null) return null;
  const end = part.isReadOnly ? ':ro' : '';
  const imported = hostPathOfPart(part.part);
  if (imported !== null) return `${imported}:${target}${end}`;
  if (kind === 'files') {
    const path = [name, ...inner].map((one) => (one === '@up' ? '..' : one)).join('/');
    const source = path === 'here' ? '.' : path.startsWith('..') ? path : `./${path}`;
    return `${source}:${target}${end}`;
  }
  if (kind === 'image') return target;
  if (kind !== 'volumes') return null;
  volumes.set(name, null);
  const isFilled = part.begin === 'image';
  if (isFilled && inner.length === 0) return `${name}:${target}${end}`;
  return {
    type: 'volume',
    source: name,
    target,
    ...(part.isReadOnly ? { read_only: true } : {}),
    volume: {
      ...(isFilled ? {} : { nocopy: true }),
      ...(inner.length === 0 ? {} : { subpath: inner.join('/') }),
    },
  };
}

export function networksIn(service: Service, context: ExportContext): DesiredFields {
  const { networks = {}, networkMode, addresses = {} } = service;
  const all = Object.entries(networks);
  const names = ownNames(service, context);
  const joined = all.map(([network, aliases]) => {
    const key = declare(network, service, context);
    const more = aliases.filter((alias) => !names.known.includes(alias));
    const address = addresses[network];
    const declared = withoutUndefined({ aliases: unlessEmpty(more), ipv4_address: address });
    return [key, unlessEmpty(declared) ?? null] as const;
  });
  const [first] = joined;
  const isUsual = joined.length === 1 && first?.[0] === defaultNetwork && first[1] === null;
  const listed = unlessEmpty(Object.fromEntries(joined)) ?? [];
  return {
    hostname: names.host,
    domainname: names.domain,
    container_name: names.container,
    networks: isUsual || networkMode !== undefined ? undefined : listed,
  };
}

interface OwnNames {
  /** The aliases that the service gets automatically in all of its networks. */
  readonly known: readonly string[];
  readonly host: string | undefined;
  readonly domain: string | undefined;
  readonly container: string | undefined;
}

/**
 * Recovers a service's names from its network aliases, which are in this order: service name, `container_name`,
 * `hostname`, and hostname with domain.
 */
function ownNames({ name, hostname, networks = {} }: Service, { keyOf }: ExportContext): OwnNames {
  const key = keyOf(name);
  const [aliases = []] = Object.values(networks);
  const names = aliases.filter((alias) => alias !== key);
  const short = names.find((alias) => hostname?.startsWith(`${alias}.`) === true);
  const isWhole = short !== undefined && names.includes(hostname ?? '');
  const host = isWhole ? short : hostname;
  const [first, second] = names;
  const isContainer =
    first !== undefined && first !== host && (second === host || first.includes('.'));
  const container = isContainer ? first : undefined;
  return {
    known: [key, hostname, host, container].filter((one) => one !== undefined),
    host,
    domain: isWhole ? hostname?.slice(short.length + 1) : undefined,
    container,
  };
}

/** Declares a network and returns its key in the Compose file. Networks of other projects are declared `external`. */
function declare(
  network: string,
  { subnets = {}, internal }: Service,
  { project, networks }: ExportContext,
): string {
  const isOwn = network.startsWith(`${project}.`);
  const key = isOwn ? network.slice(project.length + 1) : network.replaceAll('.', '_');
  const subnet = subnets[network];
  const known = networks.get(key) ?? {};
  networks.set(key, {
    ...known,
    ...(isOwn ? {} : { external: true }),
    ...(subnet === undefined ? {} : { ipam: { config: [{ subnet }] } }),
    ...(internal === true ? { internal: true } : {}),
  });
  return key;
}

/** Escapes dollar signs, which would start a variable in a Compose file. */
export function escapeDollars(text: string): string {
  return text.replaceAll('$', () => '$$');
}

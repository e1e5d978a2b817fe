/**
 * Decides what the names on a container's networks refer to. The result depends only on the configuration, so it is the
 * same on every host and after every failover. All functions in this module are pure. See ADR 44.
 */
import { clusterName } from '../../../crdt/compose/project-name.ts';
import { hasOwnAddress } from '../../../crdt/containers/shared-namespaces.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { Service } from '../../../crdt/objects.ts';
import { inSameProject } from '../../../crdt/projects/ownership.ts';
import type { DesiredInstance, NameTarget } from '../../../plugins/api.ts';
import { isRoutable, sharesHost } from './render-settings.ts';
import type { ServiceRoute } from '../../../plugins/routes-api.ts';

interface NameIndex {
  /** The services that have each name, by network. */
  readonly networks: ReadonlyMap<string, ReadonlyMap<string, readonly Service[]>>;
  /** All names of each project's services, by project. */
  readonly names: ReadonlyMap<string, ReadonlySet<string>>;
  /** The projects that have a service on each network. */
  readonly projects: ReadonlyMap<string, ReadonlySet<string>>;
  /** The services that have each `hostname`. Docker resolves it for all containers on the host's Trellis bridge. */
  readonly hostnames: ReadonlyMap<string, readonly Service[]>;
}

const indexOf = memoized((services: readonly Service[]): NameIndex => {
  const networks = new Map<string, Map<string, Service[]>>();
  const names = new Map<string, Set<string>>();
  const projects = new Map<string, Set<string>>();
  for (const service of services)
    for (const [network, aliases] of Object.entries(service.networks ?? {})) {
      entryOf(projects, network, () => new Set()).add(service.source);
      const owners = entryOf(networks, network, () => new Map());
      for (const name of aliases.map((alias) => alias.toLowerCase())) {
        entryOf(owners, name, () => []).push(service);
        entryOf(names, service.source, () => new Set()).add(name);
      }
    }
  const named = services.filter((one) => one.hostname !== undefined && hasOwnAddress(one));
  const hostnames = Map.groupBy(named, ({ hostname = '' }) => hostname.toLowerCase());
  return { networks, names, projects, hostnames };
});

function entryOf<T>(map: Map<string, T>, key: string, create: () => NoInfer<T>): T {
  const value = map.get(key) ?? create();
  map.set(key, value);
  return value;
}

/** Returns a lookup of each service's name table, and of the aliases that the engine must not resolve to it. */
export function namesInNetworks(
  services: readonly Service[],
  routes: readonly ServiceRoute[],
): (service: Service) => Pick<DesiredInstance, 'networkNames' | 'hiddenAliases'> {
  const index = indexOf(services);
  const addresses = new Map(routes.map(({ service, address }) => [service, address]));
  return (service) => {
    if (service.networks === undefined) return {};
    const hiddenAliases = hiddenAliasesOf(service, index);
    return {
      networkNames: Object.fromEntries(nameTable(service, index, addresses)),
      ...(Object.keys(hiddenAliases).length > 0 && { hiddenAliases }),
    };
  };
}

/** A name that the client's own project has anywhere never refers to a service of another project. */
function nameTable(
  client: Service,
  index: NameIndex,
  addresses: ReadonlyMap<string, string | undefined>,
): ReadonlyMap<string, NameTarget> {
  const ownNames = index.names.get(client.source) ?? new Set<string>();
  const visible = new Map([...ownNames].map((name) => [name, new Set<Service>()]));
  for (const network of Object.keys(client.networks ?? {}))
    for (const [name, owners] of index.networks.get(network) ?? [])
      for (const owner of owners) entryOf(visible, name, () => new Set()).add(owner);
  // A name with a dot may also be a public one, which must still be looked up.
  for (const name of index.hostnames.keys())
    if (!name.includes('.') && !addresses.has(name)) entryOf(visible, name, () => new Set());
  const targetOf = (name: string, all: readonly Service[]): NameTarget => {
    const meant = ownNames.has(name) ? all.filter((one) => inSameProject(one, client)) : all;
    const onBridge = client.internal === true ? [] : (index.hostnames.get(name) ?? []);
    const isAmbiguous = [...all, ...onBridge].some((one) => !meant.includes(one));
    if (meant.length === 0) {
      const isAnswered = [...all, ...onBridge].some((one) => one.hostname?.toLowerCase() === name);
      return isAnswered && !name.includes('.') ? { peers: [] } : [];
    }
    const isLocal = meant.every((one) => sharesHost(client, one));
    const isHidden = Object.keys(client.networks ?? {}).some((network) =>
      isUsedByOthers(name, { network, source: client.source }, index),
    );
    if (isLocal && !isAmbiguous && !isHidden) return [];
    if (meant.length === 1 && meant[0]?.id === client.id && isSingle(client) && isRoutable(client))
      return 'self';
    // A container on internal networks has neither a service address nor a route to one.
    if (isLocal && ![client, ...meant].every(isRoutable))
      return { peers: meant.map((one) => one.name) };
    return isRoutable(client) ? meant.flatMap((one) => addresses.get(one.name) ?? []) : [];
  };
  const named = [...visible].map(([name, all]) => [name, targetOf(name, [...all])] as const);
  const peers = client.internal === true ? [] : [...visible.values()].flatMap((all) => [...all]);
  const containers = [...new Set(peers)].flatMap((peer) => {
    const [name, address] = [firstContainerName(peer), addresses.get(peer.name)];
    return name === null || address === undefined || addresses.has(name)
      ? []
      : [[name, [address]] as const];
  });
  return new Map<string, NameTarget>([...containers, ...named]);
}

/** Returns the name that Docker Compose gives to a service's first container, or null for other services. */
function firstContainerName({ name, source, networks = {} }: Service): string | null {
  const [[key = ''] = []] = Object.values(networks);
  return name === clusterName(source, key) ? `${source}-${key}-1` : null;
}

function isSingle({ follows, count }: Service): boolean {
  return follows !== undefined || count.perRole?.max === 1;
}

/** Lists, by network, the service's aliases that another project on that network uses for a service of its own. */
function hiddenAliasesOf(
  { networks = {}, source }: Service,
  index: NameIndex,
): Readonly<Record<string, readonly string[]>> {
  const entries = Object.entries(networks).flatMap(([network, aliases]) => {
    const hidden = aliases.filter((alias) =>
      isUsedByOthers(alias.toLowerCase(), { network, source }, index),
    );
    return hidden.length === 0 ? [] : [[network, hidden] as const];
  });
  return Object.fromEntries(entries);
}

function isUsedByOthers(
  name: string,
  { network, source }: { readonly network: string; readonly source: string },
  { names, projects }: NameIndex,
): boolean {
  const others = [...(projects.get(network) ?? [])].filter((project) => project !== source);
  return others.some((project) => names.get(project)?.has(name));
}

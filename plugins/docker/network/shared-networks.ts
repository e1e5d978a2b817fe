/**
 * Manages the networks that services on this host share, in addition to the Trellis bridge network. Docker's embedded
 * DNS resolves container names on them, so `db` reaches the same project's database even if every Trellis daemon is
 * down.
 *
 * These networks are internal. A container's default route stays on the Trellis bridge network, where the forwarding
 * rules apply.
 */
import { existsSync } from 'node:fs';
import type { ContainerInspectInfo, NetworkInspectInfo } from 'dockerode';
import type { DesiredInstance, DesiredView, PluginContext } from '../../api.ts';
import { zoneScript } from '../../shared/firewalld-zone.ts';
import { runTool } from '../../../daemon/system/tools.ts';
import type { Engine } from '../engine/engine.ts';
import { isMissing, reasonOf, statusIn, conflict } from '../engine/errors.ts';
import { type SharedNetwork, endpointOf } from '../containers/namespaces.ts';
import { type Subnet, formatSubnet, overlaps, parseSubnet, dynamicRange } from './subnets.ts';
import type { Observed } from '../containers/diff.ts';
import { servingNameOf } from './address-keys.ts';
import { StaticAddresses } from './static-addresses.ts';
import { inspectContainer } from '../engine/calls.ts';
import {
  usedSubnets,
  listNetworks,
  inspectNetwork,
  isForeignNetwork,
  foreignNetworkError,
  removeNetwork,
  createBridge,
  tryFreeSubnets,
  noFreeSubnet,
} from './bridges.ts';
import { KeyedQueue } from '../queues.ts';
import { ipv4Number } from '../../../crdt/addresses/networks.ts';
import { definedFields } from '../../../daemon/base/defined.ts';

export class SharedNetworks {
  readonly #engine: Engine;
  readonly #context: PluginContext;
  readonly #prefix: string;
  readonly #making = new KeyedQueue();
  readonly #addresses = new StaticAddresses();
  /** The subnet of each network that was found or created, by name. */
  readonly #subnets = new Map<string, Subnet | null>();
  /** The names of shared networks that may exist, or null until they are first listed. */
  #known: Set<string> | null = null;
  /** The bridge interface of each existing shared network, or null until they are first listed. */
  #bridges: Map<string, string> | null = null;
  hostName = 'this host';
  #advertise = '';
  /** The static addresses that instances have configured, in any network. */
  #fixed: readonly string[] = [];

  /** `ownNetwork` is the name of the Trellis bridge network. */
  constructor(parts: { engine: Engine; context: PluginContext; ownNetwork: string }) {
    this.#engine = parts.engine;
    this.#context = parts.context;
    this.#prefix = `${parts.ownNetwork}-`;
  }

  follow({ hostName, advertise, instances }: DesiredView): void {
    this.#advertise = advertise;
    this.hostName = hostName;
    this.#fixed = instances.flatMap(({ settings }) => Object.values(settings?.addresses ?? {}));
  }

  /** Call this with the engine's containers before any of them is removed. */
  learnAddresses(containers: readonly Observed[], { instances }: DesiredView): void {
    const wanted = new Set(instances.map(({ containerName }) => containerName));
    this.#addresses.follow(containers, (name) => wanted.has(servingNameOf(name)));
  }

  /** The bridge interfaces of the shared networks, for the firewall. Null until the engine has reported them. */
  get bridges(): readonly string[] | null {
    return this.#bridges === null ? null : [...this.#bridges.values()];
  }

  /**
   * Loads the bridge interfaces of the networks that were created before the daemon restarted. Queries the engine only
   * once.
   */
  async learnBridges(): Promise<void> {
    if (this.#bridges !== null) return;
    this.#bridges = new Map((await this.#list()).map(({ Name, Id }) => [Name, bridgeOf(Id)]));
    for (const bridge of this.#bridges.values()) await this.#addToZone(bridge);
  }

  /** Docker before 25 leaves internal networks out of its firewalld zone, so their containers cannot communicate. */
  async #addToZone(bridge: string): Promise<void> {
    if (!existsSync('/etc/firewalld')) return;
    const { stderr } = await runTool('sh', ['-c', zoneScript(bridge, 'docker')]);
    if (stderr !== '') this.#context.log.warn('docker.zone-failed', { reason: stderr.trim() });
  }

  /**
   * Returns an instance's shared networks. A network's name includes its subnet, so after a change the old and new
   * network coexist until all containers are recreated.
   */
  of(instance: Pick<DesiredInstance, 'settings' | 'hiddenAliases'>): SharedNetwork[] {
    const { networks = {}, subnets = {}, addresses = {} } = instance.settings ?? {};
    return Object.entries(networks).map(([network, aliases]) => {
      const range = subnets[network];
      const name = `${this.#prefix}${network}`;
      const hiddenAliases = instance.hiddenAliases?.[network];
      return {
        name: range === undefined ? name : `${name}.${range.replace('/', '-')}`,
        aliases: aliases.filter((alias) => hiddenAliases?.includes(alias) !== true),
        ...definedFields({ hiddenAliases, address: addresses[network], range }),
      };
    });
  }

  /** Returns the networks that a container is created on. Only one without external access has any; see `join`. */
  async atCreation(instance: DesiredInstance): Promise<SharedNetwork[]> {
    if (instance.settings?.internal !== true) return [];
    await this.ensure(instance);
    return this.#addressed(instance);
  }

  /** Returns the addresses of the services that an instance's name table lists as peers, by service. */
  async peerAddresses(
    client: DesiredInstance | undefined,
    { instances }: Pick<DesiredView, 'instances'>,
  ): Promise<ReadonlyMap<string, string>> {
    const found = new Map<string, string>();
    const targets = Object.values(client?.networkNames ?? {});
    const services = targets.flatMap((one) => (one !== 'self' && 'peers' in one ? one.peers : []));
    if (client === undefined || services.length === 0) return found;
    const own = this.of(client);
    for (const network of own) if (!this.#subnets.has(network.name)) await this.#ensure(network);
    for (const peer of instances.filter(({ service }) => services.includes(service))) {
      const shared = this.#addressed(peer).find(({ name }) => own.some((one) => one.name === name));
      if (shared?.address !== undefined) found.set(peer.service, shared.address);
    }
    return found;
  }

  #addressed(instance: DesiredInstance): SharedNetwork[] {
    return this.of(instance).map((network) => {
      const { name } = network;
      const subnet = this.#subnets.get(name) ?? null;
      if (network.address !== undefined || subnet === null) return network;
      const container = instance.containerName;
      const address = this.#addresses.addressOf(container, { name, subnet }, this.#fixed);
      return address === undefined ? network : { ...network, address };
    });
  }

  /**
   * Connects a newly created container to its networks, which must exist, and is safe to repeat. If `isNamed` is false,
   * the container does not get its instance's DNS aliases yet.
   */
  async join(instance: DesiredInstance, containerId: string, isNamed = true): Promise<void> {
    const all = this.#addressed(instance).map((one) => (isNamed ? one : { ...one, aliases: [] }));
    // Skip the first network for a container without external access, because it was connected to that one when it was
    // created.
    for (const network of instance.settings?.internal === true ? all.slice(1) : all)
      await this.#connect(network, containerId);
  }

  /** Gives new addresses to a stopped container, one of whose addresses the engine has given to another container. */
  async readdress(instance: DesiredInstance, containerId: string): Promise<void> {
    this.#addresses.abandon(instance.containerName);
    const found = await inspectContainer(this.#engine, containerId);
    for (const network of this.#addressed(instance)) await this.#forceConnect(network, found);
  }

  /** Adds the instance's DNS aliases to a container that was connected without them. */
  async giveNames(instance: DesiredInstance, containerId: string): Promise<void> {
    const found = await inspectContainer(this.#engine, containerId);
    for (const network of this.of(instance)) await this.#forceConnect(network, found);
  }

  /** Removes a container's DNS aliases. Existing connections to it are not affected. */
  async takeNames(containerId: string): Promise<void> {
    const found = await inspectContainer(this.#engine, containerId);
    const names = Object.keys(found?.NetworkSettings.Networks ?? {});
    for (const name of names.filter((one) => one.startsWith(this.#prefix)))
      await this.#forceConnect({ name, aliases: [] }, found);
  }

  /** Connects a container with exactly this address and these aliases, whether or not it is currently connected. */
  async reconnect(network: SharedNetwork, found: ContainerInspectInfo): Promise<void> {
    if (network.name.startsWith(this.#prefix)) await this.#ensure(network);
    await this.#forceConnect(network, found);
  }

  /**
   * Reconnects a container, because Docker only sets aliases on connect. Keeping the same address preserves its open
   * connections.
   */
  async #forceConnect(network: SharedNetwork, found: ContainerInspectInfo | null): Promise<void> {
    if (found === null) return;
    const { name } = network;
    const address = found.NetworkSettings.Networks[name]?.IPAddress;
    if (address !== undefined)
      await this.#engine.call(
        `disconnect from network ${name}`,
        () => this.#engine.docker.getNetwork(name).disconnect({ Container: found.Id }),
        { mayBlock: true },
      );
    await this.#connect({ ...(address && { address }), ...network }, found.Id);
  }

  /**
   * Recreates an instance's missing networks. `docker system prune` removes networks that have only stopped containers,
   * which then cannot start.
   */
  async ensure(instance: DesiredInstance): Promise<void> {
    await Promise.all(this.of(instance).map((network) => this.#ensure(network)));
  }

  /** Removes the shared networks that no instance uses and no container is connected to. */
  async keepOnly(instances: readonly DesiredInstance[]): Promise<void> {
    this.#known ??= new Set((await this.#list()).map(({ Name }) => Name));
    const wanted = new Set(
      instances.flatMap((instance) => this.of(instance).map(({ name }) => name)),
    );
    for (const name of [...this.#known].filter((one) => !wanted.has(one))) {
      this.#known.delete(name);
      try {
        await removeNetwork(this.#engine, name);
        this.#bridges?.delete(name);
        this.#subnets.delete(name);
      } catch (error) {
        if (isMissing(error)) continue;
        // A container is still connected, so try again later.
        this.#known.add(name);
        this.#context.log.debug('docker.network-kept', { network: name, reason: reasonOf(error) });
      }
    }
  }

  async #list(): Promise<NetworkInspectInfo[]> {
    const list = await listNetworks(this.#engine, this.#context.self);
    return list.filter(({ Name }) => Name.startsWith(this.#prefix));
  }

  #ensure(network: SharedNetwork): Promise<void> {
    this.#known?.add(network.name);
    return this.#making.share(network.name, () => this.#findOrCreate(network));
  }

  async #findOrCreate({ name, range }: SharedNetwork): Promise<void> {
    const found = await inspectNetwork(this.#engine, name);
    if (found !== null && isForeignNetwork(found)) throw foreignNetworkError(found);
    // Record the bridge of an existing network too, because Docker may have created the network after our request timed
    // out.
    if (found !== null) {
      this.#subnets.set(name, parseSubnet(found.IPAM?.Config?.[0]?.Subnet ?? ''));
      return void this.#bridges?.set(name, bridgeOf(found.Id));
    }
    const own = range === undefined ? null : parseSubnet(range);
    // Never fall back to another subnet, because the user who configured this one relies on its addresses.
    if (own !== null) return await this.#createIn(name, own);
    const create = (subnet: Subnet): Promise<string | null> => this.#create(name, subnet);
    const refusals = await tryFreeSubnets(this.#engine, candidates(), create);
    if (refusals !== null) throw noFreeSubnet(name, refusals.at(-1));
  }

  async #createIn(name: string, own: Subnet): Promise<void> {
    const other = (await usedSubnets(this.#engine)).find((one) => overlaps(one, own));
    const refusal = other === undefined ? await this.#create(name, own) : null;
    if (other === undefined && refusal === null) return;
    const range = formatSubnet(own);
    const taken = other === undefined ? range : formatSubnet(other);
    const more =
      refusal ?? (taken === range ? '' : `network ${name} needs the overlapping subnet ${range}`);
    const reason = `${this.hostName} already has a route for ${taken}${more === '' ? '' : `: ${more}`}`;
    throw conflict(reason, 'free the subnet on that host, or choose a different one');
  }

  /** Creates a network. Returns null on success, or the reason why the engine rejected this subnet. */
  async #create(name: string, subnet: Subnet): Promise<string | null> {
    const fixed = this.#fixed.map(ipv4Number).filter((address) => address !== null);
    const config = { Subnet: formatSubnet(subnet), ...dynamicRange(subnet, fixed) };
    const network = { Name: name, Internal: true, IPAM: { Config: [config] } };
    const made = await createBridge(this.#engine, this.#context.self, this.#advertise, network);
    if ('refusal' in made) return made.refusal;
    this.#subnets.set(name, subnet);
    this.#bridges?.set(name, bridgeOf(made.id));
    await this.#addToZone(bridgeOf(made.id));
    return null;
  }

  async #connect(network: SharedNetwork, containerId: string): Promise<void> {
    try {
      const options = { Container: containerId, EndpointConfig: endpointOf(network) };
      await this.#engine.call(
        `connect to network ${network.name}`,
        () => this.#engine.docker.getNetwork(network.name).connect(options),
        { mayBlock: true },
      );
    } catch (error) {
      // Ignore the error if the container is already connected.
      if (statusIn(error) !== 403 || !/already exists/i.test(reasonOf(error))) throw error;
    }
  }
}

function bridgeOf(networkId: string): string {
  return `br-${networkId.slice(0, 12)}`;
}

/** Returns candidate /24 subnets from two private ranges that hosts rarely use. */
function candidates(): Subnet[] {
  return ['10.214', '172.29'].flatMap((start) =>
    Array.from({ length: 256 }, (_, third) => parseSubnet(`${start}.${third}.0/24`)!),
  );
}

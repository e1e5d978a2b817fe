/**
 * Networks that services on this host share, besides the one that every container is in: the engine's own DNS answers there for
 * the names of its members, so that `db` leads to the database of the same project, also with every daemon dead.
 *
 * Such a network has no way out. The container's default route stays on the network with its fixed address, whose rules lead
 * traffic in and out.
 */
import type { ContainerInspectInfo, NetworkInspectInfo } from 'dockerode';
import type { DesiredInstance, DesiredView, PluginContext } from '../api.ts';
import { PluginError } from '../api.ts';
import type { Engine } from './engine.ts';
import { isMissing, reasonOf, statusOf } from './errors.ts';
import { inspected } from './inspected.ts';
import { mtuOptions } from './mtu.ts';
import { type SharedNetwork, endpointOf } from './namespaces.ts';
import {
  type Subnet,
  formatSubnet,
  overlaps,
  parseAddress,
  parseSubnet,
  rangeBeside,
} from './subnets.ts';
import { usedSubnets } from './used-subnets.ts';

/** Blocks tried with the engine before giving up; each refusal is an overlap that cannot be seen from here. */
const attemptsMax = 8;
const prefixLength = 24;

export class SharedNetworks {
  readonly #engine: Engine;
  readonly #context: PluginContext;
  readonly #prefix: string;
  readonly #labels: Readonly<Record<string, string>>;
  readonly #making = new Map<string, Promise<void>>();
  /** Names of networks that may be there. Null: nobody has looked yet. */
  #known: Set<string> | null = null;
  /** Bridges of those that are there, by name. Null: nobody has looked yet. */
  #bridges: Map<string, string> | null = null;
  /** For messages. */
  hostName = 'this host';
  #advertise = '';
  /** Addresses that instances have chosen, in whatever network. */
  #fixed: readonly string[] = [];

  /** `ownNetwork`: name of the one that every container is in. */
  constructor(parts: { engine: Engine; context: PluginContext; ownNetwork: string }) {
    const { clusterId, hostId } = parts.context.self;
    this.#engine = parts.engine;
    this.#context = parts.context;
    this.#prefix = `${parts.ownNetwork}-`;
    this.#labels = { 'trellis.cluster': clusterId, 'trellis.host': hostId };
  }

  /** Takes the instances for which networks are made, with the addresses that they have chosen. */
  follow({
    hostName,
    advertise,
    instances,
  }: Pick<DesiredView, 'hostName' | 'advertise' | 'instances'>): void {
    this.#advertise = advertise;
    this.hostName = hostName;
    this.#fixed = instances.flatMap(({ settings }) => Object.values(settings?.addresses ?? {}));
  }

  /** For the firewall. Null: the engine has not said yet. */
  get bridges(): readonly string[] | null {
    return this.#bridges === null ? null : [...this.#bridges.values()];
  }

  /** Asks the engine once, which has them from an earlier daemon. */
  async learnBridges(): Promise<void> {
    this.#bridges ??= new Map((await this.#list()).map(({ Name, Id }) => [Name, bridgeOf(Id)]));
  }

  /** A network with another range is another one, so that nobody has to leave the old one before all are made anew. */
  of({ settings = {} }: Pick<DesiredInstance, 'settings'>): SharedNetwork[] {
    const { networks = {}, subnets = {}, addresses = {} } = settings;
    return Object.entries(networks).map(([network, aliases]) => {
      const range = subnets[network];
      const address = addresses[network];
      const name = `${this.#prefix}${network}`;
      return {
        name: range === undefined ? name : `${name}.${range.replace('/', '-')}`,
        aliases,
        ...(address === undefined ? {} : { address }),
        ...(range === undefined ? {} : { range }),
      };
    });
  }

  /**
   * Puts a container that was just made into its networks. Fine to repeat. `isNamed` false: others do not find it by the names of its
   * instance yet.
   */
  async join(instance: DesiredInstance, containerId: string, isNamed = true): Promise<void> {
    const all = this.of(instance).map((one) => (isNamed ? one : { ...one, aliases: [] }));
    // Without a way out it was made in the first of them.
    for (const network of instance.settings?.internal === true ? all.slice(1) : all) {
      await this.#ensure(network);
      await this.#connect(network, containerId);
    }
  }

  /** Lets others in its networks find a container by the names of its instance; it was there without. */
  async giveNames(instance: DesiredInstance, containerId: string): Promise<void> {
    const found = await inspected(this.#engine, containerId);
    for (const network of this.of(instance)) await this.#connectAnew(network, found);
  }

  /** Others find the container no more. Those who are connected to it notice nothing. */
  async takeNames(containerId: string): Promise<void> {
    const found = await inspected(this.#engine, containerId);
    const names = Object.keys(found?.NetworkSettings.Networks ?? {});
    for (const name of names.filter((one) => one.startsWith(this.#prefix)))
      await this.#connectAnew({ name, aliases: [] }, found);
  }

  /** Connects a container with exactly this address and these aliases, whether it is connected now or not. */
  async reconnect(network: SharedNetwork, found: ContainerInspectInfo): Promise<void> {
    if (network.name.startsWith(this.#prefix)) await this.#ensure(network);
    await this.#connectAnew(network, found);
  }

  /** An engine takes names only with a new connection. With its address, a container keeps the connections of its programs. */
  async #connectAnew(network: SharedNetwork, found: ContainerInspectInfo | null): Promise<void> {
    if (found === null) return;
    const { name } = network;
    const address = found.NetworkSettings.Networks[name]?.IPAddress;
    if (address !== undefined)
      await this.#engine.call(
        `disconnect from network ${name}`,
        () => this.#engine.docker.getNetwork(name).disconnect({ Container: found.Id }),
        { mayBlock: true },
      );
    const isKnown = address !== undefined && address !== '';
    await this.#connect({ ...(isKnown ? { address } : {}), ...network }, found.Id);
  }

  /** `docker system prune` removes networks that only stopped containers are in, and then those cannot be started. */
  async ensure(instance: DesiredInstance): Promise<void> {
    await Promise.all(this.of(instance).map((network) => this.#ensure(network)));
  }

  /** Removes those that no instance names any more and nobody is in. */
  async keepOnly(instances: readonly DesiredInstance[]): Promise<void> {
    this.#known ??= new Set((await this.#list()).map(({ Name }) => Name));
    const wanted = new Set(
      instances.flatMap((instance) => this.of(instance).map(({ name }) => name)),
    );
    for (const name of [...this.#known].filter((one) => !wanted.has(one))) {
      this.#known.delete(name);
      try {
        await this.#engine.call(`remove network ${name}`, (signal) =>
          this.#engine.docker.getNetwork(name).remove({ abortSignal: signal }),
        );
        this.#bridges?.delete(name);
      } catch (error) {
        if (isMissing(error)) continue;
        // Somebody is still in it: looked at again later.
        this.#known.add(name);
        this.#context.log.debug('docker.network-kept', { network: name, reason: reasonOf(error) });
      }
    }
  }

  async #list(): Promise<NetworkInspectInfo[]> {
    const label = Object.entries(this.#labels).map(([key, value]) => `${key}=${value}`);
    const list = await this.#engine.call('list networks', (signal) =>
      this.#engine.docker.listNetworks({ filters: { label }, abortSignal: signal }),
    );
    return list.filter(({ Name }) => Name.startsWith(this.#prefix));
  }

  #ensure(network: SharedNetwork): Promise<void> {
    const { name } = network;
    this.#known?.add(name);
    const making = this.#making.get(name);
    if (making !== undefined) return making;
    const made = this.#findOrCreate(network).finally(() => this.#making.delete(name));
    this.#making.set(name, made);
    return made;
  }

  async #findOrCreate({ name, range }: SharedNetwork): Promise<void> {
    try {
      const { Id } = await this.#engine.call(`inspect network ${name}`, () =>
        this.#engine.docker.getNetwork(name).inspect(),
      );
      // The engine may have created it after the request timed out.
      this.#bridges?.set(name, bridgeOf(Id));
      return;
    } catch (error) {
      if (!isMissing(error)) throw error;
    }
    const used = await usedSubnets(this.#engine);
    const own = range === undefined ? null : parseSubnet(range);
    // Never another range in its place: whoever asked for it knows addresses in it by heart.
    if (own !== null) return await this.#createIn(name, own, used);
    const free = candidates().filter((one) => !used.some((other) => overlaps(one, other)));
    let refusal = 'every candidate collides with a route';
    for (const subnet of free.slice(0, attemptsMax)) {
      const reason = await this.#create(name, subnet);
      if (reason === null) return;
      refusal = reason;
    }
    const reason = `no free private network for ${name}: ${refusal}`;
    throw new PluginError('CONFLICT', { reason, todo: 'see `trellis doctor`' }, reason);
  }

  async #createIn(name: string, own: Subnet, used: readonly Subnet[]): Promise<void> {
    const other = used.find((one) => overlaps(one, own));
    const refusal = other === undefined ? await this.#create(name, own) : null;
    if (other === undefined && refusal === null) return;
    const range = formatSubnet(own);
    const taken = other === undefined ? range : formatSubnet(other);
    const more = refusal ?? (taken === range ? '' : `and ${name} needs ${range}`);
    const reason = `${this.hostName} has a route for ${taken}${more === '' ? '' : `: ${more}`}`;
    const todo = 'free the range on that host, or choose another one';
    throw new PluginError('CONFLICT', { reason, todo }, reason);
  }

  /** Null when it was made, else why the engine refused this block. */
  async #create(name: string, subnet: Subnet): Promise<string | null> {
    const fixed = this.#fixed.map(parseAddress).filter((address) => address !== null);
    const config = { Subnet: formatSubnet(subnet), ...rangeBeside(subnet, fixed) };
    const options = {
      Name: name,
      Driver: 'bridge',
      CheckDuplicate: true,
      Internal: true,
      Labels: this.#labels,
      Options: await mtuOptions(this.#advertise),
      IPAM: { Config: [config] },
    };
    try {
      const { id } = await this.#engine.call(`create network ${name}`, (signal) =>
        this.#engine.docker.createNetwork({ ...options, abortSignal: signal }),
      );
      this.#bridges?.set(name, bridgeOf(id));
      return null;
    } catch (error) {
      const status = statusIn(error);
      if (status === 403 || (status === 500 && /overlap/i.test(reasonOf(error))))
        return reasonOf(error);
      throw error;
    }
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
      // The container is in that network already.
      if (statusIn(error) !== 403 || !/already exists/i.test(reasonOf(error))) throw error;
    }
  }
}

/** As the engine names it. */
function bridgeOf(networkId: string): string {
  return `br-${networkId.slice(0, 12)}`;
}

/** 254 addresses each, in two ranges of which hosts seldom use much. */
function candidates(): Subnet[] {
  const all: Subnet[] = [];
  for (const [a, b] of [
    [10, 214],
    [172, 29],
  ] as const)
    for (let c = 0; c < 256; c++)
      all.push({ base: ((a * 256 + b) * 256 + c) * 256, length: prefixLength });
  return all;
}

function statusIn(error: unknown): unknown {
  return error instanceof PluginError ? error.details['status'] : statusOf(error);
}

/**
 * Manages the bridge network of this host's instances and their fixed addresses.
 *
 * Because the addresses are fixed, forwarding rules stay valid across a daemon crash, a container restart and a reboot.
 * The network is created once, in a subnet that overlaps no route or network on this host.
 */
import { PluginError } from '../../api.ts';
import { bridgeNameOf } from '../../shared/bridge.ts';
import type { DockerConfig } from '../config.ts';
import {
  type Allocation,
  type Subnet,
  allocate,
  candidateSubnets,
  checkAllocation,
  formatSubnet,
  parseSubnet,
  reclaim,
} from './subnets.ts';
import { isOfHost } from '../labels.ts';
import { conflict } from '../engine/errors.ts';
import {
  inspectNetwork,
  removeNetwork,
  createBridge,
  tryFreeSubnets,
  noFreeSubnet,
} from './bridges.ts';
import { defineState, StateFile } from '../../../daemon/system/state.ts';
import { parsedBy } from '../../../crdt/shapes.ts';
import type { EngineParts } from '../engine/engine.ts';
import { formatIpv4 } from '../../../crdt/addresses/networks.ts';

/** How often the network's existence is checked, instead of on every reconcile. */
const trustMs = 30_000;

/** The engine's network and the labels of the containers have the same information. */
const addressesState = defineState({
  name: 'addresses.json',
  shape: parsedBy(checkAllocation),
  empty: null,
  ifDamaged: 'recompute',
});

export class Network {
  readonly name: string;
  /** The address at which other cluster members reach this host. */
  advertise = '';
  readonly #file: StateFile<Allocation | null>;
  readonly #parts: EngineParts & { config: DockerConfig };
  #allocation: Allocation | null;
  #seenMs = -Infinity;

  constructor(parts: EngineParts & { config: DockerConfig }) {
    const { clusterId, hostId } = parts.context.self;
    this.name = `trellis-${clusterId.slice(0, 8)}-${hostId.slice(0, 4)}`;
    this.#file = new StateFile(addressesState, parts.context);
    this.#parts = parts;
    this.#allocation = this.#file.now;
  }

  /** Whether this host has ever had Trellis containers. */
  get hasBeenUsed(): boolean {
    return this.#allocation !== null;
  }

  /** This host's address on the bridge, or '' until the network is created. */
  get gateway(): string {
    const subnet = parseSubnet(this.#allocation?.subnet ?? '');
    return subnet === null ? '' : formatIpv4(subnet.base + 1);
  }

  /**
   * Returns the container IP address that is allocated under this key (see `address-keys.ts`), or null if there is none
   * yet.
   */
  addressOf(place: string): string | null {
    return this.#allocation?.addresses[place] ?? null;
  }

  /** The allocated addresses by key. An address is recorded here before any container uses it. */
  get addresses(): Readonly<Record<string, string>> {
    return this.#allocation?.addresses ?? {};
  }

  /** Creates the network if it does not exist, and returns whether it did. Rejects with CONFLICT or an engine error. */
  async ensure(): Promise<boolean> {
    const nowMs = this.#parts.context.clock.monotonicMs();
    if (nowMs - this.#seenMs < trustMs) return false;
    const found = await this.#inspect();
    if (found === null) {
      const create = (subnet: Subnet): Promise<string | null> => this.#create(subnet);
      const refusals = await tryFreeSubnets(this.#parts.engine, this.#candidates(), create);
      if (refusals !== null) throw noFreeSubnet(this.name, refusals[0]);
    } else this.#adopt(found);
    this.#seenMs = nowMs;
    return found === null;
  }

  /** Makes the next `ensure` check the network again. Call this after an error that a missing network could explain. */
  doubt(): void {
    this.#seenMs = -Infinity;
  }

  /**
   * Allocates an address for every key in `wanted`, and saves the allocation before it is used. `claims` contains the
   * addresses of existing containers, by key. Returns whether the allocation changed.
   */
  async allocate(wanted: readonly string[], claims: ReadonlyMap<string, string>): Promise<boolean> {
    if (this.#allocation === null) throw networkConflict(`network ${this.name} has no subnet`);
    const next = allocate(reclaim(this.#allocation, claims), wanted);
    if (next === null)
      throw networkConflict(
        `subnet ${this.#allocation.subnet} is too small for ${wanted.length} instances`,
      );
    if (next === this.#allocation) return false;
    await this.#file.replace(next);
    this.#allocation = next;
    return true;
  }

  async remove(): Promise<void> {
    const found = await this.#inspect().catch((error: unknown) => {
      // Leave a network with this name alone if Trellis does not manage it.
      if (error instanceof PluginError && error.code === 'CONFLICT') return null;
      throw error;
    });
    this.doubt();
    if (found !== null) await removeNetwork(this.#parts.engine, this.name);
  }

  async #inspect(): Promise<string | null> {
    const network = await inspectNetwork(this.#parts.engine, this.name);
    if (network === null) return null;
    if (!isOfHost(network.Labels ?? {}, this.#parts.context.self))
      throw networkConflict(
        `network ${this.name} already exists and is not managed by this Trellis host`,
      );
    const subnet = network.IPAM?.Config?.[0]?.Subnet;
    if (subnet === undefined) throw networkConflict(`network ${this.name} has no subnet`);
    return subnet;
  }

  /**
   * Adopts the subnet of the engine's network. Addresses saved for a different subnet, for example on a restored disk,
   * are discarded.
   */
  #adopt(subnet: string): void {
    if (this.#allocation?.subnet !== subnet) this.#allocation = { subnet, addresses: {} };
  }

  #candidates(): Subnet[] {
    const { config, context } = this.#parts;
    const configured = config.subnets.flatMap((text) => parseSubnet(text) ?? []);
    const candidates = configured.length > 0 ? configured : candidateSubnets(context.self.hostId);
    const previous = parseSubnet(this.#allocation?.subnet ?? '');
    return previous === null ? candidates : [previous, ...candidates];
  }

  /** Creates the network. Returns null on success, or the reason why the engine rejected this subnet. */
  async #create(subnet: Subnet): Promise<string | null> {
    const { self, log } = this.#parts.context;
    const config = {
      Subnet: formatSubnet(subnet),
      Gateway: formatIpv4(subnet.base + 1),
      IPRange: formatSubnet({ base: subnet.base + 768, length: 24 }),
    };
    const made = await createBridge(this.#parts.engine, self, this.advertise, {
      Name: this.name,
      ...(this.#parts.config.isInternal && { Internal: true }),
      Options: { 'com.docker.network.bridge.name': bridgeNameOf(self) },
      IPAM: { Config: [config] },
    });
    if ('refusal' in made) return made.refusal;
    this.#adopt(config.Subnet);
    log.info('docker.network-created', { network: this.name, subnet: config.Subnet });
    return null;
  }
}

function networkConflict(reason: string): PluginError {
  return conflict(reason, 'run `trellis doctor`');
}

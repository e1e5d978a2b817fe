/**
 * Gives each container a static address on its shared networks, and the same one again when it is recreated. Programs
 * such as nginx resolve a name only once, and the engine would give a dynamic address to whichever container starts
 * next. The engine stores the addresses with the containers, so no file is needed.
 */
import type { Observed } from '../containers/diff.ts';
import { overlaps, type Subnet } from './subnets.ts';
import { nameOf } from '../engine/calls.ts';
import { formatIpv4, ipv4Number } from '../../../crdt/addresses/networks.ts';

export class StaticAddresses {
  /** For each network, the name of the container that has or last had each address. */
  readonly #owners = new Map<string, Map<string, string>>();

  /** Records the addresses of existing containers, and forgets those of containers that will not be recreated. */
  follow(containers: readonly Observed[], isWanted: (container: string) => boolean): void {
    for (const owners of this.#owners.values())
      for (const [address, name] of owners) if (!isWanted(name)) owners.delete(address);
    for (const container of containers)
      for (const [network, address] of Object.entries(container.addresses ?? {}))
        this.#assign(network, address, nameOf(container));
  }

  /**
   * Returns the container's previous address, or else the highest free one, because the engine assigns dynamic addresses
   * from the bottom. Returns undefined if the subnet is full. `reserved` lists addresses that must stay free.
   */
  addressOf(
    container: string,
    network: { readonly name: string; readonly subnet: Subnet },
    reserved: readonly string[],
  ): string | undefined {
    const { name, subnet } = network;
    const owners = this.#owners.get(name) ?? new Map<string, string>();
    const isUsable = (address: string): boolean =>
      !reserved.includes(address) &&
      overlaps({ base: ipv4Number(address) ?? 0, length: 32 }, subnet);
    for (const [address, owner] of owners)
      if (owner === container && isUsable(address)) return address;
    for (let offset = 2 ** (32 - subnet.length) - 2; offset > 1; offset--) {
      const address = formatIpv4(subnet.base + offset);
      if (owners.has(address) || !isUsable(address)) continue;
      this.#assign(name, address, container);
      return address;
    }
    return undefined;
  }

  /** Makes `addressOf` choose new addresses for a container, after the engine has given one of them to another. */
  abandon(container: string): void {
    for (const owners of this.#owners.values())
      for (const [address, name] of owners) if (name === container) owners.set(address, '');
  }

  #assign(network: string, address: string, container: string): void {
    const owners = this.#owners.get(network) ?? new Map<string, string>();
    this.#owners.set(network, owners);
    if (owners.get(address) === container) return;
    for (const [other, name] of owners) if (name === container) owners.delete(other);
    owners.set(address, container);
  }
}

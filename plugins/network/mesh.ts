/** Derives addresses, endpoints and relays from the status that hosts publish. No side effects. */
import { isHostAddress } from '../../crdt/addresses/host-address.ts';
import { octetsOf } from '../../crdt/addresses/networks.ts';
import {
  defaultRange,
  freeTunnelAddress,
  overlaps,
  tunnelPort,
} from '../../crdt/addresses/tunnel-address.ts';
import { compareText } from '../../crdt/codec.ts';
import { sharesMachine, hostTopic, type HostFact } from '../../crdt/facts/host-fact.ts';
import {
  endpointAddress,
  noTunnel,
  tunnelTopic,
  type TunnelFact,
} from '../../crdt/facts/tunnel-fact.ts';
import { isHeld } from '../../crdt/held-hosts.ts';
import { firstLevel } from '../../crdt/levels.ts';
import type { HostView } from '../../crdt/model.ts';
import { isWitness } from '../../crdt/witness-hosts.ts';
import { mtuMin } from './schema.ts';
import { publicAddressesOf } from '../../crdt/addresses/public-address.ts';
import { addressPort } from '../../daemon/net/format-address.ts';
import { envMembers } from '../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

export interface Member extends HostView {
  readonly fact: HostFact | undefined;
  readonly tunnel: TunnelFact;
}

/** A peer as this host stores it, so that a missing status does not remove it. */
export interface Peer {
  readonly id: string;
  readonly key: string;
  readonly address: string;
  /** The endpoint that last worked. */
  readonly endpoint: string | null;
  readonly relay: string | null;
}

/** WireGuard's headers over IPv6. */
export const overheadBytes = 80;
/** Jumbo frames rarely reach beyond one network. */
const usualMtu = 1_500 - overheadBytes;
const endpointsMax = 8;
/** The first feature level at which all hosts compare addresses by their alias blocks, and none uses a held relay. */
const strictLevel = 8;

/** Returns the environment's members in the order in which they joined. */
export function membersOf(node: Pick<NodeApi, 'hosts' | 'fact'>): readonly Member[] {
  return envMembers(node)
    .map((host) => ({
      ...host,
      fact: node.fact(hostTopic, host.node)?.value,
      tunnel: node.fact(tunnelTopic, host.node)?.value ?? noTunnel,
    }))
    .toSorted(
      (a, b) => (a.joinedAtWallMs ?? 0) - (b.joinedAtWallMs ?? 0) || compareText(a.id, b.id),
    );
}

export function isRemote(self: Member, other: Member): boolean {
  return other.id !== self.id && !sharesMachine(self.fact, other.fact);
}

export function rangeOf(node: Pick<NodeApi, 'envView'>): string {
  return node.envView().networkRange ?? defaultRange;
}

/** All hosts use the same MTU, because any of them may relay. */
export function mtuOf(node: Pick<NodeApi, 'envView'>, members: readonly Member[]): number {
  const smallest = Math.min(usualMtu, ...members.map(({ tunnel }) => tunnel.mtu || usualMtu));
  return node.envView().networkMtu ?? Math.max(mtuMin, smallest);
}

/** Returns this host's address and its peers. Of two members that claim an address or a key, the older keeps it. */
export function assignAddresses(
  self: Member,
  members: readonly Member[],
  range: string,
  stored: { readonly address: string | null; readonly peers: readonly Peer[] },
  level: number = firstLevel,
): { readonly address: string | null; readonly peers: readonly Peer[] } {
  const known = new Map(stored.peers.map((peer) => [peer.id, peer]));
  const taken = new Set<string>();
  const peers: Peer[] = [];
  let own: string | null = null;
  for (const member of members) {
    const { id, tunnel } = member;
    const claim = tunnel === noTunnel ? (known.get(id) ?? tunnel) : tunnel;
    const { key, address } = id === self.id ? { key: tunnel.key, address: stored.address } : claim;
    if (address === null || !overlaps(range, address)) continue;
    const claimed = level < strictLevel ? address : firstWithSameAliases(range, address);
    if (taken.has(claimed) || taken.has(key)) continue;
    taken.add(claimed).add(key);
    if (id === self.id) own = address;
    else if (isRemote(self, member))
      peers.push({ endpoint: null, relay: null, ...known.get(id), id, key, address });
  }
  return { address: own ?? freeTunnelAddress(range, self.id, taken), peers };
}

/** Returns the lowest address in `range` with the same last 12 bits, which select the block of aliases. */
function firstWithSameAliases(range: string, address: string): string {
  const [a, b, c] = octetsOf(range.split('/')[0]!)!;
  const [, , high, low] = octetsOf(address)!;
  return [a, b, c! | (high! & 15), low].join('.');
}

/** `observed` are endpoints at which other members reach the peer. `connected` are the addresses of its daemon. */
export function endpointsOf(
  self: Member,
  peer: Member,
  observed: readonly string[],
  connected: readonly string[],
): readonly string[] {
  const at = (addresses: readonly unknown[]): string[] =>
    addresses.filter(isHostAddress).map((address) => addressPort(address, tunnelPort));
  const all = [
    ...at([...connected, peer.address, ...publicAddressesOf(peer)]),
    ...[...new Set(observed)].slice(0, 2),
    ...at(peer.fact?.addresses ?? []),
  ];
  // Hosts behind different routers can have the same private address, and a tunnel cannot run through itself.
  const unusable = [...(self.fact?.addresses ?? []), peer.tunnel.address];
  return [...new Set(all)]
    .filter((one) => !unusable.includes(endpointAddress(one)))
    .slice(0, endpointsMax);
}

export function isDirect(a: Member, b: Member): boolean {
  const hears = ({ tunnel }: Member, { id }: Member): boolean =>
    tunnel.state === 'up' && !tunnel.indirect.includes(id);
  return hears(a, b) && hears(b, a);
}

/**
 * Returns the ID of the member that carries a pair's traffic, if any. Both ends must make the same choice, because
 * WireGuard accepts a source address from only one peer. A peer without a daemon cannot change its choice.
 */
export function relayOf(
  self: Member,
  peer: Member,
  members: readonly Member[],
  level: number = firstLevel,
): string | null {
  if (peer.liveness === 'dead') return peer.tunnel.relays[self.id] ?? null;
  if (isDirect(self, peer)) return null;
  const isDead = ({ liveness }: Member): number => Number(liveness === 'dead');
  const [relay] = members
    .filter((one) => level < strictLevel || !(isHeld(one.meta) || isWitness(one)))
    .filter(
      (one) =>
        one.id !== self.id && one.id !== peer.id && isDirect(self, one) && isDirect(peer, one),
    )
    .toSorted((a, b) => isDead(a) - isDead(b) || compareText(a.id, b.id));
  return relay?.id ?? null;
}

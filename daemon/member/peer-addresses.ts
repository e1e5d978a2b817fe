/**
 * Looks up the addresses of other members in the status that they publish, falling back to the addresses that this host
 * received when it joined.
 */
import { lookup } from 'node:dns/promises';
import type { NodeId } from '../../crdt/ids.ts';
import type { HostFact } from '../../crdt/facts/host-fact.ts';
import { addressPort, tcpMultiaddr } from '../net/format-address.ts';
import type { PeerHint } from '../trust/join-wire.ts';
import { endpointAddress, noTunnel, tunnelTopic } from '../../crdt/facts/tunnel-fact.ts';
import type { HostView } from '../../crdt/model.ts';
import type { NodeApi } from '../node-api.ts';
import type { Joined } from '../trust/join-client.ts';

const peerPortDefault = 7440;
const addressesMax = 8;

export class PeerAddresses {
  readonly #hints: ReadonlyMap<NodeId, readonly string[]>;
  /**
   * The addresses supplied by an operator. They are not persisted, because a member publishes its own as soon as it
   * connects.
   */
  readonly #given = new Map<NodeId, string>();
  readonly #hostFactOf: (node: NodeId) => HostFact | undefined;
  readonly #lastOf: (node: NodeId) => readonly string[];

  /** `lastOf` returns addresses to try after those that a member has published. */
  constructor(
    hints: readonly PeerHint[],
    hostFactOf: (node: NodeId) => HostFact | undefined,
    lastOf: (node: NodeId) => readonly string[] = () => [],
  ) {
    this.#lastOf = lastOf;
    this.#hints = new Map(hints.map(({ node, addresses }) => [node as NodeId, addresses]));
    this.#hostFactOf = hostFactOf;
  }

  /** Returns a member's multiaddrs, best first. */
  of(node: NodeId): readonly string[] {
    const fact = this.#hostFactOf(node);
    const published = fact?.peerPort ? dialAddresses(fact, this.#lastOf(node)) : [];
    const given = this.#given.get(node);
    const port = fact?.peerPort || peerPortDefault;
    const known = [given ?? [], published].flat().map((address) => tcpMultiaddr(address, port));
    return [...new Set([...known, ...(this.#hints.get(node) ?? [])])];
  }

  /** Sets an IP address to try before the member's known addresses. Pass null to remove it. */
  give(node: NodeId, address: string | null): void {
    if (address === null) this.#given.delete(node);
    else this.#given.set(node, address);
  }

  /** Returns the 'address:port' of a member's HTTPS API, or null if it is unknown or not listening. */
  apiOf(node: NodeId): string | null {
    const fact = this.#hostFactOf(node);
    if (fact === undefined || fact.apiPort === 0 || fact.advertise === '') return null;
    return addressPort(fact.advertise, fact.apiPort);
  }
}

/**
 * Returns the addresses of a member that does not respond at its advertised one: where its tunnel responds, and last its
 * address inside the tunnel. Other members are dialed directly, so that a broken tunnel costs no quorum.
 */
export function natAddresses(
  node: Pick<NodeApi, 'self' | 'fact'>,
  peer: Pick<HostView, 'id' | 'node'>,
): readonly string[] {
  const tunnelOf = (owner: NodeId) => node.fact(tunnelTopic, owner)?.value ?? noTunnel;
  const { seen, relays } = tunnelOf(node.self.node);
  if (!(peer.id in seen || peer.id in relays)) return [];
  return [endpointAddress(seen[peer.id] ?? '') ?? [], tunnelOf(peer.node).address ?? []].flat();
}

/** Returns the IP addresses at which daemons and guards dial a member, best first. */
export function dialAddresses(fact: HostFact, last: readonly string[]): readonly string[] {
  const own = [...new Set([fact.advertise, ...fact.addresses])].filter((one) => one !== '');
  return [...new Set([...own.slice(0, last.length === 0 ? addressesMax : 2), ...last])];
}

/** Adds the address through which this host joined, because the admitting member may not know its own public address. */
export async function hintsOf(
  joined: Pick<Joined, 'peer' | 'peers'>,
): Promise<readonly PeerHint[]> {
  const { peer, peers } = joined;
  const [first, ...others] = peers;
  const found = await lookup(peer.replaceAll(/^\[|\]?:\d+$/g, '')).catch(() => null);
  if (first === undefined || found === null) return peers;
  const used = tcpMultiaddr(
    found.address,
    Number(first.addresses[0]?.split('/').at(-1) ?? peerPortDefault),
  );
  return [{ ...first, addresses: [...new Set([used, ...first.addresses])] }, ...others];
}

/**
 * Looks up the addresses of other members in the status that they publish, falling back to the addresses that this host
 * received when it joined.
 */
import type { NodeId } from '../../crdt/ids.ts';
import type { HostFact } from '../../crdt/facts/host-fact.ts';
import { addressPort, tcpMultiaddr } from '../net/format-address.ts';
import type { PeerHint } from '../trust/join-wire.ts';

const peerPortDefault = 7440;

export class PeerAddresses {
  readonly #hints: ReadonlyMap<NodeId, readonly string[]>;
  /**
   * The addresses supplied by an operator. They are not persisted, because a member publishes its own as soon as it
   * connects.
   */
  readonly #given = new Map<NodeId, string>();
  readonly #hostFactOf: (node: NodeId) => HostFact | undefined;

  constructor(hints: readonly PeerHint[], hostFactOf: (node: NodeId) => HostFact | undefined) {
    this.#hints = new Map(hints.map(({ node, addresses }) => [node as NodeId, addresses]));
    this.#hostFactOf = hostFactOf;
  }

  /** Returns a member's multiaddrs, best first. */
  of(node: NodeId): readonly string[] {
    const fact = this.#hostFactOf(node);
    const known =
      fact === undefined || fact.peerPort === 0
        ? []
        : [fact.advertise, ...fact.addresses]
            .filter((address) => address !== '')
            .map((address) => tcpMultiaddr(address, fact.peerPort));
    const given = this.#given.get(node);
    const first =
      given === undefined ? [] : [tcpMultiaddr(given, fact?.peerPort || peerPortDefault)];
    return [...new Set([...first, ...known, ...(this.#hints.get(node) ?? [])])];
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

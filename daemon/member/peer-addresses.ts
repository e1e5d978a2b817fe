/** Where other members are to be found: by what they say of themselves, and until then by what the join answer said. */
import type { NodeId } from '../../crdt/ids.ts';
import type { HostFact } from '../../crdt/facts/host-fact.ts';
import { addressPort, tcpMultiaddr } from '../net/written-address.ts';
import type { PeerHint } from '../trust/join-wire.ts';

const peerPortDefault = 7440;

export class PeerAddresses {
  readonly #hints: ReadonlyMap<NodeId, readonly string[]>;
  /** Given by an operator. Not stored: a member publishes its addresses as soon as it is connected. */
  readonly #given = new Map<NodeId, string>();
  readonly #hostFactOf: (node: NodeId) => HostFact | undefined;

  constructor(hints: readonly PeerHint[], hostFactOf: (node: NodeId) => HostFact | undefined) {
    this.#hints = new Map(hints.map(({ node, addresses }) => [node as NodeId, addresses]));
    this.#hostFactOf = hostFactOf;
  }

  /** Multiaddrs, best first. */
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

  /** Puts an IP address ahead of the known ones. Null removes it. */
  give(node: NodeId, address: string | null): void {
    if (address === null) this.#given.delete(node);
    else this.#given.set(node, address);
  }

  /** 'address:port' of its HTTPS API; null while that is closed, or nothing is known of it. */
  apiOf(node: NodeId): string | null {
    const fact = this.#hostFactOf(node);
    if (fact === undefined || fact.apiPort === 0 || fact.advertise === '') return null;
    return addressPort(fact.advertise, fact.apiPort);
  }
}

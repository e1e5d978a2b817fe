/**
 * Access control for all inbound peer connections. A key that does not belong to a cluster member is rejected as soon
 * as the Noise handshake has authenticated it. Connections that are not yet authenticated are limited in number and
 * duration. Known member addresses get generous limits, because many members may share one address behind NAT or on one
 * machine; other addresses get tight limits. The limits built into libp2p are set too high to trigger, because their
 * rejections cannot be counted.
 */
import type { ConnectionGater, MultiaddrConnection } from '@libp2p/interface';
import type { NodeId } from '../../crdt/ids.ts';
import { hostOf, nodeIdOf } from './peer-ids.ts';
import type { NetworkLimits, MutableCounters } from './limits.ts';

/**
 * The maximum number of addresses whose connection rate is tracked. When the table is full, unknown addresses are
 * rejected for the rest of the second.
 */
const addressesMax = 10_000;

export interface ConnectionAdmissionOptions {
  readonly limits: NetworkLimits;
  readonly isMember: (node: NodeId) => boolean;
  readonly connectionsOf: (node: NodeId) => number;
  readonly counters: MutableCounters;
}

export class ConnectionAdmission {
  readonly #options: ConnectionAdmissionOptions;
  /** The connections that have not authenticated yet, each with its address. */
  readonly #pending = new Map<MultiaddrConnection, string>();
  /** The number of new connections per address in the current second. */
  readonly #recent = new Map<string, number>();
  #recentSince = 0;
  /** The known addresses of members, which get higher connection limits. */
  knownHosts: ReadonlySet<string> = new Set();
  /** All connections are rejected while this is false. */
  isOpen = false;

  constructor(options: ConnectionAdmissionOptions) {
    this.#options = options;
  }

  readonly gater: ConnectionGater = {
    denyDialMultiaddr: () => false,
    denyInboundConnection: (connection) => !this.#admit(connection),
    denyInboundEncryptedConnection: (peer, connection) => {
      this.#pending.delete(connection);
      const node = nodeIdOf(peer);
      if (node === null || !this.#options.isMember(node)) {
        this.#options.counters.strangersRefused++;
        return true;
      }
      if (this.#options.connectionsOf(node) < this.#options.limits.connectionsPerMemberMax)
        return false;
      this.#options.counters.connectionsLimited++;
      return true;
    },
  };

  #admit(connection: MultiaddrConnection): boolean {
    if (!this.isOpen) return false;
    const host = hostOf(connection.remoteAddr);
    if (this.#isOverLimit(host)) {
      this.#options.counters.connectionsLimited++;
      return false;
    }
    this.#pending.set(connection, host);
    connection.addEventListener('close', () => {
      if (this.#pending.delete(connection)) this.#options.counters.handshakesFailed++;
    });
    return true;
  }

  #isOverLimit(host: string): boolean {
    const { limits } = this.#options;
    const isKnown = this.knownHosts.has(host);
    if (this.#pending.size >= limits.unprovenMax) return true;
    const unproven = [...this.#pending.values()].filter((one) => one === host);
    if (!isKnown && unproven.length >= limits.unprovenPerAddressMax) return true;
    const second = Math.floor(performance.now() / 1_000);
    if (second !== this.#recentSince) {
      this.#recentSince = second;
      this.#recent.clear();
    }
    const recent = (this.#recent.get(host) ?? 0) + 1;
    if (recent === 1 && !isKnown && this.#recent.size >= addressesMax) return true;
    this.#recent.set(host, recent);
    return (
      recent > (isKnown ? limits.knownConnectionsPerSecondMax : limits.connectionsPerSecondMax)
    );
  }
}

/**
 * Dials a member's addresses in order, starting with the last one that worked. Dials to the same member are serialized,
 * because libp2p merges concurrent dials into one connection even when two are needed.
 */
import type { Connection } from '@libp2p/interface';
import type { Multiaddr } from '@multiformats/multiaddr';
import type { NodeId } from '../../crdt/ids.ts';
import { dialAddress } from './peer-ids.ts';
import { abortConnection } from './abort-connection.ts';
import type { NetworkLimits, MutableCounters } from './limits.ts';
import { oneAtATime } from '../base/one-at-a-time.ts';

/** The maximum number of addresses tried per member. Any others are ignored. */
const addressesMax = 8;

export interface DialerOptions {
  readonly limits: NetworkLimits;
  readonly counters: MutableCounters;
  readonly addressesOf: (node: NodeId) => readonly string[];
  /** Opens a new connection and never reuses an existing one. */
  readonly connect: (address: Multiaddr, signal: AbortSignal) => Promise<Connection>;
}

export class Dialer {
  readonly #options: DialerOptions;
  readonly #lastGood = new Map<NodeId, string>();
  readonly #queues = new Map<NodeId, ReturnType<typeof oneAtATime>>();

  constructor(options: DialerOptions) {
    this.#options = options;
  }

  /**
   * Dials a member and passes the connection to `use`. If `use` throws, the connection is aborted and the next address
   * is tried. Throws the last error if every address fails.
   */
  dial<T>(
    node: NodeId,
    use: (connection: Connection, signal: AbortSignal) => Promise<T>,
    isStillWanted: () => boolean = () => true,
  ): Promise<T> {
    const queue = this.#queues.get(node) ?? oneAtATime();
    this.#queues.set(node, queue);
    return queue(async () => {
      let failure: unknown = new Error('no known address');
      for (const address of this.addresses(node)) {
        if (!isStillWanted()) throw new Error('no longer needed');
        const target = dialAddress(node, address);
        if (target === null) continue;
        this.#options.counters.dials++;
        const signal = AbortSignal.timeout(this.#options.limits.dialTimeoutMs);
        let connection: Connection | undefined;
        try {
          connection = await this.#options.connect(target, signal);
          const result = await use(connection, signal);
          this.#lastGood.set(node, address);
          return result;
        } catch (error) {
          if (connection !== undefined) abortConnection(connection, error);
          this.#options.counters.dialsFailed++;
          failure = error;
        }
      }
      throw failure;
    });
  }

  forget(node: NodeId): void {
    this.#lastGood.delete(node);
    this.#queues.delete(node);
  }

  addresses(node: NodeId): string[] {
    const good = this.#lastGood.get(node);
    const known = this.#options.addressesOf(node);
    const all = good !== undefined && known.includes(good) ? [good, ...known] : known;
    return [...new Set(all)].slice(0, addressesMax);
  }
}

/**
 * Keeps dialing every member until it is connected, with jittered backoff. The backoff is reset by a successful
 * connection, by a new address, and by the first reconnection after many failures, which suggests that the network is
 * back for all members. The keep-alive in libp2p is not used because it gives up after five attempts.
 */
import type { NodeId } from '../../crdt/ids.ts';
import type { Random } from '../base/ports.ts';
import type { NetworkLimits } from './limits.ts';

/** A connection must last at least this long to reset the reconnection backoff. */
const stableMs = 5_000;
/** To avoid simultaneous dials between two members, the one with the higher ID waits this long before dialing. */
const tieBreakDelayMs = 300;
/** After the network recovers, the dials to all members are spread over this interval. */
const spreadMs = 500;

export interface RedialOptions {
  readonly self: NodeId;
  readonly limits: NetworkLimits;
  readonly random: Random;
  readonly isConnected: (node: NodeId) => boolean;
  /** Dials a member. Resolves when connected, and throws if none of its addresses responds. */
  readonly dial: (node: NodeId) => Promise<void>;
  readonly onFailure: (node: NodeId, error: unknown) => void;
}

interface Wanted {
  backoffMs: number;
  timer?: NodeJS.Timeout | undefined;
  isDialing: boolean;
}

export class Redial {
  readonly #options: RedialOptions;
  readonly #wanted = new Map<NodeId, Wanted>();
  #dialing = 0;
  readonly #waiting: (() => void)[] = [];
  #isStopped = false;

  constructor(options: RedialOptions) {
    this.#options = options;
  }

  /** Starts keeping a connection to a node. Calling this again for the same node has no effect. */
  want(node: NodeId): void {
    if (this.#wanted.has(node) || this.#isStopped) return;
    this.#wanted.set(node, { backoffMs: this.#options.limits.redialMsMin, isDialing: false });
    this.#schedule(node, node < this.#options.self ? tieBreakDelayMs : 0);
  }

  forget(node: NodeId): void {
    clearTimeout(this.#wanted.get(node)?.timer);
    this.#wanted.delete(node);
  }

  /** Resets the backoff and dials a node soon. Used when its address has changed or its connection was found dead. */
  hurry(node: NodeId): void {
    const wanted = this.#wanted.get(node);
    if (wanted === undefined) return;
    wanted.backoffMs = this.#options.limits.redialMsMin;
    this.#schedule(
      node,
      this.#options.random.next() * spreadMs * (node < this.#options.self ? 1 : 0.2),
    );
  }

  /**
   * Records that a node has connected, in either direction. After a long outage this also speeds up the dials to other
   * nodes.
   */
  connected(node: NodeId): void {
    const { redialMsMin } = this.#options.limits;
    const wanted = this.#wanted.get(node);
    if (wanted === undefined || wanted.backoffMs <= 8 * redialMsMin) return;
    for (const [other, { backoffMs }] of this.#wanted) {
      if (backoffMs > 8 * redialMsMin && !this.#options.isConnected(other)) this.hurry(other);
    }
  }

  lost(node: NodeId, livedMs: number): void {
    const wanted = this.#wanted.get(node);
    if (wanted === undefined) return;
    if (livedMs >= stableMs) wanted.backoffMs = this.#options.limits.redialMsMin;
    this.#scheduleNext(node, wanted);
  }

  stop(): void {
    this.#isStopped = true;
    for (const node of this.#wanted.keys()) this.forget(node);
  }

  #schedule(node: NodeId, delayMs: number): void {
    const wanted = this.#wanted.get(node);
    if (wanted === undefined || this.#isStopped) return;
    clearTimeout(wanted.timer);
    wanted.timer = setTimeout(() => {
      wanted.timer = undefined;
      void this.#attempt(node, wanted);
    }, delayMs);
  }

  async #attempt(node: NodeId, wanted: Wanted): Promise<void> {
    if (wanted.isDialing || this.#options.isConnected(node)) return;
    wanted.isDialing = true;
    await this.#takeSlot();
    try {
      if (!this.#options.isConnected(node) && this.#wanted.has(node))
        await this.#options.dial(node);
    } catch (error) {
      this.#options.onFailure(node, error);
    } finally {
      wanted.isDialing = false;
      this.#dialing--;
      this.#waiting.shift()?.();
    }
    if (!this.#options.isConnected(node) && !wanted.timer) this.#scheduleNext(node, wanted);
  }

  #scheduleNext(node: NodeId, wanted: Wanted): void {
    this.#schedule(node, wanted.backoffMs * (0.5 + this.#options.random.next() / 2));
    wanted.backoffMs = Math.min(wanted.backoffMs * 2, this.#options.limits.redialMsMax);
  }

  async #takeSlot(): Promise<void> {
    while (this.#dialing >= this.#options.limits.dialsParallelMax) {
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
    this.#dialing++;
  }
}

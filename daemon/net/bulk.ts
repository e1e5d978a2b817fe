/**
 * Opens a second connection to a member on demand for potentially large traffic: image transfers, logs, exec and remote
 * calls. On the main (control) connection this traffic would delay liveness checks; a request alongside an unthrottled
 * transfer took 48 ms. If the member cannot be dialed, for example because it is behind NAT, the main connection is
 * used instead.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { Connection, Stream } from '@libp2p/interface';
import type { NodeId } from '../../crdt/ids.ts';
import { ClusterError, reasonOf } from '../base/errors.ts';
import type { Dialer } from './dialer.ts';
import { abortConnection } from './abort-connection.ts';
import { timeoutOr } from './timeout-signal.ts';
import type { NetworkLimits } from './limits.ts';

const dialWaitMs = 5_000;
const natWaitMs = 1_000;
const redialMs = 30_000;

export interface BulkOptions {
  readonly dialer: Dialer;
  /**
   * Returns the main connection to a member, which carries the cluster protocol, or null if the member is not
   * connected.
   */
  readonly controlConnection: (node: NodeId) => Connection | null;
  /** Describes how long ago the member was last heard from, for error messages. */
  readonly lastSeen: (node: NodeId) => string;
  readonly nameOf: (node: NodeId) => string;
  readonly limits: NetworkLimits;
}

export class Bulk {
  readonly #options: BulkOptions;
  readonly #connections = new Map<NodeId, Connection>();
  /** Dials that are in progress or have recently failed, by the member's main connection. */
  readonly #dials = new WeakMap<Connection, Promise<void>>();
  /** Other streams wait for a connection's first, because libp2p aborts one that gets more than ten before it is ready. */
  readonly #firstStreams = new WeakMap<Connection, Promise<unknown>>();

  constructor(options: BulkOptions) {
    this.#options = options;
  }

  /**
   * Opens a stream to a member, or throws HOST_UNREACHABLE. Set `isSmall` if the stream carries only a few packets, so
   * that it can share the main connection instead of using a second one.
   */
  async openStream(
    node: NodeId,
    protocol: string,
    options: { readonly signal?: AbortSignal | undefined; readonly isSmall?: boolean } = {},
  ): Promise<Stream> {
    const { signal, isSmall = false } = options;
    const both = timeoutOr(this.#options.limits.streamStepMs, signal);
    let connection: Connection | undefined;
    try {
      connection = await this.#connection(node, isSmall);
      const first = this.#firstStreams.get(connection);
      if (first !== undefined) await first;
      both.throwIfAborted();
      const opening = connection.newStream(protocol, {
        signal: both,
        maxOutboundStreams: this.#options.limits.streamsPerPeerMax,
      });
      if (first === undefined) this.#firstStreams.set(connection, Promise.allSettled([opening]));
      return await opening;
    } catch (error) {
      const hasTimedOut = both.reason instanceof Error && both.reason.name === 'TimeoutError';
      if (hasTimedOut && connection !== undefined) this.#retire(node, connection);
      if (signal?.aborted === true) throw signal.reason;
      throw this.unreachable(node, error);
    }
  }

  unreachable(node: NodeId, error: unknown): ClusterError {
    if (error instanceof ClusterError) return error;
    const { nameOf, lastSeen } = this.#options;
    const details = { host: nameOf(node), state: reasonOf(error), ago: lastSeen(node) };
    return new ClusterError('HOST_UNREACHABLE', details, error);
  }

  drop(node: NodeId, reason: string): void {
    const connection = this.#connections.get(node);
    if (connection !== undefined) abortConnection(connection, reason);
    this.#connections.delete(node);
  }

  /**
   * Stops using a second connection that did not respond. Nothing pings it, so this is the only sign that a router has
   * dropped it. Its other streams may continue, because it may only be congested.
   */
  #retire(node: NodeId, connection: Connection): void {
    if (this.#connections.get(node) !== connection) return;
    this.#connections.delete(node);
    if (connection.streams.length === 0) abortConnection(connection, 'no response');
  }

  async #connection(node: NodeId, isSmall: boolean): Promise<Connection> {
    const control = this.#options.controlConnection(node);
    if (control === null) throw new Error('not connected');
    if (isSmall) return control;
    const open = this.#usable(node);
    if (open !== null) return open;
    if (!this.#dials.has(control)) this.#dials.set(control, this.#dial(node, control));
    await this.#dials.get(control);
    return this.#usable(node) ?? control;
  }

  /** Never rejects. A member that dialed this host may be behind NAT, so streams do not wait for long. */
  async #dial(node: NodeId, control: Connection): Promise<void> {
    const forget = (): void => void this.#dials.delete(control);
    const dial = this.#options.dialer
      .dial(node, (connection) => Promise.resolve(this.#connections.set(node, connection)))
      .then(forget, () => setTimeout(forget, redialMs).unref());
    await Promise.race([
      dial,
      delay(control.direction === 'inbound' ? natWaitMs : dialWaitMs, null, { ref: false }),
    ]);
  }

  #usable(node: NodeId): Connection | null {
    const known = this.#connections.get(node);
    return known?.status === 'open' ? known : null;
  }
}

/**
 * Manages the connection to one member: at most one active session (a connection that has completed the handshake) and
 * a queue of outgoing messages.
 *
 * If two members dial each other simultaneously, both keep the session dialed by the member with the lower ID.
 * Otherwise a new session replaces the old one, even if the old one seems healthy: a peer dials only after losing its
 * session, through a restart or a network failure that this side has not noticed yet.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { NodeId } from '../../crdt/ids.ts';
import type { Log } from '../base/ports.ts';
import { Outbox } from './outbox.ts';
import type { Session } from './session.ts';
import { abortConnection } from './abort-connection.ts';
import { tagged } from './framed-stream.ts';
import type { NetworkLimits, MutableCounters } from './limits.ts';

/**
 * If two peers each open a connection to the other within this interval, they are considered to have dialed
 * simultaneously.
 */
const simultaneousMs = 5_000;
/** How long a redundant or replaced connection stays open to deliver the messages in flight. */
const retireMs = 500;
const finishMs = 300;
/** The time allowed for the last bytes in the socket buffer to reach the other host. */
const flushMs = 30;
/** The message types. After the handshake, the first byte of every message is its type. */
const kindFrame = 0;
const kindPing = 1;
const kindPong = 2;
const batchBytesMax = 64 << 10;

export interface LinkOptions {
  readonly self: NodeId;
  readonly node: NodeId;
  readonly limits: NetworkLimits;
  readonly counters: MutableCounters;
  readonly log: Log;
  readonly onFrame: (from: NodeId, frame: Uint8Array) => void;
  /** Called when the peer connects or disconnects. A peer restart is reported as a disconnect followed by a connect. */
  readonly onPeer: (peer: NodeId, isConnected: boolean) => void;
  /** Called when the active session is lost. `livedMs` is how long it was open. */
  readonly onLost: (livedMs: number) => void;
}

export class Link {
  readonly #options: LinkOptions;
  readonly #outbox: Outbox;
  #session: Session | null = null;
  #isPumping = false;
  /**
   * When the oldest message that the peer has not responded to was sent, or null if nothing was sent since the peer was
   * last heard from.
   */
  #unansweredSinceMs: number | null = null;
  #tickedMs = performance.now();
  /** The `performance.now()` time of the last received frame, or null if there has been none. */
  lastFrameMs: number | null = null;

  constructor(options: LinkOptions) {
    this.#options = options;
    this.#outbox = new Outbox(options.limits.queuedBytesPerPeerMax);
  }

  get session(): Session | null {
    return this.#session;
  }

  /**
   * Adopts a session that has completed its handshake. The peer is reported as connected before its first frame is
   * delivered.
   */
  add(session: Session): void {
    if (session.framed.ended.aborted) return;
    session.framed.ended.addEventListener('abort', () => this.#lost(session));
    const current = this.#session;
    if (current === null) {
      this.#session = session;
      this.#options.onPeer(this.#options.node, true);
    } else if (this.#isReplacedBy(current, session)) {
      this.#session = session;
      void this.#retire(current);
      if (current.run !== session.run) this.#announceRestart();
    } else {
      void this.#retire(session);
    }
    this.#unansweredSinceMs = null;
    session.framed.push((message) => this.#receive(message));
    this.#startPump();
  }

  send(frame: Uint8Array): void {
    if (this.#session === null) this.#options.counters.framesDroppedUnconnected++;
    else this.#queue(kindFrame, frame);
  }

  /**
   * Closes the connection if it seems to have been dropped silently, because sent messages go unanswered or nothing
   * arrives for a long time. This adds no traffic while messages are arriving, whereas libp2p's own monitor would send
   * ten packets per connection and interval from each side. `idleScale` stretches the limits for an idle connection.
   */
  tick(idleScale: number): void {
    const nowMs = performance.now();
    const { sweepMs, quietMs, silentMs, unansweredMs } = this.#options.limits;
    // If this process was stalled, responses may still be waiting unread in the socket.
    const isLate = nowMs - this.#tickedMs > 2 * sweepMs + 1_000;
    this.#tickedMs = nowMs;
    const session = this.#session;
    if (session === null) return;
    if (isLate && this.#unansweredSinceMs !== null) this.#unansweredSinceMs = nowMs;
    const heardMs = nowMs - Math.max(session.openedMs, this.lastFrameMs ?? 0);
    const waitingMs = this.#unansweredSinceMs === null ? 0 : nowMs - this.#unansweredSinceMs;
    if ((heardMs > silentMs * idleScale && !isLate) || waitingMs > unansweredMs) {
      abortConnection(session.connection, 'silent');
    } else if (heardMs > quietMs * idleScale || waitingMs > unansweredMs / 3) {
      this.#queue(kindPing);
    }
  }

  drop(reason: string): void {
    if (this.#session !== null) abortConnection(this.#session.connection, reason);
  }

  /** Flushes the queued frames with a short timeout and closes the stream. Nothing may be sent afterward. */
  async finish(): Promise<void> {
    const session = this.#session;
    if (session === null) return;
    const frames = this.#outbox.take(Infinity);
    if (frames.length > 0) await session.framed.send(frames, finishMs);
    await session.framed.close(AbortSignal.timeout(finishMs));
    await pause(flushMs);
  }

  /** Pings the peer after a local address change, and closes the session unless it responds within `verifyMs`. */
  async verify(): Promise<void> {
    const session = this.#session;
    if (session === null) return;
    const askedMs = performance.now();
    this.#queue(kindPing);
    await pause(this.#options.limits.verifyMs, undefined, { ref: false });
    if (this.#session !== session || (this.lastFrameMs ?? 0) >= askedMs) return;
    // This process was stalled, so the response may still be waiting unread in the socket.
    if (performance.now() - askedMs > 2 * this.#options.limits.verifyMs) return this.verify();
    abortConnection(session.connection, 'no response after a local address change');
  }

  #isReplacedBy(current: Session, session: Session): boolean {
    if (current.run !== session.run || current.isDialedByUs === session.isDialedByUs) return true;
    if (session.openedMs - current.openedMs > simultaneousMs) return true;
    return session.isDialedByUs === this.#options.self < this.#options.node;
  }

  #announceRestart(): void {
    this.#outbox.clear();
    this.#options.onPeer(this.#options.node, false);
    this.#options.onPeer(this.#options.node, true);
  }

  /** Queues a copy of the frame, so that the caller can reuse its buffer. */
  #queue(kind: number, frame: Uint8Array = new Uint8Array(0)): void {
    if (kind !== kindPong) this.#unansweredSinceMs ??= performance.now();
    this.#options.counters.framesDroppedFull += this.#outbox.add(tagged(kind, frame));
    this.#startPump();
  }

  /** Handles an incoming message. Unknown message types from newer versions are ignored. */
  #receive(message: Uint8Array): void {
    const { counters, node, onFrame } = this.#options;
    counters.bytesReceived += message.length;
    this.lastFrameMs = performance.now();
    this.#unansweredSinceMs = null;
    if (message[0] === kindPing) this.#queue(kindPong);
    if (message[0] !== kindFrame) return;
    onFrame(node, message.subarray(1));
  }

  #lost(session: Session): void {
    abortConnection(session.connection, 'the control stream closed');
    if (session.framed.isMalformed) this.#options.counters.protocolErrors++;
    if (this.#session !== session) return;
    this.#session = null;
    this.#options.counters.framesDroppedUnconnected += this.#outbox.clear();
    this.#options.onPeer(this.#options.node, false);
    this.#options.onLost(performance.now() - session.openedMs);
  }

  async #retire(session: Session): Promise<void> {
    try {
      await session.framed.close(AbortSignal.timeout(retireMs));
      await pause(retireMs);
      await session.connection.close();
    } catch (error) {
      // The peer may have closed the session first, which is harmless.
      this.#options.log.debug('net.retire', { node: this.#options.node, error });
      abortConnection(session.connection, 'replaced by another connection');
    }
  }

  #startPump(): void {
    if (this.#isPumping || this.#outbox.isEmpty) return;
    this.#isPumping = true;
    // Defer sending so that frames queued in the same tick share a packet.
    queueMicrotask(() => void this.#pump());
  }

  async #pump(): Promise<void> {
    while (this.#session !== null && !this.#outbox.isEmpty) {
      const session = this.#session;
      const frames = this.#outbox.take(batchBytesMax);
      try {
        await session.framed.send(frames, this.#options.limits.writeStallMs);
        for (const frame of frames) this.#options.counters.bytesSent += frame.length;
      } catch (error) {
        this.#options.log.debug('net.write-failed', { node: this.#options.node, error });
        abortConnection(session.connection, 'writing stalled or failed');
      }
    }
    this.#isPumping = false;
  }
}

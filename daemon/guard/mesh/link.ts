/**
 * One connection between two guards after the Noise handshake. They exchange certificates and then frames of messages.
 *
 * The dialing side sends its certificate first, and the other side responds with its own only to a cluster member.
 * Nothing else is read before that. Each certificate comes with the supported wire versions; if there is no common one,
 * both sides log it and disconnect. An unresponsive connection is closed after about a second, so that recovery from a
 * partition uses a new connection instead of waiting many seconds for TCP retransmission backoff (Node.js cannot set
 * TCP_USER_TIMEOUT).
 */
import type { HostId } from '../../../crdt/ids.ts';
import { systemCrypto } from '../../base/crypto.ts';
import { readLeaseCertificate, type LeaseCertificate } from '../../lease/wire/certificate.ts';
import {
  FrameDecoder,
  FrameEncoder,
  commonVersion,
  rangeOf,
  wireVersions,
} from '../../lease/wire/codec.ts';
import type { Message } from '../../lease/wire/messages.ts';
import { leaseLimits } from '../../lease/model.ts';
import type { SecureChannel, ChannelEvents, Frame } from './secure-channel.ts';
import { jsonOrNull } from '../../../crdt/json.ts';

export const frameKinds = { certificate: 0, messages: 1, ping: 2, pong: 3 } as const;

const certificateBytesMax = 1_024;
/**
 * Maximum number of bytes buffered on the socket. Further frames wait in the queue, where stale ones can still be
 * dropped.
 */
const kernelBytesMax = 256 << 10;
const empty = new Uint8Array(0);

export interface LinkEvents {
  /** Returns the host that the certificate authenticates, or null if the peer is not a member. */
  admit(certificate: LeaseCertificate, leaseKey: string): HostId | null;
  /** Called after the certificate exchange, once `link.host` is authenticated. */
  onReady(link: Link): void;
  /** Called when a member has no wire version in common with this guard. The connection is closed. */
  onOtherVersion(host: HostId, theirs: readonly [number, number]): void;
  /** Called with the messages of one frame. `bytes` is the size of that frame. */
  onMessages(link: Link, messages: readonly Message[], bytes: number): void;
  /** Called when a frame cannot be decoded. The connection is closed. */
  onRejected(link: Link, why: string): void;
  onUnauthenticated(link: Link): void;
  onClose(link: Link): void;
  onDrain(link: Link): void;
}

export class Link {
  readonly direction: 'inbound' | 'outbound';
  readonly #channel: SecureChannel;
  readonly #events: LinkEvents;
  readonly #own: Uint8Array;
  readonly #encoder = new FrameEncoder();
  readonly #decoder = new FrameDecoder();
  #host: HostId | null = null;
  #isClosed = false;
  /** The number of timer ticks since a request was sent without anything being received, or null if none is outstanding. */
  #unansweredTicks: number | null = null;
  /** The number of timer ticks since anything was received. */
  #idleTicks = 0;
  /** The monotonic time at which the last frame was received, on the transport's clock. */
  lastHeardMs: number;
  readonly #nowMs: () => number;

  constructor(options: {
    readonly open: (events: ChannelEvents) => SecureChannel;
    readonly direction: 'inbound' | 'outbound';
    readonly certificate: LeaseCertificate;
    readonly events: LinkEvents;
    readonly nowMs: () => number;
  }) {
    this.direction = options.direction;
    this.#events = options.events;
    this.#nowMs = options.nowMs;
    this.lastHeardMs = options.nowMs();
    this.#own = Buffer.from(JSON.stringify({ ...options.certificate, wire: wireVersions }));
    this.#channel = options.open({
      onFrame: (frame) => this.#onFrame(frame),
      onClose: () => this.#onClose(),
      onDrain: () => this.#events.onDrain(this),
      bodyBytesMax: () => this.#bodyBytesMax(),
    });
    if (this.direction === 'outbound') this.#send(frameKinds.certificate, this.#own);
  }

  /** The peer's host id, or null until it has been authenticated as a member. */
  get host(): HostId | null {
    return this.#host;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get canTake(): boolean {
    return this.#host !== null && !this.#isClosed && this.#channel.queuedBytes < kernelBytesMax;
  }

  /**
   * Sends messages and returns the number of frames and bytes used. `isAnswer` marks responses, which start no reply
   * timeout; otherwise a voter would ping the lease holder after every renewal.
   */
  sendMessages(
    messages: readonly Message[],
    { isAnswer }: { readonly isAnswer: boolean },
  ): { readonly frames: number; readonly bytes: number } {
    const frames = this.#encoder.encode(messages);
    for (const body of frames) this.#send(frameKinds.messages, body);
    if (!isAnswer) this.#unansweredTicks ??= 0;
    return { frames: frames.length, bytes: frames.reduce((sum, body) => sum + body.length, 0) };
  }

  /**
   * Checks that the peer is alive, and returns false after closing an unresponsive connection. The transport calls this
   * at a fixed interval. Timeouts are counted in calls rather than in time, so that after this process stalls, buffered
   * responses are read before the peer is given up on.
   */
  look(limits: {
    readonly pingAfter: number;
    readonly closeAfter: number;
    readonly idle: number;
  }): boolean {
    this.#idleTicks += 1;
    if (this.#unansweredTicks === null) {
      if (this.#idleTicks >= limits.idle && this.#host !== null) {
        this.#send(frameKinds.ping, empty);
        this.#unansweredTicks = 0;
        this.#idleTicks = 0;
      }
      return true;
    }
    this.#unansweredTicks += 1;
    if (this.#unansweredTicks === limits.pingAfter) this.#send(frameKinds.ping, empty);
    if (this.#unansweredTicks < limits.closeAfter) return true;
    this.close();
    return false;
  }

  close(): void {
    this.#channel.close();
    this.#onClose();
  }

  #onFrame(frame: Frame): void {
    if (this.#isClosed) return;
    this.#unansweredTicks = null;
    this.#idleTicks = 0;
    this.lastHeardMs = this.#nowMs();
    if (this.#host === null) {
      this.#onFirst(frame);
      return;
    }
    if (frame.kind === frameKinds.messages) this.#onMessages(frame.body);
    if (frame.kind === frameKinds.ping) this.#send(frameKinds.pong, empty);
  }

  #onMessages(body: Uint8Array): void {
    const messages = this.#decoder.decode(body);
    if (!('rejected' in messages)) {
      this.#events.onMessages(this, messages, body.length);
      return;
    }
    this.#events.onRejected(this, messages.rejected);
    this.close();
  }

  #onFirst({ kind, body }: Frame): void {
    // Invalid JSON is not an error here, because the peer has not been authenticated yet and may send anything.
    const first = kind === frameKinds.certificate ? jsonOrNull(Buffer.from(body).toString()) : null;
    const certificate = readLeaseCertificate(first, systemCrypto);
    const host =
      certificate === null ? null : this.#events.admit(certificate, this.#channel.leaseKey);
    if (host === null) {
      this.#events.onUnauthenticated(this);
      this.close();
      return;
    }
    // Send our certificate even to a member with an incompatible version, so that it can log the mismatch too.
    if (this.direction === 'inbound') this.#send(frameKinds.certificate, this.#own);
    const theirs = (first as { readonly wire?: unknown }).wire;
    if (commonVersion(theirs) === null) {
      this.#isClosed = true;
      this.#events.onOtherVersion(host, rangeOf(theirs));
      this.#channel.end();
      return;
    }
    this.#host = host;
    this.#events.onReady(this);
  }

  #bodyBytesMax(): number {
    if (this.#isClosed) return -1;
    return this.#host === null ? certificateBytesMax : leaseLimits.frameBytesMax;
  }

  #send(kind: number, body: Uint8Array): void {
    this.#channel.send({ kind, body });
  }

  #onClose(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#events.onClose(this);
  }
}

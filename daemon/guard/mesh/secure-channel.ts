/** A Noise-encrypted channel over a plain TCP socket. It authenticates the peer's key and carries frames of bytes. */
import type { Socket } from 'node:net';
import { noise } from '@libp2p/noise';
import { privateKeyFromRaw } from '@libp2p/crypto/keys';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import type { MessageStream, StreamMessageEvent, Logger } from '@libp2p/interface';
import { hex } from '../../../crdt/ids.ts';
import { keyPairFromSeed } from '../../base/crypto.ts';
import { noiseCrypto } from './noise-crypto.ts';
import { AbstractMessageStream, type SendResult } from '@libp2p/utils';

/** The first frame has the same header in every wire version: one byte for the kind and four for the length. */
const firstHeadBytes = 5;
/**
 * All later frames have a varint header (7 bits per byte, least significant first) that combines the kind and the
 * length.
 */
const headBytesMax = 5;
const kindBits = 3;

export interface Frame {
  /** The frame kind, from 0 to 7. */
  readonly kind: number;
  readonly body: Uint8Array;
}

export interface SecureChannel {
  /**
   * The public key of the peer's guard process, as 64 hex digits. The handshake proved that the peer has the private
   * key.
   */
  readonly leaseKey: string;
  send(frame: Frame): void;
  /** The number of bytes not yet handed to the kernel. */
  readonly queuedBytes: number;
  close(): void;
  /** Closes the channel after all queued data has been sent. */
  end(): void;
}

export interface ChannelEvents {
  onFrame(frame: Frame): void;
  /** Called exactly once, when the channel closes. */
  onClose(): void;
  onDrain(): void;
  /** Returns the largest frame body currently accepted. It is small until the peer has been authenticated as a member. */
  bodyBytesMax(): number;
}

export type OpenChannel = (
  socket: Socket,
  direction: 'inbound' | 'outbound',
  signal: AbortSignal,
) => Promise<(events: ChannelEvents) => SecureChannel>;

/** Returns a function that opens encrypted channels. `seed` is the 32-byte seed of this guard's key. */
export function channelOpener(seed: Uint8Array): OpenChannel {
  // Pass the public key along with the seed. Otherwise libp2p would derive it with libraries that nothing else here
  // needs.
  const privateKey = privateKeyFromRaw(Buffer.concat([seed, keyPairFromSeed(seed).publicKey]));
  if (privateKey.type !== 'Ed25519') throw new Error('the lease key must be an Ed25519 key');
  const encrypter = noise({ crypto: noiseCrypto })({
    privateKey,
    peerId: peerIdFromPrivateKey(privateKey),
    logger: { forComponent: () => noopLogger },
    // There is only one stream per connection, so stub out libp2p's upgrader, which negotiates multiplexers.
    upgrader: { getStreamMuxers: () => new Map() } as never,
  });
  return async (socket, direction, signal) => {
    socket.setNoDelay(true);
    const stream = new SocketStream(socket, direction);
    const options = { signal, skipStreamMuxerNegotiation: true };
    const secured =
      direction === 'outbound'
        ? await encrypter.secureOutbound(stream, options)
        : await encrypter.secureInbound(stream, options);
    const key = secured.remotePeer.publicKey?.raw;
    if (key === undefined) throw new Error('the peer has no public key');
    return (events) => channelOver(socket, secured.connection, hex(key), events);
  };
}

function channelOver(
  socket: Socket,
  stream: MessageStream,
  leaseKey: string,
  events: ChannelEvents,
): SecureChannel {
  const reader = new FrameReader();
  stream.addEventListener('message', (event: StreamMessageEvent) => {
    const { data } = event;
    const bytes = data instanceof Uint8Array ? data : data.subarray();
    if (!reader.push(bytes, events)) socket.destroy();
  });
  let isFirst = true;
  socket.once('close', () => events.onClose());
  // A decryption failure ends the stream but leaves the socket open, so close it here.
  stream.addEventListener('close', () => socket.destroy());
  socket.on('drain', () => events.onDrain());
  return {
    leaseKey,
    send: ({ kind, body }) => {
      if (stream.status !== 'open') return;
      const head = isFirst ? encodeFirstHeader(kind, body.length) : encodeHeader(kind, body.length);
      isFirst = false;
      stream.send(Buffer.concat([head, body]));
    },
    get queuedBytes() {
      return socket.writableLength;
    },
    close: () => socket.destroy(),
    end: () => socket.destroySoon(),
  };
}

function encodeFirstHeader(kind: number, length: number): Uint8Array {
  const head = Buffer.alloc(firstHeadBytes);
  head.writeUInt8(kind, 0);
  head.writeUInt32LE(length, 1);
  return head;
}

function encodeHeader(kind: number, length: number): Uint8Array {
  const head: number[] = [];
  let rest = length * 2 ** kindBits + kind;
  for (; rest >= 128; rest = Math.floor(rest / 128)) head.push(128 + (rest % 128));
  return Uint8Array.of(...head, rest);
}

interface Head {
  readonly kind: number;
  readonly length: number;
  readonly bytes: number;
}

class FrameReader {
  #buffer: Buffer = Buffer.alloc(0);
  #isFirst = true;

  /** Buffers received bytes and emits complete frames. Returns false if the peer violates the protocol. */
  push(bytes: Uint8Array, events: ChannelEvents): boolean {
    this.#buffer =
      this.#buffer.length === 0 ? Buffer.from(bytes) : Buffer.concat([this.#buffer, bytes]);
    for (;;) {
      const head = this.#isFirst ? parseFirstHeader(this.#buffer) : parseHeader(this.#buffer);
      if (head === null) return this.#buffer.length < headBytesMax;
      if (head.length > events.bodyBytesMax()) return false;
      const end = head.bytes + head.length;
      if (this.#buffer.length < end) return true;
      const body = this.#buffer.subarray(head.bytes, end);
      this.#buffer = this.#buffer.subarray(end);
      this.#isFirst = false;
      events.onFrame({ kind: head.kind, body });
    }
  }
}

/** Parses the first frame's header, or returns null if it is incomplete. */
function parseFirstHeader(buffer: Buffer): Head | null {
  if (buffer.length < firstHeadBytes) return null;
  return { kind: buffer.readUInt8(0), length: buffer.readUInt32LE(1), bytes: firstHeadBytes };
}

/** Parses a varint frame header, or returns null if it is incomplete or too long. */
function parseHeader(buffer: Buffer): Head | null {
  let value = 0;
  for (let at = 0; at < Math.min(buffer.length, headBytesMax); at++) {
    const byte = buffer.readUInt8(at);
    value += (byte & 127) * 128 ** at;
    if (byte >= 128) continue;
    const length = Math.floor(value / 2 ** kindBits);
    return { kind: value % 2 ** kindBits, length, bytes: at + 1 };
  }
  return null;
}

/** Maximum number of received bytes that have not been consumed yet. */
const readBufferBytesMax = 2 << 20;

/** Adapts a TCP socket to the message stream interface that `@libp2p/noise` requires. */
class SocketStream extends AbstractMessageStream {
  readonly #socket: Socket;

  constructor(socket: Socket, direction: 'inbound' | 'outbound') {
    super({ log: noopLogger, direction, maxReadBufferLength: readBufferBytesMax });
    this.#socket = socket;
    socket.on('data', (bytes: Buffer) => this.onData(bytes));
    socket.on('drain', () => this.safeDispatchEvent('drain'));
    socket.on('error', (error) => this.abort(error));
    socket.on('close', () => this.onTransportClosed());
  }

  // The argument is a Uint8ArrayList, a type that libp2p does not re-export.
  override sendData(data: Parameters<AbstractMessageStream['sendData']>[0]): SendResult {
    // Join the list, so that a Noise message's length and body go out in a single write and packet.
    return { sentBytes: data.byteLength, canSendMore: this.#socket.write(data.subarray()) };
  }

  override sendReset(): void {
    this.#socket.destroy();
  }

  override sendPause(): void {
    this.#socket.pause();
  }

  override sendResume(): void {
    this.#socket.resume();
  }

  override async close(): Promise<void> {
    this.#socket.destroySoon();
  }
}

const ignore = (): void => undefined;
/** A no-op logger. Unauthenticated peers can cause any number of errors, and the transport counts those that matter. */
const noopLogger: Logger = Object.assign(ignore, {
  enabled: false,
  error: ignore,
  trace: ignore,
  newScope: () => noopLogger,
});

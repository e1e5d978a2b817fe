/**
 * Adapts a TCP socket to the message stream interface that `@libp2p/noise` requires. No other part of libp2p is used.
 */
import type { Socket } from 'node:net';
import type { Logger } from '@libp2p/interface';
import { AbstractMessageStream, type SendResult } from '@libp2p/utils';

/** Maximum number of received bytes that have not been consumed yet. */
const readBufferBytesMax = 2 << 20;

export class SocketStream extends AbstractMessageStream {
  readonly #socket: Socket;

  constructor(socket: Socket, direction: 'inbound' | 'outbound') {
    super({ log: noopLogger, direction, maxReadBufferLength: readBufferBytesMax });
    this.#socket = socket;
    socket.on('data', (bytes) => this.onData(bytes));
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

function createNoopLogger(): Logger {
  const log = (): void => undefined;
  return Object.assign(log, {
    enabled: false,
    error: log,
    trace: log,
    newScope: () => noopLogger,
  });
}

/** A no-op logger. Unauthenticated peers can cause any number of errors, and the transport counts those that matter. */
export const noopLogger: Logger = createNoopLogger();

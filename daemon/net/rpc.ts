/**
 * Request-reply calls and message streams between members. A reply starts with a status byte: 0 followed by the result,
 * or 1 followed by the error's code and details in CBOR.
 */
import { decode, encode } from '../../crdt/codec.ts';
import type { NodeId } from '../../crdt/ids.ts';
import { invalid, asClusterError, ClusterError, errorTable, reasonOf } from '../base/errors.ts';
import type { ErrorCode, ErrorDetails } from '../base/errors.ts';
import type { Log } from '../base/ports.ts';
import type { Bulk } from './bulk.ts';
import { FramedStream, tagged } from './framed-stream.ts';
import type { Pacer } from './pacer.ts';
import type { Stream } from '@libp2p/interface';
import type { Config } from '../base/config.ts';
import type { NetworkLimits } from './limits.ts';
import { coalesceWindowUpdates } from './coalesced-writes.ts';

const callTimeoutMs = 30_000;
const closeTimeoutMs = 5_000;
/** A stream is considered lost if the receiving side accepts no data for this long. */
const sendStallMs = 60_000;

export const streamProtocols = {
  calls: 'stream',
  copies: 'copy',
  keys: 'keys',
  secrets: 'secrets',
  boots: 'boots',
  logs: 'logs',
  volumes: 'volumes',
  facts: 'facts',
} as const;

/**
 * What a stream is used for: `calls` (the default) for remote logs and exec, `copies` for storage replication, which is
 * rate limited, `keys` for the keys of site certificates, and the others for the requests of plugins.
 */
export type StreamPurpose = keyof typeof streamProtocols;

export type CallHandler = (
  from: NodeId,
  request: Uint8Array,
  signal: AbortSignal,
) => Promise<Uint8Array>;
export type StreamHandler = (from: NodeId, stream: MessageStream) => Promise<void>;

export interface CallOptions {
  readonly signal?: AbortSignal;
  /** The call's timeout. Defaults to 30 seconds. */
  readonly timeoutMs?: number;
}

export interface MessageStream {
  readonly peer: NodeId;
  /**
   * Sends a message of at most `frameBytesMax` bytes. Await the result for backpressure. Throws HOST_UNREACHABLE if the
   * stream is lost or stalls for `patienceMs` (one minute by default).
   */
  send(message: Uint8Array, patienceMs?: number): Promise<void>;
  /**
   * The incoming messages, for a single reader. Iteration ends when the peer closes the stream, and throws
   * HOST_UNREACHABLE if the stream is lost.
   */
  readonly messages: AsyncIterable<Uint8Array>;
  /** Closes the sending side. Messages that were already sent are still delivered. */
  close(): Promise<void>;
  abort(reason: string): void;
  /** A signal that is aborted when the stream ends for any reason. */
  readonly ended: AbortSignal;
}

export interface RpcOptions {
  readonly bulk: Bulk;
  /** Returns the full name of one of the cluster's protocols. */
  readonly protocol: (name: string) => string;
  /** The rate limiter that is shared by all bulk transfers. */
  readonly pacer: Pacer;
  readonly config: Config;
  readonly limits: NetworkLimits;
  readonly log: Log;
}

export class Rpc {
  readonly #options: RpcOptions;
  #callHandler: CallHandler | null = null;
  readonly #streamHandlers = new Map<StreamPurpose, StreamHandler>();

  constructor(options: RpcOptions) {
    this.#options = options;
  }

  onCall(handle: CallHandler): void {
    this.#callHandler = handle;
  }

  onStream(handle: StreamHandler, purpose: StreamPurpose): void {
    this.#streamHandlers.set(purpose, handle);
  }

  async call(node: NodeId, request: Uint8Array, options: CallOptions = {}): Promise<Uint8Array> {
    const { bulk, protocol, config } = this.#options;
    this.#assertFits('request', request);
    const timeoutMs = options.timeoutMs ?? callTimeoutMs;
    const limit = AbortSignal.timeout(timeoutMs);
    const signal = options.signal === undefined ? limit : AbortSignal.any([limit, options.signal]);
    const stream = await bulk.openStream(node, protocol('rpc'), { signal: options.signal });
    try {
      const framed = new FramedStream(stream, config.frameBytesMax + 1);
      await framed.send([request], timeoutMs);
      const reply = await framed.next(signal);
      if (reply === null) throw new Error('the peer closed the call without replying');
      await stream.close({ signal: AbortSignal.timeout(closeTimeoutMs) });
      return openReply(reply);
    } catch (error) {
      stream.abort(new Error('call aborted'));
      if (options.signal?.aborted === true) throw options.signal.reason;
      if (!limit.aborted) throw bulk.unreachable(node, error);
      const details = {
        what: `a call to host ${node}`,
        seconds: timeoutMs / 1_000,
        todo: 'try again',
      };
      throw new ClusterError('TIMED_OUT', details, error);
    }
  }

  async openStream(
    node: NodeId,
    purpose: StreamPurpose,
    signal?: AbortSignal,
  ): Promise<MessageStream> {
    const { bulk, protocol } = this.#options;
    const stream = await bulk.openStream(node, protocol(streamProtocols[purpose]), { signal });
    return this.#messageStream(node, stream, purpose);
  }

  /** Handles one incoming call. Never throws. */
  async serveCall(from: NodeId, stream: Stream): Promise<void> {
    const framed = new FramedStream(stream, this.#options.config.frameBytesMax);
    try {
      const request = await framed.next(AbortSignal.timeout(this.#options.limits.streamStepMs));
      if (request === null) return stream.abort(new Error('no request'));
      const reply = await this.#handleCall(from, request, framed.ended);
      await framed.send([reply], sendStallMs);
      await framed.close(AbortSignal.timeout(closeTimeoutMs));
    } catch (error) {
      this.#options.log.debug('net.call-lost', { from, error });
      stream.abort(error instanceof Error ? error : new Error(String(error)));
    }
  }

  /** Handles one incoming message stream. Never throws. */
  async serveStream(from: NodeId, stream: Stream, purpose: StreamPurpose): Promise<void> {
    const messages = this.#messageStream(from, stream, purpose);
    const handle = this.#streamHandlers.get(purpose);
    if (handle === undefined) return messages.abort('no handler');
    try {
      await handle(from, messages);
      await messages.close();
    } catch (error) {
      this.#options.log.debug('net.stream-failed', { from, error });
      messages.abort(reasonOf(error));
    }
  }

  #messageStream(peer: NodeId, stream: Stream, purpose: StreamPurpose): MessageStream {
    const { bulk, pacer, config } = this.#options;
    const framed = new FramedStream(stream, config.frameBytesMax);
    if (purpose === 'copies') coalesceWindowUpdates(stream);
    const lost = (error: unknown): never => {
      throw bulk.unreachable(peer, error);
    };
    async function* read(): AsyncIterable<Uint8Array> {
      for (;;) {
        const message = await framed.next().catch(lost);
        if (message === null) return;
        yield message;
      }
    }
    return {
      peer,
      messages: read(),
      ended: framed.ended,
      send: async (message, patienceMs = sendStallMs) => {
        this.#assertFits('message', message);
        if (purpose === 'copies') await pacer.take(message.length, framed.ended).catch(lost);
        await framed.send([message], patienceMs).catch(lost);
      },
      close: () => framed.close(AbortSignal.timeout(closeTimeoutMs)).catch(lost),
      abort: (reason) => framed.abort(new Error(reason)),
    };
  }

  #assertFits(what: 'request' | 'message', { length }: Uint8Array): void {
    const max = this.#options.config.frameBytesMax;
    if (length > max) throw invalid(`the ${what} of ${length} bytes exceeds the limit of ${max}`);
  }

  async #handleCall(from: NodeId, request: Uint8Array, ended: AbortSignal): Promise<Uint8Array> {
    try {
      if (this.#callHandler === null) throw new ClusterError('DAEMON_STARTING');
      return tagged(0, await this.#callHandler(from, request, ended));
    } catch (error) {
      const { code, details } = asClusterError(error);
      if (code === 'INTERNAL') this.#options.log.error('net.call-failed', { from, error });
      return tagged(1, encode({ code, details: plain(details) }));
    }
  }
}

function openReply(reply: Uint8Array): Uint8Array {
  const body = reply.subarray(1);
  if (reply[0] === 0) return body;
  const error = decode(body) as { code?: unknown; details?: unknown } | null;
  const code = String(error?.code);
  if (!Object.hasOwn(errorTable, code))
    throw new ClusterError('INTERNAL', {
      reason: `the remote host returned the unknown error code ${code}`,
    });
  throw new ClusterError(code as ErrorCode, (error?.details ?? {}) as ErrorDetails);
}

/** Round-trips error details through JSON to drop values that CBOR rejects, such as undefined. */
function plain(details: ErrorDetails): unknown {
  return JSON.parse(JSON.stringify(details)) as unknown;
}

/**
 * The protocol for transferring blobs (data identified by its hash, such as image layers) between hosts. It has two
 * requests, each sent on a separate stream: ask which blobs a peer has, and read a blob from an offset. One rate limit
 * covers all outgoing transfers. Content is verified in `store/blobs.ts`, not here.
 */
import { decode, encode } from '../../crdt/codec.ts';
import type { Hash, NodeId } from '../../crdt/ids.ts';
import { ClusterError } from '../base/errors.ts';
import type { Log } from '../base/ports.ts';
import type { Bulk } from './bulk.ts';
import { FramedStream } from './framed-stream.ts';
import type { Pacer } from './pacer.ts';
import type { Stream } from '@libp2p/interface';
import { timeoutOr } from './timeout-signal.ts';
import type { NetworkLimits } from './limits.ts';

/** The maximum size of a request, and of the response that lists which of the requested files a peer has. */
const headBytesMax = 256 << 10;

export interface BlobSource {
  /** Returns the size in bytes of the data with the given hash, or null if it is not stored on this host. */
  size(hash: Hash): number | null;
  read(hash: Hash, offset: number): AsyncIterable<Uint8Array>;
}

export interface BlobPeersOptions {
  readonly bulk: Bulk;
  readonly protocol: string;
  /** The rate limiter, which is shared with storage replication. */
  readonly pacer: Pacer;
  readonly limits: NetworkLimits;
  readonly log: Log;
  readonly connected: () => readonly NodeId[];
}

export class BlobPeers {
  readonly #options: BlobPeersOptions;
  readonly connected: BlobPeersOptions['connected'];
  #source: BlobSource | null = null;
  #mayRead: (node: NodeId, hash: Hash) => boolean = () => false;

  constructor(options: BlobPeersOptions) {
    this.#options = options;
    this.connected = options.connected;
  }

  /** Starts serving stored images and files. A host that `mayRead` rejects is told that the data does not exist. */
  serve(source: BlobSource, mayRead: (node: NodeId, hash: Hash) => boolean): void {
    this.#source = source;
    this.#mayRead = mayRead;
  }

  /** Returns the sizes of those blobs (at most `blobHashesMax`) that a node stores. Throws HOST_UNREACHABLE. */
  async have(
    node: NodeId,
    hashes: readonly Hash[],
    signal?: AbortSignal,
  ): Promise<ReadonlyMap<Hash, number>> {
    const asked = hashes.slice(0, this.#options.limits.blobHashesMax);
    const framed = await this.#open(node, { op: 'have', hashes: asked }, signal);
    try {
      const answer = await this.#readResponse(framed, signal);
      const sizes = Array.isArray(answer['sizes']) ? (answer['sizes'] as unknown[]) : [];
      await framed.close(AbortSignal.timeout(this.#options.limits.streamStepMs));
      return new Map(asked.flatMap((hash, i) => (isCount(sizes[i]) ? [[hash, sizes[i]]] : [])));
    } catch (error) {
      framed.abort(new Error('request aborted'));
      if (signal?.aborted === true) throw signal.reason;
      throw this.#options.bulk.unreachable(node, error);
    }
  }

  /** Downloads a blob from `offset` on, without verifying it. Throws HOST_UNREACHABLE or BLOB_UNAVAILABLE. */
  async *read(
    node: NodeId,
    hash: Hash,
    offset: number,
    signal?: AbortSignal,
  ): AsyncIterable<Uint8Array> {
    const { bulk } = this.#options;
    const framed = await this.#open(node, { op: 'get', hash, offset }, signal);
    try {
      const { size } = await this.#readResponse(framed, signal);
      if (typeof size !== 'number') throw new ClusterError('BLOB_UNAVAILABLE', { hash });
      for (let at = offset; at < size;) {
        const chunk = await framed.next(timeoutOr(this.#options.limits.blobChunkMs, signal));
        if (chunk === null) throw new Error('the transfer ended early');
        at += chunk.length;
        if (at > size) throw new Error('received more bytes than announced');
        yield chunk;
      }
      await framed.close(AbortSignal.timeout(this.#options.limits.streamStepMs));
    } catch (error) {
      if (signal?.aborted === true) throw signal.reason;
      throw bulk.unreachable(node, error);
    } finally {
      // Stop the sender even if the consumer quit early. This has no effect on a closed stream.
      framed.abort(new Error('transfer aborted'));
    }
  }

  /** Handles one request from a peer to look up or download stored data, such as an image layer. Never throws. */
  async answer(from: NodeId, stream: Stream): Promise<void> {
    const { limits, log } = this.#options;
    const framed = new FramedStream(stream, headBytesMax);
    try {
      const frame = await framed.next(AbortSignal.timeout(limits.streamStepMs));
      await this.#respond(from, framed, frame === null ? null : decode(frame));
      await framed.close(AbortSignal.timeout(limits.streamStepMs));
    } catch (error) {
      log.debug('net.blob-request-failed', { from, error });
      framed.abort(error instanceof Error ? error : new Error(String(error)));
    }
  }

  async #respond(from: NodeId, framed: FramedStream, request: unknown): Promise<void> {
    const { limits, pacer } = this.#options;
    const { op, hashes, hash, offset } = (request ?? {}) as Record<string, unknown>;
    const reply = (head: object): Promise<void> => framed.send([encode(head)], limits.streamStepMs);
    const sizeOf = (one: unknown): number | null =>
      isHash(one) && this.#mayRead(from, one) ? (this.#source?.size(one) ?? null) : null;
    if (op === 'have') {
      const list = Array.isArray(hashes) ? hashes.slice(0, limits.blobHashesMax) : [];
      return await reply({ sizes: list.map(sizeOf) });
    }
    if (op !== 'get') throw new Error('unknown request type');
    const size = sizeOf(hash);
    if (size === null || !isCount(offset) || offset > size) return await reply({ error: 'absent' });
    await reply({ size });
    for await (const chunk of this.#source?.read(hash as Hash, offset) ?? []) {
      if (framed.ended.aborted) return;
      await pacer.take(chunk.length, framed.ended);
      await framed.send([chunk], limits.blobChunkMs);
    }
  }

  async #open(
    node: NodeId,
    request: { readonly op: 'have' | 'get' } & Record<string, unknown>,
    signal: AbortSignal | undefined,
  ): Promise<FramedStream> {
    const { bulk, protocol, limits } = this.#options;
    const isSmall = request.op === 'have';
    const stream = await bulk.openStream(node, protocol, { signal, isSmall });
    const framed = new FramedStream(stream, Math.max(headBytesMax, 2 * limits.blobChunkBytes));
    try {
      await framed.send([encode(request)], this.#options.limits.streamStepMs);
    } catch (error) {
      framed.abort(new Error('request aborted'));
      throw bulk.unreachable(node, error);
    }
    return framed;
  }

  async #readResponse(
    framed: FramedStream,
    signal?: AbortSignal,
  ): Promise<Record<string, unknown>> {
    const frame = await framed.next(timeoutOr(this.#options.limits.streamStepMs, signal));
    if (frame === null) throw new Error('the peer closed the stream without responding');
    return (decode(frame) ?? {}) as Record<string, unknown>;
  }
}

function isHash(value: unknown): value is Hash {
  return typeof value === 'string' && /^[0-9a-f]{64}$/.test(value);
}

function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}

/**
 * Gives plugins access to blobs (data identified by its hash, such as image layers), and downloads missing ones from
 * peers.
 *
 * All callers that need the same blob share one transfer, and the number of concurrent transfers is limited. If a
 * source fails, the next one resumes where it stopped. Only a complete blob can be verified, so if a blob from several
 * sources is corrupt, it is fetched again from one source at a time to identify and avoid the bad one.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { Hash, NodeId } from '../../crdt/ids.ts';
import { ClusterError, invariant, reasonOf } from '../base/errors.ts';
import type { Log, Random } from '../base/ports.ts';
import type { BlobPeers } from './blob-peers.ts';
import type { Blobs, BlobDownload } from '../../plugins/api.ts';
import type { BlobPart, BlobStore, Collected } from '../store/blobs.ts';
import { settledOrAborted } from './timeout-signal.ts';
import { sample } from '../membership/member.ts';

/** The maximum number of concurrent transfers. Others wait in a queue. */
const transfersMax = 3;
/** How many peers are asked in parallel whether they have the data to download. */
const askedTogetherMax = 8;
/** A transfer fails after this many rounds over all sources without progress. */
const fruitlessRoundsMax = 4;
const roundDelayMs = 1_000;
const progressEveryMs = 100;
/** The maximum number of entries in the list of peers that supplied corrupt data. There is one entry per hash and peer. */
const badPairsMax = 1_000;

export interface BlobTransferOptions {
  readonly store: BlobStore;
  readonly peers: Pick<BlobPeers, 'serve' | 'connected' | 'have' | 'read'>;
  readonly mayRead: (node: NodeId, hash: Hash) => boolean;
  readonly random: Random;
  readonly log: Log;
}

type Progress = (doneBytes: number, totalBytes: number) => void;

interface Transfer {
  readonly done: Promise<string>;
  readonly stop: AbortController;
  readonly listeners: Set<Progress>;
  waiters: number;
}

interface Source {
  readonly node: NodeId;
  readonly sizeBytes: number;
}

export class BlobTransfer implements Blobs {
  readonly #options: BlobTransferOptions;
  readonly #transfers = new Map<Hash, Transfer>();
  readonly #bad = new Set<string>();
  readonly #queue: (() => void)[] = [];
  #running = 0;
  /** Always in the first group of peers to ask, because a host with one layer of an image usually has the others. */
  #lastSource: NodeId | null = null;
  /** The number of bytes fetched from peers and stored, for metrics. */
  fetchedBytes = 0;

  /** Immediately starts serving this host's stored images and files to peers. */
  constructor(options: BlobTransferOptions) {
    this.#options = options;
    options.peers.serve(options.store, options.mayRead);
  }

  has(hash: Hash): boolean {
    return this.#options.store.has(hash);
  }

  path(hash: Hash): string | null {
    return this.#options.store.path(hash);
  }

  put(bytes: AsyncIterable<Uint8Array> | Uint8Array): Promise<{ hash: Hash; sizeBytes: number }> {
    return this.#options.store.put(bytes);
  }

  verify(hash: Hash): Promise<boolean> {
    return this.#options.store.verify(hash);
  }

  /** Garbage-collects unreferenced images and files, except those that are being downloaded. */
  collect(isReferenced: (hash: Hash) => boolean, graceMs: number): Promise<Collected> {
    return this.#options.store.collect(
      (hash) => this.#transfers.has(hash) || isReferenced(hash),
      graceMs,
    );
  }

  /**
   * Downloads the data with the given hash, unless it is already stored, and returns its file path. Throws
   * BLOB_UNAVAILABLE, DISK_FULL or the signal's abort reason, and keeps a partial download for the next attempt.
   */
  async fetch(hash: Hash, options: Parameters<Blobs['fetch']>[1] = {}): Promise<string> {
    const here = this.#options.store.path(hash);
    if (here !== null) return here;
    const { signal, onProgress } = options;
    signal?.throwIfAborted();
    // If a canceled download of the same data is still shutting down, wait for it, because it has the partial file
    // open.
    while (this.#transfers.get(hash)?.stop.signal.aborted === true)
      await Promise.allSettled([this.#transfers.get(hash)?.done]);
    const transfer = this.#transfers.get(hash) ?? this.#startTransfer(hash, options.download);
    transfer.waiters++;
    if (onProgress !== undefined) transfer.listeners.add(onProgress);
    const result = Promise.withResolvers<string>();
    transfer.done.then(result.resolve, result.reject);
    try {
      return await settledOrAborted(result, signal);
    } finally {
      if (onProgress !== undefined) transfer.listeners.delete(onProgress);
      if (--transfer.waiters === 0)
        transfer.stop.abort(new Error('the transfer is no longer needed'));
    }
  }

  #startTransfer(hash: Hash, download?: BlobDownload): Transfer {
    const stop = new AbortController();
    const listeners = new Set<Progress>();
    const done = this.#run(hash, stop.signal, listeners, download).finally(() => {
      if (this.#transfers.get(hash)?.done === done) this.#transfers.delete(hash);
    });
    // Callers that wait for the transfer handle its failure themselves. This handler prevents an unhandled rejection,
    // which would crash the process, when no caller is left.
    done.catch((error: unknown) =>
      this.#options.log.debug('blobs.fetch-failed', { hash, reason: reasonOf(error) }),
    );
    const transfer: Transfer = { done, stop, listeners, waiters: 0 };
    this.#transfers.set(hash, transfer);
    return transfer;
  }

  async #run(
    hash: Hash,
    signal: AbortSignal,
    listeners: ReadonlySet<Progress>,
    download?: BlobDownload,
  ): Promise<string> {
    await this.#acquireSlot(signal);
    try {
      const part = await this.#options.store.openPart(hash);
      let isWanted = true;
      try {
        if (download === undefined) await this.#fill(hash, part, signal, throttled(listeners));
        else await fillFrom(download, hash, part, signal);
        isWanted = false;
      } finally {
        await part.close(isWanted && part.size > 0);
      }
      const path = this.#options.store.path(hash);
      invariant(
        path !== null,
        'a downloaded file must be in the local store once its download has completed',
      );
      return path;
    } finally {
      this.#running--;
      this.#queue.shift()?.();
    }
  }

  /** Downloads from the available peers until the data is complete and matches its hash. */
  async #fill(hash: Hash, part: BlobPart, signal: AbortSignal, progress: Progress): Promise<void> {
    let isOneSourceOnly = false;
    for (let fruitless = 0; fruitless < fruitlessRoundsMax; fruitless++) {
      if (fruitless > 0) await pause(roundDelayMs, undefined, { signal });
      const contributors = new Set<NodeId | 'earlier run'>(part.size > 0 ? ['earlier run'] : []);
      let tooLarge: unknown = null;
      let hasFit = false;
      for await (const source of this.#sources(hash, signal)) {
        if (isOneSourceOnly && part.size > 0) {
          await part.reset();
          contributors.clear();
        }
        const before = part.size;
        try {
          if (part.size > source.sizeBytes) await part.reset();
          await part.reserve(source.sizeBytes);
          hasFit = true;
        } catch (error) {
          // There is no disk space for the size that this peer reported. The size may be wrong, so try the next peer,
          // which may report a smaller one.
          tooLarge = error;
          continue;
        }
        const isComplete = await this.#download(hash, source, part, signal, progress);
        if (part.size > before) {
          contributors.add(source.node);
          // When all data must come from a single peer, a partial download does not count as progress, because the
          // download from the next peer starts again at byte 0.
          if (!isOneSourceOnly) fruitless = 0;
        }
        if (!isComplete) continue;
        if (await part.finish()) return;
        isOneSourceOnly = true;
        this.#blame(hash, contributors);
        contributors.clear();
      }
      if (tooLarge !== null && !hasFit) throw tooLarge;
    }
    throw new ClusterError('BLOB_UNAVAILABLE', { hash });
  }

  /** Downloads the remaining bytes from one peer. Returns true if all bytes have arrived. */
  async #download(
    hash: Hash,
    source: Source,
    part: BlobPart,
    signal: AbortSignal,
    progress: Progress,
  ): Promise<boolean> {
    progress(part.size, source.sizeBytes);
    if (part.size === source.sizeBytes) return true;
    try {
      for await (const chunk of this.#options.peers.read(source.node, hash, part.size, signal)) {
        await part.append(chunk);
        this.fetchedBytes += chunk.length;
        progress(part.size, source.sizeBytes);
      }
      return part.size === source.sizeBytes;
    } catch (error) {
      if (signal.aborted || (error instanceof ClusterError && error.code === 'DISK_FULL'))
        throw error;
      // The next source resumes where this one stopped.
      this.#options.log.info('blobs.source-failed', {
        hash,
        source: source.node,
        reason: reasonOf(error),
      });
      return false;
    }
  }

  /**
   * Yields connected peers that have a blob, in random order, skipping those known to have a corrupt copy. Peers are
   * asked in groups, and only when another source is needed. Throws BLOB_UNAVAILABLE if there is none.
   */
  async *#sources(hash: Hash, signal: AbortSignal): AsyncGenerator<Source> {
    const peers = this.#options.peers
      .connected()
      .filter((node) => !this.#bad.has(`${hash} ${node}`));
    const waiting = this.#shuffled(peers).toSorted(
      (a, b) => Number(b === this.#lastSource) - Number(a === this.#lastSource),
    );
    let isFound = false;
    while (waiting.length > 0) {
      const asked = this.#shuffled(waiting.splice(0, askedTogetherMax));
      const answers = await Promise.all(asked.map((node) => this.#ask(node, hash, signal)));
      signal.throwIfAborted();
      for (const source of answers.filter((answer) => answer !== null)) {
        isFound = true;
        this.#lastSource = source.node;
        yield source;
      }
    }
    if (!isFound) throw new ClusterError('BLOB_UNAVAILABLE', { hash });
  }

  #shuffled(nodes: readonly NodeId[]): NodeId[] {
    return sample(nodes, nodes.length, this.#options.random);
  }

  async #ask(node: NodeId, hash: Hash, signal: AbortSignal): Promise<Source | null> {
    try {
      const sizeBytes = (await this.#options.peers.have(node, [hash], signal)).get(hash);
      return sizeBytes === undefined ? null : { node, sizeBytes };
    } catch (error) {
      // Treat an unreachable peer as not having the requested data.
      this.#options.log.debug('blobs.ask-failed', { node, reason: reasonOf(error) });
      return null;
    }
  }

  /** Remembers which peer supplied a corrupt download. The peer can be identified only if it supplied all of the data. */
  #blame(hash: Hash, contributors: ReadonlySet<NodeId | 'earlier run'>): void {
    const [only] = contributors;
    this.#options.log.warn('blobs.corrupt', { hash, sources: [...contributors] });
    if (contributors.size !== 1 || only === undefined || only === 'earlier run') return;
    if (this.#bad.size >= badPairsMax) this.#bad.clear();
    this.#bad.add(`${hash} ${only}`);
  }

  async #acquireSlot(signal: AbortSignal): Promise<void> {
    while (this.#running >= transfersMax) {
      signal.throwIfAborted();
      const slot = Promise.withResolvers<void>();
      this.#queue.push(slot.resolve);
      // A canceled transfer leaves the queue, so that the next free turn goes to a transfer that is still waiting.
      await settledOrAborted(slot, signal, () => {
        const at = this.#queue.indexOf(slot.resolve);
        if (at !== -1) this.#queue.splice(at, 1);
      });
    }
    this.#running++;
  }
}

async function fillFrom(
  download: BlobDownload,
  hash: Hash,
  part: BlobPart,
  signal: AbortSignal,
): Promise<void> {
  await download({ hash, offset: part.size, signal, write: (bytes) => part.append(bytes) });
  if (await part.finish()) return;
  throw new ClusterError('CONFLICT', {
    reason: `the download of ${hash.slice(0, 12)} does not match its hash and was discarded`,
    todo: 'run the command again',
  });
}

/** Throttles progress callbacks, but always reports the start and the end of a transfer. */
function throttled(listeners: ReadonlySet<Progress>): Progress {
  let lastMs = -Infinity;
  return (doneBytes, totalBytes) => {
    const nowMs = performance.now();
    if (doneBytes < totalBytes && nowMs - lastMs < progressEveryMs) return;
    lastMs = nowMs;
    for (const listener of listeners) listener(doneBytes, totalBytes);
  };
}

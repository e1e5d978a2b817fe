/**
 * Exports an image from Docker into the cluster's content-addressed file store in a single pass. Each layer is stored
 * under the hash of its uncompressed bytes, which is its diff ID.
 *
 * Supports the export layout of both old engines (ID/layer.tar, CONFIG.json) and newer ones (blobs/sha256/...), and
 * never trusts file names. `manifest.json` identifies the configuration, its diff IDs list the required layers, and the
 * hashes verify them.
 */
import { readFile, stat } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import tar from 'tar-stream';
import type { Hash } from '../../../crdt/ids.ts';
import type { Blobs } from '../../api.ts';
import { imageUnavailable } from '../engine/errors.ts';
import { type BlobRef, type ImageManifest, diffIdsOf, manifestBytesMax } from './manifest.ts';
import { unpackZstd } from './zstd-frames.ts';
import { buffer } from 'node:stream/consumers';

/** The maximum number of JSON entries (configuration, manifests and indexes) kept in memory while reading an export. */
const jsonEntriesMax = 2_000;

type Store = Pick<Blobs, 'put' | 'path'>;

export interface ExportOptions {
  readonly blobs: Store;
  readonly signal: AbortSignal;
  /** Reports progress. `what` is 'layer N' in export order, because the real layer order is only known at the end. */
  readonly onProgress: (what: string, doneBytes: number, totalBytes: number) => void;
  readonly image: string;
  /** The diff IDs ('sha256:…') of the image to export. An export may contain other images too. */
  readonly layers: readonly string[];
  readonly totalBytes: number;
}

/**
 * Saves an exported image's layers and configuration in the cluster's file store, and returns its manifest. Rejects
 * with IMAGE_UNAVAILABLE if layers are missing from the export (moby issue 49473), or with DISK_FULL.
 */
export async function exportImage(
  source: NodeJS.ReadableStream,
  options: ExportOptions,
): Promise<ImageManifest> {
  const seen = await readExport(source, options);
  const { configBytes, diffIds } = findConfig(seen.json, options);
  const layers: BlobRef[] = [];
  for (const hash of diffIds) {
    const sizeBytes = seen.layers.get(hash) ?? (await sizeOf(options.blobs, hash));
    if (sizeBytes === null) throw incompleteExport(options.image, `layer ${hash.slice(0, 12)}`);
    layers.push({ hash, sizeBytes });
  }
  const config = await options.blobs.put(configBytes);
  return { config, layers };
}

/**
 * Returns an image's manifest if its configuration and all its layers are already in the cluster's file store, so that
 * it needs no export. Otherwise returns null.
 */
export async function alreadyStored(
  blobs: Store,
  configHash: Hash | null,
): Promise<ImageManifest | null> {
  const path = configHash === null ? null : blobs.path(configHash);
  if (configHash === null || path === null) return null;
  const bytes = await readFile(path);
  const layers: BlobRef[] = [];
  for (const hash of diffIdsOf(bytes) ?? []) {
    const sizeBytes = await sizeOf(blobs, hash);
    if (sizeBytes === null) return null;
    layers.push({ hash, sizeBytes });
  }
  return layers.length === 0
    ? null
    : { config: { hash: configHash, sizeBytes: bytes.length }, layers };
}

interface Seen {
  readonly json: Map<string, Buffer>;
  readonly layers: Map<Hash, number>;
}

async function readExport(source: NodeJS.ReadableStream, options: ExportOptions): Promise<Seen> {
  const seen: Seen = { json: new Map(), layers: new Map() };
  const extract = tar.extract();
  const input = Readable.from(source as AsyncIterable<Uint8Array>);
  input.on('error', (error: Error) => extract.destroy(error));
  options.signal.addEventListener('abort', () => extract.destroy(options.signal.reason as Error), {
    once: true,
  });
  input.pipe(extract);
  let doneBytes = 0;
  for await (const entry of extract) {
    options.signal.throwIfAborted();
    if (entry.header.type !== 'file') {
      entry.resume();
      continue;
    }
    const what = `layer ${seen.layers.size + 1}`;
    const count = (bytes: number): void => {
      doneBytes += bytes;
      options.onProgress(what, Math.min(doneBytes, options.totalBytes), options.totalBytes);
    };
    const { name, size } = entry.header;
    const chunks = entry[Symbol.asyncIterator]() as AsyncIterator<Uint8Array>;
    const head = await readHead(chunks);
    const first = String.fromCharCode(head[0] ?? 0);
    if (size <= manifestBytesMax && (first === '{' || first === '[')) {
      if (seen.json.size >= jsonEntriesMax)
        throw new Error('the image export has too many entries');
      seen.json.set(name, await buffer(rest(head, chunks)));
    } else if (/(^|\/)layer\.tar$|^blobs\/sha256\/[0-9a-f]{64}$/.test(name)) {
      const stored = await options.blobs.put(uncompressed(head, rest(head, chunks, count)));
      seen.layers.set(stored.hash, stored.sizeBytes);
    } else {
      // Read past the entry.
      while ((await chunks.next()).done !== true);
    }
  }
  return seen;
}

/** Collects at least the first four bytes, which identify the type of the data. */
async function readHead(chunks: AsyncIterator<Uint8Array>): Promise<Buffer> {
  let head = Buffer.alloc(0);
  while (head.length < 4) {
    const next = await chunks.next();
    if (next.done === true) break;
    head = Buffer.concat([head, next.value]);
  }
  return head;
}

/** Stores data that may be compressed under the hash of its uncompressed bytes. */
export async function storeUnpacked(blobs: Pick<Blobs, 'put'>, bytes: Readable): Promise<BlobRef> {
  const chunks = bytes[Symbol.asyncIterator]();
  const head = await readHead(chunks);
  return await blobs.put(uncompressed(head, rest(head, chunks)));
}

async function* rest(
  head: Buffer,
  chunks: AsyncIterator<Uint8Array>,
  count?: (bytes: number) => void,
): AsyncGenerator<Uint8Array> {
  if (head.length > 0) yield head;
  for (let next = await chunks.next(); next.done !== true; next = await chunks.next()) {
    count?.(next.value.length);
    yield next.value;
  }
}

/** Decompresses a layer that starts with the zstd or gzip magic number, as layers from a containerd image store may. */
async function* uncompressed(
  head: Buffer,
  bytes: AsyncIterable<Uint8Array>,
): AsyncIterable<Uint8Array> {
  if (head.length >= 4 && head.readUInt32BE() === 0x28b52ffd) return yield* unpackZstd(bytes);
  if (head[0] !== 0x1f || head[1] !== 0x8b) return yield* bytes;
  const codec = createGunzip({ chunkSize: 256 << 10 });
  const input = Readable.from(bytes, { highWaterMark: 1 });
  input.on('error', (error: Error) => codec.destroy(error));
  yield* input.pipe(codec);
}

function findConfig(
  json: ReadonlyMap<string, Buffer>,
  { image, layers }: Pick<ExportOptions, 'image' | 'layers'>,
): { configBytes: Buffer; diffIds: readonly Hash[] } {
  const raw = JSON.parse(json.get('manifest.json')?.toString() ?? '[]') as { Config?: unknown }[];
  const wanted = layers.join(' ');
  for (const { Config: name } of raw) {
    const config = typeof name === 'string' ? json.get(name) : undefined;
    if (config === undefined) continue;
    const diffIds = diffIdsOf(config);
    if (diffIds?.map((hash) => `sha256:${hash}`).join(' ') === wanted)
      return { configBytes: config, diffIds };
  }
  throw incompleteExport(image, 'its configuration');
}

function incompleteExport(image: string, part: string): Error {
  const reason = `${part} is missing from the container engine's export, as happens with the containerd image store when images share layers`;
  return imageUnavailable(image, `${reason}; run \`trellis image push\` on another machine`);
}

async function sizeOf(blobs: Store, hash: Hash): Promise<number | null> {
  const path = blobs.path(hash);
  return path === null ? null : (await stat(path)).size;
}

/**
 * A read-only image registry on loopback, from which Docker pulls the images that are stored in the cluster.
 *
 * Docker pulls by digest and requests only the layers that it is missing. Each is then downloaded from other hosts
 * through the cluster's file store, which resumes and verifies transfers, and Docker verifies every digest again. Only
 * images that are currently being pulled are served, under a path that other local users cannot guess. See ADR 3.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { type IncomingMessage, type Server, type ServerResponse, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { pipeline } from 'node:stream/promises';
import type { Hash } from '../../../crdt/ids.ts';
import type { Blobs, PluginContext } from '../../api.ts';
import { reasonOf } from '../engine/errors.ts';
import { z } from 'zod';
import type { Timers } from '../../timers.ts';
import { defineState, StateFile } from '../../../daemon/system/state.ts';

export const manifestMediaType = 'application/vnd.oci.image.manifest.v1+json';

/** The maximum number of open connections. An engine opens about four per pull. */
const connectionsMax = 64;

/** Clients that are based on containerd wait only 30 seconds for the headers of a response. */
export const headersMsMax = 25_000;

const registryState = defineState({
  name: 'registry.json',
  shape: z.object({
    port: z.int().min(1024).max(65_535),
    name: z.string().regex(/^[0-9a-f]{32}$/),
  }),
  empty: { port: 0, name: '' },
  ifDamaged: 'recompute',
});

interface OfferedImage {
  readonly manifest: Hash;
  /** The hashes of the image's configuration and layers. */
  readonly contents: readonly Hash[];
  readonly signal: AbortSignal;
  readonly onProgress: (hash: Hash, doneBytes: number, totalBytes: number) => void;
}

interface Options extends Pick<PluginContext, 'log' | 'stateDir' | 'timers'> {
  readonly headersMs?: number;
  readonly fetch: Blobs['fetch'];
}

export class Registry {
  readonly #options: Options;
  readonly #server = createServer((request, response) => void this.#answer(request, response));
  readonly #name: string;
  #port = 0;
  /** The images that the registry currently serves, oldest offer first. */
  readonly #offered = new Set<OfferedImage>();

  private constructor(options: Options, name: string) {
    this.#options = options;
    this.#name = name;
  }

  /** Starts the registry on the port that it used last time, or on another one if that is in use. */
  static async open(options: Options): Promise<Registry> {
    const state = new StateFile(registryState, options);
    const name = state.now.name || randomBytes(16).toString('hex');
    const registry = new Registry(options, name);
    const server = registry.#server;
    server.maxConnections = connectionsMax;
    server.requestTimeout = 30_000;
    // Engines try TLS first. With the containerd image store, they fall back to plain HTTP only after receiving an HTTP
    // response.
    server.on('clientError', (_, socket) => {
      if (socket.writable) socket.end('HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n');
      else socket.destroy();
    });
    registry.#port = await listen(server, state.now.port).catch(() => listen(server, 0));
    await state.replace({ port: registry.#port, name });
    server.unref();
    return registry;
  }

  /** Makes one image available for pulling as `reference`, until `withdraw` is called. */
  offer(image: OfferedImage): { readonly reference: string; withdraw(): void } {
    this.#offered.add(image);
    return {
      reference: `127.0.0.1:${this.#port}/${this.#name}@sha256:${image.manifest}`,
      withdraw: () => void this.#offered.delete(image),
    };
  }

  async close(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise<void>((resolve) => this.#server.close(() => resolve()));
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      response.setHeader('Docker-Distribution-Api-Version', 'registry/2.0');
      if (request.method !== 'GET' && request.method !== 'HEAD')
        return refuse(response, 405, 'UNSUPPORTED');
      const path = (request.url ?? '').split('?')[0] ?? '';
      if (path === '/v2/' || path === '/v2') return sendJson(response, 200, {});
      const match = /^\/v2\/([0-9a-f]{32})\/(manifests|blobs)\/sha256:([0-9a-f]{64})$/.exec(path);
      if (match === null || match[1] !== this.#name) return refuse(response, 404, 'NAME_UNKNOWN');
      const hash = match[3] as Hash;
      const { fetch, timers, headersMs } = this.#options;
      const reply = { hash, request, response, timers };
      if (match[2] === 'manifests') {
        if (![...this.#offered].some(({ manifest }) => manifest === hash))
          return refuse(response, 404, 'MANIFEST_UNKNOWN');
        return await sendFile(fetch(hash, {}), { ...reply, mediaType: manifestMediaType });
      }
      const entry = [...this.#offered].findLast(({ contents }) => contents.includes(hash));
      if (entry === undefined) return refuse(response, 404, 'BLOB_UNKNOWN');
      const file = fetch(hash, {
        signal: entry.signal,
        onProgress: (doneBytes, totalBytes) => entry.onProgress(hash, doneBytes, totalBytes),
      });
      await sendFile(file, { ...reply, mediaType: 'application/octet-stream' }, headersMs);
    } catch (error) {
      this.#options.log.warn('docker.registry', {
        path: request.url?.replace(this.#name, '…'),
        reason: reasonOf(error),
      });
      if (response.headersSent) response.destroy();
      else refuse(response, 503, 'UNAVAILABLE', reasonOf(error));
    }
  }
}

async function listen(server: Server, port: number): Promise<number> {
  await once(server.listen({ host: '127.0.0.1', port, exclusive: true }), 'listening');
  return (server.address() as AddressInfo).port;
}

/** If the file takes long to arrive from another host, the headers are sent ahead of it, without a length. */
export async function sendFile(
  arriving: Promise<string>,
  options: {
    hash: Hash;
    mediaType: string;
    request: IncomingMessage;
    response: ServerResponse;
    timers: Timers;
  },
  headersMs: number = headersMsMax,
): Promise<void> {
  const { request, response, timers } = options;
  response.setHeader('Content-Type', options.mediaType);
  if (request.method === 'GET')
    await timers.within(headersMs, arriving, () => response.flushHeaders());
  const path = await arriving;
  if (response.headersSent) return await pipeline(createReadStream(path), response);
  const { size } = await stat(path);
  const range = parseRange(request.headers.range, size);
  if (range === 'unsatisfiable') {
    response.setHeader('Content-Range', `bytes */${size}`);
    return refuse(response, 416, 'RANGE_INVALID');
  }
  const { start, end } = range ?? { start: 0, end: size - 1 };
  response.writeHead(range === null ? 200 : 206, {
    'Content-Length': end - start + 1,
    'Docker-Content-Digest': `sha256:${options.hash}`,
    'Accept-Ranges': 'bytes',
    ETag: `"sha256:${options.hash}"`,
    ...(range === null ? {} : { 'Content-Range': `bytes ${start}-${end}/${size}` }),
  });
  if (request.method === 'HEAD' || size === 0) return void response.end();
  await pipeline(createReadStream(path, { start, end }), response);
}

/** Parses a single range of the form 'bytes=a-b', 'bytes=a-' or 'bytes=-n'. Anything else is ignored, as HTTP allows. */
export function parseRange(
  header: string | undefined,
  size: number,
): { start: number; end: number } | null | 'unsatisfiable' {
  const match = /^bytes=(\d*)-(\d*)$/.exec(header ?? '');
  if (match === null || (match[1] === '' && match[2] === '')) return null;
  const start = match[1] === '' ? Math.max(0, size - Number(match[2])) : Number(match[1]);
  const end = match[1] === '' || match[2] === '' ? size - 1 : Math.min(Number(match[2]), size - 1);
  return start > end || start >= size ? 'unsatisfiable' : { start, end };
}

export function refuse(response: ServerResponse, status: number, code: string, message = ''): void {
  sendJson(response, status, { errors: [{ code, message }] });
}

export function sendJson(response: ServerResponse, status: number, body: unknown): void {
  const text = JSON.stringify(body);
  response.writeHead(status, {
    'Content-Type': 'application/json',
    'Content-Length': Buffer.byteLength(text),
  });
  response.end(text);
}

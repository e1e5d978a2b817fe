import { createHash, randomBytes } from 'node:crypto';
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Hash, NodeId } from '../../../crdt/ids.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import { BlobTransfer, type BlobTransferOptions } from '../../../daemon/net/blob-transfer.ts';
import { BlobStore } from '../../../daemon/store/blobs.ts';
import { eventually } from '../../await.ts';
import { bytes, meshed, TestCluster } from './cluster.ts';
import type { TestNode } from './cluster.ts';
import type { NetworkLimits } from '../../../daemon/net/limits.ts';

interface BlobNode extends TestNode {
  readonly dir: string;
  readonly blobs: BlobTransfer;
  readonly store: BlobStore;
}

/** A fixed random source, so that sources are tried in the order in which they connected. */
const inOrder = { next: () => 0.5, bytes: () => new Uint8Array(0) };
let cluster: TestCluster;
let base: string;

beforeEach(() => {
  cluster = new TestCluster();
  base = mkdtempSync(join(tmpdir(), 'trellis-transfer-'));
});

afterEach(async () => {
  await cluster.close();
  rmSync(base, { recursive: true, force: true });
});

async function start(
  options: {
    limits?: Partial<NetworkLimits>;
    diskFloorBytes?: number;
    part?: [Hash, Uint8Array];
    mayRead?: BlobTransferOptions['mayRead'];
  } = {},
): Promise<BlobNode> {
  const dir = mkdtempSync(join(base, 'host-'));
  if (options.part !== undefined) {
    mkdirSync(join(dir, 'parts'));
    writeFileSync(join(dir, 'parts', `${options.part[0]}.part`), options.part[1]);
  }
  const node = await cluster.start({ limits: options.limits ?? {} });
  const store = new BlobStore({
    dir,
    diskFloorBytes: options.diskFloorBytes ?? 0,
    chunkBytes: 128 << 10,
    log: silentLog,
  });
  const blobs = new BlobTransfer({
    store,
    peers: node.network.blobs,
    mayRead: options.mayRead ?? (() => true),
    random: inOrder,
    log: silentLog,
  });
  return { ...node, dir, blobs, store };
}

const hashOf = (content: Uint8Array): Hash =>
  createHash('sha256').update(content).digest('hex') as Hash;
const slow = { blobBytesPerSecondMax: 4 << 20 };

/** Corrupts the blob that `node` serves under `hash`. */
function corrupt(node: BlobNode, hash: Hash): void {
  const path = node.store.path(hash) ?? '';
  const content = readFileSync(path);
  content[content.length >> 1] = (content[content.length >> 1] ?? 0) ^ 1;
  writeFileSync(path, content);
}

test('concurrent fetches share one verified transfer that reports progress, and the blob is then served to others', async () => {
  const [a, b, c] = [await start(), await start(), await start()];
  await meshed([a, b, c]);
  const content = randomBytes(3_000_000);
  const { hash } = await a.blobs.put(new Uint8Array(content));
  const seen: [number, number][] = [];
  const paths = await Promise.all([
    b.blobs.fetch(hash, { onProgress: (done, total) => seen.push([done, total]) }),
    b.blobs.fetch(hash),
    b.blobs.fetch(hash),
  ]);
  expect(new Set(paths).size).toBe(1);
  expect(hashOf(readFileSync(paths[0] ?? ''))).toBe(hash);
  expect(b.blobs.fetchedBytes).toBe(content.length);
  expect(seen.at(-1)).toEqual([content.length, content.length]);
  expect(readdirSync(join(b.dir, 'parts'))).toEqual([]);
  await cluster.stop(a);
  expect(hashOf(readFileSync(await c.blobs.fetch(hash)))).toBe(hash);
  expect(await c.blobs.fetch(hash)).toBe(c.blobs.path(hash));
});

test('a host in another environment can neither find nor read a blob', async () => {
  const [a, b] = [await start({ mayRead: () => false }), await start()];
  await meshed([a, b]);
  const { hash } = await a.blobs.put(new Uint8Array(100));
  const unavailable = { code: 'BLOB_UNAVAILABLE' };
  await expect(b.blobs.fetch(hash)).rejects.toMatchObject(unavailable);
  const [peer] = b.network.blobs.connected();
  await expect(
    b.network.blobs.read(peer!, hash, 0)[Symbol.asyncIterator]().next(),
  ).rejects.toMatchObject(unavailable);
});

test('among 1,000 peers, the search ends at the first source, which is asked early for the next layer', async () => {
  const [a, b] = [await start(), await start()];
  await meshed([a, b]);
  const others = Array.from({ length: 999 }, (_, index) => `peer${index}` as NodeId);
  const all = others.toSpliced(20, 0, ...b.network.blobs.connected());
  let requests = 0;
  const blobs = new BlobTransfer({
    store: b.store,
    peers: {
      serve: () => undefined,
      connected: () => all,
      have: (...args) => {
        requests++;
        return b.network.blobs.have(...args);
      },
      read: (...args) => b.network.blobs.read(...args),
    },
    mayRead: () => true,
    random: inOrder,
    log: silentLog,
  });
  for (const asked of [24, 8]) {
    const { hash } = await a.blobs.put(new Uint8Array(asked));
    requests = 0;
    expect(hashOf(readFileSync(await blobs.fetch(hash)))).toBe(hash);
    expect(requests).toBe(asked);
  }
});

test('an empty blob can be fetched', async () => {
  const [a, b] = [await start(), await start()];
  await meshed([a, b]);
  const { hash } = await a.blobs.put(new Uint8Array(0));
  expect(readFileSync(await b.blobs.fetch(hash)).length).toBe(0);
});

test('fetching a blob that no host has fails with BLOB_UNAVAILABLE', async () => {
  const [a, b] = [await start(), await start()];
  await meshed([a, b]);
  await expect(b.blobs.fetch('0'.repeat(64) as Hash)).rejects.toMatchObject({
    code: 'BLOB_UNAVAILABLE',
  });
  expect(readdirSync(join(b.dir, 'parts'))).toEqual([]);
});

test('when a source fails during a transfer, another one resumes where it stopped', async () => {
  const [a, b, c] = [await start({ limits: slow }), await start({ limits: slow }), await start()];
  await meshed([a, b, c]);
  const content = randomBytes(4 << 20);
  await a.blobs.put(new Uint8Array(content));
  const { hash } = await b.blobs.put(new Uint8Array(content));
  const first = c.network.connected()[0] === a.id ? a : b;
  const started = Promise.withResolvers<void>();
  const fetched = c.blobs.fetch(hash, {
    onProgress: (done) => {
      if (done > 0 && done < content.length) started.resolve();
    },
  });
  await started.promise;
  await cluster.stop(first);
  expect(hashOf(readFileSync(await fetched))).toBe(hash);
  // Bytes that were in flight may be fetched twice, but the whole blob must not be.
  expect(c.blobs.fetchedBytes).toBeLessThan(content.length + (1 << 20));
});

test('after kill -9, a transfer resumes from the partial file on disk', async () => {
  const content = randomBytes(2_000_000);
  const hash = hashOf(content);
  const a = await start();
  const b = await start({ part: [hash, content.subarray(0, 1_500_000)] });
  await meshed([a, b]);
  await a.blobs.put(new Uint8Array(content));
  expect(hashOf(readFileSync(await b.blobs.fetch(hash)))).toBe(hash);
  expect(b.blobs.fetchedBytes).toBe(500_000);
});

test('a partial file corrupted by a crash is detected, and the whole blob is fetched again', async () => {
  const content = randomBytes(1_000_000);
  const hash = hashOf(content);
  const a = await start();
  const b = await start({ part: [hash, new Uint8Array(600_000)] });
  await meshed([a, b]);
  await a.blobs.put(new Uint8Array(content));
  expect(hashOf(readFileSync(await b.blobs.fetch(hash)))).toBe(hash);
});

test('corrupt data is discarded and fetched from another source, and the bad source is avoided', async () => {
  const [a, b, c] = [await start(), await start(), await start()];
  await meshed([a, b, c]);
  const content = randomBytes(1_000_000);
  await a.blobs.put(new Uint8Array(content));
  const { hash } = await b.blobs.put(new Uint8Array(content));
  const bad = c.network.connected()[0] === a.id ? a : b;
  const good = bad === a ? b : a;
  corrupt(bad, hash);
  expect(hashOf(readFileSync(await c.blobs.fetch(hash)))).toBe(hash);
  await cluster.stop(good);
  await c.store.discard(hash);
  await expect(c.blobs.fetch(hash)).rejects.toMatchObject({ code: 'BLOB_UNAVAILABLE' });
  expect(c.blobs.has(hash)).toBe(false);
});

test('a transfer stops only when its last caller cancels, and the partial file is kept', async () => {
  const [a, b] = [await start({ limits: slow }), await start()];
  await meshed([a, b]);
  const content = randomBytes(4 << 20);
  const { hash } = await a.blobs.put(new Uint8Array(content));
  const first = new AbortController();
  const second = new AbortController();
  const one = b.blobs.fetch(hash, { signal: first.signal });
  // Cancel from the progress callback, because with polling the transfer might already be finished.
  const leave = (done: number): void => {
    if (first.signal.aborted && done > 500_000) second.abort(new Error('second leaves'));
  };
  const two = b.blobs.fetch(hash, { signal: second.signal, onProgress: leave });
  const left = expect(two).rejects.toThrow('second leaves');
  first.abort(new Error('first leaves'));
  await expect(one).rejects.toThrow('first leaves');
  await left;
  const kept = b.blobs.fetchedBytes;
  await eventually(() => readdirSync(join(b.dir, 'parts')).length === 1, { withinMs: 5_000 });
  expect(hashOf(readFileSync(await b.blobs.fetch(hash)))).toBe(hash);
  expect(b.blobs.fetchedBytes).toBeLessThan(content.length + kept);
});

test('a fetch that would leave too little free disk space fails with DISK_FULL before downloading', async () => {
  const [a, b] = [await start(), await start({ diskFloorBytes: 2 ** 52 })];
  await meshed([a, b]);
  const { hash } = await a.blobs.put(randomBytes(1_000));
  await expect(b.blobs.fetch(hash)).rejects.toMatchObject({ code: 'DISK_FULL' });
  expect(b.blobs.fetchedBytes).toBe(0);
});

test('a source that reports an impossibly large size does not prevent fetching from others', async () => {
  const [a, b, c] = [await start(), await start(), await start()];
  await meshed([a, b, c]);
  const content = randomBytes(100_000);
  const { hash } = await a.blobs.put(new Uint8Array(content));
  await b.blobs.put(new Uint8Array(content));
  const first = c.network.connected()[0] === a.id ? a : b;
  truncateSync(first.store.path(hash) ?? '', 2 ** 43);
  expect(hashOf(readFileSync(await c.blobs.fetch(hash)))).toBe(hash);
});

test('frames are still delivered during a blob transfer', async () => {
  const [a, b] = [await start({ limits: slow }), await start()];
  await meshed([a, b]);
  const { hash } = await a.blobs.put(randomBytes(6 << 20));
  let isDone = false;
  const fetched = b.blobs.fetch(hash).then(() => (isDone = true));
  let answered = 0;
  while (!isDone) {
    const before = b.frames.length;
    a.network.send(b.id, bytes('probe'));
    await eventually(() => b.frames.length > before, { withinMs: 5_000, everyMs: 1 });
    answered++;
  }
  await fetched;
  expect(answered).toBeGreaterThan(20);
});

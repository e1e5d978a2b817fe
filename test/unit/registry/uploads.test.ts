/** Tests uploads and their conversion to cluster images, with a real blob store. */
import { createHash, randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeEach, expect, test } from 'vitest';
import { silentLog as log } from '../../../daemon/base/logger.ts';
import { BlobStore } from '../../../daemon/store/blobs.ts';
import type { Blobs } from '../../../plugins/api.ts';
import { convertImage } from '../../../daemon/operations/images/convert-image.ts';
import { Uploads } from '../../../plugins/registry/uploads.ts';
import { eventually } from '../../await.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';
import { Timers } from '../../../plugins/timers.ts';

const root = mkdtempSync(join(tmpdir(), 'trellis-uploads-'));
const { signal } = new AbortController();
const layer = randomBytes(1 << 20);
const packed = gzipSync(layer);
let dir: string, free: number, clock: ManualClock, blobs: BlobStore & Blobs, uploads: Uploads;

const open = (): Uploads => new Uploads({ blobs, clock, timers: new Timers(clock), log }, dir);
const digestOf = (bytes: Buffer): string =>
  `sha256:${createHash('sha256').update(bytes).digest('hex')}`;

beforeEach(() => {
  [dir, free, clock] = [mkdtempSync(join(root, 'a')), Infinity, new ManualClock()];
  const store = new BlobStore({
    dir,
    diskFloorBytes: 1,
    chunkBytes: 1,
    log,
    freeBytes: async () => free,
  });
  blobs = Object.assign(store, { fetch: () => Promise.reject(new Error('no other host')) });
  uploads = open();
});

afterAll(() => rmSync(root, { recursive: true, maxRetries: 5 }));

async function send(bytes: Buffer, digest = digestOf(bytes)) {
  const upload = await uploads.begin(signal);
  for (const part of [bytes.subarray(0, 1), bytes.subarray(1)])
    await uploads.append(upload, Readable.from([part]));
  await uploads.finish(upload, digest);
  return { digest, size: bytes.length };
}

const sendJson = (value: unknown) => send(Buffer.from(JSON.stringify(value)));

async function image(architecture: string, more: object = {}) {
  const platform = { os: 'linux', architecture };
  const config = await sendJson({ ...platform, rootfs: { diff_ids: [digestOf(layer)] }, ...more });
  return { ...(await sendJson({ config, layers: [await send(packed)] })), platform };
}

test('a layer is stored unpacked, and known after a restart until it is collected', async () => {
  const { digest } = await send(packed);
  const found = await eventually(() => open().find(digest), { withinMs: 10_000 });
  expect(found).toEqual({ hash: digestOf(layer).slice(7), sizeBytes: packed.length });
  await blobs.discard(found.hash);
  expect(uploads.find(digest)).toBeUndefined();
});

test('a wrong digest, a truncated layer and a full disk are refused, and leave nothing behind', async () => {
  await expect(send(packed, digestOf(layer))).rejects.toThrow('the data has digest');
  await expect(send(packed.subarray(0, 500))).rejects.toThrow('cannot unpack');
  free = 0;
  await expect(send(packed)).rejects.toMatchObject({ code: 'DISK_FULL' });
  await eventually(() => readdirSync(join(dir, 'tmp')).length === 0, { withinMs: 10_000 });
  expect(blobs.list()).toEqual([]);
});

test('a ninth upload is refused while eight are active, and replaces abandoned ones', async () => {
  for (let count = 0; count < 8; count++) await uploads.begin(signal);
  const ninth = uploads.begin(signal).catch((error: unknown) => error);
  for (let step = 0; step < 6; step++) {
    await clock.advance(50_000);
    for (const one of uploads.open.values())
      await uploads.append(one, Readable.from([Buffer.alloc(0)]));
  }
  expect(await ninth).toMatchObject({ code: 'BUSY' });
  const next = uploads.begin(signal);
  await clock.advance(70_000);
  expect([...uploads.open.values()]).toEqual([await next]);
});

test('an idle upload expires after an hour', async () => {
  await uploads.begin(signal);
  await clock.advance(59 * 60_000);
  expect(uploads.open.size).toBe(1);
  await clock.advance(2 * 60_000);
  expect([uploads.open.size, clock.pending()]).toEqual([0, []]);
});

test('an index yields the image for most hosts', async () => {
  const { digest } = await sendJson({ manifests: [await image('amd64'), await image('arm64')] });
  const { platform } = await convertImage(blobs, uploads, digest, ['amd64', 'arm64', 'arm64']);
  expect(platform).toBe('linux/arm64');
});

test.each([
  ['not valid JSON', () => send(Buffer.from('{'))],
  ['not in OCI or Docker v2 format', () => sendJson(null)],
  ['lists no Linux image', () => sendJson({ manifests: [null, 1] })],
  ['only Linux container images', () => image('amd64', { os: 'windows' })],
  ['layers do not match', () => image('amd64', { rootfs: { diff_ids: [] } })],
  ['was not uploaded', async () => ({ digest: `sha256:${(await blobs.put(layer)).hash}` })],
])('a manifest is refused with "%s"', async (reason, make) => {
  await expect(convertImage(blobs, uploads, (await make()).digest, [])).rejects.toThrow(reason);
});

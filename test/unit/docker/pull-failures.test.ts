/** Tests the errors reported for an unavailable image, using a mock engine that fails every pull. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import type { Hash } from '../../../crdt/ids.ts';
import { defaultDockerConfig } from '../../../plugins/docker/config.ts';
import type { ImagePulls } from '../../../plugins/docker/images/image-pulls.ts';
import { imagesOf } from '../../../plugins/docker/images/images.ts';
import { encodeManifest } from '../../../plugins/docker/images/manifest.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

const directory = mkdtempSync(join(tmpdir(), 'trellis-pull-'));
afterAll(() => rmSync(directory, { recursive: true }));

const hash = (digit: string): Hash => digit.repeat(64) as Hash;
const said = 'Get "https://r.test/v2/": manifest unknown';
const missing = Object.assign(new Error('no such image'), { statusCode: 404 });

/** Creates an image puller whose pulls fail. `pulled` collects the image names that the engine was asked to pull. */
function pulls(refusal = said, pulled: string[] = []): ImagePulls {
  const manifest = join(directory, 'manifest');
  const config = { hash: hash('a'), sizeBytes: 1 };
  writeFileSync(manifest, encodeManifest({ config, layers: [] }));
  const engine = {
    masker: () => null,
    call: (_what: string, run: (signal: AbortSignal) => unknown) =>
      Promise.resolve(run(new AbortController().signal)),
    docker: {
      getImage: () => ({ inspect: () => Promise.reject(missing) }),
      pull: (name: string) => {
        pulled.push(name);
        return Promise.reject(new Error(refusal));
      },
    },
  };
  return imagesOf({
    engine,
    context: {
      timers: new Timers(systemClock),
      stateDir: directory,
      clock: { monotonicMs: () => 0 },
      blobs: { fetch: () => Promise.resolve(manifest) },
    },
    config: defaultDockerConfig,
    registry: { offer: () => ({ reference: 'r.test/own', withdraw: () => undefined }) },
    repository: 'own',
  } as unknown as Parameters<typeof imagesOf>[0]).pulls;
}

test("reports a registry error in plain language along with the engine's message", async () => {
  const pulling = pulls().resolve({ image: 'r.test/x:1', clusterImage: null });
  await expect(pulling).rejects.toMatchObject({
    code: 'IMAGE_UNAVAILABLE',
    details: { reason: 'it does not exist in its registry', said },
  });
});

test('reports a full disk the same way for registry and cluster images', async () => {
  const full = 'failed to register layer: write /big: no space left on device';
  const clusterImage = { manifest: hash('b'), imageId: `sha256:${hash('a')}` };
  for (const from of [clusterImage, null])
    await expect(pulls(full).resolve({ image: 'x:1', clusterImage: from })).rejects.toMatchObject({
      details: { reason: 'no space is left for it', said: full },
    });
});

test('pulls exactly the digest that was resolved at apply time', async () => {
  const pulled: string[] = [];
  const pull = (image: string) =>
    pulls(said, pulled).resolve({
      image,
      clusterImage: null,
      settings: { imageVersion: `x:1@sha256:${hash('c')}` },
    });
  await expect(pull('x:1')).rejects.toThrow();
  // The stored digest is ignored once the service names a different image.
  await expect(pull('x:2')).rejects.toThrow();
  expect(pulled).toEqual([`x:1@sha256:${hash('c')}`, 'x:2']);
});

test('does not report a failed transfer within the cluster as a registry error', async () => {
  const clusterImage = { manifest: hash('b'), imageId: `sha256:${hash('a')}` };
  const pulling = pulls().resolve({ image: 'x:1', clusterImage });
  await expect(pulling).rejects.toMatchObject({ details: { reason: said } });
});

/** Reads the manifests of images stored in the cluster, and compares those images with local images of the same name. */
import { readFile } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Blobs, PluginContext } from '../../api.ts';
import type { ContainerRuntime } from '../../container-runtime.ts';
import { imageUnavailable, reasonOf } from '../engine/errors.ts';
import type { LocalImages } from './local-images.ts';
import { type ImageManifest, decodeManifest } from './manifest.ts';
import { toUnavailable } from './pull-errors.ts';
import { inspectImage } from '../engine/calls.ts';
import type { EngineParts } from '../engine/engine.ts';

export type ClusterImage = Parameters<ContainerRuntime['compareImage']>[1];

/** The timeout for finding an image's creation time, which may require downloading a few kB. */
const createdLookupMsMax = 10_000;

export async function fetchManifest(
  blobs: Pick<Blobs, 'fetch'>,
  image: string,
  { manifest, imageId }: ClusterImage,
  signal: AbortSignal,
): Promise<ImageManifest> {
  const path = await blobs.fetch(manifest, { signal }).catch((error: unknown) => {
    throw toUnavailable(image, error);
  });
  const content = decodeManifest(await readFile(path));
  if (content === null)
    throw imageUnavailable(image, `the data stored as ${manifest} is not an image manifest`);
  if (`sha256:${content.config.hash}` !== imageId)
    throw imageUnavailable(image, `manifest ${manifest} does not match image ${imageId}`);
  return content;
}

/** Implements `ContainerRuntime.compareImage`. */
export async function compareWithClusterImage(
  { engine, context, local }: EngineParts & { readonly local: LocalImages },
  reference: string,
  held: ClusterImage,
): ReturnType<ContainerRuntime['compareImage']> {
  const { Id, Created, Config, RootFS } = await inspectImage(engine, reference);
  if (Id === held.imageId || Id === (await local.idOf(local.ownName(held.manifest)))) return 'same';
  const stored = await storedConfig(context, reference, held);
  const laterMs = Date.parse(Created) - Date.parse(stored.created ?? '');
  // In the containerd store, the ID also depends on compression and attestations, so compare the contents.
  const isSame =
    isDeepStrictEqual(RootFS.Layers, stored.rootfs?.diff_ids) &&
    isDeepStrictEqual(settingsOf(Config), settingsOf(stored.config));
  if (laterMs === 0 && isSame) return 'same';
  return laterMs < 0 ? 'older' : laterMs > 0 ? 'newer' : 'other';
}

/** Omits what engines report differently: empty fields and the ID of the parent image. */
function settingsOf(config: object | undefined): Map<string, unknown> {
  return new Map(Object.entries(config ?? {}).filter(([key, value]) => value && key !== 'Image'));
}

/** Returns the configuration of an image that is stored in the cluster, which is empty if it cannot be read. */
async function storedConfig(
  context: PluginContext,
  reference: string,
  held: ClusterImage,
): Promise<{ created?: string; config?: object; rootfs?: { diff_ids?: unknown } }> {
  const signal = context.timers.timeout(createdLookupMsMax);
  try {
    const { config } = await fetchManifest(context.blobs, reference, held, signal);
    const text = await readFile(await context.blobs.fetch(config.hash, { signal }), 'utf8');
    return { ...(JSON.parse(text) as object) };
  } catch (error) {
    context.log.info('docker.image-age-unknown', { reference, reason: reasonOf(error) });
    return {};
  }
}

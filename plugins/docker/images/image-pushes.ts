/**
 * Copies images from this host's Docker into the cluster's file store: complete images to share with other hosts, and
 * individual layers that a pull needs.
 */
import type { ImageInspectInfo } from 'dockerode';
import type { Hash } from '../../../crdt/ids.ts';
import type { ContainerRuntime } from '../../container-runtime.ts';
import { imageUnavailable, isMissing } from '../engine/errors.ts';
import { alreadyStored, exportImage } from './image-export.ts';
import { platformIn } from './image-metadata.ts';
import { tagImage } from './image-names.ts';
import type { ImagePulls } from './image-pulls.ts';
import { isReference, type LocalImages, type ImageParts } from './local-images.ts';
import { type ImageManifest, encodeManifest, hashOf } from './manifest.ts';
import { inspectImage, listImages } from '../engine/calls.ts';
import { KeyedQueue } from '../queues.ts';

/**
 * The maximum number of local images to search for a layer. With more, the search would take longer than downloading
 * the layer.
 */
const localImagesSearchedMax = 200;

type Push = Awaited<ReturnType<ContainerRuntime['pushImage']>>;
type PushOptions = Parameters<ContainerRuntime['pushImage']>[1];

type Parts = ImageParts & { readonly local: LocalImages; readonly pulls: ImagePulls };

export class ImagePushes {
  readonly #parts: Parts;
  /** A push removes the name that it has pulled, which another push may be about to use. */
  readonly #inTurn = new KeyedQueue();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Implements `ContainerRuntime.pushImage`. Pushing the same image again exports nothing. */
  push(reference: string, options: PushOptions): Promise<Push> {
    return this.#inTurn.run(reference, () => this.#push(reference, options));
  }

  async #push(reference: string, options: PushOptions): Promise<Push> {
    const { names, local, pulls } = this.#parts;
    if (!isReference(reference)) throw imageUnavailable(reference, 'invalid image reference');
    const { mayPull = false } = options;
    const isGiven = await names.isGiven(reference);
    const isHere = !isGiven && (await local.idOf(reference)) !== null;
    if (mayPull === 'always' || (mayPull && !isHere)) await pulls.byName(reference, options);
    if (isHere || mayPull === false) return await this.#pushLocal(reference, options);
    try {
      return await this.#pushLocal(reference, options);
    } finally {
      // Leave only Trellis tags on the pulled image, so that it is garbage collected once it is unused.
      await (isGiven ? names.follow(reference) : local.remove(reference));
    }
  }

  async #pushLocal(reference: string, options: PushOptions): Promise<Push> {
    const { blobs } = this.#parts.context;
    const image = await inspectImage(this.#parts.engine, reference).catch((error: unknown) => {
      throw isMissing(error)
        ? imageUnavailable(reference, 'this host has no image with that name', error)
        : error;
    });
    const stored =
      (await alreadyStored(blobs, hashOf(image.Id))) ??
      (await this.#export(image, options, reference));
    const { hash: manifest } = await blobs.put(encodeManifest(stored));
    // Tag the image with its manifest hash. An engine with the containerd image store cannot find it by configuration
    // hash, and would pull it again.
    await tagImage(this.#parts.engine, image.Id, this.#parts.local.ownName(manifest));
    const all = [stored.config, ...stored.layers];
    const sizeBytes = all.reduce((sum, one) => sum + one.sizeBytes, 0);
    options.onProgress('done', sizeBytes, sizeBytes);
    return {
      reference,
      manifest,
      imageId: `sha256:${stored.config.hash}`,
      sizeBytes,
      platform: platformIn(image),
      layers: stored.layers.map((layer) => layer.hash),
    };
  }

  /**
   * Exports a local image that contains this layer, so that the built-in registry does not have to fetch the layer from
   * another host.
   */
  async takeLocalLayer(hash: Hash, signal: AbortSignal): Promise<void> {
    const list = await listImages(this.#parts.engine);
    for (const { Id } of list.slice(0, localImagesSearchedMax)) {
      const image = await inspectImage(this.#parts.engine, Id);
      if (!image.RootFS.Layers?.includes(`sha256:${hash}`)) continue;
      await this.#export(image, { signal, onProgress: () => undefined });
      return;
    }
  }

  /** Exports an image by ID, because a name without a tag would export all images with that name. */
  async #export(
    image: ImageInspectInfo,
    options: PushOptions,
    reference = image.Id,
  ): Promise<ImageManifest> {
    const signal = AbortSignal.any([options.signal, this.#parts.context.timers.stopped]);
    const source = await this.#parts.engine.call(
      `export image ${reference}`,
      () => this.#parts.engine.docker.getImage(image.Id).get(),
      { timeoutMs: this.#parts.config.pullIdleTimeoutMs, signal },
    );
    return await exportImage(source, {
      blobs: this.#parts.context.blobs,
      signal,
      onProgress: options.onProgress,
      image: reference,
      layers: image.RootFS.Layers ?? [],
      totalBytes: image.Size,
    });
  }
}

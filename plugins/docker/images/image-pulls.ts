/** Pulls the images that instances need into this host's engine, from the cluster or from their registry. */
import { addAbortSignal, type Readable } from 'node:stream';
import { type DesiredInstance, PluginError } from '../../api.ts';
import { imageUnavailable } from '../engine/errors.ts';
import { fetchManifest, type ClusterImage } from './cluster-images.ts';
import { assertRunnablePlatform } from './image-metadata.ts';
import { isReference, type LocalImages, type ImageParts } from './local-images.ts';
import { registryLogin, waitForRegistrySecret, type Login } from './registry-credentials.ts';
import {
  describePullError,
  describeDiskFull,
  toUnavailable,
  withoutSecret,
} from './pull-errors.ts';
import type { Registry } from './registry.ts';
import { Limiter } from '../queues.ts';
import { maskError } from '../logs/masking.ts';
import { PullProgress } from './pull-progress.ts';
import { splitLines } from '../logs/output-lines.ts';

const pullsMax = 3;
const retryAfterMs = 5_000;
const failuresKeptMax = 200;

interface PullOptions {
  readonly platform?: string | undefined;
  /** Called with each of the engine's messages about a layer. */
  readonly onLayer?: ((message: unknown) => void) | undefined;
}

interface Pending {
  readonly work: Promise<string>;
  /** Callbacks that are called once, when the image's layers start to arrive. */
  readonly onArrival: (() => void)[];
  readonly onProgress: ((text: string) => void)[];
  readonly progress: PullProgress;
}

type Parts = ImageParts & { readonly registry: Registry; readonly local: LocalImages };

export class ImagePulls {
  readonly #parts: Parts;
  readonly #pulls = new Limiter(pullsMax);
  readonly #pending = new Map<string, Pending>();
  readonly #failed = new Map<string, { error: unknown; untilMs: number; login: string }>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /**
   * Whether an image pull is in progress. An image that is being pulled has no container yet, but must not be removed
   * as unused.
   */
  get isBusy(): boolean {
    return this.#pending.size > 0;
  }

  /**
   * Returns the engine's ID of the image that an instance must run, pulling it if necessary. `onArrival` is called when
   * its layers start to arrive, and `onProgress` when the pull advances. Rejects with IMAGE_UNAVAILABLE.
   */
  resolve(
    wanted: Pick<DesiredInstance, 'image' | 'clusterImage' | 'settings'>,
    onArrival: () => void = () => undefined,
    onProgress: (text: string) => void = () => undefined,
  ): Promise<string> {
    const { clock } = this.#parts.context;
    const instance = { ...wanted, image: versionOf(wanted) };
    if (!isReference(instance.image)) {
      return Promise.reject(imageUnavailable(instance.image, 'invalid image reference'));
    }
    const key = instance.clusterImage === null ? instance.image : instance.clusterImage.manifest;
    const pending = this.#pending.get(key);
    if (pending !== undefined) {
      pending.onArrival.push(onArrival);
      pending.onProgress.push(onProgress);
      return pending.work;
    }
    const failed = this.#failed.get(key);
    // New credentials are tried at once.
    const secret = this.#parts.context.secrets?.registryCredential(instance.image);
    const login = secret?.text == null ? '' : secret.version;
    if (failed?.login === login && clock.monotonicMs() < failed.untilMs)
      return Promise.reject(failed.error as Error);
    const waiting = [onArrival];
    const progress = new PullProgress(clock, (text) => this.#report(key, text));
    const onLayer = (message: unknown): void => {
      for (const notify of waiting.splice(0)) notify();
      progress.onEngineMessage(message);
    };
    const work = this.#resolve(instance, onLayer, progress)
      .then((id) => this.#assertRunnable(instance.image, id))
      .catch((error: unknown) => {
        if (this.#failed.size >= failuresKeptMax) this.#failed.clear();
        this.#failed.set(key, { error, login, untilMs: clock.monotonicMs() + retryAfterMs });
        throw error;
      })
      .finally(() => this.#pending.delete(key));
    this.#pending.set(key, { work, onArrival: waiting, onProgress: [onProgress], progress });
    return work;
  }

  /** Reports a pull's progress. It also counts for the pulls that are queued behind it, here or in the engine. */
  #report(advanced: string, text: string): void {
    for (const [key, { progress, onProgress }] of this.#pending) {
      if (key !== advanced && progress.hasBegun) continue;
      for (const notify of onProgress)
        notify(key === advanced ? text : `queued behind another image at ${text}`);
    }
  }

  async #assertRunnable(name: string, id: string): Promise<string> {
    const image = await this.#parts.local.inspect(id);
    if (image !== null) await assertRunnablePlatform(name, image);
    return id;
  }

  async #resolve(
    instance: Pick<DesiredInstance, 'image' | 'clusterImage' | 'settings'>,
    onLayer: PullOptions['onLayer'],
    progress: PullProgress,
  ): Promise<string> {
    const { local } = this.#parts;
    const { image, clusterImage, settings } = instance;
    if (clusterImage === null) {
      const options = { onLayer, platform: settings?.platform };
      return (await local.idOf(image)) ?? (await this.byName(image, options));
    }
    return (
      (await local.idOf(clusterImage.imageId)) ??
      (await local.idOf(local.ownName(clusterImage.manifest))) ??
      (await this.#pulls.run(() => this.#pullFromCluster(image, clusterImage, onLayer, progress)))
    );
  }

  /** Pulls an image from its registry and returns its ID in the engine. Rejects with IMAGE_UNAVAILABLE. */
  async byName(reference: string, options: PullOptions = {}): Promise<string> {
    await waitForRegistrySecret(reference, this.#parts.context);
    return await this.#pulls.run(() => this.#pullReference(reference, options));
  }

  async #pullReference(reference: string, { platform, onLayer }: PullOptions): Promise<string> {
    const secret = this.#parts.context.secrets?.registryCredential(reference) ?? null;
    try {
      const login = await registryLogin(reference, secret);
      await this.#pull(reference, { login, platform, onLayer });
    } catch (error) {
      maskError(error, this.#parts.engine.masker());
      throw toUnavailable(reference, error, (text) => describePullError(text, reference, secret));
    }
    const id = await this.#parts.local.idOf(reference);
    if (id !== null) return id;
    const reason = 'the container engine does not have the image after pulling it';
    throw imageUnavailable(reference, reason);
  }

  async #pullFromCluster(
    image: string,
    { manifest, imageId }: ClusterImage,
    onLayer: PullOptions['onLayer'],
    progress: PullProgress,
  ): Promise<string> {
    const { blobs, clock, log } = this.#parts.context;
    const startedMs = clock.monotonicMs();
    const stop = new AbortController();
    const signal = AbortSignal.any([stop.signal, this.#parts.context.timers.stopped]);
    const content = await fetchManifest(blobs, image, { manifest, imageId }, signal);
    let touch: () => void = () => undefined;
    const offer = this.#parts.registry.offer({
      manifest,
      contents: [content.config.hash, ...content.layers.map((layer) => layer.hash)],
      signal,
      onProgress: (hash, downloaded, total) => {
        touch();
        progress.advance(hash, { downloaded, total });
      },
    });
    try {
      await this.#pull(offer.reference, { subscribe: (onTouch) => (touch = onTouch), onLayer });
      const id = await this.#parts.local.idOf(offer.reference);
      // The classic image store identifies an image by its configuration hash, and the containerd store by its manifest
      // hash. Either proves that the image is the right one.
      if (id !== imageId && id !== `sha256:${manifest}`)
        throw new Error(`the pulled image has the unexpected ID ${String(id)}`);
      await this.#parts.local.keepAs(offer.reference, this.#parts.local.ownName(manifest));
      log.info('docker.image-pulled', {
        image,
        manifest,
        elapsedMs: clock.monotonicMs() - startedMs,
      });
      return id;
    } catch (error) {
      throw toUnavailable(image, error, describeDiskFull);
    } finally {
      offer.withdraw();
      stop.abort();
    }
  }

  /**
   * Pulls an image. Aborts if neither Docker nor the download of a layer from another host (reported through `onTouch`)
   * makes progress within the idle timeout.
   */
  async #pull(
    reference: string,
    options: PullOptions & { subscribe?: (onTouch: () => void) => void; login?: Login | null },
  ): Promise<void> {
    const { subscribe, onLayer, platform, login = null } = options;
    const { engine, config, context } = this.#parts;
    const idle = new AbortController();
    const signal = AbortSignal.any([idle.signal, context.timers.stopped]);
    const limit = (): void =>
      idle.abort(new Error(`no progress for ${config.pullIdleTimeoutMs} ms`));
    let cancel = context.timers.after(config.pullIdleTimeoutMs, limit);
    const touch = (): void => {
      cancel();
      cancel = context.timers.after(config.pullIdleTimeoutMs, limit);
    };
    subscribe?.(touch);
    try {
      const stream = await engine.call(
        `pull ${withoutSecret(reference)}`,
        () =>
          engine.docker.pull(reference, {
            // Use the idle-timeout signal. The signal that `Engine.call` provides would abort the pull after a fixed
            // time, even if it is making progress.
            abortSignal: signal,
            ...(login === null ? {} : { authconfig: login }),
            ...(platform === undefined ? {} : { platform }),
          }),
        { timeoutMs: config.pullIdleTimeoutMs, signal },
      );
      for await (const line of splitLines(addAbortSignal(signal, stream as Readable))) {
        touch();
        throwIfError(line);
        if (line.includes('"progressDetail"')) onLayer?.(JSON.parse(line));
      }
      signal.throwIfAborted();
    } catch (error) {
      throw signal.aborted && !(error instanceof PluginError) ? signal.reason : error;
    } finally {
      cancel();
    }
  }
}

/** Errors arrive inside the progress stream, after an HTTP status of 200. */
function throwIfError(line: string): void {
  if (!line.includes('"error')) return;
  const message = (JSON.parse(line) as { error?: string; errorDetail?: { message?: string } })
    .errorDetail?.message;
  if (message !== undefined) throw new Error(message);
}

/**
 * Returns the image reference pinned to the digest that was recorded when the service was applied. Returns the plain
 * reference if that digest was recorded for a different image name.
 */
function versionOf({ image, settings }: Pick<DesiredInstance, 'image' | 'settings'>): string {
  const { imageVersion = '' } = settings ?? {};
  return imageVersion.startsWith(`${image}@`) ? imageVersion : image;
}

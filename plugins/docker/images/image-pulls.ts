/** Pulls the images that instances need into this host's engine, from the cluster or from their registry. */
import type { Duplex } from 'node:stream';
import type { DesiredInstance, PluginContext } from '../../api.ts';
import type { DockerConfig } from '../config.ts';
import type { Engine } from '../engine/engine.ts';
import { imageUnavailable } from '../engine/errors.ts';
import { fetchManifest, type ClusterImage } from './cluster-images.ts';
import { assertRunnablePlatform } from './image-metadata.ts';
import { isReference, type LocalImages } from './local-images.ts';
import { registryLogin, waitForRegistrySecret } from './registry-access.ts';
import type { Login } from './registry-credentials.ts';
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

const pullsMax = 3;
/** The minimum delay before a failed pull is retried. */
const retryAfterMs = 5_000;
const failuresKeptMax = 200;
const progressLineCharsMax = 1 << 20;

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

interface Parts {
  readonly engine: Engine;
  readonly context: PluginContext;
  readonly config: DockerConfig;
  readonly registry: Registry;
  readonly local: LocalImages;
}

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
    if (failed?.login === login && this.#parts.context.clock.monotonicMs() < failed.untilMs)
      return Promise.reject(failed.error as Error);
    const waiting = [onArrival];
    const progress = new PullProgress(this.#parts.context.clock, (text) => this.#report(key, text));
    const onLayer = (message: unknown): void => {
      for (const notify of waiting.splice(0)) notify();
      progress.onEngineMessage(message);
    };
    const work = this.#resolve(instance, onLayer, progress)
      .then((id) => this.#assertRunnable(instance.image, id))
      .catch((error: unknown) => {
        this.#remember(key, error, login);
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
    if (instance.clusterImage === null) {
      const options = { onLayer, platform: instance.settings?.platform };
      return (
        (await this.#parts.local.idOf(instance.image)) ??
        (await this.byName(instance.image, options))
      );
    }
    const { manifest, imageId } = instance.clusterImage;
    const local =
      (await this.#parts.local.idOf(imageId)) ??
      (await this.#parts.local.idOf(this.#parts.local.ownName(manifest)));
    return (
      local ??
      (await this.#pulls.run(() =>
        this.#pullFromCluster(instance.image, { manifest, imageId }, onLayer, progress),
      ))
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
    if (id === null)
      throw imageUnavailable(
        reference,
        'the container engine does not have the image after pulling it',
      );
    return id;
  }

  async #pullFromCluster(
    image: string,
    { manifest, imageId }: ClusterImage,
    onLayer: PullOptions['onLayer'],
    progress: PullProgress,
  ): Promise<string> {
    const startedMs = this.#parts.context.clock.monotonicMs();
    const stop = new AbortController();
    const signal = AbortSignal.any([stop.signal, this.#parts.context.timers.stopped]);
    const { blobs } = this.#parts.context;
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
      this.#parts.context.log.info('docker.image-pulled', {
        image,
        manifest,
        elapsedMs: this.#parts.context.clock.monotonicMs() - startedMs,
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
      await readProgress(stream, signal, touch, onLayer);
    } finally {
      cancel();
    }
  }

  #remember(key: string, error: unknown, login: string): void {
    if (this.#failed.size >= failuresKeptMax) this.#failed.clear();
    this.#failed.set(key, {
      error,
      login,
      untilMs: this.#parts.context.clock.monotonicMs() + retryAfterMs,
    });
  }
}

/** Reads the engine's pull progress to the end. Errors arrive inside the stream, after an HTTP status of 200. */
async function readProgress(
  stream: NodeJS.ReadableStream,
  signal: AbortSignal,
  onLine: () => void,
  onLayer: PullOptions['onLayer'],
): Promise<void> {
  const destroy = (): void => {
    (stream as Duplex).destroy(signal.reason as Error);
  };
  if (signal.aborted) destroy();
  signal.addEventListener('abort', destroy, { once: true });
  try {
    let rest = '';
    for await (const chunk of stream) {
      onLine();
      rest += String(chunk);
      const lines = rest.split('\n');
      rest = lines.pop() ?? '';
      if (rest.length > progressLineCharsMax)
        throw new Error('a progress line from the container engine is too long');
      for (const line of lines) {
        throwIfError(line);
        if (line.includes('"progressDetail"')) onLayer?.(JSON.parse(line));
      }
    }
    throwIfError(rest);
    signal.throwIfAborted();
  } finally {
    signal.removeEventListener('abort', destroy);
  }
}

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

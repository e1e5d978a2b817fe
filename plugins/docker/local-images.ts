/**
 * Images that this host's engine has: what they declare, how they are named, and their removal when nothing uses them.
 *
 * An image from the cluster keeps a name of our own, `trellis.internal/<cluster8>-<host4>:<manifest>`, so that nobody's
 * clean-up of unnamed images takes it away and so that we know which ones are ours to collect.
 */
import type { ImageInspectInfo } from 'dockerode';
import type { Hash } from '../../crdt/ids.ts';
import { isHealthCheck } from '../../crdt/containers/image-health.ts';
import { imageNameFault } from '../../crdt/containers/image-name.ts';
import type { ImageHints } from '../api.ts';
import { readImagePorts } from '../../crdt/containers/image-ports.ts';
import type { PluginContext } from '../api.ts';
import type { DockerConfig } from './config.ts';
import type { Engine } from './engine.ts';
import { isMissing, reasonOf } from './errors.ts';
import { platformIn } from './image-facts.ts';
import type { ImageNames } from './image-names.ts';
import { withoutSecret } from './pull-faults.ts';

type Tagged = ImageInspectInfo & { readonly Metadata?: { readonly LastTagTime?: string } };

export class LocalImages {
  readonly #engine: Engine;
  readonly #log: PluginContext['log'];
  readonly #clock: PluginContext['clock'];
  readonly #graceMs: number;
  readonly #repository: string;
  readonly #names: ImageNames;
  readonly #unusedSince = new Map<string, number>();

  constructor(parts: {
    engine: Engine;
    context: PluginContext;
    config: DockerConfig;
    repository: string;
    names: ImageNames;
  }) {
    this.#engine = parts.engine;
    this.#log = parts.context.log;
    this.#clock = parts.context.clock;
    this.#graceMs = parts.config.imageGraceMs;
    this.#repository = parts.repository;
    this.#names = parts.names;
  }

  /** The engine's id of an image; null: it does not have it. */
  async idOf(reference: string): Promise<string | null> {
    return (await this.inspect(reference))?.Id ?? null;
  }

  /** Null: the engine does not have it. */
  async inspect(reference: string): Promise<ImageInspectInfo | null> {
    if (!isReference(reference)) return null;
    try {
      return await this.#engine.call(`inspect image ${reference}`, () =>
        this.#engine.docker.getImage(reference).inspect(),
      );
    } catch (error) {
      if (isMissing(error)) return null;
      throw error;
    }
  }

  /** See ContainerRuntime.imagePlatform. */
  async platform(reference: string): Promise<string | null> {
    const image = await this.inspect(reference);
    return image === null ? null : platformIn(image);
  }

  /** See ContainerRuntime.imagePorts. */
  async ports(reference: string): Promise<readonly string[]> {
    const image = await this.inspect(reference);
    return readImagePorts(Object.keys(image?.Config?.ExposedPorts ?? {}));
  }

  /** See ContainerRuntime.imageHints. */
  async hints(reference: string): Promise<ImageHints | null> {
    const image = await this.inspect(reference);
    if (image === null) return null;
    const { ExposedPorts, Volumes, Labels } = image.Config ?? {};
    return {
      ports: readImagePorts(Object.keys(ExposedPorts ?? {})),
      volumes: Object.keys(Volumes ?? {}),
      labels: Labels ?? {},
    };
  }

  /** See ContainerRuntime.imageHealth. */
  async hasHealthCheck(reference: string): Promise<boolean | null> {
    const image = await this.inspect(reference);
    return image === null ? null : isHealthCheck(image.Config.Healthcheck?.Test);
  }

  /** See ContainerRuntime.imageSinceMs. */
  async sinceMs({ manifest }: { readonly manifest: Hash }): Promise<number | null> {
    const image = (await this.inspect(this.ownName(manifest))) as Tagged | null;
    const ms = Date.parse(image?.Metadata?.LastTagTime ?? '');
    // An engine that does not know says the year 1.
    return Number.isNaN(ms) || ms <= 0 ? null : ms;
  }

  async name(reference: string, tag: string): Promise<void> {
    const [repo, name] = splitTag(tag);
    await this.#engine.call(`name image ${tag}`, (signal) =>
      this.#engine.docker.getImage(reference).tag({ repo, tag: name, abortSignal: signal }),
    );
  }

  async remove(reference: string): Promise<boolean> {
    try {
      await this.#engine.call(`remove image ${withoutSecret(reference)}`, (signal) =>
        this.#engine.docker.getImage(reference).remove({ abortSignal: signal }),
      );
      return true;
    } catch (error) {
      // Still used by a container that somebody else made of it: theirs to keep.
      if (!isMissing(error))
        this.#log.debug('docker.image-kept', {
          image: withoutSecret(reference),
          reason: reasonOf(error),
        });
      return false;
    }
  }

  /** A name of our own in place of the one that holds our registry's port and secret. */
  async keepAs(reference: string, tag: string): Promise<void> {
    await this.name(reference, tag);
    await this.remove(reference);
  }

  async #listOwn(): Promise<{ tag: string; id: string; manifest: Hash }[]> {
    const list = await this.#engine.call('list images', (signal) =>
      this.#engine.docker.listImages({ abortSignal: signal }),
    );
    const own: { tag: string; id: string; manifest: Hash }[] = [];
    for (const image of list) {
      for (const tag of image.RepoTags ?? []) {
        const [repo, name] = splitTag(tag);
        if (repo === this.#repository) own.push({ tag, id: image.Id, manifest: name as Hash });
      }
    }
    return own;
  }

  /** The name of our own for an image that the cluster holds. */
  ownName(manifest: Hash): string {
    return `${this.#repository}:${manifest}`;
  }

  /**
   * Removes own images that neither a desired instance nor a container has used for the grace period, and what a
   * crash in the middle of a pull left. Returns the names removed.
   */
  async collect(used: {
    isWanted: (manifest: Hash) => boolean;
    imageIds: ReadonlySet<string>;
  }): Promise<string[]> {
    const removed: string[] = [];
    const nowMs = this.#clock.monotonicMs();
    const own = await this.#listOwn();
    for (const { tag, id, manifest } of own) {
      if (used.isWanted(manifest) || used.imageIds.has(id)) {
        this.#unusedSince.delete(tag);
        continue;
      }
      const sinceMs = this.#unusedSince.get(tag) ?? nowMs;
      this.#unusedSince.set(tag, sinceMs);
      if (nowMs - sinceMs < this.#graceMs || !(await this.remove(tag))) continue;
      removed.push(tag);
      await this.#names.takeBack(id);
    }
    for (const tag of this.#unusedSince.keys())
      if (!own.some((image) => image.tag === tag)) this.#unusedSince.delete(tag);
    return removed;
  }

  /** Removes every name of ours; images that also have another name stay under that. */
  async purge(): Promise<void> {
    for (const { tag } of await this.#listOwn()) await this.remove(tag);
    await this.#names.takeBack();
  }
}

/** A reference becomes part of a path of the engine's API. */
export function isReference(text: string): boolean {
  return imageNameFault(text) === null;
}

function splitTag(tag: string): [repo: string, name: string] {
  const colon = tag.lastIndexOf(':');
  return [tag.slice(0, colon), tag.slice(colon + 1)];
}

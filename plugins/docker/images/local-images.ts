/**
 * Manages the images in this host's engine: reads their metadata, tags them, and removes them when they are unused.
 *
 * An image from the cluster is tagged `trellis.internal/<cluster8>-<host4>:<manifest>`. The tag protects it from being
 * pruned as dangling and marks it as managed by Trellis.
 */
import type { ImageInspectInfo } from 'dockerode';
import type { Hash } from '../../../crdt/ids.ts';
import { imageNameError } from '../../../crdt/containers/image-name.ts';
import type { ImageHints, ContainerRuntime } from '../../container-runtime.ts';
import { readImagePorts } from '../../../crdt/containers/image-ports.ts';
import type { DockerConfig } from '../config.ts';
import { tagImage, removeImage, splitTag, type ImageNames } from './image-names.ts';
import { inspectImage, listImages, queryContainers } from '../engine/calls.ts';
import { unlessMissing } from '../engine/errors.ts';
import { label } from '../labels.ts';
import { z } from 'zod';
import { formatVersion } from '../state-files.ts';
import { defineState, StateFile } from '../../../daemon/system/state.ts';
import { recordOf } from '../../../crdt/shapes.ts';
import type { EngineParts } from '../engine/engine.ts';

/** Stands for the time since which a tag has been unused, while it is in use. */
const inUse = Number.MAX_SAFE_INTEGER;

export interface ImageParts extends EngineParts {
  readonly config: DockerConfig;
  readonly repository: string;
  readonly names: ImageNames;
}

const unusedState = defineState({
  name: 'unused-images.json',
  shape: z.object({ v: formatVersion, since: recordOf(z.number()) }),
  empty: { v: 1, since: {} },
  ifDamaged: 'recompute',
});

export class LocalImages {
  readonly #parts: ImageParts;
  readonly #file: StateFile<typeof unusedState.empty>;
  /** The wall-clock time since which each tag has been unused. It is saved so that restarts do not delay the removal. */
  readonly #unusedSince: Map<string, number>;
  #isPurged = false;

  constructor(parts: ImageParts) {
    this.#parts = parts;
    this.#file = new StateFile(unusedState, parts.context);
    this.#unusedSince = new Map(Object.entries(this.#file.now.since));
  }

  /** Returns an image's ID in the engine, or null if the engine does not have it. */
  async idOf(reference: string): Promise<string | null> {
    return (await this.inspect(reference))?.Id ?? null;
  }

  /** Inspects an image, or returns null if the engine does not have it. */
  async inspect(reference: string): Promise<ImageInspectInfo | null> {
    return isReference(reference)
      ? await unlessMissing(inspectImage(this.#parts.engine, reference))
      : null;
  }

  /** Implements `ContainerRuntime.runningImages`. */
  async running(): ReturnType<ContainerRuntime['runningImages']> {
    const found: { service: string; builtMs: number }[] = [];
    for (const { ImageID, Labels } of await queryContainers(this.#parts.engine, { all: false })) {
      const service = Labels[label.service];
      if (service === undefined) continue;
      const builtMs = Date.parse((await this.inspect(ImageID))?.Created ?? '');
      if (!Number.isNaN(builtMs)) found.push({ service, builtMs });
    }
    return found;
  }

  /** Implements `ContainerRuntime.imageHints`. */
  async hints(reference: string): Promise<ImageHints | null> {
    const image = await this.inspect(reference);
    if (image === null) return null;
    const { ExposedPorts, Volumes, Labels, User } = image.Config ?? {};
    return {
      ports: readImagePorts(Object.keys(ExposedPorts ?? {})),
      volumes: Object.keys(Volumes ?? {}),
      labels: Labels ?? {},
      ...(User ? { user: User } : {}),
    };
  }

  remove(reference: string): Promise<boolean> {
    return removeImage(this.#parts.engine, this.#parts.context.log, reference);
  }

  /** Replaces the pull reference, which contains the built-in registry's port and secret, with a Trellis tag. */
  async keepAs(reference: string, tag: string): Promise<void> {
    await tagImage(this.#parts.engine, reference, tag);
    await this.remove(reference);
    await this.#file.save({ since: Object.fromEntries(this.#unusedSince.set(tag, inUse)) });
  }

  /** Includes the recorded tags, because the containerd store may not list an image that reuses another's layers. */
  async #listOwn(): Promise<{ tag: string; id: string; manifest: Hash }[]> {
    const ids = new Map<string, string>();
    for (const { Id, RepoTags } of await listImages(this.#parts.engine))
      for (const tag of RepoTags ?? []) ids.set(tag, Id);
    for (const tag of this.#unusedSince.keys()) {
      const id = ids.get(tag) ?? (await this.idOf(tag));
      if (id === null) this.#unusedSince.delete(tag);
      else ids.set(tag, id);
    }
    return [...ids].flatMap(([tag, id]) => {
      const [repo, name] = splitTag(tag);
      return repo === this.#parts.repository ? [{ tag, id, manifest: name as Hash }] : [];
    });
  }

  /** Returns the Trellis tag for an image that is stored in the cluster. */
  ownName(manifest: Hash): string {
    return `${this.#parts.repository}:${manifest}`;
  }

  /**
   * Removes Trellis images that no desired instance or container has used for the grace period, and leftovers of
   * interrupted pulls. Returns the removed tags.
   */
  async collect(used: {
    isWanted: (manifest: Hash) => boolean;
    imageIds: ReadonlySet<string>;
  }): Promise<string[]> {
    const removed: string[] = [];
    const { context, config, names } = this.#parts;
    const nowMs = context.clock.wallMs();
    const unusedSince = this.#unusedSince;
    for (const { tag, id, manifest } of await this.#listOwn()) {
      const isUsed = used.isWanted(manifest) || used.imageIds.has(id);
      const sinceMs = isUsed ? inUse : Math.min(unusedSince.get(tag) ?? nowMs, nowMs);
      if (nowMs - sinceMs >= config.imageGraceMs && (await this.remove(tag))) {
        removed.push(tag);
        unusedSince.delete(tag);
        await names.takeBack(id);
      } else unusedSince.set(tag, sinceMs);
    }
    if (!this.#isPurged) await this.#file.save({ since: Object.fromEntries(unusedSince) });
    return removed;
  }

  /** Removes all Trellis tags. Images that also have another tag are kept. */
  async purge(): Promise<void> {
    this.#isPurged = true;
    for (const { tag } of await this.#listOwn()) await this.remove(tag);
    await this.#parts.names.takeBack();
  }
}

/** Whether the text is a valid image reference. This must be checked because references become part of engine API paths. */
export function isReference(text: string): boolean {
  return imageNameError(text) === null;
}

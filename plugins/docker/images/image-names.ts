/**
 * Tags images so that `docker ps` shows their names. Docker shows the name that a container was created from only while
 * that name still refers to the same image, and an ID otherwise.
 *
 * An image that came from the cluster or was pulled by digest has no such tag, so Trellis adds one, and removes it when
 * no container needs it. Tags that users created are never moved. The rest of Trellis ignores the added tags, or
 * `apply` would mistake a previous version for a newly built image.
 */
import type { PluginContext } from '../../api.ts';
import type { Engine, EngineParts } from '../engine/engine.ts';
import { isMissing, reasonOf, unlessMissing } from '../engine/errors.ts';
import { withoutSecret } from './pull-errors.ts';
import { Limiter } from '../queues.ts';
import { inspectImage } from '../engine/calls.ts';
import { z } from 'zod';
import { formatVersion } from '../state-files.ts';
import { defineState, StateFile } from '../../../daemon/system/state.ts';

export const namesFile = 'image-names.json';
/** The maximum number of added tags. Further containers are shown with image IDs. */
const addedTagsMax = 1_000;

/** The image ID for each tag that Trellis added. */
const namesState = defineState({
  name: namesFile,
  shape: z.object({ v: formatVersion, names: z.record(z.string(), z.string()) }),
  empty: { v: 1, names: {} },
  ifDamaged: {
    report:
      'image tags that Trellis added now count as your own, so check `docker images` and remove outdated ones',
  },
});

export class ImageNames {
  readonly #engine: Engine;
  readonly #log: PluginContext['log'];
  readonly #file: StateFile<typeof namesState.empty>;
  /** Serializes tagging, because two containers may want the same tag at once. */
  readonly #lock = new Limiter(1);

  constructor({ engine, context }: EngineParts) {
    this.#engine = engine;
    this.#log = context.log;
    this.#file = new StateFile(namesState, context);
  }

  get #addedTags(): ReadonlyMap<string, string> {
    return new Map(Object.entries(this.#file.now.names));
  }

  /**
   * Returns the readable image name to create a container from, tagging the image if necessary, or null if it cannot
   * have one. Never rejects.
   */
  async nameFor(image: string, imageId: string): Promise<string | null> {
    try {
      if ((await this.#idOf(image)) === imageId) return image;
      const name = plainName(image);
      return name === null ? null : await this.#lock.run(() => this.#addTag(name, imageId));
    } catch (error) {
      this.#log.debug('docker.image-not-named', { image, reason: reasonOf(error) });
      return null;
    }
  }

  async #addTag(name: string, imageId: string): Promise<string | null> {
    const now = await this.#idOf(name);
    if (now === imageId) return name;
    if (now !== null && this.#addedTags.get(name) !== now) return null;
    if (this.#addedTags.size >= addedTagsMax && !this.#addedTags.has(name)) return null;
    // Record the tag before creating it. An unrecorded tag would never be removed and would be treated as a user's.
    await this.#remember([...this.#addedTags, [name, imageId]]);
    await tagImage(this.#engine, imageId, name);
    return name;
  }

  /** Whether Trellis added this tag and it still points to the same image. */
  async isGiven(image: string): Promise<boolean> {
    const id = this.#addedTags.get(plainName(image) ?? '');
    return id !== undefined && id === (await this.#idOf(image));
  }

  /**
   * Call this after a pull, which may have moved a tag that Trellis added to another image. Records the tag's new
   * image, so that Trellis still removes the tag later.
   */
  async follow(image: string): Promise<void> {
    const [name, id] = [plainName(image), await this.#idOf(image)];
    if (name === null || id === null) return;
    await this.#lock.run(() => this.#remember([...this.#addedTags, [name, id]]));
  }

  /** Removes the tags that Trellis added and that still point to the same image, for one image or for all. */
  async takeBack(imageId?: string): Promise<void> {
    await this.#lock.run(async () => {
      const isMeant = ([, id]: readonly [string, string]): boolean =>
        imageId === undefined || id === imageId;
      const gone = [...this.#addedTags].filter(isMeant);
      if (gone.length === 0) return;
      for (const [name, id] of gone)
        if ((await this.#idOf(name)) === id) await removeImage(this.#engine, this.#log, name);
      await this.#remember([...this.#addedTags].filter((one) => !isMeant(one)));
    });
  }

  async #idOf(reference: string): Promise<string | null> {
    return (await unlessMissing(inspectImage(this.#engine, reference)))?.Id ?? null;
  }

  async #remember(given: readonly (readonly [string, string])[]): Promise<void> {
    await this.#file.save({ names: Object.fromEntries(given) });
  }
}

/**
 * Normalizes a reference as Docker lists it, with a tag and no digest: 'docker.io/library/postgres' becomes
 * 'postgres:latest'. Returns null for an image ID or a digest without a tag.
 */
export function plainName(image: string): string | null {
  const name = image
    .replace(/@.*$/, '')
    .replace(/^(?:index\.)?docker\.io\//, '')
    .replace(/^library\//, '');
  if (/^(?:sha256:)?[0-9a-f]{12,64}$/.test(name)) return null;
  if (/:[^/:]+$/.test(name)) return name;
  return image.includes('@') ? null : `${name}:latest`;
}

export async function tagImage(engine: Engine, reference: string, name: string): Promise<void> {
  const [repo, tag] = splitTag(name);
  await engine.call(`tag image ${name}`, (signal) =>
    engine.docker.getImage(reference).tag({ repo, tag, abortSignal: signal }),
  );
}

/** Removes an image's tag, and the image with its last tag. Returns false if that fails. */
export async function removeImage(
  engine: Engine,
  log: PluginContext['log'],
  reference: string,
): Promise<boolean> {
  const image = withoutSecret(reference);
  try {
    await engine.call(`remove image ${image}`, (signal) =>
      engine.docker.getImage(reference).remove({ abortSignal: signal }),
    );
    return true;
  } catch (error) {
    // Keep the image if a container not managed by Trellis still uses it.
    if (!isMissing(error)) log.debug('docker.image-kept', { image, reason: reasonOf(error) });
    return false;
  }
}

export function splitTag(tag: string): [repo: string, name: string] {
  const colon = tag.lastIndexOf(':');
  return [tag.slice(0, colon), tag.slice(colon + 1)];
}

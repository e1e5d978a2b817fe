/**
 * Finds the version of a tag that a service runs. The cluster stores one shared version of a tag, and one for each
 * project that has a record of its own. See ADR 65.
 */
import { pointerOf, type LeafValue } from './document/leaves.ts';
import { memoized } from './memoized.ts';
import type { ImageEntry } from './objects.ts';

/** A tag as one project resolves it or, without `project`, the shared one. */
export interface ImageTag {
  readonly reference: string;
  readonly project?: string | undefined;
}

interface ImageUser {
  readonly image: string;
  readonly source: string | undefined;
}

/** The images of a configuration by `imageKey`, or those of a plan. */
type Images<Entry> = ReadonlyMap<string, Entry> | readonly Entry[];

/** A reference never contains a space. */
const separator = ' in ';

/** The record of a project whose hosts pull the image themselves, so that it does not get the shared version. */
export const notStored: LeafValue = [];

/** Names a stored version: 'demo/db:latest' for the shared one, and 'demo/db:latest in shop' for that of a project. */
export function imageKey({ reference, project }: ImageTag): string {
  return project === undefined ? reference : reference + separator + project;
}

export function parseImageKey(key: string): ImageTag {
  const at = key.indexOf(separator);
  if (at < 0) return { reference: key };
  return { reference: key.slice(0, at), project: key.slice(at + separator.length) };
}

/**
 * Returns the setting with a version ('images'), with its ports ('exposed'), or with the note that the shared tag has
 * been pushed since a project's version was written ('pushed').
 */
export function imagePointer(
  tag: ImageTag,
  group: 'images' | 'exposed' | 'pushed' = 'images',
): string {
  return pointerOf(group, imageKey(tag));
}

/** Image lists are immutable and are queried frequently. */
const byKey = memoized(
  (images: readonly ImageTag[]) => new Map(images.map((entry) => [imageKey(entry), entry])),
);

/** Returns the stored version that a service runs, or undefined if its hosts pull the image themselves. */
export function imageOf<Entry extends Pick<ImageEntry, 'reference' | 'project' | 'notFor'>>(
  { image, source }: ImageUser,
  images: Images<Entry> | undefined,
): Entry | undefined {
  if (images === undefined) return undefined;
  const all = ('get' in images ? images : byKey(images)) as ReadonlyMap<string, Entry>;
  const found = all.get(imageKey({ reference: image, project: source })) ?? all.get(image);
  return source !== undefined && found?.notFor?.includes(source) ? undefined : found;
}

/** Like `imageOf`, but reads the stored settings. Returns null instead of undefined. */
export function imageLeafOf(
  { image: reference, source: project }: ImageUser,
  setting: (pointer: string) => LeafValue | undefined,
): LeafValue {
  const value =
    setting(imagePointer({ reference, project })) ?? setting(imagePointer({ reference }));
  return manifestIn(value) === undefined ? null : value!;
}

export function manifestIn(value: LeafValue | undefined): string | undefined {
  return Array.isArray(value) ? (value[0] as string | undefined) : undefined;
}

/** Returns all stored versions of a tag, the shared one first. */
export function versionsOf(
  reference: string,
  images: ReadonlyMap<string, ImageEntry>,
): readonly ImageEntry[] {
  return [...images.values()].filter((entry) => entry.reference === reference);
}

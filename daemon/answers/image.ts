/*
 * Response types for images and the volumes that they declare, shared with the CLI's views. These are a stable API: add
 * fields, but never change or remove one.
 */
import type { EditAnswer } from './edit.ts';

export interface ImageRow {
  readonly reference: string;
  /**
   * The hash of the image's manifest. In a dry run of a push for an image that is not stored yet, this is empty and
   * `sizeBytes` is zero.
   */
  readonly manifest: string;
  readonly imageId: string;
  readonly sizeBytes: number;
  /** The image's OS and CPU architecture, such as 'linux/arm64'. Omitted if unknown. */
  readonly platform?: string;
  /** The repository from which Trellis pulled the image. Omitted if it was pushed, or is unknown. */
  readonly pulledFrom?: string;
  /** The ports that the image exposes, such as '5432/tcp'. Omitted if the image has not been inspected yet. */
  readonly ports?: readonly string[];
}

/** One version of a tag. A tag is listed once for each of its versions. */
export interface ListedImage extends ImageRow {
  /** The projects and desired-state files whose services run this version. */
  readonly projects?: readonly string[];
}

export interface ImagesRemovedAnswer extends EditAnswer {
  /** The images that were removed or, with `dryRun`, would be removed. */
  readonly removed: readonly string[];
  /** The removed images of which a version that is in use remains. */
  readonly partly?: readonly string[];
}

export interface VolumeRow {
  readonly name: string;
  readonly host: string;
  readonly service: string;
  readonly instance: string;
  /** The volume's mount point inside the container. */
  readonly path: string;
  /** Whether a container, running or stopped, uses the volume. */
  readonly isUsed: boolean;
  readonly isHostAlive: boolean;
}

export interface VolumesRemovedAnswer {
  readonly removed: readonly string[];
  /** One line for each volume that was deleted or, with `dryRun`, would be deleted. */
  readonly plan: readonly string[];
}

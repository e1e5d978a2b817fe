/*
 * Shapes of the answers about images and the volumes that they brought: types only, shared with the client's views.
 * A contract: add fields, never change or drop one.
 */
import type { EditAnswer } from '../edit-answers.ts';

export interface ImageRow {
  readonly reference: string;
  /** Of a push with `dryRun` '' and a size of 0, where the image is yet to be packed. */
  readonly manifest: string;
  readonly imageId: string;
  readonly sizeBytes: number;
  /** System and processor that it is for, such as 'linux/arm64'. Absent: nobody has said. */
  readonly platform?: string;
  /** Declared by the image, as '5432/tcp'. Absent: not looked at yet. */
  readonly ports?: readonly string[];
}

export interface ImagesRemovedAnswer extends EditAnswer {
  /** With `dryRun`: the images that would be removed. */
  readonly removed: readonly string[];
}

export interface VolumeRow {
  readonly name: string;
  readonly host: string;
  readonly service: string;
  readonly instance: string;
  /** Where it is inside. */
  readonly path: string;
  /** A container has it, running or not. */
  readonly isUsed: boolean;
  readonly isHostAlive: boolean;
}

export interface VolumesRemovedAnswer {
  readonly removed: readonly string[];
  /** One line for each that was deleted, or with `dryRun` would be. */
  readonly plan: readonly string[];
}

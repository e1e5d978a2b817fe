import type { HostId, ObjectId } from '../ids.ts';

/** Which hosts have the files of a storage or of an image-declared volume, combined from all hosts' reports. */
export interface StorageFiles {
  /** The ID of the storage, or of the service that owns the volume. */
  readonly storage: ObjectId;
  /** The volume's mount point in the container. Omitted for storage. */
  readonly path?: string;
  /**
   * The highest value of the counter that a host raises when it starts using the storage, as remembered by any host and
   * including values set by removed hosts. 0 if there is none.
   */
  readonly use: number;
  readonly hosts: readonly {
    readonly host: HostId;
    readonly use: number;
    readonly hasFiles: boolean;
  }[];
}

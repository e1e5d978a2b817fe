import type { HostId, ObjectId } from '../ids.ts';

/** Which hosts have the files of a storage or of an image-declared volume, combined from all hosts' reports. */
export interface StorageFiles {
  /** The ID of the storage, or of the service that owns the volume. */
  readonly storage: ObjectId;
  /** The volume's mount point in the container. Omitted for storage. */
  readonly path?: string;
  /** The highest use counter that any member remembers, including those of removed hosts, or 0 if there is none. */
  readonly use: number;
  readonly hosts: readonly {
    readonly host: HostId;
    readonly use: number;
    readonly hasFiles: boolean;
  }[];
}

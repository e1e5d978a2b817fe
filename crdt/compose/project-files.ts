/** Gives the Compose reader access to the project directory. Paths are absolute or relative to that directory. */
export interface ProjectFiles {
  /** Set if the project directory is not on a host of the cluster, so that the hosts' own paths cannot be inspected. */
  readonly isRemote?: boolean | undefined;
  /** Returns the contents of a file, or null if it does not exist. */
  text(path: string): string | null;
  /** Returns the exact contents of a file, or null if it cannot be read. */
  bytes?(path: string): Uint8Array | null;
  /**
   * Converts an absolute path inside the project directory to a relative one such as './data'. Returns null for paths
   * outside it.
   */
  inside(path: string): string | null;
  kind(path: string): 'file' | 'directory' | 'empty directory' | 'other' | 'missing';
  /**
   * Returns the mode and owner of a local file, or null if they cannot be read. Omitted if the implementation has no
   * such information.
   */
  rights?(path: string): Required<FilePermissions> | null;
  /** Archives a file or directory for upload to the cluster and returns its hash. */
  pack(path: string, rights?: FilePermissions): Packed;
  /** Archives a string as a file for upload to the cluster and returns its hash. */
  packText(text: string, rights: FilePermissions): Packed;
}

export type Packed = { readonly hash: string } | PackError;

export interface PackError {
  readonly refusal: string;
  /** Set if the file or directory could not be archived because it exceeds the size limit. */
  readonly isTooLarge?: true;
}

/**
 * The mode and owner of a file inside the container. Omitted values are taken from the source file; inline content is
 * world-readable by default.
 */
export interface FilePermissions {
  readonly mode?: number;
  readonly uid?: number;
  readonly gid?: number;
}

/** A service's secret or config that not every user can read. */
export interface PrivateFile {
  readonly service: string;
  readonly section: string;
  readonly name: string;
  readonly rights: Required<FilePermissions>;
  readonly image: string;
  /** Whether the image is built, and may therefore get another user than it has now. */
  readonly isBuilt: boolean;
  /** The service's `user`, if it sets one. */
  readonly user: string | undefined;
  readonly groups: readonly string[];
}

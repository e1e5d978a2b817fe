/** Types for the image builds and tag lookups that must happen before a Compose project is applied. */

export interface ImageBuild {
  /** The service's name in the cluster. */
  readonly service: string;
  readonly image: string;
  /** Whether to build only if the image is neither available locally nor can be pulled. */
  readonly isFallback: boolean;
  /** The location of the `build` field. `file` is omitted for the first Compose file. */
  readonly line: number;
  readonly file?: string;
  /**
   * The build context: an absolute directory, a directory relative to the Compose file, or a URL that the build command
   * fetches.
   */
  readonly context: string;
  /** The Dockerfile path to pass to the build command, or null to use `Dockerfile` in the context. */
  readonly dockerfile: string | null;
  /** The contents of the Dockerfile, if it is inline in the Compose file. */
  readonly inline?: string;
  readonly flags: readonly string[];
  /** Build secrets by environment variable name. Passing them in variables keeps them out of the process list. */
  readonly secrets: Readonly<Record<string, string>>;
}

/** A build as declared by one service, before references to other services are resolved. */
export interface DeclaredBuild extends ImageBuild {
  /** The path of the `build` field in the Compose file. */
  readonly path: string;
  /** Additional build contexts by name. 'service:db' refers to the image of the Compose service db. */
  readonly contexts: readonly (readonly [string, string])[];
  /** The cluster-wide names of the services whose images this build may use as a base image. */
  readonly after: readonly string[];
}

/**
 * When `apply` resolves an image tag at its registry: always, never, or if the last lookup is older than this many
 * milliseconds. By default a tag is resolved only if neither the cluster nor this host has the image. Tags are never
 * resolved outside of `apply`.
 */
export type TagLookupPolicy = 'always' | 'never' | number;

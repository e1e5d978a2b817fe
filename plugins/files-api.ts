/**
 * The part of a host's desired state that describes rendered configuration files. Like `api.ts`, this file imports only
 * types.
 */
import type { Hash } from '../crdt/ids.ts';
import type { SecretContent } from './secrets-api.ts';

export interface DesiredFile {
  readonly name: string;
  readonly content: { readonly text: string } | { readonly blob: Hash } | SecretContent;
  /** A hash of the file's content, mode and owner. */
  readonly hash: string;
  readonly mode: number;
  /** The file's owner, as USER or USER:GROUP. */
  readonly owner: string;
  /** If true, manual changes are kept until `hash` changes. */
  readonly isKept: boolean;
}

export interface MountedFile extends DesiredFile {
  /** The path in the container. A trailing slash means a directory, in which the file appears under its own name. */
  readonly mount: string;
  /** What happens to the container when the file changes. With `restart`, it is recreated. */
  readonly onChange: 'restart' | 'reload' | 'none';
}

export interface ContainerFiles {
  readonly files: readonly MountedFile[];
  /**
   * A hash of all the files. A container whose files have a different hash is outdated, even if the rest of its
   * configuration matches.
   */
  readonly hash: string;
  /** How to reload the process: a signal such as 'HUP', or a command. */
  readonly reload: string | readonly string[];
  /** Why the files cannot be rendered on this host, which prevents creating the container. `files` is then empty. */
  readonly fault?: string;
}

export interface InstanceFiles {
  /** The instance's files. Omitted if its service has none. */
  readonly files?: ContainerFiles;
}

/**
 * A configuration file that Trellis writes on the host itself. If it could not be rendered (`fault`), any existing file
 * at the path is left unchanged.
 */
export type HostFile = { readonly path: string } & (
  | DesiredFile
  | { readonly name: string; readonly fault: string }
);

export interface ViewFiles {
  /** The files for this host's roles. Omitted if there are none. */
  readonly hostFiles?: readonly HostFile[];
  /** Identifies the version of the cluster's plan that `hostFiles` was derived from. */
  readonly hostFilesPlan?: string;
}

/** The parts of a host's desired view that are about rendered files. A leaf, like `api.ts`. */
import type { Hash } from '../crdt/ids.ts';

export interface DesiredFile {
  readonly name: string;
  readonly content: { readonly text: string } | { readonly blob: Hash };
  /** Of content, mode and owner. */
  readonly hash: string;
  readonly mode: number;
  /** USER or USER:GROUP. */
  readonly owner: string;
  /** Changes by hand stay until `hash` is another one. */
  readonly isKept: boolean;
}

export interface MountedFile extends DesiredFile {
  /** Path in the container; with a slash at its end, of a directory that has the file under its name. */
  readonly mount: string;
  /** With `restart` the hash is part of the instance's spec. */
  readonly onChange: 'restart' | 'reload' | 'none';
}

export interface ContainerFiles {
  readonly files: readonly MountedFile[];
  /** Of all of them. A container that was given another one is due, although its spec fits. */
  readonly hash: string;
  /** A signal such as 'HUP', or a command. */
  readonly reload: string | readonly string[];
  /** Why no container can be made on this host, for people; `files` is empty then. */
  readonly fault?: string;
}

export interface InstanceFiles {
  /** Absent: its service has none. */
  readonly files?: ContainerFiles;
}

/** With `fault`, whatever lies under the path stays as it is. */
export type HostFile = { readonly path: string } & (
  | DesiredFile
  | { readonly name: string; readonly fault: string }
);

export interface ViewFiles {
  /** Files of this host's roles. Absent: none. */
  readonly hostFiles?: readonly HostFile[];
  /** With `hostFiles`: hash of the plan that they are from. */
  readonly hostFilesPlan?: string;
}

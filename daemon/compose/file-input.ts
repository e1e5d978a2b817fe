/** Types for a file that is ready to send to the daemon, and for details of the Compose project that it came from. */
import type { ComposeProject } from '../../crdt/compose/read.ts';
import type { Params } from '../cli/client.ts';

export interface DesiredInput {
  /** The command's parameters, with `file` replaced by `text`, `fileName` and `source`. */
  readonly params: Params;
  /** Notes for the user that only the client can produce. */
  readonly notes: readonly string[];
  /** Details of the Compose project. Omitted for other files. */
  readonly project?: ProjectInput;
  /** Uploads the files that are distributed with the project. Call it before applying anything that refers to them. */
  readonly send: () => Promise<void>;
  /** For a Compose file, the images to build or resolve before applying it. */
  readonly images?: ProjectImages;
  /** For a Compose file, the mounted directories to create on this host. */
  readonly directories?: readonly string[];
  /** For a Compose file, maps an error in the generated text back to the file's own lines. */
  readonly inFile?: (error: unknown) => unknown;
}

export type ProjectImages = ComposeProject['images'] & {
  /** The name of the Compose file that declares the builds. */
  readonly fileName: string;
  readonly directory: string;
};

export interface ProjectInput {
  /** The project directory, or null if the file was read from a pipe. */
  readonly directory: string | null;
  readonly services: readonly string[];
  /** Whether a different project with the same name seems to have been applied from another directory. */
  readonly isOthers: boolean;
  /** The project that this file was applied as before its directory was renamed. */
  readonly formerly?: { readonly name: string; readonly directory: string };
  /** A warning if the project was last applied from somewhere else. */
  readonly warning?: string;
  /** The profiles to enable. Defaults to those that the project already has. */
  readonly profiles?: readonly string[];
}

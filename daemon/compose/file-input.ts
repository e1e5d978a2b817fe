/** Types for a file that is ready to send to the daemon, and for details of the Compose project that it came from. */
import type { ComposeProject } from '../../crdt/compose/read.ts';
import type { ApplyNotes } from '../answers/apply.ts';
import type { ProjectReport } from '../commands/views/project-report.ts';
import type { Params } from '../commands/client.ts';

export interface DesiredInput {
  /** The command's parameters, with `file` replaced by `text`, `fileName` and `source`. */
  readonly params: Params;
  /** Informational messages for the user that the client produced while reading the file. */
  readonly notes: readonly string[];
  /** Details of the Compose project. Omitted for other files. */
  readonly project?: ProjectInput;
  /** For a Compose file, returns the fields that the client adds to the daemon's response. */
  readonly report?: ((answer: Partial<ApplyNotes>) => ProjectReport) | undefined;
  /** Uploads the local files that the project's containers mount. Call it before applying anything that refers to them. */
  readonly send: () => Promise<void>;
  /** For a Compose file, the images to build or resolve before applying it. */
  readonly images?: ProjectImages;
  /** For a Compose file, the mounted directories to create on this host. */
  readonly directories?: readonly string[];
  /** For a Compose file, maps an error in the generated text back to the file's own lines. */
  readonly inFile?: (error: unknown) => unknown;
}

/** Whether a commit is being deployed. Advice must then name no flag of `apply`, which nobody can add. */
export function isCommit(params: Params): boolean {
  return params['confine'] !== undefined;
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
  /**
   * The name and directory under which this project was previously applied, if its directory seems to have been renamed
   * since.
   */
  readonly formerly?: { readonly name: string; readonly directory: string };
  /** A warning if the project was last applied from somewhere else. */
  readonly warning?: string;
  /** The profiles to enable. Defaults to those that the project already has. */
  readonly profiles?: readonly string[];
  /** The `--secret` and `--plain` choices to remember. Omitted if they are unchanged. */
  readonly secretChoices?: readonly string[];
}

/** The parts of a desired-state file that clients read. */
export interface Desired {
  readonly services?: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
  readonly storage?: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
  readonly sites?: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
}

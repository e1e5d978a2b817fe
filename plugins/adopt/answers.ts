/** Response types of `adopt`, `eject` and `project import-dir`. */

export interface Candidate {
  /** The project's name in Docker Compose. */
  readonly name: string;
  readonly directory: string;
  readonly containers: number;
  readonly running: number;
  /** Whether Trellis has stopped these containers. */
  readonly isAdopted: boolean;
}

export interface Outcome {
  /** The steps, and what differs afterward. */
  readonly plan: readonly string[];
  /** The result and the next commands. Empty in a dry run. */
  readonly result: readonly string[];
}

export interface HostDirectories {
  /** The directories that pin the project to its host, without system paths and devices, which cannot be imported. */
  readonly pinning: readonly string[];
  readonly imported: readonly string[];
}

export interface CopyStepAnswer {
  /** The size of the host directories. */
  readonly bytes?: number;
  /** The time from which changes may be missing in the copy. */
  readonly sinceMs?: number;
  /** Where the copies that are no longer mounted are kept. */
  readonly kept?: readonly string[];
}

/** Response types of `adopt` and `eject`. */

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

/** Response types for jobs. These types are public API: add fields, but never change or remove one. */

export interface RunRow {
  /** The run number, which `job/wait` accepts. */
  readonly number: number;
  /** The time for which the run was scheduled or requested. All times are ISO 8601. */
  readonly due: string;
  /** Whether an operator started the run manually. */
  readonly isAsked: boolean;
  readonly host: string;
  /**
   * The state of the run. `stopped` means that an operator stopped the job, which is not a failure. `lost` means that
   * the outcome is unknown.
   */
  readonly state: 'running' | 'done' | 'failed' | 'stopped' | 'lost';
  readonly started: string;
  /** When the run ended, or null while it is running. */
  readonly ended: string | null;
  /** The exit code, or null if the run is still going or has no exit code. */
  readonly exitCode: number | null;
  /** The duration in milliseconds, or the elapsed time while the run is in progress. */
  readonly durationMs: number;
  /** Why the run failed, or null if it succeeded or is still running. */
  readonly why: string | null;
  /** The last lines of output. Kept only for the most recent failed run. */
  readonly output?: readonly string[];
  /** The number of scheduled runs that were skipped because this one was still running. Omitted if none were. */
  readonly skipped?: number;
}

export interface JobRow {
  readonly name: string;
  readonly role: string;
  readonly enabled: boolean;
  /** The job's schedule, or `once`. */
  readonly run: string;
  readonly timeZone: string;
  /** The time of the next run, or null if none is scheduled. */
  readonly next: string | null;
  /** The most recent run, or null if the job has never run. */
  readonly last: RunRow | null;
}

export interface JobHistory extends JobRow {
  /** The last ten runs, newest first. */
  readonly runs: readonly RunRow[];
}

/** Shapes of the answers about jobs. A contract: add fields, never change or drop one. */

export interface RunRow {
  /** Names the run for `job/wait`. */
  readonly number: number;
  /** For which it was due, or asked for: ISO 8601, as all times here. */
  readonly due: string;
  /** An operator asked for it. */
  readonly isAsked: boolean;
  readonly host: string;
  /** `stopped`: an operator stopped the service, which is no failure. `lost`: nobody can say whether it has ended, or even begun. */
  readonly state: 'running' | 'done' | 'failed' | 'stopped' | 'lost';
  readonly started: string;
  /** Null: it runs. */
  readonly ended: string | null;
  /** Null: it runs, or there is none. */
  readonly exitCode: number | null;
  /** Milliseconds; so far, while it runs. */
  readonly durationMs: number;
  /** Why the run did not end well, for people. Null: it did, or it runs. */
  readonly why: string | null;
  /** Last lines of the newest run that failed. Absent: none are kept. */
  readonly output?: readonly string[];
  /** Scheduled runs that were skipped because this one was still running. Absent: none. */
  readonly skipped?: number;
}

export interface JobRow {
  readonly name: string;
  readonly role: string;
  readonly enabled: boolean;
  /** `once`, or its schedule. */
  readonly run: string;
  readonly timeZone: string;
  /** Null: at no time that is known. */
  readonly next: string | null;
  /** Null: it has not run yet, as far as any host knows. */
  readonly last: RunRow | null;
}

export interface JobHistory extends JobRow {
  /** Newest first, ten at most. */
  readonly runs: readonly RunRow[];
}

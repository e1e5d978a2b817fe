/** Response types of the `task` commands. They are public API: add fields, but never change or remove one. */

/**
 * A `lost` task ended without an exit code, usually because its host rebooted. The state is `unknown` while the host
 * does not respond.
 */
export type HostTaskState =
  | 'running'
  | 'exited'
  | 'timed-out'
  | 'stopped'
  | 'lost'
  | 'not-run'
  | 'unknown';

/** A task on one host. All hosts of one `task run` share the ID. */
export interface HostTask {
  readonly id: string;
  readonly host: string;
  /** The beginning of the command line. */
  readonly command: string;
  /** The operator, or 'check NAME' for an `onFailure` command. */
  readonly by: string;
  readonly state: HostTaskState;
  readonly exitCode: number | null;
  readonly startedAt: string | null;
  readonly endedAt: string | null;
  /** Why the task did not run, or why its state is unknown. */
  readonly reason?: string;
  /** Set if output beyond the limit was discarded. */
  readonly isTruncated?: true;
}

export interface TaskList {
  readonly tasks: readonly HostTask[];
  /** Names the hosts that did not respond. */
  readonly warnings: readonly string[];
}

export interface TaskRunAnswer {
  readonly tasks: readonly HostTask[];
  /** Describes what runs where. */
  readonly plan: readonly string[];
  /** Identifies the hosts, the command and the script's text. Send it as `seenPlan` to run exactly those. */
  readonly planId: string;
  readonly needsConfirmation: boolean;
}

/** Lines of a host's output. The last message of a host has `task`. */
export interface TaskOutput {
  readonly host: string;
  readonly lines: readonly string[];
  readonly task?: HostTask;
}

export interface TaskCommand {
  /** The program and its arguments, or only the arguments if there is a script. */
  readonly cmd: readonly string[];
  /** The text of the script. */
  readonly text?: string | undefined;
  readonly timeoutMs: number;
}

export interface TaskReport {
  readonly tasks: readonly HostTask[];
  /** The host's wall clock. */
  readonly nowMs: number;
  readonly command?: TaskCommand;
}

export interface TaskChunk {
  readonly task: HostTask;
  readonly lines: readonly string[];
  /** The offset of the next chunk. */
  readonly offset: number;
}

/**
 * The streaming protocol between API clients and the daemon. Keep it free of heavy imports, because the CLI loads it.
 *
 * A call is `POST /api/v1/<group>/<command>` with a JSON body. By default the response is one JSON value, or `{"error":
 * {...}}` with the HTTP status of the error. With `Accept: application/x-ndjson` the response has status 200 and one
 * `ServerLine` per line, ending with a `result` or an `error`. A failure before the first line is an ordinary error
 * response.
 *
 * Two-way calls (exec) send `Connection: Upgrade` and `Upgrade: trellis-stream`. An upgrade request cannot have a body,
 * so the parameters go in the `trellis-params` header as base64url JSON. After `101 Switching Protocols`, the client
 * sends `ClientLine`s and the server sends `ServerLine`s, each at most `wireLineBytesMax` long.
 *
 * Browsers cannot upgrade, so they `POST /api/v1/calls` with `{"group", "command", "params"}`. The first response line
 * is a `CallLine`, and input goes to `/api/v1/calls/NUMBER/input` as a `CallInputBody`. Clients must ignore empty lines
 * in the response.
 */
export const wireLineBytesMax = 8 << 20;

/**
 * These two progress messages must not be reworded, because older clients compare them exactly to detect that waiting
 * has begun. Current clients use the message's code and display the text from `progressMessages`.
 */
export const changeIsMade = 'the change is made; waiting until it is so';
export const nothingIsChanged = 'nothing had to change; waiting until it is so';

/** The prefix that marks a progress message as a warning. Clients of all releases look for it, so it must not change. */
export const warningMark = 'warning: ';

/** A progress line with a code is superseded by the next one; see `progress.ts`. */
export type ProgressCode = 'change-saved' | 'no-change' | 'step' | 'detail';

const progressMessages: ReadonlyMap<ProgressCode | undefined, string> = new Map([
  ['change-saved', 'change saved; waiting for it to take effect'],
  ['no-change', 'no changes to apply; waiting for the services to be ready'],
]);

export function progressCodeOf(text: string): ProgressCode | undefined {
  if (text === changeIsMade) return 'change-saved';
  return text === nothingIsChanged ? 'no-change' : undefined;
}

/** Returns the message to display for a progress line, and its code. Older daemons send no code. */
export function readProgress(line: { readonly text: string; readonly code?: ProgressCode }): {
  readonly message: string;
  readonly code: ProgressCode | undefined;
} {
  const code = line.code ?? progressCodeOf(line.text);
  return { message: progressMessages.get(code) ?? line.text, code };
}

export interface WireError {
  readonly code: string;
  readonly message: string;
  readonly details: Readonly<Record<string, unknown>>;
}

/** A summary of a plan, with one row for each service that it changes. */
export type PlanRows = readonly {
  readonly name: string;
  readonly what: string;
  readonly how: string;
  readonly newSecrets?: number;
}[];

export type ServerLine =
  /** A progress message. `plan` is sent once, when the plan is committed and waiting begins. */
  | {
      readonly type: 'progress';
      readonly text: string;
      readonly plan?: PlanRows;
      readonly code?: ProgressCode;
    }
  /** A data message from a streaming operation. */
  | { readonly type: 'data'; readonly data: unknown }
  | { readonly type: 'result'; readonly data: unknown }
  | { readonly type: 'error'; readonly error: WireError };

export type ClientLine =
  | {
      readonly type: 'input';
      /**
       * Data for the command's standard input, in base64.
       * @contentEncoding base64
       */
      readonly bytes: string;
    }
  /** Closes the command's standard input. */
  | { readonly type: 'end' }
  | { readonly type: 'resize'; readonly columns: number; readonly rows: number };

/** The first response line of a two-way call whose input arrives in separate requests. */
export interface CallLine {
  readonly type: 'call';
  /** The call ID, used in the path of the input requests. */
  readonly call: string;
}

/**
 * Input for a two-way call. The response is `{"next": seq + 1}`. Repeating a `seq` has no effect, so requests can be
 * retried.
 */
export interface CallInputBody {
  /** The sequence number of this request, starting at 0. */
  readonly seq: number;
  readonly lines: readonly ClientLine[];
}

/** A chunk of output from `service/logs` or `service/exec`. */
export interface OutputChunk {
  readonly host: string;
  readonly instance: string;
  readonly stream: 'stdout' | 'stderr';
  /**
   * The output in base64. A chunk may end in the middle of a line or character.
   * @contentEncoding base64
   */
  readonly bytes: string;
}

/** One log line, sent instead of raw chunks when the `text` parameter is set. */
export interface OutputText {
  readonly host: string;
  readonly instance: string;
  readonly stream: 'stdout' | 'stderr';
  /**
   * The timestamp from the instance's host, in ISO 8601 with nanoseconds. Pass it unchanged as the `before` parameter
   * to fetch earlier lines.
   */
  readonly at: string;
  /** The line, with terminal escape sequences preserved and invalid UTF-8 replaced. */
  readonly text: string;
  /** The number of bytes cut from a line that was too long. The text then ends with '…'. */
  readonly leftOutBytes?: number;
}

/** Marks a container exit between the logs of two runs. Sent only when the `ends` parameter is set. */
export interface OutputEnd {
  readonly host: string;
  readonly instance: string;
  readonly at: string;
  /** A description of the exit, such as 'exit code 1' or 'stopped by Trellis'. */
  readonly ended: string;
  /** The exit code, or null if it is unknown. */
  readonly exitCode: number | null;
  /** Set when Trellis stopped the container, so the exit is not a failure. */
  readonly isOwn?: true;
}

/**
 * Marks skipped log lines before `at`. Sent when a followed log is resumed with `after` and more than `tail` lines were
 * written in between.
 */
export interface OutputGap {
  readonly host: string;
  readonly instance: string;
  readonly at: string;
  readonly isGap: true;
}

/** The first message of `service/logs`, which lists the instances whose logs follow. */
export interface OutputOf {
  readonly instances: readonly string[];
}

/**
 * The most recent messages of a stream and the number dropped, for internal callers that do not stream. Never sent over
 * HTTP.
 */
export interface Collected {
  readonly messages?: readonly unknown[];
  readonly dropped?: number;
}

export interface LogsAnswer extends Collected {
  /** The instances whose logs are missing or incomplete. */
  readonly failed: readonly FailedLog[];
}

export interface FailedLog {
  readonly instance: string;
  readonly host: string;
  readonly reason: string;
  /**
   * Set when the logs of a job run no longer exist; `reason` is then a complete sentence. Otherwise the host did not
   * respond.
   */
  readonly isGone?: true;
}

export interface ExecAnswer extends Collected {
  readonly exitCode: number;
  readonly host: string;
  readonly instance: string;
}

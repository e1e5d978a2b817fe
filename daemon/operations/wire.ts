/**
 * Messages between the CLI and the API, beyond plain JSON. Light, so that the thin client may import it.
 *
 * `POST /api/v1/<group>/<command>` with a JSON body. Without `Accept: application/x-ndjson` the answer is the operation's
 * data as one JSON value, or `{"error": {...}}` with the status of the error table. With it, the answer is one
 * `ServerLine` per line, status 200, and the last line is a `result` or an `error`. What fails before the first line is answered as
 * without it.
 *
 * Two-way calls (exec) add `Connection: Upgrade` and `Upgrade: trellis-stream`; the parameters are in the header
 * `trellis-params` (base64url of the JSON), because a body and an upgrade do not go together. After `101 Switching Protocols`
 * both sides send one JSON value per line: the client `ClientLine`s, handed to `StreamIo.input` as they are, the server
 * `ServerLine`s. A refusal before the upgrade is an ordinary error answer. A line is at most `wireLineBytesMax` long.
 *
 * Browsers cannot upgrade. They `POST /api/v1/calls` with `{"group", "command", "params"}`; the first line of the answer is a
 * `CallLine`. `ClientLine`s go to `/api/v1/calls/NUMBER/input` as a `CallInputBody`. Empty lines in such an answer say nothing.
 */
export const wireLineBytesMax = 8 << 20;

/** Progress from which on an interruption ends the waiting alone. */
export const changeIsMade = 'the change is made; waiting until it is so';

/** The same where all was so before. */
export const nothingIsChanged = 'nothing had to change; waiting until it is so';

/** Said before a change is made, and again in its answer. */
export const warningMark = 'warning: ';

export interface WireError {
  readonly code: string;
  readonly message: string;
  readonly details: Readonly<Record<string, unknown>>;
}

/** One row for each service that a plan changes. */
export type PlanRows = readonly {
  readonly name: string;
  readonly what: string;
  readonly how: string;
}[];

export type ServerLine =
  /** `plan` is sent once, when the plan is committed and the waiting begins. */
  | { readonly type: 'progress'; readonly text: string; readonly plan?: PlanRows }
  /** A message that the operation gave to `StreamIo.send`. */
  | { readonly type: 'data'; readonly data: unknown }
  | { readonly type: 'result'; readonly data: unknown }
  | { readonly type: 'error'; readonly error: WireError };

export type ClientLine =
  | {
      readonly type: 'input';
      /**
       * Base64, for the command's standard input.
       * @contentEncoding base64
       */
      readonly bytes: string;
    }
  /** Half-close of the command's standard input. */
  | { readonly type: 'end' }
  | { readonly type: 'resize'; readonly columns: number; readonly rows: number };

/** First line of a two-way call that takes its input by further requests. */
export interface CallLine {
  readonly type: 'call';
  /** Goes into their path. */
  readonly call: string;
}

/** Answered with `{"next": seq + 1}` once it is taken. The same `seq` again changes nothing. */
export interface CallInputBody {
  /** 0, 1, 2 and so on. */
  readonly seq: number;
  readonly lines: readonly ClientLine[];
}

/** `data` of `service/logs` and of `service/exec`. */
export interface OutputChunk {
  readonly host: string;
  readonly instance: string;
  readonly stream: 'stdout' | 'stderr';
  /**
   * Base64 of what the program wrote; it may end in the middle of a line or a letter.
   * @contentEncoding base64
   */
  readonly bytes: string;
}

/** Instead of it where `text` was asked for: one line. */
export interface OutputText {
  readonly host: string;
  readonly instance: string;
  readonly stream: 'stdout' | 'stderr';
  /** By the clock of its host, ISO 8601 with nine digits after the second; `before` takes it as it is. */
  readonly at: string;
  /** Terminal escapes are as they came; what is no UTF-8 is replaced. */
  readonly text: string;
  /** The line was too long: the text ends with '…', and so much of it is missing. */
  readonly leftOutBytes?: number;
}

/** Where `ends` was asked for, between the output of two tries. */
export interface OutputEnd {
  readonly host: string;
  readonly instance: string;
  readonly at: string;
  /** For people: 'exit code 1', 'stopped by Trellis'. */
  readonly ended: string;
  /** Null: nobody knows. */
  readonly exitCode: number | null;
  /** Trellis has ended it: that is no failure. */
  readonly isOwn?: true;
}

/** Where one goes on after a break (`after` with `follow`), and more was said meanwhile than `tail`: before `at` there is more. */
export interface OutputGap {
  readonly host: string;
  readonly instance: string;
  readonly at: string;
  readonly isGap: true;
}

/** First `data` of `service/logs`: whose output follows. */
export interface OutputOf {
  readonly instances: readonly string[];
}

/** Of a caller inside the cluster that took no stream: the newest messages, and how many went before. Over HTTP both are absent. */
export interface Collected {
  readonly messages?: readonly unknown[];
  readonly dropped?: number;
}

export interface LogsAnswer extends Collected {
  /** Instances whose output is missing or not whole. */
  readonly failed: readonly FailedLog[];
}

export interface FailedLog {
  readonly instance: string;
  readonly host: string;
  readonly reason: string;
  /** The output of a job's run cannot be had any more, and `reason` is a whole sentence. Absent: the host gave no answer. */
  readonly isGone?: true;
}

export interface ExecAnswer extends Collected {
  readonly exitCode: number;
  readonly host: string;
  readonly instance: string;
}

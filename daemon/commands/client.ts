/** The client through which a command calls the daemon. `cli/client.ts` implements it. */
import type { ClientLine, PlanRows, ProgressCode, ServerLine } from '../answers/wire.ts';
import type { AnswerTo, CallName, CallParams } from './call.ts';

export type Params = Readonly<Record<string, unknown>>;

export interface CallHooks {
  onProgress?(text: string, plan?: PlanRows, code?: ProgressCode): void;
  onData?(data: unknown): void;
  /** Request timeout. If omitted, the client waits until the operation finishes. */
  timeoutMs?: number;
  signal?: AbortSignal;
  /** See `Caller.confirmedData`. */
  confirmedData?: string;
}

/** A connection to a daemon, which passes on any call. Commands use it as a `TypedClient`. */
export interface Client {
  /** Calls the operation '<group>/<command>' and returns its result. Throws ClusterError on failure. */
  call(call: string, params: Params, hooks?: CallHooks): Promise<unknown>;
  /** Opens a bidirectional stream to an operation. Throws ClusterError if the daemon rejects the request. */
  open(call: string, params: Params): Promise<DuplexCall>;
  /** Closes the connections that would keep the process alive. */
  close?(): void;
}

/** Checks names, parameters and answers against the command definitions. */
export interface TypedClient {
  call<Name extends CallName>(
    name: Name,
    params: CallParams<Name>,
    hooks?: CallHooks,
  ): Promise<AnswerTo<Name>>;
  open<Name extends CallName>(name: Name, params: CallParams<Name>): Promise<DuplexCall>;
}

export interface DuplexCall {
  /** Sends a line. Returns false if the buffer is full, in which case the caller should wait for `drained`. */
  send(line: ClientLine): boolean;
  drained(): Promise<void>;
  /** The response lines, ending with the `result` line. Throws ClusterError on an `error` line or a broken connection. */
  readonly lines: AsyncIterable<ServerLine>;
  close(): void;
}

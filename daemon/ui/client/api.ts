/**
 * A typed API client for browsers and Node.js. It calls operations by name and depends only on `fetch`.
 *
 *     const api = makeApi({ token: () => token });
 *     const hosts = await api.call('host/ls', {});
 *     for await (const event of api.follow('events/ls', { follow: true })) show(event);
 */
import type {
  ErrorCode,
  ErrorLine,
  Fault,
  Operations,
  ProgressLine,
} from '../../answers/api-types.ts';

/** The maximum length of one line in a stream. The daemon uses the same limit. */
const lineCharsMax = 8 << 20;

export type OperationName = keyof Operations;
export type Params<Name extends OperationName> = Operations[Name]['params'];
export type Answer<Name extends OperationName> = Operations[Name]['answer'];
export type Message<Name extends OperationName> = Operations[Name]['message'];

export interface ApiOptions {
  /** The base URL, such as 'https://10.0.0.1:8443'. Defaults to the host that served the web UI. */
  readonly base?: string;
  /** Returns the session token, or null if the user is not logged in. Called for every request. */
  readonly token: () => string | null;
}

export interface CallOptions {
  readonly signal?: AbortSignal | undefined;
  /** Receives progress messages during a long-running operation. */
  readonly onProgress?: ((text: string) => void) | undefined;
  /** Receives the ID of a call that accepts input while it runs. Send the input to `calls/ID/input`. */
  readonly onCall?: ((number: string) => void) | undefined;
  /** Called whenever a stream receives data, including heartbeats. */
  readonly onHeard?: (() => void) | undefined;
  /** Makes a data change fail with REFUSED_UNCONFIRMED, unless this is the `dataTicket` of that error. */
  readonly confirmedData?: string | undefined;
}

interface Failure extends Partial<Pick<Fault, 'details'>> {
  readonly code: ErrorCode | 'NO_ANSWER';
  readonly message: string;
}

export class ApiError extends Error {
  /** The error code. 'NO_ANSWER' means that the host did not respond or the connection was interrupted. */
  readonly code: Failure['code'];
  readonly details: Readonly<Record<string, unknown>>;
  /** The HTTP status. It is 0 if there was no response, and 200 if the error occurred after a stream had started. */
  readonly status: number;

  constructor(fault: Failure, status = 0, cause?: unknown) {
    super(fault.message, { cause });
    this.name = 'ApiError';
    this.code = fault.code;
    this.details = fault.details ?? {};
    this.status = status;
  }
}

export function makeApi({ base = '', token }: ApiOptions) {
  async function send(name: string, params: unknown, options: CallOptions): Promise<Response> {
    const held = token();
    const { signal, onProgress } = options;
    const request = fetch(`${base}/api/v1/${name}`, {
      method: 'POST',
      headers: {
        'content-type': 'application/json',
        accept: `${onProgress === undefined ? 'application/json' : 'application/x-ndjson'}; beat=yes`,
        ...(options.confirmedData && { 'trellis-confirmed-data': options.confirmedData }),
        ...(held === null ? {} : { authorization: `Bearer ${held}` }),
      },
      body: JSON.stringify(params),
      credentials: 'omit',
      signal: signal ?? null,
    });
    const response = await request.catch((error: unknown) => {
      throw connectionError(error, signal, 0);
    });
    if (response.ok) return response;
    throw await errorFromResponse(response);
  }
  /**
   * Yields the messages of a streaming operation and returns its result. Exit the loop to stop the stream. Throws the
   * same errors as `call`.
   */
  async function* follow<Name extends OperationName>(
    name: Name,
    params: Params<Name>,
    options: CallOptions = {},
  ): AsyncGenerator<Message<Name>, Answer<Name>, undefined> {
    const response = await send(name, params, options);
    const { signal } = options;
    if (response.headers.get('content-type')?.startsWith('application/x-ndjson') !== true)
      return (await response.json().catch((error: unknown) => {
        throw connectionError(error, signal, response.status);
      })) as Answer<Name>;
    for await (const text of linesOf(response, options)) {
      const line = JSON.parse(text) as Line<Name>;
      if (line.type === 'data') yield line.data;
      else if (line.type === 'progress') options.onProgress?.(line.text);
      else if (line.type === 'call') options.onCall?.(line.call);
      else if (line.type === 'result') return line.data;
      else if (line.type === 'error') throw new ApiError(line.error, response.status);
    }
    throw connectionError(undefined, signal, response.status);
  }
  /** Calls an operation. Rejects with ApiError, or with the abort reason of `signal`. */
  async function call<Name extends OperationName>(
    name: Name,
    params: Params<Name>,
    options: CallOptions = {},
  ): Promise<Answer<Name>> {
    const messages = follow(name, params, options);
    for (;;) {
      const { done, value } = await messages.next();
      if (done === true) return value;
    }
  }
  return { call, follow };
}

type Line<Name extends OperationName> =
  | ProgressLine
  | ErrorLine
  | { readonly type: 'call'; readonly call: string }
  | { readonly type: 'data'; readonly data: Message<Name> }
  | { readonly type: 'result'; readonly data: Answer<Name> };

async function* linesOf(
  { body, status }: Response,
  { signal, onHeard }: CallOptions,
): AsyncGenerator<string, void, undefined> {
  const reader = body?.getReader();
  const decoder = new TextDecoder();
  let held = '';
  try {
    for (;;) {
      const piece = await reader?.read().catch((error: unknown) => {
        throw connectionError(error, signal, status);
      });
      if (piece === undefined || piece.done) return;
      onHeard?.();
      const lines = (held + decoder.decode(piece.value, { stream: true })).split('\n');
      held = lines.pop() ?? '';
      if (held.length > lineCharsMax)
        throw connectionError('the stream contains a line that is too long', signal, status);
      for (const line of lines) if (line !== '') yield line;
    }
  } finally {
    // Canceling the reader also ends the call on the host. Errors are ignored, because the connection may already be
    // closed.
    await reader?.cancel().catch(() => undefined);
  }
}

/** Converts an error response to an ApiError. A response that is not JSON is assumed to come from a proxy. */
async function errorFromResponse(response: Response): Promise<ApiError> {
  const { status } = response;
  const text = await response.text().catch(() => '');
  try {
    return new ApiError((JSON.parse(text) as { readonly error: Fault }).error, status);
  } catch (error) {
    const message = `received HTTP status ${status} from a server that is not a Trellis host`;
    return new ApiError({ code: 'NO_ANSWER', message }, status, error);
  }
}

/** Returns the error for a failed connection, or the abort reason if the caller canceled the request. */
function connectionError(cause: unknown, signal: AbortSignal | undefined, status: number): unknown {
  if (signal?.aborted === true) return signal.reason;
  const message =
    status === 0 ? 'the host is not responding' : 'the connection to the host was interrupted';
  return new ApiError({ code: 'NO_ANSWER', message }, status, cause);
}

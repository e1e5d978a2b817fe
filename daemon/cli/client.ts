/** The CLI's client for the daemon's API. The message types are in operations/wire.ts. */
import { statSync } from 'node:fs';
import {
  request,
  type IncomingMessage,
  type ClientRequest,
  type OutgoingHttpHeaders,
  type RequestOptions,
} from 'node:http';
import type { Duplex } from 'node:stream';
import { ClusterError, errorTable, reasonOf, type ErrorCode } from '../base/errors.ts';
import {
  readProgress,
  wireLineBytesMax,
  type ServerLine,
  type WireError,
} from '../answers/wire.ts';
import { splitLines, untilDrained } from '../operations/wire-lines.ts';
import type { CallHooks, Client, DuplexCall } from '../commands/client.ts';
import { rootSocket } from '../base/paths.ts';

/** How requests reach a daemon. */
export interface Transport {
  request(options: RequestOptions): ClientRequest;
  /** Explains why a request got no response. */
  explain(error: unknown): ClusterError;
  explainLoss?(error: unknown): ClusterError;
  close?(): void;
}

/** Rebuilds an error that the daemon reported. It keeps the daemon's message instead of formatting one locally. */
function remoteError({ code, details, message }: WireError): ClusterError {
  const known = Object.hasOwn(errorTable, code) ? (code as ErrorCode) : 'INTERNAL';
  return Object.assign(new ClusterError(known, details), { message });
}

/**
 * Creates a client for the daemon's socket. `operator` (from TRELLIS_OPERATOR) selects the login to use if several
 * operators are logged in on this host. If `env` names a link, the daemon forwards every call to that cluster.
 */
export function makeClient(
  socket: string,
  operator?: string,
  env?: unknown,
  token?: string,
): Client {
  const transport: Transport = {
    request: (options) => request({ ...options, socketPath: socket }),
    explain: (error) => unreachableError(socket, error),
  };
  return clientOver(transport, { operator, env, token });
}

interface ClientOptions {
  readonly operator?: string | undefined;
  readonly token?: string | undefined;
  readonly env?: unknown;
}

export function clientOver(transport: Transport, { operator, token, env }: ClientOptions): Client {
  const common = {
    ...(typeof env === 'string' && { 'trellis-env': encodeURIComponent(env) }),
    ...(operator && { 'trellis-operator': operator }),
    ...(token && { authorization: `Bearer ${token}` }),
  };
  const post = (call: string, headers: OutgoingHttpHeaders, signal?: AbortSignal): ClientRequest =>
    transport.request({
      signal,
      path: `/api/v1/${call}`,
      method: 'POST',
      headers: { ...common, ...headers },
    });
  return {
    async call(call, params, hooks = {}) {
      const body = JSON.stringify(params);
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        const outgoing = post(
          call,
          {
            'content-type': 'application/json',
            'content-length': Buffer.byteLength(body),
            accept: 'application/x-ndjson; beat=yes, application/json',
            connection: 'close',
            ...(hooks.confirmedData && { 'trellis-confirmed-data': hooks.confirmedData }),
          },
          hooks.signal,
        );
        if (hooks.timeoutMs !== undefined)
          outgoing.setTimeout(hooks.timeoutMs, () =>
            outgoing.destroy(new Error('request timed out')),
          );
        outgoing.on('response', resolve).on('error', reject).end(body);
      }).catch((error: unknown) => {
        throw transport.explain(error);
      });
      const type = response.headers['content-type'] ?? '';
      return type.startsWith('application/x-ndjson')
        ? readStreamedResponse(responseLines(response, transport), hooks)
        : readJsonResponse(response);
    },
    async open(call, params) {
      const { promise, resolve, reject } = Promise.withResolvers<Duplex>();
      const outgoing = post(call, {
        connection: 'Upgrade',
        upgrade: 'trellis-stream',
        'trellis-params': Buffer.from(JSON.stringify(params)).toString('base64url'),
      });
      outgoing.on('upgrade', (_response, connection, head) => {
        if (head.length > 0) connection.unshift(head);
        resolve(connection);
      });
      outgoing.on('response', (response) => {
        const reason = 'the daemon did not upgrade the connection to a stream';
        readJsonResponse(response).then(() => reject(protocolError(reason)), reject);
      });
      outgoing.on('error', (error) => reject(transport.explain(error)));
      outgoing.end();
      return wrapDuplex(await promise, transport);
    },
  };
}

function protocolError(reason: string, cause?: unknown): ClusterError {
  return new ClusterError('INTERNAL', { reason }, cause);
}

async function readStreamedResponse(
  lines: AsyncIterable<ServerLine>,
  hooks: CallHooks,
): Promise<unknown> {
  let result: unknown;
  for await (const line of lines) {
    if (line.type === 'progress') {
      const { message, code } = readProgress(line);
      hooks.onProgress?.(message, line.plan, code);
    } else if (line.type === 'data') hooks.onData?.(line.data);
    else if (line.type === 'result') result = line.data;
  }
  return result;
}

async function readJsonResponse(response: IncomingMessage): Promise<unknown> {
  const text = Buffer.concat(await response.toArray()).toString('utf8');
  let body: unknown;
  try {
    body = text === '' ? null : JSON.parse(text);
  } catch (error) {
    throw protocolError("the daemon's response is not valid JSON", error);
  }
  const isError = (response.statusCode ?? 500) >= 400;
  if (!isError) return body;
  const { error } = (body ?? {}) as { error?: WireError | null };
  if (error?.code !== undefined && error.message !== undefined) throw remoteError(error);
  throw protocolError(`the daemon responded with HTTP status ${response.statusCode}`);
}

function wrapDuplex(connection: Duplex, transport: Transport): DuplexCall {
  return {
    send: (line) => connection.writable && connection.write(`${JSON.stringify(line)}\n`),
    drained: () => (connection.writableNeedDrain ? untilDrained(connection) : Promise.resolve()),
    lines: responseLines(connection, transport),
    close: () => void connection.destroy(),
  };
}

/**
 * Parses a response as newline-delimited JSON, up to and including its result line. Throws for an error line, and if a
 * line exceeds the size limit, so the buffer cannot grow without bound.
 */
async function* responseLines(
  source: AsyncIterable<unknown>,
  transport: Transport,
): AsyncGenerator<ServerLine> {
  const tooLong = (): Error =>
    protocolError("a line in the daemon's response exceeds the size limit");
  try {
    for await (const text of splitLines(source, { bytesMax: wireLineBytesMax, tooLong })) {
      const line = JSON.parse(text) as ServerLine;
      if (line.type === 'error') throw remoteError(line.error);
      yield line;
      if (line.type === 'result') return;
    }
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    const isLost = (error as NodeJS.ErrnoException).code === 'ECONNRESET';
    throw transport.explainLoss?.(error) ?? (isLost ? transport.explain(error) : error);
  }
  const reason = 'the daemon closed the connection before finishing its response';
  throw transport.explainLoss?.(new Error('the response is incomplete')) ?? protocolError(reason);
}

/** Whether the path exists. A path in a directory that this user cannot access is assumed to exist. */
function pathExists(path: string): boolean {
  try {
    return statSync(path, { throwIfNoEntry: false }) !== undefined;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES';
  }
}

function isSystemdService(): boolean {
  const units = ['/etc', '/usr/lib'].map((top) => `${top}/systemd/system/trellis.service`);
  return pathExists('/run/systemd/system') && units.some(pathExists);
}

export function unreachableError(socket: string, error: unknown, rootTodo?: string): ClusterError {
  const code = (error as { code?: string }).code;
  const refused = (reason: string, todo: string): ClusterError =>
    new ClusterError('DAEMON_UNREACHABLE', { socket, reason, todo }, error);
  if (code === 'EACCES' || code === 'EPERM')
    return refused(
      `permission denied while connecting to the daemon at ${socket}`,
      rootTodo ?? "use sudo, or run the command as the daemon's user",
    );
  if (code === 'ENOENT' || code === 'ECONNREFUSED' || code === 'ENOTSOCK') {
    // If a daemon is already running as root, point the user to that daemon instead of suggesting that they start a
    // second one.
    if (socket !== rootSocket && pathExists(rootSocket))
      return refused(
        `cannot connect to a daemon at ${socket}, but root runs one`,
        rootTodo ?? `use sudo, or set TRELLIS_SOCKET=${rootSocket}`,
      );
    if (socket === rootSocket && isSystemdService())
      return refused(
        `cannot connect to the daemon at ${socket}`,
        'start it with `systemctl start trellis`, and check `journalctl -u trellis` if that fails',
      );
    return new ClusterError('DAEMON_UNREACHABLE', { socket }, error);
  }
  const cause = code === 'ECONNRESET' || code === 'EPIPE' ? 'connection lost' : reasonOf(error);
  return new ClusterError('DAEMON_UNREACHABLE', { socket: `${socket} (${cause})` }, error);
}

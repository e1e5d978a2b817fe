/**
 * Runs bidirectional operations such as exec over an upgraded HTTP connection, with JSON lines in both directions (see
 * operations/wire.ts). The upgrade happens only when the operation first writes or reads, so an earlier error is a
 * normal HTTP response.
 */
import type { IncomingMessage, Server } from 'node:http';
import type { Duplex } from 'node:stream';
import { asClusterError, ClusterError, errorTable, invalid } from '../base/errors.ts';
import { toWireError } from '../operations/wire-error.ts';
import { LineWriter, readJsonLines, disconnectedError } from './lines.ts';
import { callerOf, pathOf, routeCall, securityHeaders, type RouteOptions } from './routes.ts';
import type { CallControl } from '../operations/bus.ts';
import type { Call } from '../commands/call.ts';
import { notFound } from '../base/only-match.ts';
import { parseJson } from '../operations/wire-lines.ts';

const protocol = 'trellis-stream';
const upgradesMax = 128;

/** Handles upgrade requests on a server. Returns a function that closes all upgraded connections. */
export function serveUpgrades(server: Server, options: RouteOptions): () => void {
  const open = new Set<Duplex>();
  server.on('upgrade', (request: IncomingMessage, connection: Duplex, head: Buffer) => {
    connection.on('error', (error) =>
      options.context.log.debug('api.upgrade-lost', { reason: error.message }),
    );
    if (open.size >= upgradesMax) {
      refuse(connection, new ClusterError('BUSY', { max: upgradesMax, what: 'streaming calls' }));
      return;
    }
    open.add(connection);
    connection.once('close', () => open.delete(connection));
    if (head.length > 0) connection.unshift(head);
    void serve(request, connection, options);
  });
  return () => {
    for (const connection of open) connection.destroy();
  };
}

/** Serves one upgraded connection. Errors are sent to the client, so the promise never rejects. */
async function serve(
  request: IncomingMessage,
  connection: Duplex,
  options: RouteOptions,
): Promise<void> {
  const lines = new LineWriter(connection, () =>
    connection.write(
      `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${protocol}\r\n\r\n`,
    ),
  );
  const gone = new AbortController();
  connection.once('close', () => gone.abort(disconnectedError()));
  try {
    const caller = callerOf(options, request);
    const call = routeCall(options.context, request, requestedCall(request, options));
    const control: CallControl = {
      signal: gone.signal,
      // Keep the connection open when the operation stops reading, so that it can still send its result.
      io: lines.io(readJsonLines(connection.iterator({ destroyOnReturn: false }))),
      progress: (text) => lines.progress(text),
    };
    await lines.finish(() => options.context.bus.run(call, caller, control));
  } catch (error) {
    refuse(connection, asClusterError(error));
  }
}

function requestedCall(request: IncomingMessage, options: RouteOptions): Call {
  const path = pathOf(request.url);
  const [, group, command] = /^\/api\/v1\/([\w-]{1,40})\/([\w-]{1,40})$/.exec(path) ?? [];
  if (
    group === undefined ||
    command === undefined ||
    request.headers.upgrade?.toLowerCase() !== protocol
  ) {
    throw notFound('streaming operation', path.slice(0, 100), 'GET /openapi.json');
  }
  if (options.context.bus.find(group, command)?.isStream !== true)
    throw invalid(`${group} ${command} is not a streaming operation`);
  return { group, command, params: parseParams(request.headers['trellis-params']) };
}

function parseParams(header: string | string[] | undefined): unknown {
  if (typeof header !== 'string') return {};
  const text = Buffer.from(header, 'base64url').toString('utf8');
  return parseJson(text, 'the trellis-params header is not base64url-encoded JSON');
}

function refuse(connection: Duplex, error: ClusterError): void {
  const body = JSON.stringify({ error: toWireError(error) });
  const headers = Object.entries({
    ...securityHeaders,
    'content-type': 'application/json; charset=utf-8',
    'content-length': String(Buffer.byteLength(body)),
    connection: 'close',
  }).map(([name, value]) => `${name}: ${value}\r\n`);
  connection.end(
    `HTTP/1.1 ${errorTable[error.code].http} Refused\r\n${headers.join('')}\r\n${body}`,
  );
}

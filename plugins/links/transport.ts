/** Calls operations on the HTTPS API of another cluster. Its responses are not trusted, so their size is limited. */
import { request } from 'node:https';
import type { Duplex, Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { ClusterError, reasonOf } from '../../daemon/base/errors.ts';
import type { OperationContext, StreamIo } from '../../daemon/operations/operation.ts';
import { wireLineBytesMax, type ServerLine } from '../../daemon/answers/wire.ts';
import type { OutgoingLink } from './answers.ts';
import { fromWireError } from '../../daemon/operations/wire-error.ts';
import { splitLines } from '../../daemon/operations/wire-lines.ts';
import { apiServerName } from '../../daemon/trust/join-client.ts';
import type { Call } from '../../daemon/commands/call.ts';

/** Three missed heartbeats. */
const silenceMsMax = 45_000;

export interface Endpoint {
  readonly link: OutgoingLink;
  readonly self: string;
  readonly address: string;
  /** The verified CA certificate of the other cluster. Null only for the request that asks for it. */
  readonly caPem: string | null;
}

export interface CallOptions {
  readonly signal: AbortSignal;
  readonly token?: string | undefined;
  readonly progress?: OperationContext['progress'];
  onData?(data: unknown): Promise<void> | void;
  /** The source of input for a two-way call. */
  readonly duplex?: Pick<StreamIo, 'input'> | null;
}

export function linkFailed(
  { link, self }: Pick<Endpoint, 'link' | 'self'>,
  reason: string,
): ClusterError {
  return new ClusterError('LINK_FAILED', { link: link.name, from: self, to: link.cluster, reason });
}

/** Returns the operation's result. Throws its error, or LINK_FAILED. */
export async function callEndpoint(
  endpoint: Endpoint,
  call: Call,
  options: CallOptions,
): Promise<unknown> {
  const tooLong = (): Error => new Error('the response is too large');
  try {
    const response = withFinalNewline(await send(endpoint, call, options));
    for await (const text of splitLines(response, { bytesMax: wireLineBytesMax, tooLong })) {
      const line = JSON.parse(text) as ServerLine;
      if ('error' in line) throw fromWireError(line.error);
      if (line.type === 'result') return line.data;
      if (line.type === 'progress') options.progress?.(String(line.text), line.plan, line.code);
      if (line.type === 'data') await options.onData?.(line.data);
    }
    throw new Error('the connection closed before the response was complete');
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    const reason = options.signal.aborted ? 'no response' : reasonOf(error).slice(0, 200);
    throw linkFailed(endpoint, `${endpoint.address}: ${reason}`);
  }
}

function send(
  { address, caPem }: Endpoint,
  { group, command, params }: Call,
  { signal, token, duplex }: CallOptions,
): Promise<Readable> {
  const body = Buffer.from(JSON.stringify(params));
  const headers = duplex
    ? {
        connection: 'Upgrade',
        upgrade: 'trellis-stream',
        'trellis-params': body.toString('base64url'),
      }
    : { 'content-type': 'application/json', accept: 'application/x-ndjson; beat=yes' };
  const outgoing = request(`https://${address}/api/v1/${group}/${command}`, {
    method: 'POST',
    agent: false,
    signal,
    timeout: silenceMsMax,
    headers: { ...headers, ...(token !== undefined && { authorization: `Bearer ${token}` }) },
    ...(caPem === null
      ? { rejectUnauthorized: false }
      : { ca: caPem, servername: apiServerName(caPem) }),
  });
  return new Promise((resolve, reject) => {
    outgoing.on('response', resolve).on('error', reject);
    outgoing.on('timeout', () => outgoing.destroy(new Error('no response')));
    outgoing.on('close', () => reject(new Error('the connection was closed')));
    if (duplex)
      outgoing.on('upgrade', (_response, socket, head) => {
        // A shell may be idle for hours, and two-way calls have no heartbeat.
        socket.setTimeout(0).setKeepAlive(true, silenceMsMax).on('error', reject).unshift(head);
        signal.addEventListener('abort', () => socket.destroy(), { once: true });
        sendInput(duplex.input, socket).catch(() => socket.destroy());
        resolve(socket);
      });
    outgoing.end(duplex ? undefined : body);
  });
}

function sendInput(input: AsyncIterable<unknown>, socket: Duplex): Promise<void> {
  return pipeline(
    async function* () {
      for await (const line of input) yield `${JSON.stringify(line)}\n`;
    },
    socket,
    { end: false },
  );
}

/** An error that occurs before the first line is sent as plain JSON, without a newline. */
async function* withFinalNewline(response: Readable): AsyncGenerator<unknown> {
  yield* response;
  yield Buffer.from('\n');
}

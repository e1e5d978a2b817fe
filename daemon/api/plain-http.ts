/**
 * Sends a readable error to plain HTTP requests on the HTTPS port. Users often omit 'https://', and their browser would
 * otherwise show nothing.
 */
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { isCode } from '../trust/secret-file.ts';

const text = 'This server requires HTTPS: add https:// to the start of the address.\n';
const answer = [
  'HTTP/1.1 400 Bad Request',
  'Content-Type: text/plain; charset=utf-8',
  `Content-Length: ${Buffer.byteLength(text)}`,
  'Connection: close',
  '',
  text,
].join('\r\n');

/**
 * Sends a plain HTTP error if a TLS handshake failed because the client sent plain HTTP. `failed` is the TLS socket,
 * whose raw connection is in `connections`.
 */
export function answerPlainHttp(
  error: Error,
  failed: TLSSocket,
  connections: ReadonlySet<Socket>,
  limitMs: number,
): void {
  if (!isCode(error, 'ERR_SSL_HTTP_REQUEST')) return;
  const { remoteAddress, remotePort } = failed;
  for (const connection of connections) {
    if (connection.remotePort !== remotePort || connection.remoteAddress !== remoteAddress)
      continue;
    connection.setTimeout(limitMs, () => connection.destroy());
    connection.on('error', () => connection.destroy());
    connection.resume().end(answer);
    return;
  }
}

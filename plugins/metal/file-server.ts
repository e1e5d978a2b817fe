/** Plain HTTP for boot loaders and apt. */
import { once } from 'node:events';
import { open } from 'node:fs/promises';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { reasonOf } from '../../daemon/base/errors.ts';

/** Starts an HTTP server. A request that fails gets the reason with status 503. */
export async function listenHttp(
  port: number,
  address: string,
  respond: (request: IncomingMessage, response: ServerResponse) => Promise<unknown>,
): Promise<Server> {
  const server = createServer((request, response) => {
    respond(request, response).catch((error: unknown) =>
      response.headersSent ? response.destroy() : response.writeHead(503).end(reasonOf(error)),
    );
  });
  server.maxConnections = 512;
  await once(server.setTimeout(120_000).listen(port, address), 'listening');
  return server;
}

/** Sends a file, from the offset at which a client resumes. One buffer is reused, to spare the garbage collector. */
export async function sendFile(
  path: string,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  await using file = await open(path);
  const { size } = await file.stat();
  const asked = Number(/^bytes=(\d+)-$/.exec(request.headers.range ?? '')?.[1]);
  let offset = asked < size ? asked : 0;
  if (offset > 0) response.setHeader('content-range', `bytes ${offset}-${size - 1}/${size}`);
  response.writeHead(offset > 0 ? 206 : 200, { 'content-length': size - offset });
  const buffer = Buffer.allocUnsafe(512 << 10);
  const closed = new Promise((resolve) => response.once('close', resolve));
  while (!response.destroyed) {
    const { bytesRead } = await file.read(buffer, 0, buffer.length, offset);
    if (bytesRead === 0) break;
    offset += bytesRead;
    await Promise.race([
      closed,
      new Promise((resolve) => response.write(buffer.subarray(0, bytesRead), resolve)),
    ]);
  }
  response.end();
}

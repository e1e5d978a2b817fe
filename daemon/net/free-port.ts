/**
 * Checks that a port is free before an irreversible step. Otherwise a join would use up its invitation code and only
 * then fail to listen.
 */
import { createServer } from 'node:net';
import { ClusterError } from '../base/errors.ts';

/** Throws PORT_TAKEN if the port cannot be bound. Port 0 always passes. */
export async function assertPortFree(address: string, port: number): Promise<void> {
  if (port === 0) return;
  await new Promise<void>((resolve, reject) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => {
      const owner = error.code === 'EADDRINUSE' ? 'another process' : error.message;
      reject(new ClusterError('PORT_TAKEN', { port, host: address, owner }, error));
    });
    server.listen({ host: address, port, exclusive: true }, () => server.close(() => resolve()));
  });
}

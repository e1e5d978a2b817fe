/**
 * Handles uncaught errors, such as those from a connection or promise that a library has abandoned.
 *
 * A network error does not affect the daemon's state and must not crash it, because the same container, image or peer
 * would crash it again after every restart. The same holds for a file handle that an abandoned stream has left to the
 * garbage collector. Any other uncaught error is a bug and exits the process, which the cluster tolerates.
 */
import { inspect } from 'node:util';
import type { Log } from '../base/ports.ts';

/** The error codes that are safe to ignore. Disk errors are excluded because they may mean that data was not saved. */
const networkCodes: ReadonlySet<unknown> = new Set([
  'EAI_AGAIN',
  'ECONNABORTED',
  'ECONNREFUSED',
  'ECONNRESET',
  'EHOSTDOWN',
  'EHOSTUNREACH',
  'ENETDOWN',
  'ENETUNREACH',
  'ENOTFOUND',
  'EPIPE',
  'ERR_STREAM_PREMATURE_CLOSE',
  'ETIMEDOUT',
]);

export function surviveStrayErrors(log: Pick<Log, 'error'>): void {
  process.on('uncaughtException', (error: Error) => {
    if (isNetworkError(error) || isUnclosedFile(error)) {
      log.error('stray-error', { error: error.message, stack: error.stack });
      return;
    }
    process.stderr.write(`${inspect(error)}\n`);
    process.exit(1);
  });
}

function isNetworkError(error: unknown): boolean {
  const code = (error as NodeJS.ErrnoException | null)?.code;
  return networkCodes.has(code) || (typeof code === 'string' && code.startsWith('HPE_'));
}

/** Node.js also uses this code for bugs such as writing to a closed stream, so only the message identifies the case. */
function isUnclosedFile(error: unknown): boolean {
  return (
    Error.isError(error) &&
    (error as NodeJS.ErrnoException).code === 'ERR_INVALID_STATE' &&
    error.message.includes('closed during garbage collection')
  );
}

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
const harmlessCodes: ReadonlySet<unknown> = new Set([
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
  'ERR_INVALID_STATE',
  'ERR_STREAM_PREMATURE_CLOSE',
  'ETIMEDOUT',
]);

export function surviveStrayErrors(log: Pick<Log, 'error'>): void {
  process.on('uncaughtException', (error: Error) => {
    if (isHarmless(error)) {
      log.error('stray-error', { error: error.message, stack: error.stack });
      return;
    }
    process.stderr.write(`${inspect(error)}\n`);
    process.exit(1);
  });
}

function isHarmless(error: unknown): boolean {
  const code = (error as NodeJS.ErrnoException | null)?.code;
  return harmlessCodes.has(code) || (typeof code === 'string' && code.startsWith('HPE_'));
}

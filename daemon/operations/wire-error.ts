/**
 * Serializes errors for transmission. The code, message and details are sent, and the cause stays in the log of the
 * host where the error occurred.
 */
import { asClusterError, ClusterError, errorTable, type ErrorCode } from '../base/errors.ts';
import type { WireError } from '../answers/wire.ts';

export function toWireError(error: unknown): WireError {
  const { code, message, details } = asClusterError(error);
  return { code, message, details };
}

/**
 * Rebuilds an error from another host. An unknown code from a newer release becomes INTERNAL and keeps that host's
 * message.
 */
export function fromWireError(error: Partial<WireError> | undefined): ClusterError {
  const code = String(error?.code);
  const isKnown = Object.hasOwn(errorTable, code);
  const made = new ClusterError(isKnown ? (code as ErrorCode) : 'INTERNAL', {
    ...(isKnown ? {} : { reason: code }),
    ...error?.details,
  });
  if (typeof error?.message === 'string') made.message = error.message.slice(0, 10_000);
  return made;
}

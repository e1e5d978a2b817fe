/** Converts container engine errors to the daemon's error codes. */
import { PluginError, type ItemFailure } from '../../api.ts';
import type { Reason, StartProblem } from '../../../crdt/reason.ts';
import { reasonOf as plainReasonOf } from '../../../daemon/base/errors.ts';

/** dockerode's errors have `statusCode` and `json.message`, while socket errors have `code`. */
interface EngineError extends Error {
  readonly statusCode?: number;
  readonly json?: { readonly message?: string };
}

export function statusOf(error: unknown): number | undefined {
  return (error as EngineError | null)?.statusCode;
}

export function statusIn(error: unknown): unknown {
  return error instanceof PluginError ? error.details['status'] : statusOf(error);
}

export function isMissing(error: unknown): boolean {
  return statusIn(error) === 404;
}

/** Resolves to null if the engine call fails because its container, image, volume or network does not exist. */
export async function unlessMissing<T>(call: Promise<T>): Promise<T | null> {
  try {
    return await call;
  } catch (error) {
    if (isMissing(error)) return null;
    throw error;
  }
}

/** Creates the error for a state of this host that blocks the work. `todo` tells the operator what to do about it. */
export function conflict(reason: string, todo: string, cause?: unknown): PluginError {
  return new PluginError('CONFLICT', { reason, todo }, reason, cause);
}

/** Whether the error means that the engine did not respond. See `unreachable`. */
export function isUnreachable(error: unknown): boolean {
  return error instanceof PluginError && error.code === 'ENGINE_UNREACHABLE';
}

/**
 * Whether the container runtime still has state from an earlier start of this container, as happens after the engine is
 * killed. The container can then never start again under this ID.
 */
export function isLeftoverTaskError(error: unknown): boolean {
  return leftTask.test(reasonOf(error));
}

/** Matches the leftover-task errors of containerd, runc and their shim across several releases. */
const leftTask =
  /task [0-9a-f]{64}:? already exists|container with (?:given )?id (?:already )?exists|mkdir \S*[0-9a-f]{64}: file exists/i;

/**
 * Extracts the host port from an engine's "port in use" start error. Returns null for other errors, and NaN if the
 * error does not name the port.
 */
export function takenPortIn(said: string): number | null {
  if (!/port is already allocated|address already in use/i.test(said)) return null;
  return Number(/:(\d+)(?:\/(?:tcp|udp))?(?::| failed)/.exec(said)?.[1]);
}

/** Whether a container could not start because another one has its IP address. The engine then names no port. */
export function isAddressTaken(error: unknown): boolean {
  return Number.isNaN(takenPortIn(reasonOf((error as Error).cause ?? error)));
}

/** Error codes for failures that recur until something is changed on this host. */
export const permanentCodes: ReadonlySet<string> = new Set([
  'CONTAINER_FOREIGN',
  'PORT_TAKEN',
  'PROGRAM_FAULT',
  'START_FAILED',
]);

export function engineRejected(action: string, error: unknown): PluginError {
  const reason = reasonOf(error);
  return new PluginError(
    'ENGINE_REFUSED',
    { action, reason, status: statusOf(error) },
    `the container engine failed to ${action}: ${reason}`,
    error,
  );
}

export function unreachable(endpoint: string, reason: string, cause?: unknown): PluginError {
  return new PluginError(
    'ENGINE_UNREACHABLE',
    { endpoint, reason },
    `the container engine at ${endpoint} is not responding: ${reason}`,
    cause,
  );
}

/** Creates an IMAGE_UNAVAILABLE error. `said` is the engine's original message if `reason` rephrases it. */
export function imageUnavailable(
  image: string,
  reason: string,
  cause?: unknown,
  more: { readonly said?: string; readonly problem?: StartProblem } = {},
): PluginError {
  return new PluginError(
    'IMAGE_UNAVAILABLE',
    { image, reason, ...more },
    `image ${image} is unavailable: ${reason}`,
    cause,
  );
}

/** Returns the reason that an instance reports for a failure, with only the details that other hosts act on. */
export function failureReason(failure: Pick<ItemFailure, 'code' | 'message' | 'details'>): Reason {
  const { problem, resource } = failure.details ?? {};
  return {
    code: failure.code,
    text: failure.message,
    details: {
      ...(typeof problem === 'string' && { problem }),
      ...(typeof resource === 'string' && { resource }),
    },
  };
}

/** Formats an error as one line for users, without the HTTP details that dockerode adds. */
export function reasonOf(error: unknown): string {
  const engineError = error as EngineError | null;
  const text = engineError?.json?.message ?? plainReasonOf(error);
  return withoutMountOptions(text).trim().replaceAll(/\s+/g, ' ').slice(0, reasonCharsMax);
}

/**
 * Removes mount options, which may contain a password, from an error. Docker quotes them between `data:` and the
 * kernel's error.
 */
export function withoutMountOptions(text: string): string {
  return text.replace(/, data: .*(?=: [^:]*$)/s, '');
}

/** A generous length limit, because engine errors are long and the important part often comes last. */
const reasonCharsMax = 2_000;

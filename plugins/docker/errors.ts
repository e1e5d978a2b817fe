/** Turns the engine's answers into codes of the error table. */
import { reasonOf as plainReasonOf } from '../shared/reason.ts';
import { PluginError } from '../api.ts';

/** dockerode's errors carry `statusCode` and `json.message`; socket errors carry `code`. */
interface EngineError extends Error {
  readonly statusCode?: number;
  readonly json?: { readonly message?: string };
  readonly code?: string;
}

export function statusOf(error: unknown): number | undefined {
  return (error as EngineError | null)?.statusCode;
}

export function isMissing(error: unknown): boolean {
  return (
    statusOf(error) === 404 || (error instanceof PluginError && error.details['status'] === 404)
  );
}

/** The engine did not answer: see `unreachable`. */
export function isUnreachable(error: unknown): boolean {
  return error instanceof PluginError && error.code === 'ENGINE_UNREACHABLE';
}

/**
 * The runtime below the engine still has what an earlier start of this container has made, as after an engine that was killed: under
 * this identifier nothing starts any more.
 */
export function isTaskLeft(error: unknown): boolean {
  return leftTask.test(reasonOf(error));
}

/** As containerd, runc and the shim between them write it, each in the words of several releases. */
const leftTask =
  /task [0-9a-f]{64}:? already exists|container with (?:given )?id (?:already )?exists|mkdir \S*[0-9a-f]{64}: file exists/i;

/**
 * The port of a host that an engine could not open, by its refusal to start a container; null: it was refused for something else,
 * NaN: for a port that it does not name.
 */
export function takenPortIn(said: string): number | null {
  if (!/port is already allocated|address already in use/i.test(said)) return null;
  return Number(/:(\d+)(?:\/(?:tcp|udp))?(?::| failed)/.exec(said)?.[1]);
}

/** The same input fails again until somebody changes something on this host. */
export const lastingCodes: ReadonlySet<string> = new Set([
  'CONTAINER_FOREIGN',
  'PORT_TAKEN',
  'PROGRAM_FAULT',
  'START_FAILED',
]);

/** The engine answered, and refused. */
export function refusal(action: string, error: unknown): PluginError {
  const reason = reasonOf(error);
  return new PluginError(
    'ENGINE_REFUSED',
    { action, reason, status: statusOf(error) },
    `engine refused to ${action}: ${reason}`,
    error,
  );
}

export function unreachable(endpoint: string, reason: string, cause?: unknown): PluginError {
  return new PluginError(
    'ENGINE_UNREACHABLE',
    { endpoint, reason },
    `engine at ${endpoint} does not answer: ${reason}`,
    cause,
  );
}

/** `said`: by the engine, where `reason` has other words for it. */
export function imageUnavailable(
  image: string,
  reason: string,
  cause?: unknown,
  said?: string,
): PluginError {
  return new PluginError(
    'IMAGE_UNAVAILABLE',
    { image, reason, ...(said === undefined ? {} : { said }) },
    `image ${image} is not to be had: ${reason}`,
    cause,
  );
}

/** One line for people, without the HTTP noise that dockerode adds. */
export function reasonOf(error: unknown): string {
  const engineError = error as EngineError | null;
  const text = engineError?.json?.message ?? plainReasonOf(error);
  return withoutMountOptions(text).trim().replaceAll(/\s+/g, ' ').slice(0, reasonCharsMax);
}

/** When a mount fails, Docker quotes its options between `data:` and the kernel's error. They may contain a password. */
export function withoutMountOptions(text: string): string {
  return text.replace(/, data: .*(?=: [^:]*$)/s, '');
}

/** Engines explain themselves at length, and what counts often comes last. */
const reasonCharsMax = 2_000;

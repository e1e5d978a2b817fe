/**
 * The table of all operational errors that a user or script can receive.
 *
 * `exit` is the CLI's exit code and `http` is the API's status code. `text` has the form "what happened; what to do",
 * with {placeholders} filled in from `details`. Codes are never reused, so a retired code stays listed in
 * `retiredCodes`. A test compares the error reference in the manual with this table.
 */
import { isLoginProblem } from '../../crdt/reason.ts';

export interface ErrorKind {
  readonly exit: 1 | 2 | 3 | 4 | 5;
  readonly http: number;
  readonly text: string;
}

export const errorTable = {
  INTERNAL: {
    exit: 1,
    http: 500,
    text: 'internal error: {reason}; check the daemon log and report this as a bug',
  },
  USAGE: { exit: 2, http: 400, text: '{reason}; see `trellis help {command}`' },
  INVALID: { exit: 2, http: 400, text: '{reason}; correct it and try again' },
  WRONG_METHOD: {
    exit: 2,
    http: 405,
    text: '{path} does not support {method}, only {allow}; see GET /openapi.json',
  },
  WRONG_TYPE: {
    exit: 2,
    http: 415,
    text: 'content type {type} is not supported; send JSON with the header `content-type: application/json`',
  },
  NOT_SUPPORTED: {
    exit: 2,
    http: 400,
    text: '{feature} is not supported yet; remove it from {place}',
  },
  FILE_INVALID: {
    exit: 2,
    http: 400,
    text: '{file} is not valid: {reason}; nothing was changed, correct the file',
  },
  NOT_FOUND: { exit: 4, http: 404, text: 'no {kind} named {name}; list them with `{list}`' },
  AMBIGUOUS: {
    exit: 3,
    http: 409,
    text: '{name} matches more than one {kind}: {choices}; specify one by its ID',
  },
  TIMED_OUT: { exit: 5, http: 504, text: '{what} did not finish within {seconds} s; {todo}' },
  DAEMON_UNREACHABLE: {
    exit: 1,
    http: 503,
    text: 'cannot connect to the daemon at {socket}; start it with `trellis daemon`, set TRELLIS_SOCKET, or reach another machine with `trellis context add`',
  },
  CONTEXT_UNREACHABLE: {
    exit: 1,
    http: 503,
    text: 'no host of context {context} is usable:{reasons}',
  },
  CONNECTION_LOST: {
    exit: 1,
    http: 503,
    text: 'lost the connection to {url} ({reason}); check `trellis history` before you repeat a change',
  },
  DAEMON_STARTING: {
    exit: 1,
    http: 503,
    text: 'the daemon is still starting; try again in a moment',
  },
  NOT_INITIALISED: {
    exit: 3,
    http: 409,
    text: 'this host belongs to no cluster; run `trellis init` or `trellis join`',
  },
  QUARANTINED: {
    exit: 3,
    http: 409,
    text: 'this machine is quarantined because its hardware has changed or its disk was copied; if it is the same host, run `trellis host ack HOST` on another host, or `trellis host reid --keep` here; if it is a copy, run `trellis host reid`, which deletes its cluster state',
  },
  ALREADY_MEMBER: {
    exit: 3,
    http: 409,
    text: 'this host already belongs to cluster {cluster}; run `trellis leave` first',
  },
  STATE_LOCKED: {
    exit: 1,
    http: 503,
    text: 'state directory {dir} is in use by process {pid}; stop that daemon or choose another directory with --state',
  },
  STATE_NEWER: {
    exit: 1,
    http: 503,
    text: 'state directory {dir} uses format {found}, but this version supports only up to {known}; run a newer version of Trellis',
  },
  STATE_DAMAGED: {
    exit: 1,
    http: 503,
    text: '{name} in the state directory is damaged: {detail}; {todo}',
  },
  ROSTER_LOST: {
    exit: 1,
    http: 503,
    text: "this host's list of cluster members is lost, and no other member responded within {seconds} s; start another member, then restart this daemon",
  },
  IDENTITY_DAMAGED: {
    exit: 1,
    http: 503,
    text: 'the identity file {file} is damaged; restore it from a backup, or remove the state directory and join again',
  },
  DISK_FULL: {
    exit: 1,
    http: 507,
    text: 'cannot write to {dir}: {reason}; nothing was changed, free up disk space and try again',
  },
  LOGIN_REQUIRED: {
    exit: 3,
    http: 401,
    text: '{action} requires an operator login; run `trellis login`',
  },
  TOKEN_REFUSED: {
    exit: 3,
    http: 401,
    text: 'the token is not valid: {reason}; an admin can make a new one with `trellis token create`',
  },
  LOGIN_REFUSED: {
    exit: 3,
    http: 401,
    text: 'the passphrase is wrong or operator {operator} does not exist; try again',
  },
  TOTP_REQUIRED: {
    exit: 3,
    http: 401,
    text: 'operator {operator} has a second factor; give a code from the authenticator app, or a recovery code',
  },
  TOTP_REFUSED: {
    exit: 3,
    http: 401,
    text: 'the code is wrong or has already been used; check the clocks of your device and the host, and try the next code',
  },
  TOTP_NOT_ENABLED: {
    exit: 3,
    http: 403,
    text: 'operator {operator} needs a second factor to log in over HTTPS; log in on a host, and run `trellis totp enable` there',
  },
  LOGIN_LINK_REFUSED: {
    exit: 3,
    http: 401,
    text: 'this login link is not valid: {reason}; create a new one with `trellis ui`, or log in with your passphrase',
  },
  SIGN_ON_REFUSED: { exit: 3, http: 401, text: 'single sign-on failed: {reason}' },
  LOGIN_THROTTLED: { exit: 3, http: 429, text: 'too many failed logins; try again in {seconds} s' },
  PASSPHRASE_WEAK: {
    exit: 2,
    http: 400,
    text: 'the passphrase is too weak: {reason}; choose a longer one or let Trellis generate one',
  },
  RATE_LIMITED: {
    exit: 1,
    http: 429,
    text: 'too many requests from {address}; try again in {seconds} s',
  },
  BUSY: {
    exit: 1,
    http: 503,
    text: 'too many concurrent {what} (the limit is {max}); try again in a moment',
  },
  SOCKET_IN_USE: {
    exit: 1,
    http: 503,
    text: 'cannot listen on {socket}: {reason}; stop the other daemon or set TRELLIS_SOCKET',
  },
  CALL_REFUSED: { exit: 3, http: 403, text: 'host {host} rejected the request: {reason}; {todo}' },
  FORBIDDEN: {
    exit: 3,
    http: 403,
    text: 'operator {operator} is not allowed to {action}; ask an admin for permission',
  },
  FEATURE_DISABLED: {
    exit: 3,
    http: 403,
    text: "this host's daemon runs with --{flag}; use another host, or run `trellis` on the host itself",
  },
  WRONG_ENVIRONMENT: {
    exit: 3,
    http: 403,
    text: 'a host in environment {home} cannot {action}: {reason}; run the command on a host in {env}',
  },
  INVITE_REFUSED: {
    exit: 3,
    http: 403,
    text: 'the invitation code was rejected: {reason}; create a new one with `trellis invite` on a cluster host',
  },
  OPERATOR_CODE_REFUSED: {
    exit: 3,
    http: 403,
    text: 'the operator enrollment code was rejected: {reason}; ask an admin to create a new one with `trellis operator add`',
  },
  JOIN_REFUSED: { exit: 3, http: 403, text: 'could not join the cluster: {reason}; {todo}' },
  LINK_FAILED: {
    exit: 1,
    http: 502,
    text: 'link {link} from cluster {from} to cluster {to} failed: {reason}; check the address and ID with `trellis link ls` in both clusters, and try again',
  },
  LINK_REFUSED: {
    exit: 3,
    http: 403,
    text: 'cluster {to} rejected the request from cluster {from}: {reason}; {todo}',
  },
  LINK_LOGIN_REQUIRED: {
    exit: 3,
    http: 401,
    text: '{link} is a separate cluster with its own operators; run `trellis login --env {link}`',
  },
  JOIN_UNREACHABLE: {
    exit: 1,
    http: 503,
    text: 'no cluster host responded at {peers}; check the addresses and that port 8443 is open',
  },
  RELEASE_TOO_OLD: {
    exit: 3,
    http: 409,
    text: "this host's release is too old to change environment {env}: it supports feature level {knows}, but the environment is at level {needs}; upgrade this host, or run the command on another host",
  },
  LEVEL_TOO_LOW: {
    exit: 3,
    http: 409,
    text: '{field} requires feature level {needs}, but environment {env} is at level {level}; once every host has this release, run `trellis env set level {needs}`',
  },
  CONFLICT: { exit: 3, http: 409, text: '{reason}; {todo}' },
  SOLE_COPY: {
    exit: 3,
    http: 409,
    text: '{host} has the only copy of {reason}; to go ahead without this data, run `{force}`',
  },
  STALE: {
    exit: 3,
    http: 409,
    text: '{what} changed since {since}; review the change with `{look}`, or use {override}',
  },
  APPROVAL_NEEDED: {
    exit: 3,
    http: 409,
    text: 'the change was saved but awaits approval; {who} review it with `trellis plan` and run `trellis plan approve {id}`',
  },
  PROMOTION_REFUSED: {
    exit: 3,
    http: 409,
    text: 'nothing was changed in {env}; resolve these first:{reasons}',
  },
  UNTESTED_CHANGE: {
    exit: 3,
    http: 409,
    text: 'nothing was changed, because {warning}; test it in {previous} and promote it, or confirm both warnings with --yes --confirm-env {env}',
  },
  OVERRIDE_NEEDED: {
    exit: 3,
    http: 403,
    text: 'environment {env} requires approval by a second operator, which this command would get around; in an emergency, add --override, which raises an alarm',
  },
  EDIT_TOO_LARGE: {
    exit: 2,
    http: 413,
    text: 'the configuration change is {bytes} bytes, which exceeds the limit of {max}; split it into smaller changes',
  },
  HOST_UNREACHABLE: {
    exit: 1,
    http: 503,
    text: 'host {host} is unreachable ({state}, last seen {ago}); try again or run the command on that host',
  },
  ENGINE_UNREACHABLE: {
    exit: 1,
    http: 503,
    text: 'cannot connect to the container engine at {endpoint}: {reason}; start it or set DOCKER_HOST',
  },
  ENGINE_REFUSED: {
    exit: 1,
    http: 502,
    text: 'the container engine failed to {action}: {reason}; run `trellis doctor`',
  },
  CONTAINER_FOREIGN: {
    exit: 3,
    http: 409,
    text: 'container {container} already exists and is not managed by Trellis; rename or remove it yourself',
  },
  PORT_TAKEN: {
    exit: 3,
    http: 409,
    text: 'port {port} on host {host} is in use by {owner}; free it or choose another port',
  },
  PROGRAM_FAULT: {
    exit: 1,
    http: 500,
    text: '{item} cannot start: {reason}; check its command and image',
  },
  SERVICE_FAILED: { exit: 1, http: 502, text: 'the change was applied, but {reason}; {todo}' },
  IMAGE_UNAVAILABLE: {
    exit: 1,
    http: 502,
    text: 'image {image} was not found in any reachable registry or on any host: {reason}; build it on one host and run `trellis image push {image}`',
  },
  BLOB_UNAVAILABLE: {
    exit: 1,
    http: 502,
    text: 'no reachable host has the file or image layer with hash {hash}; bring a host that has it back online',
  },
  PLUGIN_CONFIG_INVALID: {
    exit: 2,
    http: 400,
    text: 'plugin {plugin}: {reason}; correct its configuration',
  },
  PLUGIN_FAILED: {
    exit: 1,
    http: 500,
    text: 'plugin {plugin} failed: {reason}; check the daemon log',
  },
  GUARD_UNREACHABLE: {
    exit: 1,
    http: 503,
    text: 'cannot reach the lease guard (host: {host}): {reason}; exclusive services cannot run on that host or move until it is back, run `trellis doctor`',
  },
  LEASE_UNKNOWN: {
    exit: 4,
    http: 404,
    text: 'no lease named {name}; list them with `trellis lease ls`',
  },
  LEASE_NOT_HELD: {
    exit: 3,
    http: 409,
    text: 'lease {name} is not held by {host}: {reason}; check it with `trellis lease show`',
  },
  LEASE_BUSY: {
    exit: 3,
    http: 409,
    text: 'lease {name} is busy: {reason}; try again later, or check it with `trellis lease show`',
  },
  LEASE_TIMED_OUT: {
    exit: 5,
    http: 504,
    text: 'lease {name} was not acquired within {seconds} s: {reason}; check it with `trellis lease show`, or wait longer',
  },
  LEASE_FROZEN: {
    exit: 3,
    http: 409,
    text: 'lease {name} is frozen: {reason}; run `trellis lease unfreeze` first, or `trellis env set frozen off` if the environment is frozen',
  },
  LEASE_PARKED: {
    exit: 3,
    http: 409,
    text: 'lease {name} is parked by {host} (reserved for it indefinitely); run `trellis lease unpark` on that host, or `trellis lease force-active` if it is permanently down',
  },
  LEASE_DENIED: {
    exit: 3,
    http: 403,
    text: 'host {host} is not eligible for lease {name}: {reason}; list the candidates with `trellis lease show`',
  },
  NO_CANDIDATE: {
    exit: 3,
    http: 409,
    text: 'no other host can take over lease {name} right now: {reason}; the current holder keeps it, list the candidates with `trellis lease show`',
  },
  LEASE_LOST: {
    exit: 1,
    http: 409,
    text: 'lease {name} was lost: {reason}; the processes that ran under it were killed, run the command again',
  },
  START_FAILED: {
    exit: 1,
    http: 500,
    text: '{item} did not start after its lease was acquired: {reason}; check `trellis logs`; Trellis will retry',
  },
  MOVE_FAILED: {
    exit: 1,
    http: 409,
    text: '{name} did not become ready on {host}: {reason}; {todo}',
  },
  NO_QUORUM: {
    exit: 1,
    http: 503,
    text: 'environment {env} has no quorum: {reason}; bring its voters back online, or see `trellis help env force-voters`',
  },
  HANDOVER_ABORTED: {
    exit: 1,
    http: 409,
    text: 'the handover of lease {name} was aborted: {reason}; the current holder keeps it, fix the problem and try again',
  },
  GATE_FAULT: {
    exit: 1,
    http: 503,
    text: 'cannot fence exclusive services (host: {host}): {reason}; none will start on that host, run `trellis doctor`',
  },
  STALE_COPY: {
    exit: 3,
    http: 409,
    text: 'host {host} cannot take over storage {name} yet: {reason}; wait until `trellis storage ls` shows its replica in sync',
  },
  CONFIRMATION_NEEDED: {
    exit: 3,
    http: 409,
    text: '{action} requires two confirmations: {risk}; run it again with --yes --confirm {confirm}',
  },
  VOTERS_REFUSED: {
    exit: 3,
    http: 409,
    text: 'the voters of environment {env} were not changed: {reason}; check them with `trellis env show`',
  },
  STORAGE_FAILED: {
    exit: 1,
    http: 500,
    text: 'storage {storage} failed on this host: {reason}; check its directory and disk',
  },
  STORAGE_COPY_FAILED: {
    exit: 1,
    http: 502,
    text: 'replication of storage {storage} was interrupted: {reason}; Trellis will retry automatically',
  },
  STORAGE_NOT_ACTIVE: {
    exit: 3,
    http: 409,
    text: 'the requested host is not the primary for storage {storage}: {reason}; Trellis will retry automatically',
  },
  HOST_REMOVED: {
    exit: 3,
    http: 409,
    text: 'this host is no longer a member of cluster {cluster}: {reason}; its services are stopped and its storage is kept; to use it again, run `trellis leave`, then join with a new invitation',
  },
  VAULT_UNAVAILABLE: { exit: 1, http: 503, text: '{what}: {reason}; {todo}' },
  TOOL_MISSING: {
    exit: 1,
    http: 503,
    text: '{tool} is not installed on this host; install it: {how}',
  },
  COMMAND_FAILED: { exit: 1, http: 500, text: '{command} failed: {reason}' },
  DEPLOYMENT_FAILED: { exit: 1, http: 409, text: '{reason}; {todo}' },
  DEPLOYMENT_HELD: { exit: 3, http: 409, text: '{reason}; {todo}' },
  REHEARSAL_FAILED: { exit: 1, http: 409, text: '{reason}; {todo}' },
  FORK_FAILED: { exit: 1, http: 409, text: '{reason}; {todo}' },
  BUILD_FAILED: {
    exit: 1,
    http: 500,
    text: '{service}: failed to build image {image}: {reason}; nothing was changed, {todo}',
  },
  REFUSED_UNCONFIRMED: {
    exit: 3,
    http: 409,
    text: '{action} requires confirmation; run it again with --yes',
  },
} as const satisfies Record<string, ErrorKind>;

/** Error codes that an earlier version used. They must not be reused. */
export const retiredCodes: readonly string[] = [];

export type ErrorCode = keyof typeof errorTable;
export type ErrorDetails = Readonly<Record<string, unknown>>;

/**
 * An operational error with a stable code. Callers must branch on `code`, never on `message`. `cause` is logged but not
 * shown to users.
 */
export class ClusterError extends Error {
  readonly code: ErrorCode;
  readonly details: ErrorDetails;

  constructor(code: ErrorCode, details: ErrorDetails = {}, cause?: unknown) {
    super(
      fillIn(messageTemplate(code, details), details),
      cause === undefined ? undefined : { cause },
    );
    this.name = 'ClusterError';
    this.code = code;
    this.details = details;
  }
}

export function invalid(reason: string): ClusterError {
  return new ClusterError('INVALID', { reason });
}

/** Rejects a request that conflicts with the state of the cluster. */
export function refuse(reason: string, todo: string): never {
  throw new ClusterError('CONFLICT', { reason, todo });
}

/**
 * Asserts an internal invariant, in production too. A violation is a bug, so the daemon crashes and then rejoins the
 * cluster.
 */
export function invariant(holds: unknown, what: string): asserts holds {
  if (!holds) throw new Error(`invariant violated: ${what}`);
}

/** Converts any thrown value to a ClusterError. Unexpected errors get the code INTERNAL. */
export function asClusterError(error: unknown): ClusterError {
  if (error instanceof ClusterError) return error;
  const coded = error as { code?: unknown; details?: unknown } | null | undefined;
  // Plugins cannot import the error table, so they throw a PluginError with the same code and details.
  if (
    error instanceof Error &&
    error.name === 'PluginError' &&
    typeof coded?.code === 'string' &&
    coded.code in errorTable
  ) {
    return new ClusterError(coded.code as ErrorCode, (coded.details ?? {}) as ErrorDetails, error);
  }
  return new ClusterError('INTERNAL', { reason: reasonOf(error) }, error);
}

export function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Returns what happened and what to do, by filling in each part of the error's template. */
export function messageParts({ code, details }: ClusterError): readonly string[] {
  const parts = messageTemplate(code, details).split('; ');
  return parts.map((part) => fillIn(part, details));
}

/** Returns the message template for an error code, with variants for cases where the default advice would be wrong. */
function messageTemplate(code: ErrorCode, details: ErrorDetails): string {
  if (code === 'USAGE' && details['command'] === '') return '{reason}; see `trellis help`';
  if (code === 'DAEMON_UNREACHABLE' && 'todo' in details) return '{reason}; {todo}';
  if (code === 'FORBIDDEN' && 'todo' in details)
    return 'operator {operator} is not allowed to {action}; {todo}';
  if (code === 'ENGINE_UNREACHABLE' && typeof details['todo'] === 'string')
    return 'cannot connect to the container engine at {endpoint}: {reason}; {todo}';
  if (code === 'FILE_INVALID' && details['isTaken'] === true)
    return '{file} was not applied because a port is already in use: {reason}; nothing was changed';
  if (code === 'FILE_INVALID' && details['isConflict'] === true)
    return '{file} was not applied: {reason}; nothing was changed';
  if (code === 'DISK_FULL' && details['isApplied'] === true)
    return 'cannot write to {dir}; the change is in effect, but is lost if this host restarts before it has reached another host: free up disk space';
  if (code === 'REFUSED_UNCONFIRMED' && details['isDeclined'] === true)
    return '{action} was canceled';
  if (code === 'REFUSED_UNCONFIRMED' && 'flags' in details)
    return '{action} requires confirmation; run it again with {flags}';
  const { image, problem } = details;
  if (code === 'IMAGE_UNAVAILABLE' && isLoginProblem(problem))
    return 'cannot pull image {image}: {reason}';
  // Do not suggest building an image that is pinned by digest, because a local build would have a different digest.
  if (code === 'IMAGE_UNAVAILABLE' && typeof image === 'string' && image.includes('@'))
    return 'image {image} was not found in any reachable registry or on any host: {reason}; check its name and digest';
  return errorTable[code].text;
}

function fillIn(text: string, details: ErrorDetails): string {
  return text.replaceAll(/\{(\w+)\}/g, (_, name: string) => {
    const value = details[name];
    if (value === undefined) return `(${name})`;
    if (Array.isArray(value)) return value.join(', ');
    return typeof value === 'object'
      ? JSON.stringify(value)
      : String(value as string | number | boolean);
  });
}

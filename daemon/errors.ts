/**
 * The table of all operational errors that a user or script can receive.
 *
 * `exit` is the CLI's exit code and `http` is the API's status code. `text` has the form "what happened; what to do",
 * with {placeholders} filled in from `details`. Codes are never reused, so a retired code stays listed in
 * `retiredCodes`. A test compares the error reference in the manual with this table.
 */
export interface ErrorKind {
  readonly exit: 1 | 2 | 3 | 4 | 5;
  readonly http: number;
  readonly text: string;
}

export const errorTable = {
  INTERNAL: {
    exit: 1,
    http: 500,
    text: 'internal fault: {reason}; see the daemon log and report it',
  },
  USAGE: { exit: 2, http: 400, text: '{reason}; see `trellis help {command}`' },
  INVALID: { exit: 2, http: 400, text: '{reason}; correct it and try again' },
  WRONG_METHOD: {
    exit: 2,
    http: 405,
    text: '{path} takes {allow}, not {method}; see GET /openapi.json',
  },
  WRONG_TYPE: {
    exit: 2,
    http: 415,
    text: 'a body of type {type} is not read; send JSON, with the header `content-type: application/json`',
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
    text: '{name} means several {kind}s: {choices}; name one by its id',
  },
  TIMED_OUT: { exit: 5, http: 504, text: '{what} did not finish within {seconds} s; {todo}' },
  DAEMON_UNREACHABLE: {
    exit: 1,
    http: 503,
    text: 'no daemon answers on {socket}; start it with `trellis daemon`, or set TRELLIS_SOCKET',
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
  ALREADY_MEMBER: {
    exit: 3,
    http: 409,
    text: 'this host already belongs to cluster {cluster}; `trellis leave` it first',
  },
  STATE_LOCKED: {
    exit: 1,
    http: 503,
    text: 'state directory {dir} is in use by process {pid}; stop that daemon or choose another --state',
  },
  STATE_NEWER: {
    exit: 1,
    http: 503,
    text: 'state directory {dir} has format {found}, this version reads up to {known}; run the newer version',
  },
  STATE_DAMAGED: {
    exit: 1,
    http: 503,
    text: '{name} in the state directory is damaged: {detail}; {todo}',
  },
  ROSTER_LOST: {
    exit: 1,
    http: 503,
    text: 'the list of members on this disk is lost and no other member answered within {seconds} s; start another member, then this daemon again',
  },
  IDENTITY_DAMAGED: {
    exit: 1,
    http: 503,
    text: 'the identity file {file} is damaged; restore it from a backup, or remove the state directory and join again',
  },
  DISK_FULL: {
    exit: 1,
    http: 507,
    text: 'cannot write to {dir}: {reason}; nothing was changed, make room and try again',
  },
  LOGIN_REQUIRED: { exit: 3, http: 401, text: '{action} needs an operator; run `trellis login`' },
  LOGIN_REFUSED: {
    exit: 3,
    http: 401,
    text: 'wrong passphrase for operator {operator}, or no such operator; try again',
  },
  LOGIN_LINK_REFUSED: {
    exit: 3,
    http: 401,
    text: 'this link does not log in: {reason}; make a new one with `trellis ui`, or log in with your passphrase',
  },
  LOGIN_THROTTLED: { exit: 3, http: 429, text: 'too many failed logins; wait {seconds} s' },
  PASSPHRASE_WEAK: {
    exit: 2,
    http: 400,
    text: 'passphrase refused: {reason}; choose a longer one or let one be generated',
  },
  RATE_LIMITED: { exit: 1, http: 429, text: 'too many requests from {address}; wait {seconds} s' },
  BUSY: { exit: 1, http: 503, text: '{max} {what} are under way already; try again in a moment' },
  SOCKET_IN_USE: {
    exit: 1,
    http: 503,
    text: 'cannot listen on {socket}: {reason}; stop the other daemon or set TRELLIS_SOCKET',
  },
  CALL_REFUSED: { exit: 3, http: 403, text: 'host {host} refused the call: {reason}; {todo}' },
  FORBIDDEN: {
    exit: 3,
    http: 403,
    text: 'operator {operator} may not {action}; ask an admin for the right',
  },
  INVITE_REFUSED: {
    exit: 3,
    http: 403,
    text: 'the invitation code was refused: {reason}; ask for a new one with `trellis invite`',
  },
  OPERATOR_CODE_REFUSED: {
    exit: 3,
    http: 403,
    text: 'the code for a new operator was refused: {reason}; ask an admin for a new one, made with `trellis operator add`',
  },
  JOIN_REFUSED: { exit: 3, http: 403, text: 'could not join: {reason}; {todo}' },
  JOIN_UNREACHABLE: {
    exit: 1,
    http: 503,
    text: 'no peer answered at {peers}; check the addresses and that port 8443 is open',
  },
  RELEASE_TOO_OLD: {
    exit: 3,
    http: 409,
    text: 'this host needs a newer release to change environment {env}: it knows level {knows}, the environment is at {needs}; upgrade it, or run the command on another host',
  },
  LEVEL_TOO_LOW: {
    exit: 3,
    http: 409,
    text: '{field} needs level {needs}, environment {env} is at {level}; when every host has this release run `trellis env set level {needs}`',
  },
  CONFLICT: { exit: 3, http: 409, text: '{reason}; {todo}' },
  STALE: {
    exit: 3,
    http: 409,
    text: '{what} changed since {since}; look with `{look}`, or use {override}',
  },
  EDIT_TOO_LARGE: {
    exit: 2,
    http: 413,
    text: 'the edit is {bytes} bytes, the limit is {max}; split it',
  },
  HOST_UNREACHABLE: {
    exit: 1,
    http: 503,
    text: 'host {host} does not answer ({state}, last seen {ago}); try again or run it there',
  },
  ENGINE_UNREACHABLE: {
    exit: 1,
    http: 503,
    text: 'the container engine at {endpoint} does not answer: {reason}; start it or set DOCKER_HOST',
  },
  ENGINE_REFUSED: {
    exit: 1,
    http: 502,
    text: 'the container engine refused to {action}: {reason}; see `trellis doctor`',
  },
  CONTAINER_FOREIGN: {
    exit: 3,
    http: 409,
    text: 'container {container} exists and is not ours; rename or remove it, Trellis will not touch it',
  },
  PORT_TAKEN: {
    exit: 3,
    http: 409,
    text: 'port {port} on host {host} is in use by {owner}; free it or choose another port',
  },
  PROGRAM_FAULT: {
    exit: 1,
    http: 500,
    text: '{item} cannot start: {reason}; correct its command, or its image',
  },
  SERVICE_FAILED: { exit: 1, http: 502, text: 'the change is made, but {reason}; {todo}' },
  IMAGE_UNAVAILABLE: {
    exit: 1,
    http: 502,
    text: 'image {image} is in no registry that answers and on no host: {reason}; build it on one host and run `trellis image push {image}`',
  },
  BLOB_UNAVAILABLE: {
    exit: 1,
    http: 502,
    text: 'blob {hash} is held by no reachable host; bring a host that has it back',
  },
  PLUGIN_CONFIG_INVALID: {
    exit: 2,
    http: 400,
    text: 'plugin {plugin}: {reason}; correct its configuration',
  },
  PLUGIN_FAILED: {
    exit: 1,
    http: 500,
    text: 'plugin {plugin} failed: {reason}; see the daemon log',
  },
  GUARD_UNREACHABLE: {
    exit: 1,
    http: 503,
    text: 'the guard of leases on host {host} does not answer: {reason}; nothing exclusive runs or moves there until it does, see `trellis doctor`',
  },
  LEASE_UNKNOWN: {
    exit: 4,
    http: 404,
    text: 'no lease named {name}; list them with `trellis lease ls`',
  },
  LEASE_NOT_HELD: {
    exit: 3,
    http: 409,
    text: 'lease {name} is not held by {host}: {reason}; look with `trellis lease show`',
  },
  LEASE_BUSY: {
    exit: 3,
    http: 409,
    text: 'lease {name} is busy: {reason}; wait for it to end, or look with `trellis lease show`',
  },
  LEASE_TIMED_OUT: {
    exit: 5,
    http: 504,
    text: 'lease {name} was not acquired within {seconds} s: {reason}; look with `trellis lease show`, or wait longer',
  },
  LEASE_FROZEN: {
    exit: 3,
    http: 409,
    text: 'lease {name} is frozen: {reason}; `trellis lease unfreeze` it first, or `trellis env set frozen off` for the environment',
  },
  LEASE_PARKED: {
    exit: 3,
    http: 409,
    text: 'lease {name} is parked by {host}; `trellis lease unpark` there, or `trellis lease force-active` when that host is gone for good',
  },
  LEASE_DENIED: {
    exit: 3,
    http: 403,
    text: 'host {host} may not take lease {name}: {reason}; see its candidates with `trellis lease show`',
  },
  NO_CANDIDATE: {
    exit: 3,
    http: 409,
    text: 'no other host may take lease {name} now: {reason}; its holder goes on, see its candidates with `trellis lease show`',
  },
  LEASE_LOST: {
    exit: 1,
    http: 409,
    text: 'lease {name} was lost: {reason}; what ran under it was killed, run it again',
  },
  START_FAILED: {
    exit: 1,
    http: 500,
    text: '{item} did not start under its lease: {reason}; look with `trellis logs`; it is tried again',
  },
  NO_QUORUM: {
    exit: 1,
    http: 503,
    text: 'no majority of voters answers in environment {env}: {reason}; bring hosts back, or see `trellis help env force-voters`',
  },
  HANDOVER_ABORTED: {
    exit: 1,
    http: 409,
    text: 'the handover of lease {name} was given up: {reason}; the holder goes on, correct it and try again',
  },
  GATE_FAULT: {
    exit: 1,
    http: 503,
    text: 'exclusive work cannot be fenced on host {host}: {reason}; nothing exclusive starts there, see `trellis doctor`',
  },
  STALE_COPY: {
    exit: 3,
    http: 409,
    text: 'host {host} cannot take over storage {name} yet: {reason}; wait until `trellis storage ls` shows its replica in sync',
  },
  CONFIRMATION_NEEDED: {
    exit: 3,
    http: 409,
    text: '{action} needs two confirmations: {risk}; run it again with --yes --confirm {confirm}',
  },
  VOTERS_REFUSED: {
    exit: 3,
    http: 409,
    text: 'the voters of environment {env} were not changed: {reason}; look with `trellis env show`',
  },
  STORAGE_FAILED: {
    exit: 1,
    http: 500,
    text: 'storage {storage} cannot be kept on this host: {reason}; look at its directory and disk',
  },
  STORAGE_COPY_FAILED: {
    exit: 1,
    http: 502,
    text: 'the copy of storage {storage} broke off: {reason}; it is tried again by itself',
  },
  STORAGE_NOT_ACTIVE: {
    exit: 3,
    http: 409,
    text: 'storage {storage} is not active on the asked host: {reason}; it is tried again by itself',
  },
  HOST_REMOVED: {
    exit: 3,
    http: 409,
    text: 'this host is no member of cluster {cluster} any more: {reason}; its services are stopped, its storage is kept; to use it again run `trellis leave`, then join with a new invitation',
  },
  TOOL_MISSING: { exit: 1, http: 503, text: '{tool} is missing on this host; install it: {how}' },
  COMMAND_FAILED: { exit: 1, http: 500, text: '{command} failed: {reason}' },
  BUILD_FAILED: {
    exit: 1,
    http: 500,
    text: '{service}: image {image} was not built: {reason}; nothing was changed, {todo}',
  },
  REFUSED_UNCONFIRMED: {
    exit: 3,
    http: 409,
    text: '{action} needs confirmation; run it again with --yes',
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
    super(fillIn(textOf(code, details), details), cause === undefined ? undefined : { cause });
    this.name = 'ClusterError';
    this.code = code;
    this.details = details;
  }
}

/**
 * Asserts an internal invariant, in production too. A violation is a bug, so the daemon crashes and then rejoins the
 * cluster.
 */
export function invariant(holds: unknown, what: string): asserts holds {
  if (!holds) throw new Error(`invariant broken: ${what}`);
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

/** Returns the message template for an error code, with variants for cases where the default advice would be wrong. */
function textOf(code: ErrorCode, details: ErrorDetails): string {
  if (code === 'ENGINE_UNREACHABLE' && typeof details['todo'] === 'string')
    return 'the container engine at {endpoint} does not answer: {reason}; {todo}';
  if (code === 'FILE_INVALID' && details['isTaken'] === true)
    return '{file} is not applied, because a port is taken: {reason}; nothing was changed';
  const { image } = details;
  // A local build cannot produce a pinned digest, so do not suggest building the image.
  if (code === 'IMAGE_UNAVAILABLE' && typeof image === 'string' && image.includes('@'))
    return 'image {image} is in no registry that answers and on no host: {reason}; correct its name or digest';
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

/**
 * Runs every operation for every caller: looks it up, authorizes the caller, validates parameters, enforces the
 * timeout, and writes the audit entry and log line.
 *
 * Authorization comes before parameter validation, so that errors reveal nothing to unauthenticated clients. Mutations
 * are audited with their outcome, including rejected ones but not dry runs. Exceptions become errors with a code. A bug
 * becomes INTERNAL and is logged with its stack trace, and the daemon keeps running.
 */
import type { HostId } from '../../crdt/ids.ts';
import { nameSchema } from '../../crdt/records.ts';
import type { Blobs } from '../../plugins/api.ts';
import type { ContainerRuntime } from '../../plugins/container-runtime.ts';
import { asClusterError, ClusterError } from '../base/errors.ts';
import { auditedParams } from './audit/audited-params.ts';
import type { LeaseApi } from '../exclusive/api.ts';
import { envDoc, type EditSession, type NodeApi } from '../node-api.ts';
import type { Clock, Log } from '../base/ports.ts';
import { notFound } from '../base/only-match.ts';
import type { Operation, OperationContext, StreamIo } from './operation.ts';
import { valueAt, invalidParams } from './param-errors.ts';
import type { AuditEntry } from '../member/audit/audit-line.ts';
import { assertCanActIn, assertExists, forbidden } from './environments/access.ts';
import { nearestHost, runOn } from './find-host.ts';
import { nodeOfCall } from './environments/own-tools.ts';
import type { AskFact } from '../member/current-facts.ts';
import { Timers } from '../../plugins/timers.ts';
import type { Call, TypedCall } from '../commands/call.ts';
import { ProjectScope } from '../../crdt/privileges/project-scope.ts';
import type { Caller } from '../trust/caller.ts';
import { removedError, assertHome, isHome } from '../member/self.ts';
import type { Access } from '../commands/access.ts';

/** Default timeout for non-streaming operations that do not set their own. */
const operationTimeLimitMs = 120_000;
/** Maximum number of concurrent operations. Further calls are rejected. */
const runningMax = 512;

export type Right = 'viewer' | 'operator' | 'admin';

export interface CallControl {
  /** Aborted when the caller disconnects or the daemon stops. */
  readonly signal?: AbortSignal;
  readonly progress?: OperationContext['progress'];
  readonly io?: StreamIo;
}

/**
 * The daemon components that operations use. They are created and destroyed as this host joins or leaves a cluster, so
 * the bus looks them up on every call.
 */
export interface BusHost {
  node(): NodeApi | null;
  runtime(): ContainerRuntime | null;
  /** Throws NOT_INITIALISED if this host is not in a cluster. */
  blobs(): Blobs;
  remote(): RemoteCaller | null;
  readonly askFact: AskFact;
  /**
   * Returns the interface to this host's leases. Omitted if this daemon does not communicate with a guard process,
   * which manages them.
   */
  leases?(): LeaseApi | null;
  /** Whether the node is missing because this machine is quarantined. */
  isQuarantined?(): boolean;
}

/** Runs operations on other hosts. Implemented in `operations/remote.ts`. */
export interface RemoteCaller {
  /** Fails with HOST_UNREACHABLE, NOT_FOUND (unknown host), LOGIN_REQUIRED, or the error of the remote operation. */
  call(host: HostId, call: Call, session: EditSession, control: CallControl): Promise<unknown>;
}

export interface Watched {
  readonly signal: AbortSignal;
  release(): void;
}

export interface BusOptions {
  readonly operations: readonly Operation[];
  readonly host: BusHost;
  /** Whether the session is still valid and its operator has the given permission in the environment, or in all if null. */
  readonly mayAct: (session: EditSession, right: Right, env: string | null) => boolean;
  /** Returns the projects that a valid session is limited to, if any. */
  readonly projectsOf?: (session: EditSession, env: string) => readonly string[];
  /** Returns a signal that is aborted when the session expires or is revoked. */
  readonly watch?: (session: EditSession) => Watched | null;
  readonly audit: (entry: AuditEntry) => void;
  readonly clock: Clock;
  readonly log: Log;
}

type Guarded = Pick<
  Operation,
  | 'group'
  | 'command'
  | 'access'
  | 'isMutation'
  | 'isSocketOnly'
  | 'isClusterWide'
  | 'isOwnLogin'
  | 'projectRule'
>;

export class Bus {
  readonly operations: readonly Operation[];
  readonly #options: BusOptions;
  readonly #byName: ReadonlyMap<string, Operation>;
  readonly #stopping = new AbortController();
  #running = 0;

  constructor(options: BusOptions) {
    this.#options = options;
    this.operations = options.operations;
    this.#byName = new Map(options.operations.map((one) => [nameOf(one), one]));
    const hidden = options.operations.find((one) => this.#byName.get(nameOf(one)) !== one);
    if (hidden !== undefined) throw new Error(`duplicate operation name ${nameOf(hidden)}`);
  }

  find(group: string, command: string): Operation | null {
    return this.#byName.get(`${group}/${command}`) ?? null;
  }

  get running(): number {
    return this.#running;
  }

  /** Ends the work that operations have detached. */
  stop(): void {
    this.#stopping.abort(new ClusterError('DAEMON_STARTING'));
  }

  /** Runs an operation. Any rejection is a ClusterError. */
  async run(call: Call, caller: Caller, control: CallControl = {}): Promise<unknown> {
    const operation = this.find(call.group, call.command);
    if (operation === null)
      throw notFound('operation', `${call.group} ${call.command}`.slice(0, 100), 'trellis help');
    const startedMs = this.#options.clock.monotonicMs();
    try {
      const data = await this.#runFound(operation, call, caller, control);
      this.#logAndAudit(operation, call, caller, { outcome: 'ok', startedMs, answer: data });
      return data;
    } catch (error) {
      let fault = asClusterError(error);
      if (fault.code === 'NOT_INITIALISED' && this.#options.host.isQuarantined?.() === true)
        fault = new ClusterError('QUARANTINED');
      this.#logAndAudit(operation, call, caller, { outcome: fault.code, startedMs });
      // An operation fails in arbitrary ways when its caller disconnects.
      if (fault.code === 'INTERNAL' && control.signal?.aborted !== true)
        this.#options.log.error('operation.fault', { operation: nameOf(operation), error });
      throw fault;
    }
  }

  async #runFound(
    operation: Operation,
    call: Call,
    caller: Caller,
    control: CallControl,
  ): Promise<unknown> {
    const env = this.#otherEnv(operation, call);
    const isBound = this.authorize(operation, caller, env);
    if (env !== undefined) admit(operation, this.#options.host.node()!, env);
    const params = parseParams(operation, call.params);
    const action = operation.privilege === 'none' ? null : operation.privilege.of(params);
    if (action !== null && !this.#hasPermission(caller, 'admin', env))
      throw forbidden({ caller }, action);
    if (this.#running >= runningMax)
      throw new ClusterError('BUSY', { max: runningMax, what: 'operations' });
    const limit = new AbortController();
    const isWatched = isBound && operation.endsLogin !== true;
    const session = isWatched && caller.session !== null ? this.watch(caller.session) : null;
    const signals = [limit.signal, control.signal, session?.signal, caller.display?.gone];
    const signal = AbortSignal.any(signals.filter((one) => one !== undefined));
    const timer = this.#startLimit(operation, limit);
    const stopWatching = operation.isStream === true ? this.#abortOnRemoval(limit) : null;
    this.#running++;
    try {
      signal.throwIfAborted();
      // Listen for the abort signal before the operation does, so that the caller receives the reason for the abort and
      // not a follow-up error from the operation.
      const aborted = rejectOnAbort(signal);
      const run = (async () =>
        dispatch(
          operation,
          call,
          this.#confined(operation, params, this.context(caller, control, signal, env)),
          params,
        ))();
      return await Promise.race([aborted, run]);
    } finally {
      this.#running--;
      timer?.cancel();
      stopWatching?.();
      session?.release();
      // Cancel any streams and remote calls that the operation left open.
      const reason = 'the operation that started this call has finished';
      limit.abort(new ClusterError('COMMAND_FAILED', { command: nameOf(operation), reason }));
    }
  }

  /** Returns the environment that the call names, unless it is this host's own. */
  #otherEnv(operation: Operation, call: Call): string | undefined {
    const env = valueAt(call.params, ['env']);
    if (typeof env !== 'string' || operation.access === 'public') return undefined;
    return env === (this.#options.host.node()?.env ?? env) ? undefined : env;
  }

  #hasPermission({ session }: Caller, right: Right, env?: string): boolean {
    const node = this.#options.host.node();
    return (
      session !== null && node !== null && this.#options.mayAct(session, right, env ?? node.env)
    );
  }

  #projectsOf({ session }: Caller, env: string): readonly string[] {
    return (session && this.#options.projectsOf?.(session, env)) ?? [];
  }

  /** Adds the scope if only the caller's permission for projects allows the call. */
  #confined(
    { access, projectRule }: Operation,
    params: unknown,
    context: OperationContext,
  ): OperationContext {
    const { caller, node } = context;
    const needed = requiredPermission(access, caller.via);
    if (node === null || needed === 'nothing' || projectRule === undefined) return context;
    // A wall display has no permissions, and may call only the live stream.
    if (caller.display !== undefined) return context;
    const projects = this.#projectsOf(caller, node.env);
    // An operator who is also a viewer of everything must get their own project's text, which is hidden from viewers.
    const isOwn = projects.includes(valueAt(params, ['source']) as string);
    if (!isOwn && context.may(needed, node.env)) return context;
    const scope = new ProjectScope(projects, node.reader(envDoc(node)));
    return Object.assign(context, { scope, isViewer: false });
  }

  #startLimit(operation: Operation, limit: AbortController): { cancel(): void } | null {
    const limitMs =
      operation.timeLimitMs ?? (operation.isStream === true ? null : operationTimeLimitMs);
    if (limitMs === null) return null;
    return this.#options.clock.setTimer(limitMs, () => {
      const what = `${operation.group} ${operation.command}`;
      const todo = 'run `trellis status` to see what was done';
      limit.abort(new ClusterError('TIMED_OUT', { what, seconds: limitMs / 1_000, todo }));
    });
  }

  /**
   * Aborts an open stream when this host is removed or leaves the cluster, because the stream would never receive new
   * data.
   */
  #abortOnRemoval(limit: AbortController): () => void {
    const node = this.#options.host.node();
    // Do not abort a stream that was opened after this host left the cluster, because the caller wants to see the
    // host's last known state.
    if (node === null || node.exclusion() !== null) return () => undefined;
    return node.onChange(() => {
      const how = node.exclusion()?.how;
      if (how === 'removed' || how === 'left') limit.abort(removedError(node));
    });
  }

  /** Public because `init --restore` needs a context in the cluster that it has just created. */
  context(
    caller: Caller,
    control: CallControl,
    signal: AbortSignal,
    env?: string,
  ): OperationContext {
    const { host, clock, log } = this.#options;
    const progress: OperationContext['progress'] = (...line) => control.progress?.(...line);
    const io = control.io ?? null;
    const home = host.node();
    const node = env === undefined ? home : (home?.at(env) ?? null);
    return {
      node,
      caller,
      isViewer: caller.via !== 'socket' && !this.#hasPermission(caller, 'operator', env),
      isAdmin: this.#hasPermission(caller, 'admin', env),
      at: (other) => this.context(caller, control, signal, other),
      detach: async (work) => {
        const session = caller.session && this.watch(caller.session);
        const lasting = AbortSignal.any([this.#stopping.signal, session?.signal ?? []].flat());
        try {
          return await work(this.context(caller, {}, lasting, env));
        } finally {
          session?.release();
        }
      },
      may: (right, other) => this.#hasPermission(caller, right, other),
      clock,
      timers: new Timers(clock),
      log,
      signal,
      progress,
      io,
      runtime: host.runtime(),
      askFact: host.askFact,
      leases: node === home ? (host.leases?.() ?? null) : null,
      get blobs() {
        // A getter, because the store for images and uploaded files does not exist before `trellis init`.
        return host.blobs();
      },
      remote: (async (target: HostId, call: Call, remoteIo?: StreamIo) => {
        const ownControl: CallControl = { signal, progress, ...(remoteIo && { io: remoteIo }) };
        if (host.node()?.self.host === target)
          return this.run(
            node === home ? call : { ...call, params: { ...(call.params as object), env } },
            { ...caller, isNested: true },
            ownControl,
          );
        if (caller.session === null)
          throw new ClusterError('LOGIN_REQUIRED', {
            action: 'running an operation on another host',
          });
        const remote = host.remote();
        if (remote === null) throw new ClusterError('NOT_INITIALISED');
        const session = this.watch(caller.session);
        try {
          return await remote.call(target, call, caller.session, {
            ...ownControl,
            signal: AbortSignal.any([signal, session.signal]),
          });
        } finally {
          session.release();
        }
      }) as OperationContext['remote'],
    };
  }

  /**
   * Watches a login session for expiry or revocation. Public because streams that are not run by this class need it
   * too.
   */
  watch(session: EditSession): Watched {
    return this.#options.watch?.(session) ?? { signal: new AbortController().signal, release() {} };
  }

  /**
   * Checks the caller's permissions. Returns true if the session must stay valid for as long as the operation runs.
   * Public because the routes that are not operations need it too.
   */
  authorize(operation: Guarded, caller: Caller, env?: string): boolean {
    const what = `${operation.group} ${operation.command}`;
    if (operation.isSocketOnly === true && caller.via !== 'socket')
      throw forbidden({ caller }, `run ${what} from another machine`);
    const needed = requiredPermission(operation.access, caller.via);
    if (needed === 'nothing') return false;
    const node = this.#options.host.node();
    if (node === null) throw new ClusterError('NOT_INITIALISED');
    if (needed === 'viewer' && caller.display !== undefined && env === undefined) return false;
    const { session } = caller;
    if (session === null || session.expiresAtWallMs <= this.#options.clock.wallMs()) {
      throw new ClusterError('LOGIN_REQUIRED', { action: what });
    }
    // Reject changes on a removed host, because no other host would ever receive them.
    const removed = operation.isMutation && needed !== 'viewer' ? removedError(node) : null;
    if (removed !== null) throw removed;
    if (operation.isOwnLogin) return true;
    if (!this.#options.mayAct(session, needed, env ?? node.env)) {
      if (env !== undefined) assertExists(node, env);
      const projects = this.#projectsOf(caller, env ?? node.env);
      const rule = projects.length === 0 ? undefined : operation.projectRule;
      if (rule && (!rule.isStep || caller.isNested || caller.via === 'peer')) return true;
      const action = env === undefined ? `call ${what}` : `call ${what} in environment ${env}`;
      const limit = `, but only to manage ${projects.join(', ')} (see \`trellis project ls\`)`;
      throw forbidden({ caller }, action + (projects.length === 0 ? '' : limit));
    }
    if (operation.isClusterWide && !this.#options.mayAct(session, needed, null))
      throw forbidden({ caller }, `call ${what}, which affects all environments`);
    return true;
  }

  #logAndAudit(
    operation: Operation,
    call: Call,
    caller: Caller,
    { outcome, startedMs, answer }: { outcome: string; startedMs: number; answer?: unknown },
  ): void {
    const { audit, clock, log } = this.#options;
    const entry = {
      group: operation.group,
      command: operation.command,
      via: caller.via,
      ...(caller.address === undefined ? {} : { address: caller.address }),
      ...(operation.access === 'public'
        ? { operator: auditedOperator(call, caller, answer), session: null }
        : { operator: caller.session?.operator ?? null, session: caller.session?.id ?? null }),
      outcome,
    };
    const tookMs = Math.round(clock.monotonicMs() - startedMs);
    log[operation.isMutation ? 'info' : 'debug']('operation', { ...entry, tookMs });
    // A successful dry run changes nothing and is not audited. A rejected one is audited as an attempt. Operations that
    // do not support `dryRun` reject the parameter during validation.
    const isSuccessfulDryRun = outcome === 'ok' && valueAt(call.params, ['dryRun']) === true;
    const isSensitive = operation.privilege !== 'none' || outcome === 'WRONG_ENVIRONMENT';
    // An invalid name may be a password that was typed in the wrong place.
    const isMalformed = outcome === 'INVALID' || outcome === 'USAGE';
    if ((operation.isMutation && !isSuccessfulDryRun) || isSensitive)
      audit({
        ...entry,
        params: auditedParams(call.params, isMalformed ? undefined : operation.publicParams),
      });
  }
}

/** Throws if this host may not run the operation for another environment. */
function admit({ otherEnv }: Operation, node: NodeApi, env: string): void {
  if (otherEnv === 'unchecked') return assertExists(node, env);
  assertCanActIn(node, env);
  if (otherEnv === 'refuse') assertHome(node.at(env));
}

/** Runs the operation here, or forwards it to a host of the context's environment. */
async function dispatch(
  operation: Operation,
  call: Call,
  context: OperationContext,
  params: unknown,
): Promise<unknown> {
  const { node } = context;
  const isForwarded = operation.otherEnv === 'forward' && valueAt(params, ['host']) === undefined;
  if (isForwarded && node !== null && !isHome(node))
    return await runOn(context, nearestHost(node), call as TypedCall);
  const run = () => nodeOfCall.run(node, () => operation.run(context, params));
  return await (context.scope ? operation.projectRule!.confine(context, params, run) : run());
}

/**
 * Returns the operator name to write to the audit log for an operation that needs no login. A successful `login` or
 * `enter` has the name in its response. For a failed login, the requested name is logged only if the call came over the
 * local socket, because anyone can send any name over the network.
 */
function auditedOperator(call: Call, caller: Caller, answer: unknown): string | null {
  const payload = answer === undefined && caller.via === 'socket' ? call.params : answer;
  const { operator } = (payload ?? {}) as { operator?: unknown };
  if (payload === answer && typeof operator === 'string') return operator;
  return nameSchema.safeParse(operator).data ?? null;
}

/** Returns the permission that a call requires. The rules are documented at `Access` in operation.ts. */
function requiredPermission(access: Access, via: Caller['via']): 'nothing' | Right {
  if (access === 'operator' || access === 'admin') return access;
  if (access === 'public' || via === 'socket') return 'nothing';
  return access === 'local' ? 'operator' : 'viewer';
}

/** Throws USAGE for unknown parameters or INVALID for bad values, naming at most five fields. */
function parseParams(operation: Operation, params: unknown): unknown {
  const parsed = operation.params.safeParse(params ?? {});
  if (parsed.success) return parsed.data;
  const { error } = parsed;
  const name = `${operation.group} ${operation.command}`;
  const command = operation.group === 'cluster' ? operation.command : name;
  const unknown = error.issues.flatMap((issue) =>
    issue.code === 'unrecognized_keys' ? issue.keys : [],
  );
  if (unknown.length > 0) {
    const reason = `${name} has no parameter ${unknown.slice(0, 5).join(', ').slice(0, 200)}`;
    throw new ClusterError('USAGE', { reason, command, fields: unknown.slice(0, 5) });
  }
  throw invalidParams(error, params);
}

function nameOf(operation: Operation): string {
  return `${operation.group}/${operation.command}`;
}

function rejectOnAbort(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) => {
    const fail = (): void => reject(asClusterError(signal.reason));
    if (signal.aborted) fail();
    else signal.addEventListener('abort', fail, { once: true });
  });
}

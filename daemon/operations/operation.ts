/**
 * Defines an operation, the unit behind every CLI command, API route and web UI action. `bus.ts` validates, authorizes,
 * audits and logs all operations in one place. Operations know nothing about HTTP or terminals. They get their node and session
 * from the functions at the end, which throw if the host has no cluster or no operator is logged in.
 */
import type { ZodType } from 'zod';
import type { HostId } from '../../crdt/ids.ts';
import type { Blobs } from '../../plugins/api.ts';
import type { ContainerRuntime } from '../../plugins/container-runtime.ts';
import type { LeaseApi } from '../exclusive/api.ts';
import type { EditReceipt, EditSession, NodeApi } from '../node-api.ts';
import type { Clock, Log } from '../base/ports.ts';
import type { PlanRows, ProgressCode } from '../answers/wire.ts';
import type { Edit } from '../../crdt/document/leaves.ts';
import type { Deployment } from '../../crdt/deployment-records.ts';
import type { AskFact } from '../member/current-facts.ts';
import type { TypedCall } from '../commands/call.ts';
import type { Timers } from '../../plugins/timers.ts';
import type { ProjectScope } from '../../crdt/privileges/project-scope.ts';
import { ClusterError, invalid } from '../base/errors.ts';
import type { Caller } from '../trust/caller.ts';
import { refuseRemoved } from '../member/self.ts';
import type { CallRules } from '../commands/access.ts';

export interface Operation<Params = unknown, Data = unknown> extends CallRules {
  readonly group: string;
  readonly command: string;
  readonly summary: string;
  /** The parameters whose text the audit log may contain. */
  readonly publicParams?: ReadonlySet<string>;
  /**
   * Whether the operation lets the caller choose something that a host reads, writes or runs as root. If the given
   * parameters do, `of` describes the action for the error message ('may not ...'), and the call requires an admin and
   * is audited. Root-level access through configuration fields is checked separately.
   */
  readonly privilege: 'none' | { of(params: Params): string | null };
  readonly params: ZodType<Params>;
  /** Whether the operation streams data through `io`, as events, logs and exec do. */
  readonly isStream?: boolean;
  /** Without a rule, operators who are limited to projects cannot call the operation. */
  readonly projectRule?: ProjectRule | undefined;
  run(context: OperationContext, params: Params): Promise<Data>;
}

export interface ProjectRule {
  /** Set if the operation is allowed only as a step of another one. */
  readonly isStep?: boolean;
  /** Checks the parameters, calls `run`, and returns the part of its answer that is about the caller's projects. */
  confine(
    context: OperationContext,
    params: unknown,
    run: () => Promise<unknown>,
  ): Promise<unknown>;
}

/**
 * The two-way message channel of a streaming call. Over HTTP it is newline-delimited JSON, and exec upgrades the
 * connection.
 */
export interface StreamIo {
  /** Sends one JSON value to the caller. Resolves when the stream can accept more. */
  send(message: unknown): Promise<void>;
  /** The messages from the caller, until it closes its side of the stream. */
  readonly input: AsyncIterable<unknown>;
}

/** How the caller wants a command's edit to be recorded; see `edit-options.ts`. */
export interface Editing {
  /** The operation, as '<group>/<command>'. */
  readonly call: string;
  readonly change?: string | undefined;
  readonly draft?: string | undefined;
  /** The Git commit that an applied file comes from. */
  readonly commit?: string | undefined;
  /** Set if the command overrides the project's setting for rehearsals. */
  readonly rehearse?: boolean | undefined;
  /** The project from which the command may take a domain. */
  readonly takeFrom?: string | undefined;
  readonly overrideTicket?: string | undefined;
  readonly overrideEnv?: string | undefined;
  /** Lets plugins reject or extend an edit of the environment. */
  review(this: void, edit: Edit): Edit;
  /** The command's deployments; see `projects/deployer.ts`. */
  readonly deploying: {
    readonly details: DeploymentDetails;
    readonly started: readonly Deployment[];
    /** Throws if the edit changes data and nobody has confirmed that. `write` checks this too. */
    confirmData(edit: Edit): Promise<unknown>;
    /** Throws if the edit fails on a fork. `write` does this too, unless it has been done. */
    rehearse(edit: Edit): Promise<void>;
    write(edit: Edit, save: (edit: Edit) => Promise<EditReceipt>): Promise<EditReceipt>;
  };
}

/** What a command adds to the record of its deployment. */
export interface DeploymentDetails {
  readonly warnings: string[];
  snapshot?: string | null;
  commit?: string | null;
  /** Set by a command that deploys a project's data, with or without a change to its services. */
  data?: { readonly project: string; readonly plan: readonly string[] };
}

export interface OperationContext {
  /** The node of the environment that the call is for, or null until this host has created or joined a cluster. */
  readonly node: NodeApi | null;
  readonly caller: Caller;
  /** Whether the caller has read-only access, so that values that may contain passwords must be hidden. */
  readonly isViewer?: boolean;
  readonly isAdmin?: boolean;
  /** Set if the caller is limited to projects. */
  readonly scope?: ProjectScope | undefined;
  /** Returns the same caller's context in another environment. It checks neither the chain nor any permission. */
  at(env: string): OperationContext;
  /** Whether the caller is logged in and has the permission in the environment. */
  may(right: 'viewer' | 'operator' | 'admin', env: string): boolean;
  readonly editing?: Editing | undefined;
  /** Runs work that continues after the caller has disconnected, until their login ends or the daemon stops. */
  detach<T>(work: (context: OperationContext) => Promise<T>): Promise<T>;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly log: Log;
  /** Aborted when the caller disconnects or the daemon stops. */
  readonly signal: AbortSignal;
  /**
   * Reports progress, which the CLI prints on stderr. Any step that takes over a second should call it. `plan` is the
   * plan being applied.
   */
  progress(this: void, text: string, plan?: PlanRows, code?: ProgressCode): void;
  readonly io: StreamIo | null;
  /** This host's container engine. In another environment, use it only as a source of images. */
  readonly runtime: ContainerRuntime | null;
  readonly blobs: Blobs;
  /** Access to the state of the leases and to the guard process that manages them. Null outside this host's environment. */
  readonly leases: LeaseApi | null;
  /**
   * Runs an operation on the given host, which may be the local one, using the caller's session. Throws
   * HOST_UNREACHABLE if the host does not respond.
   */
  remote<Answer>(host: HostId, call: TypedCall<Answer>, io?: StreamIo): Promise<Answer>;
  /** Asks a host for its current status. It needs no session. */
  readonly askFact: AskFact;
}

export function nodeOf(context: OperationContext, given?: { env?: string | undefined }): NodeApi {
  const { node } = context;
  if (node === null) throw new ClusterError('NOT_INITIALISED');
  // The bus has selected the node, so a mismatch means that the operation cannot act in another environment.
  if ((given?.env ?? node.env) === node.env) return node;
  throw invalid(
    `this command acts in environment ${node.env}, not ${given?.env}; run the command on a host in that environment`,
  );
}

/**
 * Like `nodeOf`, but throws HOST_REMOVED on a removed host. Use it for reports about other hosts, which a removed host
 * cannot reach and would all list as dead.
 */
export function memberOf(context: OperationContext, given?: { env?: string | undefined }): NodeApi {
  const node = nodeOf(context, given);
  refuseRemoved(node);
  return node;
}

export function sessionOf(context: OperationContext, action: string): EditSession {
  const { session } = context.caller;
  if (session === null) throw new ClusterError('LOGIN_REQUIRED', { action });
  return session;
}

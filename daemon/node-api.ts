/**
 * The interface through which the API, operations and the reconciler use the running node. It is implemented in
 * `node.ts`. Returned values are snapshots and must not be mutated. Calls are synchronous and cheap unless they
 * take a callback.
 */
import type { ClusterId, Hash, HostId, NodeId, ObjectId, SessionId } from '../crdt/ids.ts';
import type { LeafSource } from '../crdt/document/leaf-source.ts';
import type { Edit, LeafPut, LeafReader, LeafValue } from '../crdt/document/leaves.ts';
import type { EnvView, HostView, Liveness } from '../crdt/model.ts';
import type { Placement, Plan, PlanInputs, Planned, PlanPointer } from '../crdt/plan.ts';
import type { LeaseName } from './lease/model.ts';
import type { Grants, Holder } from './plan/leases/leases.ts';
import type { Damage } from './base/ports.ts';
import type { ClusterError } from './base/errors.ts';
import type { Problem } from './base/problem.ts';
import type { PluginCalls } from './base/plugin-calls.ts';
import type { ApprovalMark, ApprovalRequest } from '../crdt/approval.ts';
import type { DataLoss } from '../crdt/records.ts';
import type { Topic } from '../crdt/facts/topic.ts';

export interface EditReceipt {
  /** The hash that identifies the edit, or null if nothing had to change. */
  readonly hash: Hash | null;
  readonly changed: number;
}

/** The name of a replicated document: 'cluster' or 'env/<name>'. */
export type DocName = string;

export interface ConflictEntry {
  /** The conflict's stable ID: 12 hex digits, hashed from the document, the object and the field's path. */
  readonly id: string;
  readonly doc: DocName;
  readonly object: ObjectId | 'names' | 'settings';
  /** The object's display name, such as 'service site' or 'host h1'. */
  readonly subject: string;
  readonly pointer: string;
  /** The conflicting values. The first one is active. */
  readonly values: readonly {
    readonly value: LeafValue;
    readonly operator: string;
    readonly session: SessionId;
    readonly hash: Hash;
    readonly atWallMs: number;
  }[];
}

export interface ChangeBy extends EditBy {
  readonly doc: DocName;
  readonly object: LeafPut['object'];
  readonly pointer: string;
  readonly now: LeafValue;
  /** The value that the field had before the matching edits changed it, or null if it had none. */
  readonly before: LeafValue;
}

export interface EditBy {
  readonly session: SessionId;
  readonly atWallMs: number;
}

/** An edit in a document's history, as its author signed it. */
export interface PastEdit extends EditBy {
  readonly doc: DocName;
  readonly hash: Hash;
  /** The edit's sequence number. Each login session numbers its edits to a document, starting at 1. */
  readonly seq: number;
  readonly opCount: number;
  readonly message: string;
  readonly approval?: ApprovalMark;
}

/** One field that an edit wrote, with its earlier and current state. */
export interface PastChange extends LeafPut {
  /** The field's value as the author saw it before the edit, or undefined if that is no longer known. */
  readonly before: LeafValue | undefined;
  /**
   * The edits that supply the field's current values, active one first. More than one means that the field has a
   * conflict.
   */
  readonly now: readonly Hash[];
}

/**
 * Read access to the edit history. Each call handles one edit and returns quickly, so callers that scan many edits
 * should yield to the event loop in between.
 */
export interface EditHistoryReader {
  /** Lists the edits of the environment and the cluster, newest first. An edit never follows one that it builds on. */
  edits(): readonly PastEdit[];
  /** Looks up an edit by hash. Returns null if this host does not have it, or no longer has it. */
  edit(hash: Hash): PastEdit | null;
  operatorOf(edit: PastEdit): string;
  /** Whether the author logged in through single sign-on, and therefore cannot approve anything. */
  isBySignOn(edit: PastEdit): boolean;
  /**
   * Lists the fields that an edit set, with their new values. This is faster than `changes`, which also looks up
   * previous values.
   */
  writes(edit: PastEdit): readonly LeafPut[];
  changes(edit: PastEdit): readonly PastChange[];
}

/** A setting that gives root-level access to a host and was made by an operator who is not an admin. */
export interface OperatorPrivilege {
  readonly text: string;
  readonly operators: readonly string[];
}

export interface FactEntry<Fact = unknown> {
  readonly owner: NodeId;
  readonly topic: string;
  readonly value: Fact;
  /** The age of this status record: its age when it arrived, plus the time elapsed since then on the local clock. */
  readonly ageMs: number;
  /** A number that increases each time the publishing host's daemon starts. Omitted if unknown. */
  readonly run?: number;
}

export interface EventEntry {
  readonly host: string;
  readonly seq: number;
  readonly atWallMs: number;
  /** The type of the event, a constant such as 'instance.died'. */
  readonly kind: string;
  readonly severity: 'info' | 'warn' | 'alarm';
  readonly text: string;
  readonly details?: Readonly<Record<string, unknown>>;
}

export interface MemberInfo {
  readonly node: NodeId;
  readonly host: HostId;
  readonly liveness: Liveness;
  /**
   * Milliseconds since the last message from this member, or null if none has arrived since the daemon started. Always
   * 0 for this host.
   */
  readonly lastSeenMs: number | null;
  /** The round-trip time of recent pings. Null or omitted if it has not been measured. */
  readonly roundTripMs?: number | null;
  readonly isConnected: boolean;
  readonly isSelf: boolean;
}

/** An operator's unlocked session on this host. It gives access to the private key and must never leave the process. */
export interface EditSession {
  readonly id: SessionId;
  readonly operator: string;
  readonly expiresAtWallMs: number;
  /** The name of the group's operator, if a person has logged in through single sign-on. `operator` then names both. */
  readonly account?: string;
}

export interface CommittedPlan extends Planned {
  readonly pointer: PlanPointer;
  readonly pointerHash: Hash;
  /**
   * Whether this host follows the deployment plan. False if no operator signed the plan and this host computes a
   * different one from the same inputs.
   */
  readonly isAccepted: boolean;
}

/** The state of approval by a second operator in this host's environment. */
export interface Approvals {
  /** The round that a new request belongs to. */
  readonly round: number;
  /** The requests of that round that are still open, with the edit that carries each and the name of its author. */
  readonly requests: readonly (ApprovalRequest & {
    readonly edit: Hash;
    readonly operator: string;
  })[];
  /** The names of the operators who may approve plans, sorted. */
  readonly operators: readonly string[];
  /** The edits since the active plan was approved. Each is listed after those that it builds on. */
  readonly edits: readonly PastEdit[];
}

/** Which hosts have received an edit or a plan. */
export interface Propagation {
  readonly hash: Hash;
  /** The live hosts that have received the change. `missing` lists those that have not yet. */
  readonly have: readonly HostId[];
  readonly missing: readonly HostId[];
}

/** Why this host is not a cluster member even though it has the cluster's state. */
export interface Exclusion {
  /**
   * How the membership ended. 'surplus' means that the invitation's host limit was exceeded or another host has the
   * same ID. A surplus host keeps running its services.
   */
  readonly how: 'removed' | 'left' | 'surplus';
  readonly reason: string;
}

/** A hypothetical cluster state for planning: after an edit, or without one host. */
export interface HypotheticalCluster {
  readonly view: EnvView;
  /** The host to leave out, or null to keep all members. */
  readonly without: HostId | null;
  /** Set to plan the configuration of the active plan, leaving out changes that have only been saved. */
  readonly keepsConfiguration?: boolean;
}

export interface RemovedHost {
  readonly id: HostId;
  /** The name under which the host joined. */
  readonly name: string;
  /** Set if the host had the only copy of some data. */
  readonly lost?: DataLoss;
}

/** Covers one environment, `env`: its hosts, their facts and events, and its configuration, history and plan. */
export interface NodeApi {
  readonly pluginCalls: PluginCalls;
  readonly clusterId: ClusterId;
  readonly clusterName: string;
  readonly env: string;
  /** The environment of this host. If it differs from `env`, `self` is not among `hosts()`. */
  readonly homeEnv: string;
  readonly self: { readonly node: NodeId; readonly host: HostId };

  /** Returns the node of one of `environments()`, which is always the same object. It checks no permission. */
  at(env: string): NodeApi;
  /** Lists the cluster's environments, sorted by name. */
  environments(): readonly string[];
  /** Lists the environments and links in the chain, earliest first. Empty if there is no chain. */
  chain(): readonly string[];
  /** Lists the hosts of all environments. Names are unique only within an environment. */
  allHosts(): readonly HostView[];

  /** Returns why this host is no longer a member, or null if it is one. */
  exclusion(): Exclusion | null;
  /** Names of removed hosts that are running again and have recently tried to connect to this host. */
  returned(): readonly string[];
  /**
   * Lists security problems with operator access: records signed with a revoked login, and operators who removed each
   * other.
   */
  accessProblems(): readonly Problem[];

  envView(): EnvView;
  hosts(): readonly HostView[];
  /** Lists hosts that are no longer members. Leases, voter sets and the history can still refer to them. */
  formerHosts(): readonly RemovedHost[];
  members(): readonly MemberInfo[];
  facts<Fact>(topic: Topic<Fact>): readonly FactEntry<Fact>[];
  /** Returns the fact of a host in any environment. */
  fact<Fact>(topic: Topic<Fact>, owner: NodeId): FactEntry<Fact> | null;
  /**
   * Publishes part of this host's status to the cluster under the given topic. An unchanged value is not published
   * again.
   */
  publishFact<Fact>(topic: Topic<Fact>, value: NoInfer<Fact> | null): void;

  reader(doc: DocName): LeafSource;
  /**
   * Returns the configuration as it was just after `source` (such as a file) was last applied. If it never was, returns
   * its promoted objects, or null.
   */
  readerAtLastApply(doc: DocName, source: string): LeafReader | null;
  /** Lists the objects that were created each time `source` (such as a file) was applied, oldest first. */
  createdTogether(doc: DocName, source: string): readonly (readonly ObjectId[])[];
  /**
   * Applies an edit and calls `done` once it is synced to this host's disk. Fields that already have the requested
   * value are skipped. On FORBIDDEN, LOGIN_REQUIRED (session expired), EDIT_TOO_LARGE or DISK_FULL, nothing has
   * changed.
   */
  edit(
    session: EditSession,
    doc: DocName,
    edit: Edit,
    done: (result: EditReceipt | ClusterError) => void,
  ): void;
  /** Returns the result that `edit` would produce, without writing anything. */
  tryEdit(
    session: EditSession,
    doc: DocName,
    edit: Edit,
    /** False to check the permissions of a login whose key is on another host. */
    mustSign?: boolean,
  ): EditReceipt | ClusterError;
  spread(hash: Hash): Propagation;
  conflicts(): readonly ConflictEntry[];
  operatorPrivileges(): readonly OperatorPrivilege[];
  /** Lists the fields of all environments that were last changed by an edit for which `isMeant` returns true. */
  changesBy(isMeant: (edit: EditBy) => boolean): readonly ChangeBy[];
  /** The edit history, including authors and changed fields. */
  readonly past: EditHistoryReader;

  /** Returns the planner's inputs for the current cluster, or for a hypothetical one if `supposed` is given. */
  planInputs(supposed?: HypotheticalCluster): PlanInputs;
  committedPlan(): CommittedPlan | null;
  approvals(): Approvals;
  /**
   * Whether other hosts create deployment plans with a newer release than this host runs. If so, this host commits no
   * plans automatically, and may be unable to commit any.
   */
  isBehind(): boolean;
  /** Commits a plan, signed by the operator of `session`, or by this host if `session` is null (automatic planning). */
  commitPlan(
    session: EditSession | null,
    proposal: { readonly inputs: PlanInputs; readonly plan: Plan },
    done: (result: { readonly pointerHash: Hash } | ClusterError) => void,
  ): void;
  /**
   * Returns where each instance should run now: the committed plan with failover applied, from this host's point of
   * view.
   */
  effectivePlacements(): readonly Placement[];

  /**
   * Returns the data used to choose which hosts may acquire each lease: the committed plan's inputs and placements,
   * with current host liveness. Null if no plan has been committed. The same object is returned until its content
   * changes.
   */
  leaseInputs(): PlanInputs | null;
  /** Returns the lease holders as reported by the hosts themselves. The reports may be outdated or wrong. */
  leaseHolders(): ReadonlyMap<LeaseName, Holder>;
  /**
   * Returns which host holds each lease according to a majority of the voting hosts. This takes precedence over a
   * host's own claim to hold a lease.
   */
  leaseGrants(): Grants | null;

  events(): readonly EventEntry[];
  emit(event: Omit<EventEntry, 'host' | 'seq' | 'atWallMs'>): void;
  damages(): readonly Damage[];
  /** Signs with this host's key. The bytes must start with text that names their purpose. */
  signAsHost(bytes: Uint8Array): Uint8Array;

  /**
   * Registers a listener that is called, at most once per tick, when any of the node's state may have changed. Returns
   * a function that unsubscribes it. `isOnlyReports` is true if only events, usage or audit hashes have arrived.
   */
  onChange(handle: (isOnlyReports?: boolean) => void): () => void;
}

export function envDoc(node: Pick<NodeApi, 'env'>): DocName {
  return `env/${node.env}`;
}

/**
 * The running node as surfaces, operations and reconcile see it. `node-answers.ts` implements it; everything returned is
 * a snapshot that nobody mutates. Calls are synchronous and cheap unless they take a callback.
 */
import type { ClusterId, Hash, HostId, NodeId, ObjectId, SessionId } from '../crdt/ids.ts';
import type { LeafSource } from '../crdt/document/leaf-source.ts';
import type { Edit, LeafPut, LeafReader, LeafValue } from '../crdt/document/leaves.ts';
import type { EnvView, HostView, Liveness } from '../crdt/model.ts';
import type { Placement, Plan, PlanInputs, PlanPointer } from '../crdt/plan.ts';
import type { LeaseName } from './lease/model.ts';
import type { Grants, Holder } from './plan/leases.ts';
import type { Damage } from './ports.ts';
import type { ClusterError } from './errors.ts';

export interface EditReceipt {
  /** Names the edit; null when nothing had to change. */
  readonly hash: Hash | null;
  readonly changed: number;
}

/** Document names are 'cluster' and 'env/<name>'. */
export type DocName = string;

export interface ConflictEntry {
  /** Stable: hash of doc, object and pointer, 12 hex digits. */
  readonly id: string;
  readonly doc: DocName;
  readonly object: ObjectId | 'names' | 'settings';
  /** For people: 'service site', 'host h1'. */
  readonly subject: string;
  readonly pointer: string;
  /** The first is the one in force. */
  readonly values: readonly {
    readonly value: LeafValue;
    readonly operator: string;
    readonly session: SessionId;
    readonly hash: Hash;
    readonly atWallMs: number;
  }[];
}

export interface ChangeBy {
  readonly doc: DocName;
  readonly object: LeafPut['object'];
  readonly pointer: string;
  readonly now: LeafValue;
  /** Of the last edit that is not meant; null: there was none. */
  readonly before: LeafValue;
  readonly session: SessionId;
  readonly atWallMs: number;
}

export interface EditBy {
  readonly session: SessionId;
  readonly atWallMs: number;
}

/** An edit as its author signed it. */
export interface PastEdit {
  readonly doc: DocName;
  readonly hash: Hash;
  readonly session: SessionId;
  /** Place among the edits of this document that were signed with the session, from 1. */
  readonly seq: number;
  readonly opCount: number;
  readonly message: string;
  readonly atWallMs: number;
}

/** One field that an edit wrote. */
export interface PastChange extends LeafPut {
  /** The value that its author saw; undefined: not known any more. */
  readonly before: LeafValue | undefined;
  /** Edits whose values the field has now, the one in force first. Several: it was set differently at the same time. */
  readonly now: readonly Hash[];
}

/** Each answer is about one edit and quickly there: whoever looks at many lets others in between. */
export interface Past {
  /** Of all documents, newest first, and none before one that it was built on. */
  edits(): readonly PastEdit[];
  /** Null: it is not here, or not any more. */
  edit(hash: Hash): PastEdit | null;
  operatorOf(edit: PastEdit): string;
  /** The writes of an edit, one for each field. Quicker than `changes`. */
  writes(edit: PastEdit): readonly LeafPut[];
  changes(edit: PastEdit): readonly PastChange[];
}

/** A privilege on hosts that no admin has set. */
export interface OperatorPrivilege {
  readonly text: string;
  readonly operators: readonly string[];
}

export interface FactEntry {
  readonly owner: NodeId;
  readonly topic: string;
  /** Of topic 'host' a `HostFact`, of 'docker' an `InstancesFact`, of 'turns' a `TurnsFact`, whatever release said it. Others: as they were said. */
  readonly value: unknown;
  /** Age when it reached us plus the time since, local clock. */
  readonly ageMs: number;
  /** Tells facts apart that different runs of a host's daemon have said. Absent: not known. */
  readonly run?: number;
}

export interface AccessTrouble {
  readonly kind: 'late-signature' | 'disputed-operators';
  readonly subject: string;
  readonly text: string;
  readonly todo: string;
}

export interface EventEntry {
  readonly host: string;
  readonly seq: number;
  readonly atWallMs: number;
  /** Constant such as 'instance.died'. */
  readonly kind: string;
  readonly severity: 'info' | 'warn' | 'alarm';
  readonly text: string;
  readonly details?: Readonly<Record<string, unknown>>;
}

export interface MemberInfo {
  readonly node: NodeId;
  readonly host: HostId;
  readonly liveness: Liveness;
  /** Milliseconds since a frame of it arrived; null: never in this run. 0 for self. */
  readonly lastSeenMs: number | null;
  readonly isConnected: boolean;
  readonly isSelf: boolean;
}

/** An operator's unlocked session on this host. Holds the private key; never leaves the process. */
export interface EditSession {
  readonly id: SessionId;
  readonly operator: string;
  readonly expiresAtWallMs: number;
}

export interface CommittedPlan {
  readonly pointer: PlanPointer;
  readonly pointerHash: Hash;
  readonly plan: Plan;
  readonly inputs: PlanInputs;
  /** False: it differs from what this host computes from the inputs and no operator signed it; not followed. */
  readonly isAccepted: boolean;
}

/** How far an edit or plan has spread. */
export interface Spread {
  readonly hash: Hash;
  /** Live members that have it, and those that do not yet. */
  readonly have: readonly HostId[];
  readonly missing: readonly HostId[];
}

/** Why this host is no member although it has the state of the cluster. */
export interface Exclusion {
  /** 'surplus': its invitation allowed fewer hosts, or another host has its id. It goes on working. */
  readonly how: 'removed' | 'left' | 'surplus';
  /** As the operator gave it. */
  readonly reason: string;
}

/** The cluster as it would be after an edit, or without a host. */
export interface Supposed {
  readonly view: EnvView;
  /** Null: all members stay. */
  readonly without: HostId | null;
}

/** A host that has left or was removed. */
export interface FormerHost {
  readonly id: HostId;
  /** The name that it joined with. */
  readonly name: string;
}

export interface NodeApi {
  readonly clusterId: ClusterId;
  readonly clusterName: string;
  readonly env: string;
  readonly self: { readonly node: NodeId; readonly host: HostId };

  /** Null: it is a member. */
  exclusion(): Exclusion | null;
  /** Names of removed hosts that are switched on again, and have knocked here lately. */
  returned(): readonly string[];
  /** Signatures of logins that are over, and operators who removed each other. */
  accessTroubles(): readonly AccessTrouble[];

  envView(): EnvView;
  hosts(): readonly HostView[];
  /** Hosts that are members no more: leases, voters and the past still name them. */
  formerHosts(): readonly FormerHost[];
  members(): readonly MemberInfo[];
  facts(topic: string): readonly FactEntry[];
  fact(topic: string, owner: NodeId): FactEntry | null;
  /** Own fact; equal values are not republished. */
  publishFact(topic: string, value: unknown): void;

  reader(doc: DocName): LeafSource;
  /** State that the newest edit with this source left, or null if there was none. */
  readerAtLastApply(doc: DocName, source: string): LeafReader | null;
  /** Objects that each edit with this source has created, oldest edit first. */
  createdTogether(doc: DocName, source: string): readonly (readonly ObjectId[])[];
  /**
   * Acknowledged after fsync here. Leaves that already have the value are left out. Fails with FORBIDDEN,
   * LOGIN_REQUIRED (session expired), EDIT_TOO_LARGE, DISK_FULL: then nothing has changed.
   */
  edit(
    session: EditSession,
    doc: DocName,
    edit: Edit,
    done: (result: EditReceipt | ClusterError) => void,
  ): void;
  /** Answers as `edit` would, and writes nothing. */
  tryEdit(session: EditSession, doc: DocName, edit: Edit): EditReceipt | ClusterError;
  spread(hash: Hash): Spread;
  conflicts(): readonly ConflictEntry[];
  operatorPrivileges(): readonly OperatorPrivilege[];
  /** Fields whose newest edit is one that `isMeant` accepts: nobody has changed them since. */
  changesBy(isMeant: (edit: EditBy) => boolean): readonly ChangeBy[];
  /** Edits, with their authors and what they changed. */
  readonly past: Past;

  /** Of the cluster as it is, or as it is supposed to be. */
  planInputs(supposed?: Supposed): PlanInputs;
  committedPlan(): CommittedPlan | null;
  /** Others plan with a later release: this host commits nothing by itself, and perhaps nothing at all. */
  isBehind(): boolean;
  /** Commits as the operator of `session`, or as this host when null (automatic planning). */
  commitPlan(
    session: EditSession | null,
    proposal: { readonly inputs: PlanInputs; readonly plan: Plan },
    done: (result: { readonly pointerHash: Hash } | ClusterError) => void,
  ): void;
  /** Where everything should run now: the committed plan with failover applied, as seen from here. */
  effectivePlacements(): readonly Placement[];

  /**
   * Inputs of the choice who may hold which lease: the committed ones, with hosts as alive as they are now and the committed
   * placements. Null while nothing was ever committed. The same object until something in it changes.
   */
  leaseInputs(): PlanInputs | null;
  /** Holders of leases, by the word of all hosts. A hint. */
  leaseHolders(): ReadonlyMap<LeaseName, Holder>;
  /** Grants of leases by the word of most voters. Claims of hosts that contradict them are false. */
  leaseGrants(): Grants | null;

  events(): readonly EventEntry[];
  emit(event: Omit<EventEntry, 'host' | 'seq' | 'atWallMs'>): void;
  damages(): readonly Damage[];

  /** Called after anything above may have changed; coalesced to one call per turn. Returns unsubscribe. */
  onChange(handle: () => void): () => void;
}

/** Types for plans: where each instance should run, the inputs that determine this, and the steps to get there. */
import type { StorageFiles } from './facts/storage-files.ts';
import type { Hash, HostId, NodeId, ObjectId, SessionId } from './ids.ts';
import type { ObjectLists } from './kinds/kinds.ts';
import type { Service, ImageEntry } from './objects.ts';
import type { ReplicaHosts } from './replica-hosts.ts';

export interface Plan {
  readonly v: 1;
  readonly env: string;
  readonly inputHash: Hash;
  /** The placements, sorted by service and slot. */
  readonly placements: readonly Placement[];
  readonly unplaceable: readonly Unplaceable[];
  readonly warnings: readonly string[];
}

export interface Planned {
  readonly inputs: PlanInputs;
  readonly plan: Plan;
}

export interface Placement {
  readonly service: ObjectId;
  readonly serviceName: string;
  readonly slot: Slot;
  readonly host: HostId;
}

/** Identifies the position of one instance within its service, such as '0', '3' or 'a1b2c3-0'. */
export type Slot = string;

export interface Unplaceable {
  readonly service: string;
  readonly slot: Slot;
  /** Why each host was ineligible. */
  readonly perHost: readonly { readonly host: string; readonly reason: string }[];
}

/**
 * All the data that a plan is computed from, and nothing else. It has a canonical encoding and is stored with the plan,
 * so that every host can recompute the plan. Arrays are sorted by ID, and numbers are rounded so that small
 * fluctuations do not change the result.
 */
export interface PlanInputs extends ObjectLists {
  readonly v: 1;
  readonly env: string;
  /**
   * For each non-replicated storage that a service uses, which hosts have its files, sorted by storage. Not included in
   * the hash of the plan's inputs, and omitted if the host that made the plan did not report it.
   */
  readonly files?: readonly StorageFiles[];
  /**
   * The hosts that vote on leases, sorted: those that an operator chose, or the single voter of a two-host environment.
   * Omitted if voters are chosen automatically.
   */
  readonly voters?: readonly HostId[];
  readonly hosts: readonly PlanHost[];
  /** The number of instances that autoscaling chose, by service ID. The planner keeps it within the service's range. */
  readonly counts?: Readonly<Record<string, number>>;
  /** The hosts that have a copy of each replicated storage, by its ID. Not included in the hash of the plan's inputs. */
  readonly replicaHosts?: Readonly<Record<string, ReplicaHosts>>;
  /**
   * The services' images that are stored in the cluster, sorted by `imageKey`. Pushing a name again has no effect until
   * a new plan is committed.
   */
  readonly images?: readonly ImageEntry[];
  /** Sorted pairs of '<service>/<port>' and the cluster port (20000 to 29999) assigned to it. */
  readonly numbers: readonly (readonly [string, number])[];
  /** Where the currently committed plan runs each instance. The planner avoids moving them. */
  readonly previous: readonly Placement[];
  /**
   * The latest rollout of each service that has changed, with its previous spec, sorted by ID. Not included in the hash
   * of the plan's inputs. Omitted if nothing changed or the environment's feature level is too low.
   */
  readonly changes?: readonly ServiceChange[];
  /**
   * Messages about services that were not updated or not added because a configuration value or file is missing. Not
   * included in the hash of the plan's inputs.
   */
  // Do not reword the messages in `lacking`: hosts on older releases compare their text when they validate a plan.
  readonly lacking?: readonly string[];
  /**
   * Set if changing this configuration takes two operators. It is the round in which they approved it (see
   * `approval.ts`), or 0 while the setting itself awaits approval. Not included in the hash of the plan's inputs.
   */
  readonly approval?: number;
}

export interface ServiceChange {
  readonly service: ObjectId;
  /** The rollout number, which is higher than that of any earlier rollout of the service. */
  readonly number: number;
  /** The last spec with which all instances of the service were ready. */
  readonly former: Service;
  /** The image of the previous spec, if it was stored in the cluster. */
  readonly formerImage: ImageEntry | null;
  /** If this rollout is only a restart, the last real configuration change, which `service rollback` reverts. */
  readonly earlier?: Pick<ServiceChange, 'number' | 'former' | 'formerImage'>;
  /** Set if this rollout created the service. There is no previous spec, so `former` is the current one. */
  readonly isFirst?: true;
  /** Set if all instances are rolling back to the previous spec because the new one did not become ready. */
  readonly isBack?: true;
  /**
   * If the service is rolling back (`isBack`), the host where the new spec failed and the reason. Omitted if no host
   * reported it.
   */
  readonly refusal?: { readonly host: string; readonly reason: string };
  /** Set once the rollout is complete. The previous spec is then only kept for a rollback. */
  readonly isDone?: true;
  /** Set if an operator requested that all hosts replace their instances immediately. */
  readonly isNow?: true;
}

export interface PlanHost {
  readonly id: HostId;
  readonly name: string;
  readonly roles: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  /**
   * Whether the host is reachable. An unreachable host keeps the instances assigned to it but gets no new ones, whereas
   * a drained host loses every instance that can move.
   */
  readonly isAlive: boolean;
  readonly isDrained: boolean;
  /** Why the host gets no new instances although it is reachable. It keeps those that it has. */
  readonly withheld?: string;
  /** The TCP ports that services publish and on which a process on this host already listens. */
  readonly busyPorts?: readonly number[];
  readonly cpu: number;
  readonly memoryBytes: number;
  /** The size of the container engine's file system. Omitted if it is unknown. */
  readonly diskBytes?: number;
  /** The feature level of the host's release. Omitted if it is the first level or was not reported. */
  readonly level?: number;
  /** The CPU architectures that the host can run. Omitted if they are unknown or the planner left them out. */
  readonly processors?: readonly string[];
}

export interface PlanStep {
  readonly kind: 'start' | 'stop' | 'move' | 'update';
  /** The step's effect as users see it. Omitted by daemons of older releases. */
  readonly effect?: StepEffect;
  /**
   * Set to `storage` if the step concerns storage instead of an instance. `service` is then the storage name, `slot` is
   * '', and `host` is the preferred host.
   */
  readonly object?: 'storage';
  readonly service: string;
  readonly slot: Slot;
  /** The target host, or '' if it is not known yet because a lease decides it. */
  readonly host: string;
  readonly from?: string;
  /**
   * The lease that decides where the service runs, such as 'storage shop'; `host` is then its current holder. Omitted
   * if the planner chooses the host.
   */
  readonly lease?: string;
  readonly reason: string;
}

/**
 * The effect of a plan step on an instance. `add` and `remove` create and delete it, whereas `start` and `stop` leave
 * it assigned to its host. `anew` recreates it, and `change` updates it without stopping it.
 */
export type StepEffect = 'add' | 'remove' | 'start' | 'stop' | 'move' | 'anew' | 'change';

/** A signed reference to a committed plan. The one with the highest (planEpoch, seq, hash) replaces all others. */
export interface PlanPointer {
  readonly env: string;
  /**
   * The epoch (a number that increases with each new holder) of the lease that selects the planning host, or 0 if there
   * is no such lease.
   */
  readonly planEpoch: number;
  readonly seq: number;
  readonly inputHash: Hash;
  readonly inputBlob: Hash;
  readonly blob: Hash;
  readonly author: { readonly session: SessionId } | { readonly host: NodeId };
  /** The hash of the preceding plan, or '' for the first plan. */
  readonly after: Hash | '';
  /** The earlier plans that this one incorporates, newest first. */
  readonly past: readonly Hash[];
  /**
   * A hash of the operator-defined configuration in the plan's inputs, excluding transient state such as host status.
   * Null if it is not recorded.
   */
  readonly decided: Hash | null;
  /** The version of each configuration document that the plan's author had, as Automerge heads by document name. */
  readonly heads: Readonly<Record<string, readonly Hash[]>>;
  /** The feature level that a host needs to validate this plan or commit a successor. Defaults to the first level. */
  readonly needs?: number;
}

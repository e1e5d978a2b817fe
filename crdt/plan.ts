/** Plans: where everything is to run, the inputs that decide it, and the steps that lead there. */
import type { StorageFiles } from './facts/storage-files.ts';
import type { Hash, HostId, NodeId, ObjectId, SessionId } from './ids.ts';
import type { ObjectLists } from './kinds/kinds.ts';
import type { ImageEntry } from './model.ts';
import type { Service } from './objects.ts';

export interface Plan {
  readonly v: 1;
  readonly env: string;
  readonly inputHash: Hash;
  /** Sorted by service, slot. */
  readonly placements: readonly Placement[];
  readonly unplaceable: readonly Unplaceable[];
  readonly warnings: readonly string[];
}

export interface Placement {
  readonly service: ObjectId;
  readonly serviceName: string;
  readonly slot: Slot;
  readonly host: HostId;
}

/** One running thing of a service is an instance; its place is a slot. Example slots: '0', '3', 'a1b2c3-0'. */
export type Slot = string;

export interface Unplaceable {
  readonly service: string;
  readonly slot: Slot;
  /** Why each host was passed over. */
  readonly perHost: readonly { readonly host: string; readonly reason: string }[];
}

/**
 * Everything that decides a plan, and nothing else: canonical, hashable, kept as a blob beside the plan so that every
 * host can recompute it. Arrays are sorted by id; numbers are bucketed by whoever builds it so that noise changes nothing.
 */
export interface PlanInputs extends ObjectLists {
  readonly v: 1;
  readonly env: string;
  /**
   * Hosts with files of services that follow storage of one host, sorted by storage; no part of the hash. Absent: whoever made these inputs
   * did not say.
   */
  readonly files?: readonly StorageFiles[];
  /** Voters that an operator has chosen, sorted, or the only voter of two hosts. Absent: chosen automatically. */
  readonly voters?: readonly HostId[];
  readonly hosts: readonly PlanHost[];
  /** Images of those services that the cluster holds, sorted by reference: a later push of a name changes nothing until it is committed. */
  readonly images?: readonly ImageEntry[];
  /** '<service>/<port>', number; sorted. */
  readonly numbers: readonly (readonly [string, number])[];
  /** The committed plan's placements: what is preferred to stay. */
  readonly previous: readonly Placement[];
  /**
   * Services that have changed since they were made, by id, with what they were before; no part of the hash. Absent: the environment's
   * level is lower, or nobody changed anything.
   */
  readonly changes?: readonly ServiceChange[];
  /** For people: services that stay as they were, or out, for lack of a value or a file; no part of the hash. Absent: none. */
  readonly lacking?: readonly string[];
}

export interface ServiceChange {
  readonly service: ObjectId;
  /** Higher than that of any change of the service before. */
  readonly number: number;
  /** The description that served last on all its places. */
  readonly former: Service;
  /** The image of that, where the cluster held it. */
  readonly formerImage: ImageEntry | null;
  /** The last change that was more than a restart, where this one is none: `service rollback` takes that back. */
  readonly earlier?: Pick<ServiceChange, 'number' | 'former' | 'formerImage'>;
  /** The service was made by it: there is no former description, and `former` is the present one. */
  readonly isFirst?: true;
  /** All instances go back to the former description, because the new one did not serve. */
  readonly isBack?: true;
  /** Where and why the new one did not serve, with `isBack`. Absent: no host had said it. */
  readonly refusal?: { readonly host: string; readonly reason: string };
  /** All instances are as they are to be: from now on the former description counts only for a way back. */
  readonly isDone?: true;
  /** An operator wants every host to replace its instances at once. */
  readonly isNow?: true;
}

export interface PlanHost {
  readonly id: HostId;
  readonly name: string;
  readonly roles: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  /** False: keeps what it has, gets nothing new. Drained: loses what may move. */
  readonly isAlive: boolean;
  readonly isDrained: boolean;
  readonly cpu: number;
  readonly memoryBytes: number;
  /** Level of its release. Absent: the first one, or the host has not said. */
  readonly level?: number;
  /** As of `HostView`. Absent: not known, or left out by the planner. */
  readonly processors?: readonly string[];
}

export interface PlanStep {
  readonly kind: 'start' | 'stop' | 'move' | 'update';
  /** As people notice it. Absent: a daemon of an earlier release answers. */
  readonly effect?: StepEffect;
  /** Absent: an instance. `storage`: `service` is its name, `slot` is '', `host` where it is preferred. */
  readonly object?: 'storage';
  readonly service: string;
  readonly slot: Slot;
  /** '': it is not known yet, see `lease`. */
  readonly host: string;
  readonly from?: string;
  /** Lease under which the step's work runs, as 'storage shop': `host` is who holds it now. Absent: the plan decides where. */
  readonly lease?: string;
  readonly reason: string;
}

/**
 * `add` and `remove` are for good, `start` and `stop` of work that keeps its place. `anew`: it stops and begins again. `change`: nothing of it
 * stops.
 */
export type StepEffect = 'add' | 'remove' | 'start' | 'stop' | 'move' | 'anew' | 'change';

/** Signed; the highest by (planEpoch, seq, hash) wins whole. */
export interface PlanPointer {
  readonly env: string;
  /** Epoch of the planner lease; 0 while there is none. */
  readonly planEpoch: number;
  readonly seq: number;
  readonly inputHash: Hash;
  readonly inputBlob: Hash;
  readonly blob: Hash;
  readonly author: { readonly session: SessionId } | { readonly host: NodeId };
  /** The plan it was made after; '' for the first. */
  readonly after: Hash | '';
  /** Plans that it takes account of, newest first. */
  readonly past: readonly Hash[];
  /** Hash of what operators decided in its inputs; null when it does not say. */
  readonly decided: Hash | null;
  /** Of the documents that its author had, by name. */
  readonly heads: Readonly<Record<string, readonly Hash[]>>;
  /** Level that a host must know to judge it, or to commit another after it. Absent: the first. */
  readonly needs?: number;
}

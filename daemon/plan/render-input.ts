/** Everything from which the view of one host is made. */
import type { ClusterId, HostId, ObjectId } from '../../crdt/ids.ts';
import type { InstanceEnd } from '../../crdt/facts/instances-fact.ts';
import type { Service, Storage } from '../../crdt/objects.ts';
import type { Placement, PlanInputs } from '../../crdt/plan.ts';
import type { Epoch, LeaseName } from '../lease/model.ts';
import type { Goal } from './goals.ts';
import type { JobTurn, Leaving } from '../../plugins/api.ts';
import type { Holder } from './leases.ts';

/** One instance that is reachable now. */
export interface LiveInstance {
  readonly service: string;
  readonly slot: string;
  readonly host: HostId;
  /** Advertised address of its host. */
  readonly hostAddress: string;
  /** The container's own address on its host. */
  readonly address: string | null;
  /** False only for instances of this host that are still to start. */
  readonly isRunning: boolean;
  readonly isHealthy: boolean;
  /** The instance's host does not answer at the moment but is not given up. */
  readonly isSuspect: boolean;
  /** The instance's host was given up. Its last word may still be true, when only the daemon died. */
  readonly isDead: boolean;
  /** The plan has the instance on this host. */
  readonly isPlanned: boolean;
  /** The instance is about to end: it gets new traffic only where there is no other. Absent: it stays. */
  readonly isLeaving?: boolean;
  /** Ports inside the container, by name. Absent: as its service says now. */
  readonly ports?: ReadonlyMap<string, number>;
}

/** See `InstanceFact`. */
export interface EndedJob {
  readonly work: string;
  readonly end: InstanceEnd;
}

/** Everything that decides how an instance of this host is described while its service changes. */
export interface Changing {
  readonly goal: Goal;
  /** The instance's container, by the last word of the engine; null: there is none. */
  readonly runs: { readonly spec: string; readonly isActive: boolean } | null;
  /** This host replaces it now. */
  readonly isBusy: boolean;
  readonly mayBegin: boolean;
  /** The revision that is wanted was tried here, and did not serve. */
  readonly hasRefused: boolean;
  /** The revision that is wanted serves somewhere. */
  readonly isProven: boolean;
  /** Names the service's changes for what may be done once for each. */
  readonly lease: LeaseName;
  /** See `Replacement`. */
  isNewFirst(service: Service): boolean;
}

export interface RenderInput {
  readonly clusterId: ClusterId;
  readonly env: string;
  readonly self: {
    readonly id: HostId;
    readonly name: string;
    readonly meta: Readonly<Record<string, string>>;
    readonly advertise: string;
  };
  /** Placements of this host: own and taken slots, and exclusive work that may run here. */
  readonly placements: readonly Placement[];
  /** Storage of the environment that this host has. */
  readonly storage: readonly Storage[];
  /** Instances to leave alone although they are not placed here. */
  readonly keep: readonly string[];
  /** See `DesiredView`. Absent: none. */
  readonly leaving?: readonly Leaving[];
  /** Level of this host, see `crdt/levels.ts`; absent: that of this release. */
  readonly level?: number;
  /** Level of the environment; absent: the first. */
  readonly envLevel?: number | undefined;
  readonly inputs: PlanInputs;
  /** Places of services' own addresses, see `EnvView`. Absent: they have none. */
  readonly addresses?: ReadonlyMap<string, number> | undefined;
  readonly live: readonly LiveInstance[];
  /** Leases that this host's guard holds with its gate open, and their epochs. */
  readonly held: ReadonlyMap<LeaseName, Epoch>;
  /** Holders by the lease facts of all hosts: of several claims the one of the highest epoch. */
  readonly holders: ReadonlyMap<LeaseName, Holder>;
  /** Names of hosts that still run an exclusive service as it was before it came under its lease. */
  readonly heldBackBy: ReadonlyMap<ObjectId, string>;
  /** Jobs that have ended on other hosts, by instance. Absent: none. */
  readonly ended?: ReadonlyMap<string, readonly EndedJob[]>;
  /** Absent: instances are described as their services are now, and replaced at once. */
  readonly changing?: (placement: Placement) => Changing | null;
  /** See `PlanningLeases`. */
  readonly jobTurns?: ReadonlyMap<ObjectId, JobTurn> | undefined;
  /** Directory in which the guard keeps a lease directory per gate. */
  readonly leaseRoot: string;
  /** Where other daemons are reached; null: not known. */
  reach(host: HostId): { readonly address: string; readonly apiPort: number } | null;
  sha256(bytes: Uint8Array): Uint8Array;
}

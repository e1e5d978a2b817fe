/** The inputs for generating one host's desired state. */
import type { ClusterId, HostId, ObjectId } from '../../../crdt/ids.ts';
import type { InstanceExit, InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import type { Placement, PlanInputs } from '../../../crdt/plan.ts';
import type { Isolation } from '../../../crdt/projects/isolation.ts';
import type { Epoch, LeaseName } from '../../lease/model.ts';
import type { Goal } from '../rollout/rollout-goals.ts';
import type { DesiredJobRun, DrainingInstance } from '../../../plugins/api.ts';
import type { Holder } from '../leases/leases.ts';
import type { ListSources } from '../files/member-lists.ts';

/** How this host reaches the services of a host. */
export interface HostPath {
  readonly hostAddress: string;
  /** Set if `hostAddress` is in the private network. */
  readonly tunnel?: 'working' | 'broken';
}

/** An instance that is currently reachable. */
export interface LiveInstance extends HostPath {
  readonly service: string;
  readonly slot: string;
  readonly host: HostId;
  /** The container's IP address on its host. */
  readonly address: string | null;
  /** False only for local instances that have not started yet. */
  readonly isRunning: boolean;
  readonly isHealthy: boolean;
  /** Whether the instance's host is unresponsive but not yet considered dead, or has not reported since it restarted. */
  readonly isSuspect: boolean;
  /** Whether the instance's host is considered dead. Its last report may still be accurate if only the daemon died. */
  readonly isDead: boolean;
  /** Whether the plan places the instance on the host where it runs, or on a dead host that it substitutes for. */
  readonly isPlanned: boolean;
  /** Whether `address` is that of a server outside the cluster. */
  readonly isExternal?: boolean;
  /**
   * Whether the instance is draining, and so gets new traffic only if no other instance is available. Defaults to
   * false.
   */
  readonly isLeaving?: boolean;
  /** The container's ports by name. If omitted, the service's current ports are used. */
  readonly ports?: ReadonlyMap<string, number>;
}

/** The result of a finished job: the ID of what it ran, and how its process exited. */
export interface EndedJob {
  readonly work: string;
  readonly end: InstanceExit;
}

/** The state that determines which spec a local instance gets during a rollout. */
export interface InstanceRollout {
  /** See `firstStartOf`. */
  readonly firstStart?: 'blocked' | 'pending' | undefined;
  readonly goal: Goal;
  /** The instance's container as last reported by the container engine, or null if there is none. */
  readonly runs: { readonly spec: string; readonly isActive: boolean } | null;
  /** Whether this host is replacing the instance right now. */
  readonly isBusy: boolean;
  readonly mayBegin: boolean;
  /** Whether the version being rolled out was tried on this host and did not become ready. */
  readonly hasRefused: boolean;
  /** Whether the version being rolled out is ready on some host. */
  readonly isProven: boolean;
  /** The lease that ensures one-time actions run only once per rollout of the service. */
  readonly lease: LeaseName;
  /** Whether the new instance starts before the old one stops; see `Replacement`. */
  isNewFirst(service: Service): boolean;
}

export interface RenderInput extends ListSources {
  readonly clusterId: ClusterId;
  readonly env: string;
  readonly self: {
    readonly id: HostId;
    readonly name: string;
    readonly meta: Readonly<Record<string, string>>;
    readonly advertise: string;
  };
  /**
   * The instances that this host should have: those that the plan assigns to it, those taken over from dead hosts, and
   * those of exclusive services that may run here.
   */
  readonly placements: readonly Placement[];
  /** The environment's storage that is present on this host. */
  readonly storage: readonly Storage[];
  /** Instances to keep running although they are not placed on this host. */
  readonly keep: readonly string[];
  /** The instances that are draining, if any; see `DesiredView`. */
  readonly leaving?: readonly DrainingInstance[];
  /** This host's feature level; see `crdt/levels.ts`. Defaults to the level of this release. */
  readonly level?: number;
  /** The environment's feature level. Defaults to the first level. */
  readonly envLevel?: number | undefined;
  readonly inputs: PlanInputs;
  /**
   * Each service's index into the list of service IP addresses; see `EnvView`. Omitted if services have no addresses of
   * their own.
   */
  readonly addresses?: ReadonlyMap<string, number> | undefined;
  /** Whether services are reachable on undeclared ports, which needs the private network. */
  readonly hasOtherPorts?: boolean;
  /** If omitted, no project is isolated. */
  readonly isolation?: Isolation;
  readonly live: readonly LiveInstance[];
  /** The last report on every instance in the environment, including those on dead hosts. */
  readonly reported?: readonly { readonly instance: InstanceFact; readonly isDead: boolean }[];
  /**
   * The leases under which this host may run services now, each with its epoch (a number that increases with every new
   * holder).
   */
  readonly held: ReadonlyMap<LeaseName, Epoch>;
  /**
   * The lease holders according to the status that hosts last published. If several claim a lease, the most recent
   * grant (highest epoch) wins.
   */
  readonly holders: ReadonlyMap<LeaseName, Holder>;
  /**
   * For each service that has just become exclusive, the name of another host that still runs an instance created
   * without the lease.
   */
  readonly heldBackBy: ReadonlyMap<ObjectId, string>;
  /** Jobs that have finished on other hosts, by instance name. Omitted if there are none. */
  readonly ended?: ReadonlyMap<string, readonly EndedJob[]>;
  /**
   * Returns the rollout state of a placement. If omitted, instances get their service's current spec and are replaced
   * immediately.
   */
  readonly changing?: (placement: Placement) => InstanceRollout | null;
  /** For each job, the execution that this host should create a container for. */
  readonly jobTurns?: ReadonlyMap<ObjectId, DesiredJobRun> | undefined;
  /**
   * The directory in which the guard process, which manages this host's leases, keeps one subdirectory of state files
   * per lease.
   */
  readonly leaseRoot: string;
  /** Returns the address of another host's daemon, or null if it is unknown. */
  reach(host: HostId): { readonly address: string; readonly apiPort: number } | null;
  sha256(bytes: Uint8Array): Uint8Array;
}

/** The inputs from which a host decides whether to take over service instances from dead hosts. */
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { Liveness } from '../../../crdt/model.ts';
import type { Service, ImageEntry } from '../../../crdt/objects.ts';
import type { Placement, PlanHost } from '../../../crdt/plan.ts';

export interface FailoverHost extends PlanHost {
  readonly liveness: Liveness;
}

/** A service instance as reported by the live host that runs it. */
export interface SeenInstance {
  readonly host: HostId;
  /** Whether the instance is running and not known to be unhealthy. */
  readonly isHealthy: boolean;
}

export interface FailoverInput {
  readonly nowMs: number;
  readonly self: HostId;
  /** Placements of the committed plan, for the whole environment. */
  readonly placements: readonly Placement[];
  /**
   * Services that run under a lease. They fail over when the lease moves, so the failover logic for regular services
   * ignores them.
   */
  readonly exclusive: ReadonlySet<ObjectId>;
  /** Whether the instance's files exist only on its host. Such an instance waits for that host instead of failing over. */
  isBound(placement: Placement): boolean;
  readonly services: ReadonlyMap<string, Service>;
  /** The committed images. Omitted if the cluster stores none. */
  readonly images?: readonly ImageEntry[] | undefined;
  /** Hosts of the environment, in any order. */
  readonly hosts: readonly FailoverHost[];
  /** The instances that live hosts report, by `slotKey`, in any state except permanently failed. */
  readonly seen: ReadonlyMap<string, readonly SeenInstance[]>;
  /** Whether the service may run on the host, using the same rule as the planner. */
  isEligible(service: Service, host: PlanHost): boolean;
  /** Whether this host can reach at least one other live member. */
  readonly hasLivePeer: boolean;
  readonly hasGateway: boolean;
  /** See `Network.probeMachine`. Without it, every failover waits for the whole hold-down. */
  readonly probeMachine?: ((host: HostId, onResponse: () => void) => void) | undefined;
  /** Whether no new substitutes may start. Those that already run are kept. */
  readonly isManual?: boolean;
}

export function slotKey(service: string, slot: string): string {
  return `${service}/${slot}`;
}

/** The interface through which planning reads this host's lease state. */
import type { Epoch, LeaseName } from '../lease/model.ts';
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import type { DesiredJobRun } from '../../plugins/api.ts';
import type { Grants, Holder } from './leases.ts';

/**
 * Lease state for planning. Every result is only a hint about the current state and is queried again after each change.
 */
export interface PlanningLeases {
  /**
   * Returns the leases that the local guard holds with an open gate, and their epochs. Frozen leases and leases being
   * handed over are excluded, because their services must not be started.
   */
  held(): ReadonlyMap<LeaseName, Epoch>;
  /**
   * Returns the lease holders according to the trusted status facts of all hosts. The claim with the highest epoch
   * wins, and a parked lease counts as held.
   */
  holders(): ReadonlyMap<LeaseName, Holder>;
  /** Returns the leases as granted by a quorum of voters, or null if no quorum has reported. */
  grants(): Grants | null;
  /** Returns the current voters. Empty or omitted if they are unknown. */
  voters?(): readonly HostId[];
  /** Returns the epoch of the `planner/<env>` lease if the local guard holds it, and otherwise null. */
  plannerLease(): Epoch | null;
  /** Returns, by service, the job runs for which this host creates containers. Omitted if this host runs no jobs. */
  jobTurns?(): ReadonlyMap<ObjectId, DesiredJobRun>;
  /** The path `<run>/guard/lease`, which has one directory per gate containing `epoch` and `lease.json`. */
  readonly leaseRoot: string;
}

/** The lease state for nodes without a guard process, in which no lease is held. */
export const noLeases: PlanningLeases = Object.freeze({
  held: () => new Map<LeaseName, Epoch>(),
  holders: () => new Map<LeaseName, Holder>(),
  grants: () => null,
  plannerLease: () => null,
  leaseRoot: '/run/trellis/guard/lease',
});

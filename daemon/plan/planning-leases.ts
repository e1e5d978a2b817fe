/** The leases of this host, as planning sees them. */
import type { Epoch, LeaseName } from '../lease/model.ts';
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import type { JobTurn } from '../../plugins/api.ts';
import type { Grants, Holder } from './leases.ts';

/** Every answer is a hint about the present, and is asked for again after every change. */
export interface PlanningLeases {
  /**
   * Leases that this host's guard holds with their gates open, and their epochs. Leases that are frozen or being handed over
   * are left out, because work under them must not be started.
   */
  held(): ReadonlyMap<LeaseName, Epoch>;
  /**
   * Holders by the lease facts of all hosts, as far as these are believed: of several claims the one of the highest epoch. A
   * parked lease counts as held.
   */
  holders(): ReadonlyMap<LeaseName, Holder>;
  /** Leases as most voters have granted them; null: most voters say nothing. */
  grants(): Grants | null;
  /** The current voters. Empty or absent: not known. */
  voters?(): readonly HostId[];
  /** Epoch of `planner/<env>` while this host's guard holds it, else null. */
  plannerLease(): Epoch | null;
  /** Runs for which the containers of jobs are made here, by service. Absent: this host runs none. */
  jobTurns?(): ReadonlyMap<ObjectId, JobTurn>;
  /** `<run>/guard/lease`: a directory per gate with `epoch` and `lease.json`. */
  readonly leaseRoot: string;
}

/** For nodes without a guard: nothing is held anywhere. */
export const noLeases: PlanningLeases = Object.freeze({
  held: () => new Map<LeaseName, Epoch>(),
  holders: () => new Map<LeaseName, Holder>(),
  grants: () => null,
  plannerLease: () => null,
  leaseRoot: '/run/trellis/guard/lease',
});

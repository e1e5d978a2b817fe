import type { HostId } from '../ids.ts';

/**
 * The lease status that a host publishes, for use by DNS, load balancers and users. It is informational and never
 * decides who holds a lease. To stay small, it lists only the leases that the host holds and those that it is currently
 * unable to take.
 */
export interface LeaseFact {
  readonly v: 1;
  /** The TCP port of the guard process, which manages this host's leases, or 0 if it is not running. */
  readonly leasePort: number;
  /**
   * The set of hosts that vote on leases, as known to this host's guard process (`ChosenConfig` in
   * `daemon/lease/model.ts`), or null if it is unknown.
   */
  readonly chosen: unknown;
  readonly hasQuorum: boolean;
  /**
   * Set if this host lost its record of a vote that it cast on a lease. It has stopped voting, because it could
   * otherwise contradict that vote.
   */
  readonly hasForgotten?: boolean;
  /** Why exclusive services cannot run on this host, or null if they can. */
  readonly gateFault: string | null;
  readonly held: readonly {
    readonly name: string;
    readonly epoch: number;
    /**
     * The state of the lease (`LeaseState`): opening, active, frozen, handing-over or parked (held without renewal
     * across a restart).
     */
    readonly state: string;
  }[];
  /** Leases that this host would normally be allowed to acquire but currently cannot, each with the reason. */
  readonly unfit: readonly {
    readonly name: string;
    readonly why: string;
    /** The code of `why`, such as 'preparing' (it only takes time) or 'start-failed'. Omitted by older releases. */
    readonly code?: string;
  }[];
  /**
   * If this host votes on leases, the last grant that it made since booting for each service or storage lease: the
   * holder and the epoch (a number that increases with each new holder). Omitted if not reported.
   */
  readonly granted?: readonly {
    readonly name: string;
    readonly epoch: number;
    readonly host: string;
  }[];
  /** The newest sets of current copies that this host knows as a voter or holder. Omitted if there are none. */
  readonly copies?: readonly {
    readonly name: string;
    readonly epoch: number;
    readonly counter: number;
    readonly generation: number;
    readonly hosts: readonly HostId[];
    readonly isFinal: boolean;
  }[];
  /** Set while the guard process still runs a release that cannot store those sets. */
  readonly hasOldGuard?: true;
  /** When this host's `lease yield` ends, by its wall clock. Omitted if none is in effect, and during a real shutdown. */
  readonly yieldsUntilWallMs?: number;
}

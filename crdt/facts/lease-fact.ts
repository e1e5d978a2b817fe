/**
 * The 'lease' status fact: what a host's guard process reports, for use by DNS, load balancers and users. It is only a
 * hint and never decides who holds a lease. To stay small, it lists only the leases held here and deviations from a
 * healthy candidate.
 */
export interface LeaseFact {
  readonly v: 1;
  /** The TCP port of the guard process, or 0 if it is not running. */
  readonly leasePort: number;
  /** The guard's voter configuration (`ChosenConfig` in `daemon/lease/model.ts`), or null if it knows none. */
  readonly chosen: unknown;
  readonly hasQuorum: boolean;
  /** Set if this host's guard lost a promise that it made as a voter and has therefore stopped voting. */
  readonly hasForgotten?: boolean;
  /** Why exclusive services cannot run on this host, or null if they can. */
  readonly gateFault: string | null;
  readonly held: readonly {
    readonly name: string;
    readonly epoch: number;
    /** The `LeaseState`: opening, active, frozen, handing-over or parked. */
    readonly state: string;
  }[];
  /** Leases that this host is a candidate for but is currently ineligible to take, with the reason. */
  readonly unfit: readonly { readonly name: string; readonly why: string }[];
  /**
   * For a voter, the epoch and holder of its latest grant of each service or storage lease since the machine booted.
   * Omitted if not reported.
   */
  readonly granted?: readonly {
    readonly name: string;
    readonly epoch: number;
    readonly host: string;
  }[];
}

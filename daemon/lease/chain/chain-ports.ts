/** The interface between the chain of voter configurations and the lease core that runs it. */
import type { HostId } from '../../../crdt/ids.ts';
import type { Random } from '../../ports.ts';
import type { CoreEffect, DurableRecord } from '../core-api.ts';
import type { ChosenConfig, Epoch, Instant, LeaseFloor } from '../model.ts';
import type {
  ChainAccept,
  ChainAccepted,
  ChainPrepare,
  ChainPromise,
  ConfigRequest,
  ConfigUpdate,
} from '../wire/messages.ts';

export type ChainMessage =
  | ChainPrepare
  | ChainPromise
  | ChainAccept
  | ChainAccepted
  | ConfigUpdate
  | ConfigRequest;

/** Describes a voter configuration that has just taken effect on this host. */
export interface Adoption {
  readonly chosen: ChosenConfig;
  readonly previous: ChosenConfig | null;
  /**
   * True if the configuration comes from a forced reconfiguration that this host did not take part in, so the host was
   * declared dead. Every lease held here must be fenced immediately, and the acceptor must discard its grants and
   * promises (but keep its epochs).
   */
  readonly mustDrop: boolean;
  /**
   * True if this voter had lost durable state and the new configuration readmits it. It votes again, and any state left
   * from before the loss is discarded.
   */
  readonly endsLoss: boolean;
}

/** The operations that the voter chain needs from the lease core. */
export interface ChainPorts {
  /**
   * Returns the epoch floors: the highest epoch of each lease that this acceptor has accepted or inherited, with its
   * owner.
   */
  floors(): { readonly floors: readonly LeaseFloor[]; readonly rest: Epoch };
  /** Raises the acceptor's epoch floors, and never lowers one. Called at startup and before `adopted`. */
  raiseFloors(floors: readonly LeaseFloor[], rest: Epoch): void;
  /**
   * Returns a new token for a `persist` effect. The core passes the matching `persisted` event to `Chain.persisted`.
   */
  token(): number;
  /** Whether the acceptor is currently abstaining from all votes. */
  isSilent(now: Instant): boolean;
  /**
   * Whether the acceptor stores a parked lease. If so, this voter votes only for forced reconfigurations. A parked
   * lease never expires, so the voters that store it must not be replaced one by one. Defaults to false.
   */
  keepsPark?(): boolean;
  /**
   * Ends this host's parked leases before a forced reconfiguration, because the new voters will not know about them.
   * Returns false while their workloads may still be running, in which case this host does not take part yet. If
   * omitted, nothing is parked.
   */
  endsParks?(): boolean;
  /** Called when a voter configuration has taken effect. The returned effects run after the chain's own effects. */
  adopted(adoption: Adoption, now: Instant): readonly CoreEffect[];
}

export interface ChainOptions {
  readonly self: HostId;
  readonly env: string;
  readonly durable: readonly DurableRecord[];
  readonly random: Random;
  /**
   * Whether `start` creates configuration 0, with this host as the only voter, if none is known. `found` does the same
   * later.
   */
  readonly isFounder: boolean;
  readonly ports: ChainPorts;
}

/** The result of requesting a forced reconfiguration. `reason` completes the message "cannot force new voters: ...". */
export type ForceAnswer =
  | { readonly isOk: true; readonly waitMs: number; readonly effects: readonly CoreEffect[] }
  | { readonly isOk: false; readonly reason: string };

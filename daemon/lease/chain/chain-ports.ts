/** The interface between the code that changes the set of voters and the lease state machine that runs it. */
import type { Random } from '../../base/ports.ts';
import type { NamedCopySet } from '../copy-set.ts';
import type { CoreEffect, CoreStart } from '../core-api.ts';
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
   * True if an operator forcibly replaced the voters without this host, declaring it dead. This host must then stop the
   * workloads of all its leases immediately, and forget the leases it has granted or promised as a voter. It keeps
   * their epoch counters.
   */
  readonly mustDrop: boolean;
  /**
   * True if this voter had lost its on-disk state and the new configuration lets it vote again. Any state left from
   * before the loss is discarded.
   */
  readonly endsLoss: boolean;
}

/** The operations that the code for changing voters needs from the lease state machine. */
export interface ChainPorts {
  /**
   * Returns the highest epoch of each lease, and its holder, that this voter has granted or learned from earlier
   * voters. Every later holder must get a higher epoch.
   */
  floors(): { readonly floors: readonly LeaseFloor[]; readonly rest: Epoch };
  /**
   * Raises the epochs that this voter requires each lease's next holder to exceed, and never lowers one. Called at
   * startup and before `adopted`.
   */
  raiseFloors(floors: readonly LeaseFloor[], rest: Epoch): void;
  /** Returns the sets of current copies that the next voters must know. Defaults to none. */
  copySets?(now: Instant): readonly NamedCopySet[];
  /**
   * Returns a new id for a disk write (a `persist` effect). When the write completes, the same id is passed to
   * `Chain.persisted`.
   */
  token(): number;
  /** Whether the acceptor is currently abstaining from all votes. */
  isSilent(now: Instant): boolean;
  /**
   * Whether this voter has granted a parked lease, which is held without renewal and never expires. If so, it refuses
   * ordinary voter changes, because the new voters would not know about the lease, and accepts only a forced
   * replacement of the voters. Defaults to false.
   */
  keepsPark?(): boolean;
  /**
   * Gives up this host's parked leases (held without renewal) before the voters are forcibly replaced, because the new
   * voters will not know about them. Returns false while their workloads may still be running, in which case this host
   * does not take part yet. If omitted, no lease is assumed to be parked.
   */
  endsParks?(): boolean;
  /** Called when a voter configuration has taken effect. */
  adopted(adoption: Adoption): void;
}

export interface ChainOptions extends Pick<CoreStart, 'self' | 'env' | 'durable'> {
  readonly random: Random;
  readonly ports: ChainPorts;
}

/** The result of requesting a forced reconfiguration. `reason` completes the message "cannot force new voters: ...". */
export type ForceAnswer =
  | { readonly isOk: true; readonly waitMs: number; readonly effects: readonly CoreEffect[] }
  | { readonly isOk: false; readonly reason: string };

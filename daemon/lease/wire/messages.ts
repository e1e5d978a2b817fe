/**
 * The messages between guards. The transport authenticates the sending host, and `core.ts` dispatches a message only if
 * the sender is the host that it claims to act for. See `daemon/docs/internals/leases.md` for the protocol and how it differs
 * from the papers.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { CopySet, NamedCopySet } from '../copy-set.ts';
import type {
  Ballot,
  ChosenConfig,
  Epoch,
  LeaseFloor,
  LeaseName,
  Owner,
  VoterConfig,
} from '../model.ts';
import type { learnStates, purposes, rejectReasons, steps } from './codec-constants.ts';

/** Identifies the voter configuration that the sender is using. */
export interface ConfigRef {
  readonly env: string;
  readonly generation: number;
  readonly n: number;
}

interface LeaseHeader extends ConfigRef {
  readonly name: LeaseName;
  readonly ballot: Ballot;
}

export interface Prepare extends LeaseHeader {
  readonly kind: 'prepare';
  /**
   * True if an operator declared the holder dead. Voters then override a parked lease, which would never expire, but
   * still wait for an ordinary lease to expire.
   */
  readonly isForced: boolean;
}

export interface PromiseReply extends LeaseHeader {
  readonly kind: 'promise';
  /** False if the voter refuses the request because the lease is held by or reserved for someone else. */
  readonly isOpen: boolean;
  /** The unexpired lease that this voter has granted, to whichever host, or null if there is none. */
  readonly live: { readonly owner: Owner; readonly epoch: Epoch; readonly remainMs: number } | null;
  readonly maxEpoch: Epoch;
  readonly maxEpochOwner: Owner | null;
  /**
   * True if the last holder released the lease or there has been no holder, so that no previous holder can still be
   * running.
   */
  readonly isReleased: boolean;
  readonly promisedCounter: number;
  /**
   * The holder that has parked the lease (reserved it indefinitely), if any. No one else can acquire it until that
   * holder resumes it or an operator forces a takeover.
   */
  readonly parkedBy: Owner | null;
  /**
   * Earlier holders that may still be running, as last reported by the most recent holder (see `Accept`), or null if
   * this voter did not grant the lease to that holder itself.
   */
  readonly unfenced: readonly HostId[] | null;
  /** The newest set of current copies that this voter knows. Omitted if there is none. */
  readonly copies?: CopySet;
}

export interface Accept extends LeaseHeader {
  readonly kind: 'accept';
  readonly purpose: (typeof purposes)[number];
  readonly epoch: Epoch;
  /**
   * How long the voter should refuse other hosts (`D_A` in the protocol), at most the configuration's `ttlMsMax`. 0 is
   * allowed only with `unpark`, and ends an indefinite reservation without granting the lease.
   */
  readonly exclusionMs: number;
  /** True for a forced takeover, as in `Prepare`. */
  readonly isForced: boolean;
  /**
   * With `fence: command`, the previous holders that the fence command has not yet confirmed to be off (at most
   * `leaseLimits.unfencedMax`). The workload cannot run until the list is empty, and the next holder inherits it.
   */
  readonly unfenced: readonly HostId[];
}

export interface Accepted extends LeaseHeader {
  readonly kind: 'accepted';
  readonly purpose: Accept['purpose'];
  /**
   * True if the sender is one of two voters and a voter change is pending. From now on, renewals need both voters
   * instead of one.
   */
  readonly isFull: boolean;
  /** As in `PromiseReply`, but only in response to an acquisition. */
  readonly copies?: CopySet;
}

export interface Reject extends LeaseHeader {
  readonly kind: 'reject';
  readonly why: (typeof rejectReasons)[number];
  readonly promisedCounter: number;
  readonly maxEpoch: Epoch;
  readonly remainMs: number;
}

/** Asks a voter to store the holder's set of current copies. */
export interface StoreCopies extends LeaseHeader {
  readonly kind: 'store-copies';
  readonly copies: CopySet;
}

/** Confirms that the set with this epoch and counter, or a newer one, is on the voter's disk. */
export interface CopiesStored extends LeaseHeader {
  readonly kind: 'copies-stored';
  readonly epoch: Epoch;
  readonly counter: number;
  /** As in `Accepted`. */
  readonly isFull: boolean;
}

/** Carries the sender's voter configuration, to a peer that has an older one or asked for it. */
export interface ConfigUpdate {
  readonly kind: 'config';
  readonly chosen: ChosenConfig;
}

/** Requests a peer's voter configuration, because the sender's may be outdated. */
export interface ConfigRequest extends ConfigRef {
  readonly kind: 'config-ask';
}

/** Releases a lease. Sent only after the holder has verified that all of the workload's processes are gone. */
export interface Release extends LeaseHeader {
  readonly kind: 'release';
  /**
   * The host that is to receive the lease in a handover. Voters reject all other hosts for `reservationMs`. Safety does
   * not depend on this.
   */
  readonly successor: HostId | null;
}

/**
 * An informational message about who holds a lease, for waiting hosts, operators and load balancers. It never allows a
 * workload to start.
 */
export interface Learn {
  readonly kind: 'learn';
  readonly env: string;
  readonly name: LeaseName;
  readonly owner: Owner;
  readonly epoch: Epoch;
  readonly remainMs: number;
  readonly state: (typeof learnStates)[number];
}

/**
 * Asks a voter to notify the sender when these leases expire. Must be repeated, because the subscription lasts only
 * `watchMs`.
 */
export interface Watch {
  readonly kind: 'watch';
  readonly env: string;
  readonly names: readonly LeaseName[];
}

export interface Expired {
  readonly kind: 'expired';
  readonly env: string;
  readonly name: LeaseName;
  readonly epoch: Epoch;
}

/**
 * Announces that a voter is shutting down cleanly. Holders that would be left without a quorum can then still park
 * their leases, so that they need no renewal.
 */
export interface Stopping {
  readonly kind: 'stopping';
  readonly env: string;
}

// ---- Handover: holder and candidate ------------------------------------------------------------------------------

/**
 * A step in a lease handover. The sequence is `ask` (any host to the holder), `prepare` (holder to target), `ready`
 * (target), `stopped` (holder, after stopping its workload), `settled` (target, once storage has caught up), `go`
 * (holder, after releasing) and `done` (target, once active). The target sends `here` as a heartbeat. Either side can
 * `abort` before the release, and the holder then keeps its lease without interruption.
 */
export interface Handover {
  readonly kind: 'handover';
  readonly env: string;
  readonly name: LeaseName;
  readonly step: (typeof steps)[number];
  /** Identifies the handover. The initiator generates it as 12 random hex digits. */
  readonly id: string;
  readonly epoch: Epoch;
  readonly to: HostId;
  readonly reason: string;
}

// ---- Changing the voters: the current voters choose the next ones, using Paxos ----

interface ChainHeader extends ConfigRef {
  readonly ballot: Ballot;
}

/**
 * The Paxos prepare request for the next voter configuration. If there are two voters, it also makes lease renewals
 * need both until the change is finished or abandoned.
 */
export interface ChainPrepare extends ChainHeader {
  readonly kind: 'chain-prepare';
}

export interface ChainPromise extends ChainHeader {
  readonly kind: 'chain-promise';
  readonly isOpen: boolean;
  /**
   * Milliseconds until the voter may vote on this change. It must first wait for leases that were granted under earlier
   * rules to expire.
   */
  readonly waitMs: number;
  readonly promised: Ballot | null;
  readonly accepted: { readonly ballot: Ballot; readonly config: VoterConfig } | null;
  /** The highest epoch of each lease that this voter knows, so that the next voters continue above it. */
  readonly floors: readonly LeaseFloor[];
  readonly floorRest: Epoch;
  /** The sets of current copies that this voter knows. Omitted if there are none. */
  readonly copies?: readonly NamedCopySet[];
}

export interface ChainAccept extends ChainHeader {
  readonly kind: 'chain-accept';
  readonly config: VoterConfig;
}

export interface ChainAccepted extends ChainHeader {
  readonly kind: 'chain-accepted';
  readonly hash: string;
  readonly isAccepted: boolean;
  readonly waitMs: number;
  readonly promised: Ballot | null;
}

export type Message =
  | Prepare
  | PromiseReply
  | Accept
  | Accepted
  | Reject
  | StoreCopies
  | CopiesStored
  | ConfigUpdate
  | ConfigRequest
  | Release
  | Learn
  | Watch
  | Expired
  | Stopping
  | Handover
  | ChainPrepare
  | ChainPromise
  | ChainAccept
  | ChainAccepted;

/**
 * The message kinds that count as evidence that the sender is voting. They also include a holder's announcements of its
 * lease. None of them gets a response, and a lost announcement is harmless, because a waiting host queries its voters
 * again.
 */
export const responseKinds: ReadonlySet<Message['kind']> = new Set([
  'promise',
  'accepted',
  'reject',
  'copies-stored',
  'learn',
  'expired',
  'stopping',
  'chain-promise',
  'chain-accepted',
]);

/**
 * The messages between guards. The transport authenticates the sending host, and `core.ts` dispatches a message only if
 * the sender is the host that it claims to act for. See `daemon/docs/internals/leases.md` for the protocol and how it differs
 * from the papers.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type {
  Ballot,
  ChosenConfig,
  Epoch,
  LeaseFloor,
  LeaseName,
  Owner,
  VoterConfig,
} from '../model.ts';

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
  /** True if an operator declared the parking host dead. This overrides a parked lease, but never a live grant. */
  readonly isForced: boolean;
}

export interface PromiseReply extends LeaseHeader {
  readonly kind: 'promise';
  /** False if the voter promised nothing because another owner's lease is live. */
  readonly isOpen: boolean;
  /** The voter's live grant, regardless of its owner, or null if there is none. */
  readonly live: { readonly owner: Owner; readonly epoch: Epoch; readonly remainMs: number } | null;
  readonly maxEpoch: Epoch;
  readonly maxEpochOwner: Owner | null;
  /** True if the owner of `maxEpoch` released the lease or there was no owner, so that no host needs to be fenced. */
  readonly isReleased: boolean;
  readonly promisedCounter: number;
  /** The owner that parked the lease, if any. No other owner can acquire it until it is unparked or forced. */
  readonly parkedBy: Owner | null;
  /**
   * The hosts still to be fenced, as last reported by the owner of `maxEpoch` (see `Accept`), or null if this voter
   * learned that epoch indirectly.
   */
  readonly unfenced: readonly HostId[] | null;
}

export interface Accept extends LeaseHeader {
  readonly kind: 'accept';
  readonly purpose: 'acquire' | 'renew' | 'park' | 'unpark';
  readonly epoch: Epoch;
  /**
   * The requested exclusion period `D_A`, at most the configuration's `ttlMsMax`. 0 is allowed only with `unpark`, and
   * ends a park without granting the lease.
   */
  readonly exclusionMs: number;
  /** True for a forced takeover, as in `Prepare`. */
  readonly isForced: boolean;
  /**
   * With `fence: command`, the hosts of previous owners that have not been fenced yet (at most
   * `leaseLimits.unfencedMax`). The workload cannot run until the list is empty, and the next owner inherits it.
   */
  readonly unfenced: readonly HostId[];
}

export interface Accepted extends LeaseHeader {
  readonly kind: 'accepted';
  readonly purpose: Accept['purpose'];
  /**
   * True if this acceptor intends to leave a two-voter configuration, so that renewals need a full majority from now
   * on.
   */
  readonly isFull: boolean;
}

export interface Reject extends LeaseHeader {
  readonly kind: 'reject';
  readonly why: 'ballot' | 'busy' | 'epoch' | 'parked' | 'denied' | 'ttl' | 'limit';
  readonly promisedCounter: number;
  readonly maxEpoch: Epoch;
  readonly remainMs: number;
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

/** Releases a lease. Sent only after the holder's gate was verified empty. */
export interface Release extends LeaseHeader {
  readonly kind: 'release';
  /**
   * The host that the voters reserve the lease for during `reservationMs`, by rejecting all others as busy. Safety does
   * not depend on this.
   */
  readonly successor: HostId | null;
}

/**
 * A hint about who holds a lease, for candidates, operators and load balancers. It never allows a workload to start.
 */
export interface Learn {
  readonly kind: 'learn';
  readonly env: string;
  readonly name: LeaseName;
  readonly owner: Owner;
  readonly epoch: Epoch;
  readonly remainMs: number;
  readonly state: 'active' | 'parked' | 'released';
}

/**
 * Asks a voter to notify the sender when these leases expire. Must be repeated, because a watch lasts only `watchMs`.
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
 * Announces that a voter is shutting down cleanly, so that holders that would lose their quorum can still park their
 * leases.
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
  readonly step:
    | 'ask'
    | 'prepare'
    | 'ready'
    | 'stopped'
    | 'settled'
    | 'go'
    | 'done'
    | 'abort'
    | 'here';
  /** Identifies the handover. The initiator generates it as 12 random hex digits. */
  readonly id: string;
  readonly epoch: Epoch;
  readonly to: HostId;
  readonly reason: string;
}

// ---- Reconfiguration: durable single-decree Paxos in which the voters of configuration n choose n + 1 ------------

interface ChainHeader extends ConfigRef {
  readonly ballot: Ballot;
}

/**
 * The Paxos prepare request for the next voter configuration. With two voters, it also makes each record its intent to
 * reconfigure.
 */
export interface ChainPrepare extends ChainHeader {
  readonly kind: 'chain-prepare';
}

export interface ChainPromise extends ChainHeader {
  readonly kind: 'chain-promise';
  readonly isOpen: boolean;
  /** Milliseconds until the voter may vote, if it joined this configuration or recorded its intent too recently. */
  readonly waitMs: number;
  readonly promised: Ballot | null;
  readonly accepted: { readonly ballot: Ballot; readonly config: VoterConfig } | null;
  /** The voter's epoch floors, for inclusion in the next configuration. */
  readonly floors: readonly LeaseFloor[];
  readonly floorRest: Epoch;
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
 * The message kinds that show that the sender is not abstaining, including a holder's hints. None of them gets a
 * response. A lost hint is harmless, because a waiting host queries its voters again.
 */
export const responseKinds: ReadonlySet<Message['kind']> = new Set([
  'promise',
  'accepted',
  'reject',
  'learn',
  'expired',
  'stopping',
  'chain-promise',
  'chain-accepted',
]);

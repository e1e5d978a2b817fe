/**
 * Response types for leases, voters and alerts, shared with the CLI's views. These are a stable API: add fields, but
 * never change or remove one. Hosts are identified by name, and durations are in milliseconds.
 */
import type { LeaseDesired } from '../lease/guard-api.ts';

export interface LeaseRow {
  /** The lease's full name, such as 'service/prod/0123456789abcdef'. */
  readonly name: string;
  /** The lease's display name, such as 'service db'. */
  readonly title: string;
  /** The services that run under the lease. */
  readonly services: readonly string[];
  /** The host that holds the lease, or null if this host knows of none. */
  readonly holder: string | null;
  /**
   * The lease's epoch, a number that increases with every new holder. Without a holder, this is the latest known epoch,
   * or 0 if the lease has never been held.
   */
  readonly epoch: number;
  /**
   * The holder's state: 'opening', 'active', 'frozen', 'handing-over' or 'parked' (held without renewal across a
   * restart). Without a holder, 'acquiring' or 'waiting' if this host is trying to get the lease, and otherwise 'free'.
   */
  readonly state: string;
  readonly voters: readonly string[];
  /**
   * Time until the lease expires, as known on this host. The holder renews it long before then. Null if the time is
   * unknown, no host holds the lease, or it is parked (held indefinitely without renewal).
   */
  readonly expiresInMs: number | null;
  /** The hosts that may hold the lease, in order of preference. */
  readonly candidates: readonly string[];
  /** Set by `lease ls`: the hosts with the required role that could not take over now. Omitted if there are none. */
  readonly ineligible?: readonly Pick<CandidateRow, 'host' | 'reasons'>[];
  readonly profile: string | null;
  readonly onLoss: string | null;
  /** Whether automatic failover is disabled, either for this lease or for the whole environment. */
  readonly frozen: boolean;
  /** Problems that need attention, one line each. Empty if the lease is healthy. */
  readonly trouble: readonly string[];
}

export interface CandidateRow {
  readonly host: string;
  /**
   * The host's position in the order of preference for the lease, starting at 1. Null if the host has the required role
   * but is not eligible.
   */
  readonly place: number | null;
  readonly isHolder: boolean;
  /** Whether the host would acquire the lease if the holder failed now. */
  readonly mayTake: boolean;
  /** The reasons why the host would not acquire the lease. */
  readonly reasons: readonly CandidateReason[];
}

export interface CandidateReason {
  readonly code:
    | 'dead'
    | 'drained'
    | 'host-frozen'
    | 'lease-frozen'
    | 'environment-frozen'
    | 'engine-down'
    | 'guard-down'
    | 'gate-fault'
    | 'not-in-sync'
    | 'disk-full'
    | 'start-failed'
    | 'yielded'
    | 'unfit';
  readonly text: string;
  /** The cause, without figures that change constantly. */
  readonly summary?: string;
  /** Set if the host is only preparing, for example creating its containers, and needs no help. */
  readonly isPreparing?: true;
  /** What to do about a problem that the host cannot repair. */
  readonly remedy?: string;
}

export interface LeaseDetails extends Omit<LeaseRow, 'candidates'> {
  readonly env: string;
  /** When the holder acquired the lease, in ISO 8601 by the holder's clock. Null if this host does not know. */
  readonly since: string | null;
  readonly candidates: readonly CandidateRow[];
  /**
   * The handover in progress as reported by the holder, or null if there is none. If `to` is null, the lease goes to
   * the best candidate that becomes ready.
   */
  readonly moving: {
    readonly to: string | null;
    readonly step: 'preparing' | 'stopping' | 'clearing' | 'settling';
  } | null;
  /**
   * The state of the cgroup that freezes the holder's containers if the lease is lost. Null if the holder could not be
   * queried.
   */
  readonly gate: {
    readonly host: string;
    readonly state: string;
    readonly fault: string | null;
  } | null;
  readonly timing: LeaseTiming | null;
  /** The lease's recent events, oldest first. */
  readonly history: readonly LeaseHistoryRow[];
  readonly quorum: QuorumAnswer;
  /**
   * How many more hosts can fail, whichever they are, before the lease needs operator action. See
   * `QuorumAnswer.survives`.
   */
  readonly survives: number;
  /** The host that produced this response, which is the holder if it could be reached. */
  readonly seenFrom: string;
}

/** The lease's renewal interval and timeouts, as defined by its timing profile. */
export interface LeaseTiming {
  readonly exclusionMs: number;
  readonly authorityMs: number;
  readonly renewMs: number;
  readonly freezeBeforeMs: number;
  readonly killBeforeMs: number;
}

export interface LeaseHistoryRow {
  readonly epoch: number;
  readonly host: string;
  readonly what: string;
  readonly why: string;
  /** When the event happened, in ISO 8601 by the clock of the host that recorded it. */
  readonly at: string;
}

export interface VoterRow {
  readonly host: string;
  readonly isReachable: boolean;
  /**
   * Whether the voter has lost its record of earlier votes. It does not vote until those votes have expired or the
   * other voters have added it again.
   */
  readonly isSilent: boolean;
  /** Time since the voter was last heard from, or null if it never was. */
  readonly lastHeardMs: number | null;
}

export interface QuorumAnswer {
  /**
   * The sequence number of the current set of voters. This and `generation` are null if this host does not know the
   * voters yet.
   */
  readonly n: number | null;
  readonly generation: number | null;
  readonly mode: 'none' | 'single' | 'pair' | 'majority';
  readonly voters: readonly VoterRow[];
  readonly hasQuorum: boolean;
  /** Number of voters that must respond for a lease to move to another host. */
  readonly needed: number;
  /** How many more voters can fail before leases can no longer move between hosts. -1 if they already cannot. */
  readonly survives: number;
  /** A description of what happens if one more voter fails. */
  readonly ifOneMoreGoes: string;
  /**
   * A notice that this information comes from other hosts, because this host's guard process is not responding. Empty
   * otherwise.
   */
  readonly note: string;
}

/** One exclusive service in the output of `status`. */
export interface ExclusiveRow {
  readonly service: string;
  readonly lease: string;
  readonly holder: string | null;
  readonly epoch: number;
  readonly state: string;
  /**
   * How many more host failures the service tolerates without intervention. 0 means that the next failure may stop it,
   * and -1 that it is not running or no host can take it over.
   */
  readonly survives: number;
  /** A description of what keeps the service from tolerating more host failures than the number in `survives`. */
  readonly limit: string;
}

/**
 * Response of `lease switch` and the other operations that change a lease's holder: the lease's resulting state and
 * details of the move.
 */
export interface MoveAnswer extends Pick<
  LeaseRow,
  'name' | 'title' | 'holder' | 'epoch' | 'voters' | 'expiresInMs'
> {
  readonly from: string | null;
  readonly to: string | null;
  readonly tookMs: number;
  /** Set if the command waited until the lease's services were ready on the new holder. `tookMs` then includes that. */
  readonly isReady?: true;
  /** With `dryRun`, one line for each action that would be taken. */
  readonly plan?: readonly string[];
}

export interface ParkAnswer {
  readonly host: string;
  /** The display names of the affected leases. Empty means all leases that the host holds. */
  readonly leases: readonly string[];
  readonly parked: boolean;
}

export interface YieldAnswer {
  readonly host: string;
  /** The display names of the leases that the host gave up. */
  readonly leases: readonly string[];
  /** When the yield ends, in ISO 8601. Omitted during a shutdown. */
  readonly until?: string;
  /** With `undo`, whether a yield was in effect. */
  readonly undone?: boolean;
}

/** What `trellis lock` needs in order to request its lease directly from the guard process. */
export interface LockTicket {
  /** Path of the socket on which this host's guard process listens. Only root can connect to it. */
  readonly socket: string;
  readonly guardApiVersion: number;
  readonly lease: LeaseDesired;
  /** Host names by ID, for displaying the guard's messages. */
  readonly hosts: Readonly<Record<string, string>>;
}

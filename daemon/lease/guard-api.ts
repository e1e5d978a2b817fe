/**
 * The protocol between the daemon and its guard process, which holds this host's leases: one JSON value per line, on a
 * Unix socket that only root can open.
 *
 * A `desired` message contains the complete desired state, and is sent on connect and after every change. The guard
 * saves the latest one in its state directory, so it keeps working without a daemon, even after a reboot. The guard
 * never asks the daemon for permission to renew a lease or to stop a workload.
 */
import type { ConfirmedCopy } from '../../crdt/facts/storage-fact.ts';
import type { HostId, NodeId } from '../../crdt/ids.ts';
import type { CopySet } from './copy-set.ts';
import type { ChosenConfig, Epoch, Fence, LeaseName, OnLoss, Owner, ProfileName } from './model.ts';

export const guardApiVersion = 1;

/** The reason in a LEASE_BUSY reply while the lease is being handed over or released. The daemon retries on it. */
export const handoverInProgress = 'a handover is in progress';

/** The reason in a HANDOVER_ABORTED reply if the lease was parked in the meantime. */
export const abortedByPark = 'parked';

/** The complete desired state that the daemon sends to its guard process. */
export interface GuardDesired {
  readonly v: 1;
  readonly clusterId: string;
  readonly cluster8: string;
  readonly env: string;
  readonly self: HostId;
  /** The hosts of the environment, including those that only vote, with their addresses and identities. */
  readonly peers: readonly GuardPeer[];
  /**
   * All leases of the environment, including those that this host may not hold, because a voter refuses to grant a
   * lease that is not listed.
   */
  readonly leases: readonly LeaseDesired[];
  /**
   * The newest voter configuration known from gossip between daemons, or null. The guard adopts it if it is newer than
   * its own.
   */
  readonly chosen: ChosenConfig | null;
  /**
   * True only on the environment's founding host, which makes itself the first voter if no voter configuration is
   * known.
   */
  readonly isFounder: boolean;
  /** The desired voters, as selected by the holder of `planner/<env>`, or null to leave them unchanged. */
  readonly votersWanted: readonly HostId[] | null;
  /**
   * Whether an operator has frozen the environment or this host, which blocks acquiring and handing over leases. Held
   * leases are still renewed, and workloads are still stopped if their lease is lost.
   */
  readonly isFrozen: boolean;
  /**
   * The names of this host's failing health probes (container engine, data disk). If there are any, a holder hands its
   * lease over once a candidate is ready.
   */
  readonly failingProbes: readonly string[];
  /** Whether this host is a witness, which votes but holds no leases. */
  readonly isWitness: boolean;
  /** The daemon's TRELLIS_TIMEOUT_FACTOR. It applies to connecting to other guards, and never to lease timing. */
  readonly timeoutFactor?: number;
}

export interface GuardPeer {
  readonly host: HostId;
  readonly name: string;
  /** The host's libp2p peer id. The corresponding key signs the certificate of the host's guard process. */
  readonly node: NodeId;
  /** The addresses of the peer's guard process, as 'address:port'. Empty if unknown. */
  readonly addresses: readonly string[];
}

export interface LeaseDesired {
  readonly name: LeaseName;
  /** A display name, such as 'service db'. */
  readonly title: string;
  readonly profile: ProfileName;
  readonly onLoss: OnLoss;
  /**
   * The hosts that may hold the lease, in order of preference. Voters grant the lease only to these, and lower-ranked
   * hosts wait longer before requesting it.
   */
  readonly candidates: readonly HostId[];
  /**
   * Hosts that can acquire the lease only by force, because their storage replica is stale. Omitted when there are
   * none.
   */
  readonly forceable?: readonly HostId[];
  /**
   * Whether the daemon allows this host to acquire the lease: its storage is in sync, it is not drained, and no start
   * has failed.
   */
  readonly mayAcquire: boolean;
  /** The reason why this host may not acquire the lease, for display. Empty if it may. */
  readonly why: string;
  /** The code of `why`, if it has a specific one. */
  readonly whyCode?: string;
  /** Set if the only obstacle is that the containers are still being created. A handover then waits for them. */
  readonly isPreparing?: boolean;
  /** An optional fingerprint of the workload's configuration. When it changes, a failed workload is retried immediately. */
  readonly wish?: string;
  /** Blocks new acquisitions and handovers of this lease. */
  readonly isFrozen: boolean;
  /**
   * The name of the cgroup that is frozen when the lease is lost, matching [a-z0-9-]{1,80}. Null for leases without a
   * workload (planner, invitations, jobs).
   */
  readonly gate: string | null;
  /** The container addresses whose traffic is blocked unless the lease is held. */
  readonly traffic: readonly string[];
  readonly fence: Fence;
  /**
   * The command, as an argument list, that a new holder runs to make sure that the previous holder's host is off.
   * Required when `fence` is 'command'.
   */
  readonly fenceCommand: readonly string[];
  /** How much longer other hosts must wait after the lease expires without being released. */
  readonly lockDelayMs: number;
  /** The longest stop grace period of the workload, which a handover or release waits for. */
  readonly stopGraceMs?: number;
  /**
   * What happens when the holder's daemon dies. With `stay`, the host keeps the lease. With `move`, the lease is handed
   * over after 30 s if another host is ready. A `move` lease without a workload also moves after a clean daemon stop,
   * and is not acquired while the daemon is down.
   */
  readonly onDaemonDown: 'stay' | 'move';
  /** Set for leases of replicated storage, whose holder may have writes that no other host has. */
  readonly isReplicated?: true;
  /** If set, the voters store the set of current copies, which a standby leaves when it is this far behind. */
  readonly copyLagMsMax?: number;
}

// ---- Commands -------------------------------------------------------------------------------------------------------

export type GuardCommand =
  /**
   * Hands the lease over to `to`, or to the best ready candidate if null. Sent to the holder. Completes when the target
   * is active or the handover is aborted.
   */
  | {
      readonly kind: 'switch';
      readonly name: LeaseName;
      readonly to: HostId | null;
      readonly reason: string;
    }
  /** Stops the workload and releases the lease. Sent to the holder, which does not reacquire the lease for 15 s. */
  | { readonly kind: 'release'; readonly name: LeaseName; readonly reason: string }
  /**
   * Freezes the holder's workload for at most `maxMs` (1 to 4,000 ms; at most once every 2 s) to take a point-in-time
   * copy. Replies once the workload is frozen. The workload resumes automatically, and the lease is renewed in the
   * meantime.
   */
  | { readonly kind: 'pause'; readonly name: LeaseName; readonly maxMs: number }
  /** Ends a pause early. Fails if the workload did not stay frozen until now. */
  | { readonly kind: 'resume'; readonly name: LeaseName }
  /**
   * Acquires a lease until the client disconnects or the guard process stops (used for `trellis lock`, jobs and
   * invitations). Only one request per name is allowed, and `release` also cancels a pending one. The lease's epoch
   * (its ever-increasing counter) is at least `epochMin`, and exactly that if no epoch this high was ever granted, so
   * callers can use it to run numbered tasks at most once.
   */
  | {
      readonly kind: 'acquire';
      readonly lease: LeaseDesired;
      readonly waitMs: number;
      readonly epochMin?: Epoch;
    }
  /**
   * Parks one lease, or all held leases if `name` is null. A parked lease is stored durably and never expires, so it
   * survives a shutdown of all hosts.
   */
  | { readonly kind: 'park'; readonly name: LeaseName | null }
  | { readonly kind: 'unpark'; readonly name: LeaseName | null }
  /**
   * Takes a lease from a holder that an operator has declared dead. A parked lease, which never expires, is taken away,
   * but any other lease must expire first, because voters never end one early.
   */
  | {
      readonly kind: 'force-active';
      readonly name: LeaseName;
      /**
       * The host that the operator declared dead, or null if no holder was known. The command fails if a different host
       * holds the lease.
       */
      readonly of: HostId | null;
    }
  /**
   * Recovers from a lost quorum by making the surviving hosts the new voters, after waiting twice the longest lease
   * duration.
   */
  | {
      readonly kind: 'force-voters';
      readonly voters: readonly HostId[];
      readonly assertDead: readonly HostId[];
    }
  // The following commands are mostly the daemon's answers to requests from the guard process.
  /**
   * Reports whether the handover target is ready (image pulled, container created, storage nearly in sync), and if not,
   * why.
   */
  | {
      readonly kind: 'prepared';
      readonly name: LeaseName;
      readonly id: string;
      readonly isReady: boolean;
      readonly why: string;
    }
  /** Reports whether the holder's workload was stopped gracefully. */
  | {
      readonly kind: 'stopped';
      readonly name: LeaseName;
      readonly id: string;
      readonly isStopped: boolean;
      readonly why: string;
      /** For a release, the standbys that have the last write. Defaults to none. */
      readonly copies?: readonly HostId[];
    }
  /** Reports that the storage is active in this epoch, and how far each standby has got. Repeated every second. */
  | {
      readonly kind: 'confirm-copies';
      readonly name: LeaseName;
      readonly epoch: Epoch;
      readonly copies: readonly ConfirmedCopy[];
    }
  /** Reports whether the handover target has received the final storage changes. */
  | {
      readonly kind: 'settled';
      readonly name: LeaseName;
      readonly id: string;
      readonly isSettled: boolean;
      readonly why: string;
    }
  /**
   * Reports that the workload failed to start in this epoch. The guard releases the lease and does not retry here until
   * `desired` allows it.
   */
  | {
      readonly kind: 'start-failed';
      readonly name: LeaseName;
      readonly epoch: Epoch;
      readonly why: string;
    }
  /** Announces that the daemon is shutting down, temporarily or permanently. Held leases are not affected. */
  | { readonly kind: 'daemon-stopping' }
  /** Stops the guard process. Unless forced, this fails while the guard holds a lease or is needed as a voter. */
  | { readonly kind: 'exit'; readonly isForced: boolean };

/** The guard's reply to a command. `code` is one of the daemon's error codes. */
export type GuardReply =
  | {
      readonly isOk: true;
      readonly epoch?: Epoch;
      readonly holder?: HostId;
      /**
       * For an `acquire` of a lease with a cgroup: the files (one per cgroup hierarchy) to write a process id to, so
       * that the process and its children run in that cgroup. The cgroup is frozen unless the lease is valid, and is
       * empty when this reply is sent.
       */
      readonly gateProcs?: readonly string[];
      /**
       * For an `acquire` of a lease with a cgroup: the directory that contains the files `epoch` and `lease.json`,
       * which tell processes about their lease.
       */
      readonly leaseDir?: string;
    }
  | {
      readonly isOk: false;
      readonly code: string;
      readonly details: Readonly<Record<string, unknown>>;
    };

// ---- Notices and status
// -------------------------------------------------------------------------------------------------

/** A notification from the guard process that a client must act on or record as an event. */
export type GuardNotice =
  /**
   * The lease is held and its cgroup is thawed, so the workload can start. `isResumed` is true if the workload had only
   * been frozen and is running again.
   */
  | {
      readonly kind: 'open';
      readonly name: LeaseName;
      readonly epoch: Epoch;
      readonly isResumed: boolean;
    }
  /** The lease's workload may no longer run. Its processes were killed if `isKilled` is true, and are frozen otherwise. */
  | {
      readonly kind: 'closed';
      readonly name: LeaseName;
      readonly epoch: Epoch;
      readonly isKilled: boolean;
      readonly why: string;
    }
  | {
      readonly kind: 'prepare';
      readonly name: LeaseName;
      readonly id: string;
      readonly from: HostId;
    }
  | { readonly kind: 'stop'; readonly name: LeaseName; readonly id: string; readonly to: HostId }
  | {
      readonly kind: 'settle';
      readonly name: LeaseName;
      readonly id: string;
      readonly from: HostId;
    }
  /** A handover was aborted. The holder should restart the workload, and the target should discard its preparations. */
  | { readonly kind: 'resume'; readonly name: LeaseName; readonly id: string; readonly why: string }
  | {
      readonly kind: 'event';
      readonly event: string;
      readonly severity: 'info' | 'warn' | 'alarm';
      readonly name: LeaseName | null;
      readonly text: string;
    };

export type LeaseState =
  /** This host neither holds the lease nor tries to acquire it. */
  | 'idle'
  /** This host is waiting for another host's lease to expire, or for its next attempt. */
  | 'waiting'
  | 'acquiring'
  /** The lease was just acquired. Leftover processes are being killed before its cgroup is thawed. */
  | 'opening'
  | 'active'
  /** The lease is still held, but its workload is frozen because the lease expires in less than `freezeBeforeMs`. */
  | 'frozen'
  | 'handing-over'
  | 'parked';

/** The progress of a handover, as reported by the holder. */
export interface LeaseMoving {
  /** The target host, or null while several candidates are preparing and the best ready one has yet to be chosen. */
  readonly to: HostId | null;
  readonly step: 'preparing' | 'stopping' | 'clearing' | 'settling';
}

export interface LastGrant {
  readonly epoch: Epoch;
  readonly host: HostId;
}

export interface LeaseStatus {
  readonly name: LeaseName;
  readonly title: string;
  readonly state: LeaseState;
  /**
   * Set if the lease is parked (held without renewal) only because guard processes were stopped, and renewal will
   * resume automatically. Omitted if an operator parked it or it is not parked.
   */
  readonly isForMoment?: true;
  /**
   * The lease's epoch, which increases with every new holder: the one in which this host holds it, or else the newest
   * known.
   */
  readonly epoch: Epoch;
  /** The current holder as far as this guard knows, or null if there is none. */
  readonly holder: {
    readonly owner: Owner;
    readonly state: 'active' | 'parked';
    readonly remainMs: number;
  } | null;
  /** The time until this host's lease expires, in milliseconds, or null if it does not hold the lease. */
  readonly remainMs: number | null;
  readonly gate: 'none' | 'closed' | 'open' | 'clearing' | 'failed';
  /** The timing profile that the lease was granted with if this host holds it, and otherwise the configured profile. */
  readonly profile: ProfileName;
  readonly onLoss: OnLoss;
  readonly candidates: readonly HostId[];
  readonly mayAcquire: boolean;
  readonly why: string;
  /** The code of `why`. Omitted if that is empty, and by older guard processes. */
  readonly whyCode?: string;
  /** The handover in progress on the holder. Null or omitted if there is none. */
  readonly moving?: LeaseMoving | null;
  /**
   * The holder and epoch that this host most recently voted for since it booted. Omitted if it has not voted on this
   * lease, and by older guard processes.
   */
  readonly granted?: LastGrant;
  /** The newest set of current copies that this guard knows. Omitted if the lease has none. */
  readonly copies?: CopySet;
  /** The lease's recent history, newest last, with at most `historyMax` entries. */
  readonly history: readonly LeaseHistory[];
}

export const historyKinds = [
  'acquired',
  'released',
  'expired',
  'handed-over',
  'parked',
  'forced',
  'start-failed',
] as const;

export interface LeaseHistory {
  readonly epoch: Epoch;
  readonly host: HostId;
  readonly what: (typeof historyKinds)[number];
  readonly why: string;
  /** The time of the entry on this guard's wall clock. For display only. */
  readonly atWallMs: number;
}

/** The hardware watchdog that resets this host if the guard process stops feeding it. */
export interface GuardTimer {
  readonly path: string;
  /** The reason why leases cannot rely on the watchdog, or null if it works. */
  readonly fault: string | null;
  readonly resetMs: number;
  /**
   * False if the driver cannot disarm the watchdog once it is started. The host is then reset if the guard exits and
   * does not restart.
   */
  readonly isStoppable: boolean;
}

export interface GuardStatus {
  readonly v: 1;
  readonly env: string;
  readonly self: HostId;
  readonly session: string;
  readonly pid: number;
  readonly version: string;
  /**
   * The port on which the guard process listens for other guards. The `hello` message has it too, but as 0 if the guard
   * started before the host joined a cluster. Omitted by older guards.
   */
  readonly leasePort?: number;
  readonly chosen: ChosenConfig | null;
  readonly voters: readonly {
    readonly host: HostId;
    readonly isReachable: boolean;
    /**
     * True if the voter is online but abstains because it lost state. For a remote voter, this is inferred when it
     * sends requests but no responses.
     */
    readonly isSilent: boolean;
    /** Milliseconds since the voter's last message, or null if none was received. */
    readonly lastHeardMs: number | null;
  }[];
  readonly hasQuorum: boolean;
  /** How much longer this host must wait before it may vote, in milliseconds, or 0 if it is not waiting. */
  readonly silentMs: number;
  /**
   * True if this host has lost its on-disk voting state. It does not vote until it has been removed from the voters and
   * added again.
   */
  readonly hasForgotten: boolean;
  readonly isParked: boolean;
  /**
   * The reason why this host cannot freeze exclusive workloads, or null if it can. Freezing is tested with a real
   * process at startup and by `trellis doctor`.
   */
  readonly gateFault: string | null;
  /** Set while the guard cannot write its log, as on a full disk. */
  readonly isLogFailing?: true;
  /** Omitted by guards that do not support feature level 8. */
  readonly storesCopySets?: true;
  /** The state of the hardware watchdog. Omitted unless a lease uses `fence: watchdog`, and by older guards. */
  readonly timer?: GuardTimer;
  readonly leases: readonly LeaseStatus[];
  readonly counters: Readonly<Record<string, number>>;
}

// ---- Socket messages
// ------------------------------------------------------------------------------------------------------

export type ToGuard =
  /**
   * Subscribes to status updates and notices. A client that then sends `desired` is treated as the daemon; `trellis
   * lock` only acquires leases.
   */
  | { readonly kind: 'hello'; readonly v: number; readonly version: string }
  | { readonly kind: 'desired'; readonly desired: GuardDesired }
  | { readonly kind: 'command'; readonly id: number; readonly command: GuardCommand }
  | { readonly kind: 'status'; readonly id: number }
  /** Tests freezing, starting and killing a real process in a temporary cgroup. The result is sent as a reply. */
  | { readonly kind: 'test-gate'; readonly id: number };

export type FromGuard =
  | {
      readonly kind: 'hello';
      readonly v: number;
      readonly version: string;
      readonly pid: number;
      readonly leasePort: number;
    }
  /** Sent on connect, after every change, and once a second while any lease is held. */
  | { readonly kind: 'status'; readonly id: number | null; readonly status: GuardStatus }
  | { readonly kind: 'reply'; readonly id: number; readonly reply: GuardReply }
  | { readonly kind: 'notice'; readonly notice: GuardNotice };

/**
 * The basic types and limits of the lease protocol.
 *
 * Durations are in milliseconds, and messages carry only durations, never timestamps. Each host deliberately uses two
 * clocks (`Instant`). A holder measures its lease on a clock that keeps running during a suspend, so it never acts too
 * long. A voter measures how long it refuses other hosts on a clock that stops during a suspend, so it never grants the
 * lease again too early.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { NamedCopySet } from './copy-set.ts';

/**
 * The name of a lease: 'service/<env>/<id>', 'storage/<env>/<id>', 'planner/<env>', 'invite/<id>', 'job/<env>/<id>',
 * 'rollout/<env>/<id>' or 'lock/<name>'.
 */
export type LeaseName = string;

/**
 * Identifies one session of a guard process, as 24 hex digits. A restarted guard keeps the id if it can resume the
 * state saved during this boot, and otherwise creates a new one.
 */
export type LeaseSession = string;

/**
 * The holder of a lease, identified by both the host and the session of its guard process. A host that has lost its
 * state therefore counts as a different holder.
 */
export interface Owner {
  readonly host: HostId;
  readonly session: LeaseSession;
}

/** A Paxos ballot, ordered by counter, host and session. The session makes it unique. */
export interface Ballot extends Owner {
  readonly counter: number;
}

/**
 * The last Paxos ballot number that a guard process used. All of its leases share the counter, so no number is reused
 * even if a lease is removed and added again.
 */
export interface Ballots {
  last: number;
}

/**
 * A lease's fencing token. It increases with every change of owner and stays the same across renewals. Epochs start at
 * 1, and 0 means never held.
 */
export type Epoch = number;

export type ProfileName = 'fast' | 'wan' | 'fenced';

/** What happens to the workload when its lease expires. See `daemon/docs/internals/leases.md`. */
export type OnLoss = 'stop' | 'freeze' | 'keep';

/** The last-resort method for stopping a host whose workload cannot be frozen and killed before its lease expires. */
export type Fence = 'none' | 'panic' | 'watchdog' | 'command';

/**
 * A reading of both clocks, taken once per event. The values are fractional milliseconds from an arbitrary origin that
 * changes with each boot.
 */
export interface Instant {
  /**
   * CLOCK_MONOTONIC, on which voters measure how long they refuse other hosts and how long they must not vote after
   * losing their state.
   */
  readonly monoMs: number;
  /** The authority clock: the larger of CLOCK_MONOTONIC and CLOCK_BOOTTIME. Holders use it for lease expiry. */
  readonly authorityMs: number;
}

/**
 * One version of an environment's set of voters. It is identified by the hash of its canonical encoding, and refers to
 * the previous version.
 */
export interface VoterConfig {
  readonly env: string;
  /** The configuration's sequence number. The environment's first voter configuration is 0. */
  readonly n: number;
  /** The hash of the previous configuration, or '' for the first one. */
  readonly prevHash: string;
  /**
   * Starts at 0 and increases only when an operator forcibly replaces the voters. A configuration with a higher
   * generation supersedes all lower ones, regardless of `n`.
   */
  readonly generation: number;
  /** The voting hosts, sorted and without duplicates. Never empty. */
  readonly voters: readonly HostId[];
  /** The longest lease duration that a voter grants, called `M` in the protocol description. */
  readonly ttlMsMax: number;
  /**
   * The highest epoch that earlier voters granted for each lease, sorted by lease name. A new holder must get a higher
   * one.
   */
  readonly floors: readonly LeaseFloor[];
  /** The epoch that a new holder must exceed for any lease that is not listed in `floors`. */
  readonly floorRest: Epoch;
  /** The newest sets of current copies that earlier voters stored, sorted by lease name. Omitted if there are none. */
  readonly copies?: readonly NamedCopySet[];
}

export interface LeaseFloor {
  readonly name: LeaseName;
  readonly epoch: Epoch;
  readonly owner: Owner;
}

/** A voter configuration together with the votes that elected it, as sent to hosts that missed the election. */
export interface ChosenConfig {
  readonly config: VoterConfig;
  /**
   * The hosts that could vote on this configuration: the previous voters, or the surviving hosts if the voters were
   * forcibly replaced. Empty for the first configuration.
   */
  readonly electorate: readonly HostId[];
  /** The majority of the electorate that accepted the configuration. Empty for the first configuration. */
  readonly votes: readonly HostId[];
}

export const leaseLimits = Object.freeze({
  /** Maximum number of leases per environment and per guard. Further requests are rejected. */
  leasesMax: 4096,
  nameCharsMax: 160,
  candidatesMax: 64,
  votersMax: 7,
  /**
   * The maximum number of previous holders that a lease tracks as possibly still running, until its fence command has
   * succeeded for them.
   */
  unfencedMax: 16,
  /** Maximum size of a frame sent between guards. */
  frameBytesMax: 512 << 10,
  messagesPerFrameMax: 1024,
  /**
   * The upper bound for counters and epochs. It is unreachable in practice, and well within the exact integer range of
   * a double.
   */
  counterMax: 2 ** 48,
  historyMax: 32,
});

/** Whether the lease belongs to a service or storage, rather than to the planner, a job or a lock. */
export function isServiceOrStorageLease(name: LeaseName): boolean {
  return /^(?:service|storage)\//.test(name);
}

export function compareBallots(a: Ballot, b: Ballot): number {
  if (a.counter !== b.counter) return a.counter - b.counter;
  if (a.host !== b.host) return a.host < b.host ? -1 : 1;
  if (a.session !== b.session) return a.session < b.session ? -1 : 1;
  return 0;
}

export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}

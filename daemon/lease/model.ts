/**
 * The basic types and limits of the lease protocol: owners, ballots, epochs and voter configurations.
 *
 * Durations are in milliseconds, and messages carry only durations, never timestamps. Each host deliberately uses two
 * clocks (`Instant`). A holder's authority is measured on a clock that keeps running during a suspend, and an
 * acceptor's exclusion period on one that does not, so both err on the safe side.
 */
import type { HostId } from '../../crdt/ids.ts';

/**
 * The name of a lease: 'service/<env>/<id>', 'storage/<env>/<id>', 'planner/<env>', 'invite/<id>', 'job/<env>/<id>',
 * 'rollout/<env>/<id>' or 'lock/<name>'.
 */
export type LeaseName = string;

/**
 * A guard's session id, as 24 hex digits. A guard creates a new one whenever it cannot resume the state saved during
 * this boot.
 */
export type LeaseSession = string;

/** A lease owner is a guard session, not just a host. A host that has lost its state counts as a different owner. */
export interface Owner {
  readonly host: HostId;
  readonly session: LeaseSession;
}

/** A Paxos ballot, ordered by counter, host and session. The session makes it unique. */
export interface Ballot extends Owner {
  readonly counter: number;
}

/**
 * The last ballot counter that a guard used, shared by all of its leases. It lives as long as the session, so no ballot
 * is reused even if a lease is removed and added again.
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

/** The fencing method to use as a last resort when freezing and killing cannot empty a gate in time. */
export type Fence = 'none' | 'panic' | 'watchdog' | 'command';

/**
 * A reading of both clocks, taken once per event. The values are fractional milliseconds from an arbitrary origin that
 * changes with each boot.
 */
export interface Instant {
  /** CLOCK_MONOTONIC, which acceptors use for exclusion and abstention periods. */
  readonly monoMs: number;
  /** The authority clock: the larger of CLOCK_MONOTONIC and CLOCK_BOOTTIME. Holders use it for lease expiry. */
  readonly authorityMs: number;
}

/**
 * One configuration in an environment's chain of voter configurations, identified by the hash of its canonical
 * encoding.
 */
export interface VoterConfig {
  readonly env: string;
  /** The configuration's position in the chain. The founding host's configuration is 0. */
  readonly n: number;
  /** The hash of the previous configuration, or '' for the first one. */
  readonly prevHash: string;
  /**
   * Starts at 0 and increases only with a forced reconfiguration. A higher generation supersedes all lower ones,
   * regardless of n.
   */
  readonly generation: number;
  /** The voting hosts, sorted and without duplicates. Never empty. */
  readonly voters: readonly HostId[];
  /** The maximum exclusion period that an acceptor grants, called `M` in the protocol description. */
  readonly ttlMsMax: number;
  /** The epochs accepted under earlier voters, sorted by lease name. No new grant may start below them. */
  readonly floors: readonly LeaseFloor[];
  /** The epoch floor for all leases that are not listed in `floors`. */
  readonly floorRest: Epoch;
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
   * The hosts that could vote: the previous voters, or the survivors in a forced reconfiguration. Empty for the first
   * configuration.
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
  /** Maximum number of hosts that a lease with a fence command tracks as still to be fenced. */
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

/** The state shared by all leases on a host. It is updated by `GuardCore`. */
import type { HostId } from '../../crdt/ids.ts';
import type { Random } from '../base/ports.ts';
import { AttemptWindow } from './holder/attempt-window.ts';
import type { CoreStart } from './core-api.ts';
import type { GuardDesired } from './guard-api.ts';
import type { Ballots, Instant, LeaseName } from './model.ts';
import type { Electorate } from './chain/electorate.ts';
import type { HistoryEntry } from './history.ts';

export const commandMsMax = 5_000;

export interface Shared {
  readonly self: HostId;
  readonly random: Random;
  session: string;
  readonly ballots: Ballots;
  readonly attempts: AttemptWindow;
  /** The lease histories saved by earlier guard processes, by lease name. */
  readonly remembered: ReadonlyMap<LeaseName, readonly HistoryEntry[]>;
  electorate: Electorate | null;
  desired: GuardDesired | null;
  isDaemonHere: boolean;
  /** True if the daemon has connected and has not announced a shutdown. */
  isDaemonDue: boolean;
  /** The time at which the daemon disconnected without announcing a shutdown, or Infinity if it has not. */
  daemonGoneMs: number;
  /** The time at which the daemon disconnected, whether or not it shut down cleanly, or Infinity while it is connected. */
  daemonAwayMs: number;
  /**
   * The time of the most recent renewal of any lease, and the jittered fraction of the renewal period until the next
   * one.
   */
  renewedAtMs: number;
  renewFactor: number;
  /**
   * The leases that this host has just started waiting for. The voters must still be asked to notify it when they
   * become free.
   */
  watchDue: LeaseName[];
}

export function newShared(start: CoreStart, random: Random, now: Instant): Shared {
  const { self, attemptsMax } = start;
  return {
    self,
    random,
    session: '',
    ballots: { last: 0 },
    attempts: new AttemptWindow(attemptsMax),
    remembered: start.remembered ?? new Map(),
    electorate: null,
    desired: null,
    isDaemonHere: false,
    isDaemonDue: false,
    daemonGoneMs: Infinity,
    daemonAwayMs: now.authorityMs,
    renewedAtMs: -Infinity,
    renewFactor: 1,
    watchDue: [],
  };
}

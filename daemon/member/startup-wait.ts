/**
 * Holds off changes just after the daemon starts, because services on hosts that have not reported yet would appear to
 * be stopped. The existing network rules and containers are left alone until every other member has reported, or a few
 * seconds have passed.
 */
import type { MemberInfo, NodeApi } from '../node-api.ts';
import { reportedInstances } from '../plan/reported.ts';
import type { Clock } from '../base/ports.ts';
import { instancesTopic } from '../../crdt/facts/instances-fact.ts';
import type { Timers } from '../../plugins/timers.ts';

const othersMsMax = 6_000;
/**
 * The maximum time to wait for this host's container list at startup. It is slightly longer than the timeout for
 * requests to the container engine.
 */
const ownMsMax = 12_000;
const pollMs = 50;

export interface StartupWaitOptions {
  readonly node: Pick<NodeApi, 'self' | 'fact' | 'facts' | 'members'>;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Whether the daemon has learned which leases this host holds from the guard, the separate process that manages them. */
  readonly isGuardKnown: () => boolean;
  readonly onWaitOver: () => void;
}

export class StartupWait {
  readonly #options: StartupWaitOptions;
  #startedMs: number | null = null;
  #isOver = false;

  constructor(options: StartupWaitOptions) {
    this.#options = options;
  }

  start(): void {
    this.#startedMs = this.#options.clock.monotonicMs();
    const stop = this.#options.timers.every(pollMs, () => {
      if (!this.isOver()) return;
      stop();
      this.#options.onWaitOver();
    });
  }

  /** Whether every host has reported its instances or is known to be offline. Once true, this stays true. */
  isOver(): boolean {
    this.#isOver ||= this.#hasAllReports();
    return this.#isOver;
  }

  #hasAllReports(): boolean {
    const { node, clock, isGuardKnown } = this.#options;
    // Plugins may ask while they start, before the wait has begun.
    if (this.#startedMs === null) return false;
    const reported = new Set<string>(node.facts(instancesTopic).map((fact) => fact.owner));
    const forMs = clock.monotonicMs() - this.#startedMs;
    const isAwaited = (one: MemberInfo): boolean =>
      !reported.has(one.node) &&
      (one.isSelf
        ? forMs < ownMsMax
        : forMs < othersMsMax && (one.lastSeenMs === null || one.liveness !== 'dead'));
    const all = node.members().filter(({ liveness }) => liveness !== 'left');
    const isGuardAwaited = forMs < othersMsMax && !isGuardKnown() && this.#runsUnderLease();
    return !all.some(isAwaited) && !isGuardAwaited;
  }

  /**
   * Whether a running container on this host requires a lease. If so, startup waits until the lease's state is known,
   * because traffic to the container would not be routed without it.
   */
  #runsUnderLease(): boolean {
    const { node } = this.#options;
    const own = node.fact(instancesTopic, node.self.node)?.value;
    return reportedInstances(own).some(({ lease, state }) => lease != null && state === 'running');
  }
}

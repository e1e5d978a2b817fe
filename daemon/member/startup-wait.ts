/**
 * Delays changes after the daemon starts, when anything not yet reported would appear to be stopped. The previous
 * daemon's network rules and the running containers are left alone until every other member has reported, or a few
 * seconds have passed.
 */
import { enginePlugin } from '../alerts/host-faults.ts';
import type { MemberInfo, NodeApi } from '../node-api.ts';
import { reportedInstances } from '../plan/reported.ts';
import type { Clock, Timer } from '../ports.ts';

const othersMsMax = 6_000;
/** The wait for the local container list, which is slightly longer than the container engine's timeout. */
const ownMsMax = 12_000;
const pollMs = 50;

export interface StartupWaitOptions {
  readonly node: Pick<NodeApi, 'self' | 'fact' | 'facts' | 'members'>;
  readonly clock: Clock;
  /** Whether the guard process has reported which leases this host holds. */
  readonly isGuardKnown: () => boolean;
  /** Called once, when the startup wait is over. */
  readonly onWaitOver: () => void;
}

export class StartupWait {
  readonly #options: StartupWaitOptions;
  #timer: Timer | null = null;
  #startedMs = 0;
  #isOver = false;

  constructor(options: StartupWaitOptions) {
    this.#options = options;
  }

  start(): void {
    this.#startedMs = this.#options.clock.monotonicMs();
    this.#schedulePoll();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Whether every host has reported its instances or is known to be offline. Once true, this stays true. */
  isOver(): boolean {
    this.#isOver ||= this.#hasAllReports();
    return this.#isOver;
  }

  #schedulePoll(): void {
    this.#timer = this.#options.clock.setTimer(pollMs, () => {
      if (this.isOver()) this.#options.onWaitOver();
      else this.#schedulePoll();
    });
  }

  #hasAllReports(): boolean {
    const { node, clock, isGuardKnown } = this.#options;
    const reported = new Set<string>(node.facts(enginePlugin).map((fact) => fact.owner));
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
   * Whether a local instance runs under a lease. Its ports would not be routed until the guard process has reported
   * that lease.
   */
  #runsUnderLease(): boolean {
    const { node } = this.#options;
    const own = node.fact(enginePlugin, node.self.node)?.value;
    return reportedInstances(own).some(({ lease, state }) => lease != null && state === 'running');
  }
}

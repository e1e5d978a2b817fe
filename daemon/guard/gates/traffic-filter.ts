/**
 * Manages the packet filter rules that cut off an exclusive container's traffic when its lease expires, and reports
 * when they fail. They are a second line of defense after freezing the container.
 */
import type { Log } from '../../ports.ts';
import type { GuardDesired, GuardNotice } from '../../lease/guard-api.ts';
import type { Clocks } from '../clocks.ts';
import { openUntil, type LeaseTable } from '../lease-table.ts';
import { TrafficGate } from './traffic.ts';
import type { Core } from '../event-loop.ts';

export class TrafficFilter {
  readonly #clocks: Clocks;
  readonly #log: Log;
  /** The manager of the nftables rules, or null until some lease has container addresses to filter. */
  gate: TrafficGate | null = null;
  #reportedFault: string | null = null;

  constructor(clocks: Clocks, log: Log) {
    this.#clocks = clocks;
    this.#log = log;
  }

  /** The reason why the traffic of expired leases cannot be blocked, or null if blocking works or is not needed. */
  get fault(): string | null {
    return this.gate?.fault ?? null;
  }

  /**
   * Updates the container addresses to filter. Also passes on the current lease deadlines, so that a restarted guard
   * process does not block the traffic of leases that are still valid.
   */
  follow(table: LeaseTable, desired: GuardDesired, core: Core): void {
    const wanted = new Map(
      table
        .all()
        .filter(({ traffic }) => traffic.length > 0)
        .map(({ name, traffic }) => [name, traffic] as const),
    );
    if (wanted.size > 0 && this.gate === null) {
      this.gate = new TrafficGate({
        cluster8: desired.cluster8,
        host4: desired.self.slice(0, 4),
        log: this.#log,
        nowMs: () => this.#clocks.now().authorityMs,
      });
    }
    const now = this.#clocks.now();
    this.gate?.setLeases(wanted, openUntil(core.status(now, 0).leases, now.authorityMs));
  }

  /**
   * Returns an event if the packet filter rules have started failing or have recovered, or null. A failure is only a
   * warning, because freezing the workload is what guarantees exclusivity.
   */
  news(): GuardNotice | null {
    const { fault } = this;
    if (fault === this.#reportedFault) return null;
    this.#reportedFault = fault;
    return {
      kind: 'event',
      event: 'lease.traffic-gate',
      severity: fault === null ? 'info' : 'warn',
      name: null,
      text:
        fault === null
          ? 'the packet filter rules for exclusive services are working again'
          : `the packet filter cannot block the traffic of exclusive services, so they are only frozen, not cut off from the network, when their lease expires: ${fault}`,
    };
  }
}

/**
 * Releases a lease whose workload has stopped while the daemon is down. Only the daemon can start it again, and as long
 * as the lease is held, the other hosts report the workload as running and cannot take over.
 */
import type { GuardCommand, GuardDesired, GuardReply, GuardStatus } from '../lease/guard-api.ts';
import type { LeaseName } from '../lease/model.ts';

/** Long enough for a package upgrade that restarts both the container engine and the daemon. */
export const stoppedMsMax = 20_000;

export interface StoppedWorkloadsParts {
  readonly nowMs: () => number;
  readonly desired: () => GuardDesired | null;
  readonly status: () => Pick<GuardStatus, 'hasQuorum' | 'leases'>;
  readonly isEmpty: (gate: string) => boolean;
  readonly ask: (command: GuardCommand) => Promise<GuardReply>;
}

export class StoppedWorkloads {
  readonly #parts: StoppedWorkloadsParts;
  #hasDaemon = false;
  /** When each lease's workload was last seen running since the daemon disconnected. */
  readonly #runningMs = new Map<LeaseName, number>();

  constructor(parts: StoppedWorkloadsParts) {
    this.#parts = parts;
  }

  onDaemon(isConnected: boolean): void {
    this.#hasDaemon = isConnected;
    this.#runningMs.clear();
    this.check();
  }

  /** Call this periodically. */
  check(): void {
    const { nowMs, isEmpty, ask } = this.#parts;
    const desired = this.#parts.desired();
    if (this.#hasDaemon || desired === null) return;
    const { hasQuorum, leases } = this.#parts.status();
    const active = new Set(leases.flatMap(({ name, state }) => (state === 'active' ? name : [])));
    for (const { name, gate, mayAcquire, isFrozen } of desired.leases) {
      if (gate === null || !active.has(name)) continue;
      if (!isEmpty(gate)) this.#runningMs.set(name, nowMs());
      const isStopped = nowMs() - (this.#runningMs.get(name) ?? Infinity) >= stoppedMsMax;
      // Keep a lease that the daemon could not get back when it returns.
      const canReturn = hasQuorum && mayAcquire && !isFrozen && !desired.isFrozen;
      if (!isStopped || !canReturn) continue;
      this.#runningMs.set(name, nowMs());
      void ask({ kind: 'release', name, reason: 'its services stopped while the daemon was down' });
    }
  }
}

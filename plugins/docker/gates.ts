/**
 * Tracks which cgroup gates are open. Only behind an open gate may exclusive containers be started or even queried.
 *
 * The state comes from the guard process, or from the desired state if there is no guard. An unknown gate counts as
 * closed, because a call on a frozen container hangs in the engine and blocks everything that waits for that container.
 */
import type { DesiredView } from '../api.ts';
import type { GateState } from './diff.ts';

export interface OpenGate {
  readonly epoch: number;
  /** False during a handover, when running containers are left alone and none are started. */
  readonly mayStart: boolean;
}

export class Gates {
  #open: ReadonlyMap<string, OpenGate> = new Map();
  #isSetByGuard = false;

  /** Sets the gates that are currently open, by lease. */
  set(open: ReadonlyMap<string, OpenGate>): void {
    this.#isSetByGuard = true;
    this.#open = open;
  }

  setView(view: DesiredView): void {
    if (this.#isSetByGuard) return;
    const open = new Map<string, OpenGate>();
    for (const { exclusive } of view.instances)
      if (exclusive !== undefined && exclusive.epoch !== null)
        open.set(exclusive.lease, { epoch: exclusive.epoch, mayStart: true });
    this.#open = open;
  }

  isOpen(lease: string): boolean {
    return this.#open.has(lease);
  }

  /** Returns the lease's epoch, or null if its gate is closed. */
  epochOf(lease: string): number | null {
    return this.#open.get(lease)?.epoch ?? null;
  }

  stateOf(lease: string): GateState {
    const gate = this.#open.get(lease);
    return gate === undefined ? 'closed' : gate.mayStart ? 'open' : 'resting';
  }
}

/**
 * Tracks the state of each lease's "gate", the cgroup that is frozen (closed) unless the lease is valid. Its containers
 * may be started or even inspected only while the gate is open.
 *
 * The state comes from the guard process, which holds the leases, or from the desired state if there is no guard. An
 * unknown gate counts as closed, because a call on a frozen container hangs in the engine and blocks everything that
 * waits for that container.
 */
import type { DesiredView, DesiredInstance } from '../../api.ts';
import type { GateState } from '../containers/diff.ts';
import { label, type Labels } from '../labels.ts';

export interface OpenGate {
  readonly epoch: number;
  /**
   * False while the lease is being handed over to another host. Running containers are then left alone, and none are
   * started.
   */
  readonly mayStart: boolean;
}

export class Gates {
  #open: ReadonlyMap<string, OpenGate> = new Map();
  #isSetByGuard = false;

  /** Sets the leases whose containers may currently run on this host. */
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

  /** Whether the container with these labels may be frozen, because its lease is not held. */
  mayBeFrozen(labels: Labels): boolean {
    const lease = labels[label.lease];
    return lease !== undefined && !this.isOpen(lease);
  }

  /** Whether the instance needs no lease, or this host holds it. Only then is it safe to inspect its container. */
  allows({ exclusive }: Pick<DesiredInstance, 'exclusive'>): boolean {
    return exclusive === undefined || this.isOpen(exclusive.lease);
  }

  /**
   * Returns the lease's epoch (a number that increases with every new holder), or null if its containers may not run on
   * this host.
   */
  epochOf(lease: string): number | null {
    return this.#open.get(lease)?.epoch ?? null;
  }

  stateOf(lease: string): GateState {
    const gate = this.#open.get(lease);
    return gate === undefined ? 'closed' : gate.mayStart ? 'open' : 'resting';
  }
}

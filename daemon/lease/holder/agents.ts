/**
 * Keeps one agent (the object that manages a lease on this host) for each lease that this host holds or may hold. An
 * agent is created on demand, reevaluated after an event or deadline, and removed when idle.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { LeaseAgent } from './agent.ts';
import type { Lease, LeaseMemory } from './lease.ts';
import type { Message } from '../wire/messages.ts';
import { leaseLimits, type LeaseName } from '../model.ts';
import type { Shared } from '../shared.ts';
import type { EventContext } from '../event-context.ts';

/**
 * The minimum interval between checks of all lease deadlines. It prevents a busy loop if a component reports a deadline
 * in the past.
 */
export const sweepMsMin = 1;

/** The messages about a single lease that this host receives from voters and from other hosts that could hold it. */
export type AgentMessage = Extract<
  Message,
  { kind: 'promise' | 'accepted' | 'reject' | 'copies-stored' | 'learn' | 'expired' | 'handover' }
>;

export class Agents {
  readonly #shared: Shared;
  readonly #byName = new Map<LeaseName, LeaseAgent>();
  readonly #touched: LeaseAgent[] = [];

  constructor(shared: Shared) {
    this.#shared = shared;
  }

  get byName(): ReadonlyMap<LeaseName, LeaseAgent> {
    return this.#byName;
  }

  get(name: LeaseName): LeaseAgent | undefined {
    return this.#byName.get(name);
  }

  *leases(): Iterable<Lease> {
    for (const { lease } of this.#byName.values()) yield lease;
  }

  /**
   * Returns the object that manages the lease on this host, creating it if necessary. Returns null if the lease limit
   * is reached.
   */
  add(name: LeaseName): LeaseAgent | null {
    const known = this.#byName.get(name);
    if (known) return known;
    if (this.#byName.size >= leaseLimits.leasesMax) return null;
    const agent = new LeaseAgent(name, this.#shared);
    this.#byName.set(name, agent);
    return agent;
  }

  /** Marks the lease to be reevaluated before the current event finishes. */
  touch(agent: LeaseAgent | undefined | null): void {
    if (agent && !this.#touched.includes(agent)) this.#touched.push(agent);
  }

  each(act: (agent: LeaseAgent) => void): void {
    for (const agent of this.#byName.values()) {
      act(agent);
      this.touch(agent);
    }
  }

  volatile(): readonly LeaseMemory[] {
    const states: LeaseMemory[] = [];
    for (const agent of this.#byName.values()) states.push(agent.lease.volatile());
    return states;
  }

  /**
   * Gives up all parked leases (held without renewal), because the voters are being forcibly replaced and the new ones
   * will not know about them. Returns true once none of their workloads is running.
   */
  endParks(turn: EventContext): boolean {
    let isDone = true;
    for (const agent of this.#byName.values()) {
      if (agent.lease.isParked) {
        agent.lease.forcedOut(turn);
        this.touch(agent);
      }
      if (agent.lease.isOusted) isDone = false;
    }
    return isDone;
  }

  get hasTouched(): boolean {
    return this.#touched.length > 0;
  }

  onMessage(from: HostId, message: AgentMessage, turn: EventContext): void {
    const isOwnPark =
      message.kind === 'learn' && message.state === 'parked' && message.owner.host === turn.self;
    // Voters may still reserve a lease for this host that it no longer needs or knows about. Start managing that lease,
    // so that it can be released.
    const agent = isOwnPark ? this.add(message.name) : this.#byName.get(message.name);
    if (!agent) return;
    if (message.kind === 'learn') agent.onLearn(from, message, turn);
    else if (message.kind === 'expired') agent.onExpired(message, turn);
    else if (message.kind === 'handover') agent.lease.handovers.onMessage(from, message, turn);
    else if (message.kind === 'copies-stored') agent.lease.copies.onStored(from, message, turn);
    else agent.onAnswer(from, message, turn);
    this.touch(agent);
  }

  /**
   * Reevaluates every lease whose deadline has passed, and any others that can be renewed along with them. Returns the
   * next deadline.
   */
  settleDue(turn: EventContext): number {
    for (const agent of this.#byName.values()) {
      if (agent.dueMs > turn.authorityMs) continue;
      this.#settle(agent, turn);
      this.#forgetIdle(agent);
    }
    let dueMs = Infinity;
    const isRenewing = this.#shared.renewedAtMs === turn.authorityMs;
    for (const agent of this.#byName.values()) {
      if (isRenewing && agent.isRenewalDue(turn)) this.#settle(agent, turn);
      if (agent.dueMs < dueMs) dueMs = agent.dueMs;
    }
    this.#callWaiting();
    return dueMs;
  }

  /** Reevaluates the leases that the current event has affected (see `touch`), and returns their next deadline. */
  settleTouched(turn: EventContext): number {
    let dueMs = Infinity;
    while (this.#touched.length > 0) {
      const agent = this.#touched.pop()!;
      this.#settle(agent, turn);
      if (agent.dueMs < dueMs) dueMs = agent.dueMs;
      this.#forgetIdle(agent);
      if (this.#touched.length === 0) this.#callWaiting();
    }
    return dueMs;
  }

  #forgetIdle(agent: LeaseAgent): void {
    if (agent.lease.desired !== null || !agent.lease.isIdle) return;
    this.#byName.delete(agent.lease.name);
    // Stop counting this lease toward the limit on concurrent acquisition attempts, in case an attempt was still in
    // progress.
    this.#shared.attempts.leave(agent.lease.name);
  }

  /** Lets queued leases start their acquisition attempts if the number of running attempts has dropped below the limit. */
  #callWaiting(): void {
    const isTrying = (name: LeaseName): boolean =>
      this.#byName.get(name)?.lease.proposer.purpose === 'acquire';
    for (const name of this.#shared.attempts.call(isTrying)) this.touch(this.#byName.get(name));
  }

  #settle(agent: LeaseAgent, turn: EventContext): void {
    agent.settle(turn);
    agent.dueMs = Math.max(agent.nextMs(), turn.authorityMs + sweepMsMin);
  }
}

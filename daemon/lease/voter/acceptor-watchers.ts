/**
 * The notifications that a voter sends on its own. It tells waiting hosts that a lease expired or was released, and
 * reminds a host that has reserved a lease indefinitely when that blocks another host. A host that misses a
 * notification retries later anyway.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { AcceptorResponses } from './acceptor-responses.ts';
import type { Expired, Learn } from '../wire/messages.ts';
import { leaseLimits, type LeaseName, type Owner } from '../model.ts';
import type { VoterLease } from './voter-lease.ts';
import type { EventContext } from '../event-context.ts';

/** A host's subscription to notifications about a lease expires after this long unless the host repeats it. */
const watchMs = 10_000;
/**
 * The minimum interval between reminders that a lease is parked (reserved indefinitely), whether to its holder or to
 * the other voters.
 */
const parkHintMs = 1_000;

export interface WatcherPorts {
  env(): string;
  voters(): readonly HostId[];
  /** Returns how much longer other hosts must wait after the lease expires without being released. */
  lockDelayMs(name: LeaseName): number;
}

export class Watchers {
  readonly #ports: WatcherPorts;
  readonly #answers: AcceptorResponses;
  /** The earliest time at which any grant can expire, on the monotonic clock. */
  #dueMs = Infinity;

  constructor(ports: WatcherPorts, answers: AcceptorResponses) {
    this.#ports = ports;
    this.#answers = answers;
  }

  nextMs(): number {
    return this.#dueMs;
  }

  /** Ensures that grants are checked for expiry no later than this time. */
  dueAtLatest(atMs: number): void {
    if (atMs < this.#dueMs) this.#dueMs = atMs;
  }

  /**
   * Subscribes a host to notifications about the lease, and immediately reports the lease's state to it, even if the
   * subscriber list is full.
   */
  add(from: HostId, lease: VoterLease, turn: EventContext): void {
    const watchers = (lease.watchers ??= new Map());
    if (!watchers.has(from) && watchers.size >= leaseLimits.candidatesMax)
      for (const [host, untilMs] of watchers) if (turn.monoMs >= untilMs) watchers.delete(host);
    if (watchers.has(from) || watchers.size < leaseLimits.candidatesMax)
      watchers.set(from, turn.monoMs + watchMs);
    if (lease.parked) turn.send(from, this.#learn(lease, lease.parked.owner, 0, 'parked'));
    else if (lease.owner && turn.monoMs < lease.untilMs)
      turn.send(from, this.#learn(lease, lease.owner, lease.untilMs - turn.monoMs, 'active'));
    else turn.send(from, this.#expired(lease));
  }

  /** Notifies subscribed hosts of leases that have expired. */
  tick(seats: Iterable<VoterLease>, isSilent: boolean, turn: EventContext): void {
    if (turn.monoMs < this.#dueMs) return;
    let dueMs = Infinity;
    for (const lease of seats) {
      if (lease.isExpiryReported || lease.granted === null) continue;
      const endMs = lease.untilMs + this.#ports.lockDelayMs(lease.name);
      if (turn.monoMs < endMs) {
        if (endMs < dueMs) dueMs = endMs;
      } else {
        lease.isExpiryReported = true;
        if (!isSilent && !lease.parked) this.notifyExpired(lease, turn);
      }
    }
    this.#dueMs = dueMs;
  }

  notifyExpired(lease: VoterLease, turn: EventContext): void {
    lease.isExpiryReported = true;
    if (!lease.watchers) return;
    for (const [host, untilMs] of lease.watchers) {
      if (turn.monoMs >= untilMs) lease.watchers.delete(host);
      else this.#answers.send(lease, host, this.#expired(lease), turn);
    }
  }

  /**
   * Reminds a host that it has parked the lease (reserved it indefinitely). A host that has forgotten this, for example
   * in a reboot, responds by giving the lease up.
   */
  hintPark(lease: VoterLease, turn: EventContext): void {
    if (!lease.parked || turn.monoMs < lease.parkHintAtMs) return;
    lease.parkHintAtMs = turn.monoMs + parkHintMs;
    turn.send(lease.parked.owner.host, this.#learn(lease, lease.parked.owner, 0, 'parked'));
  }

  /**
   * Tells the other voters that the requesting host has the lease reserved and is back, so that they accept its
   * requests. They may have missed the reservation and may no longer consider that host eligible.
   */
  passOnPark(from: HostId, lease: VoterLease | null, turn: EventContext): void {
    if (lease?.parked?.owner.host !== from || turn.monoMs < lease.parkPassedOnAtMs) return;
    lease.parkPassedOnAtMs = turn.monoMs + parkHintMs;
    const learn = this.#learn(lease, lease.parked.owner, 0, 'parked');
    for (const voter of this.#ports.voters())
      if (voter !== turn.self && voter !== from) turn.send(voter, learn);
  }

  #learn(lease: VoterLease, owner: Owner, remainMs: number, state: Learn['state']): Learn {
    const env = this.#ports.env();
    const epoch = state === 'parked' && lease.parked ? lease.parked.epoch : lease.maxEpoch;
    return { kind: 'learn', env, name: lease.name, owner, epoch, remainMs, state };
  }

  #expired(lease: VoterLease): Expired {
    const env = this.#ports.env();
    return { kind: 'expired', env, name: lease.name, epoch: lease.maxEpoch };
  }
}

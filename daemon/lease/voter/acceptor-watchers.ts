/**
 * The notifications that a voter sends on its own. It tells waiting candidates that a grant expired or was released,
 * and tells a host that its parked lease is blocking another. A candidate that misses a notification retries later
 * anyway.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { Answers } from './acceptor-answers.ts';
import type { Expired, Learn } from '../wire/messages.ts';
import { leaseLimits } from '../model.ts';
import type { LeaseName, Owner } from '../model.ts';
import type { Seat } from './seat.ts';
import type { Turn } from '../turn.ts';

/** A candidate's watch expires after this long unless it is repeated. */
const watchMs = 10_000;
/** Minimum interval between notifications about a parked lease, to the host that parked it and to the other voters. */
const parkHintMs = 1_000;

export interface WatcherPorts {
  env(): string;
  voters(): readonly HostId[];
  /** Returns how much longer other hosts must wait after the lease expires without being released. */
  lockDelayMs(name: LeaseName): number;
}

export class Watchers {
  readonly #ports: WatcherPorts;
  readonly #answers: Answers;
  /** The earliest time at which any grant can expire, on the monotonic clock. */
  #dueMs = Infinity;

  constructor(ports: WatcherPorts, answers: Answers) {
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

  /** Registers a candidate's watch and immediately reports the lease's state, even if the watcher list is full. */
  add(from: HostId, seat: Seat, turn: Turn): void {
    const watchers = (seat.watchers ??= new Map());
    if (!watchers.has(from) && watchers.size >= leaseLimits.candidatesMax)
      for (const [host, untilMs] of watchers) if (turn.monoMs >= untilMs) watchers.delete(host);
    if (watchers.has(from) || watchers.size < leaseLimits.candidatesMax)
      watchers.set(from, turn.monoMs + watchMs);
    if (seat.parked) turn.send(from, this.#learn(seat, seat.parked.owner, 0, 'parked'));
    else if (seat.owner && turn.monoMs < seat.untilMs)
      turn.send(from, this.#learn(seat, seat.owner, seat.untilMs - turn.monoMs, 'active'));
    else turn.send(from, this.#expired(seat));
  }

  /** Notifies watchers of grants that have expired. */
  tick(seats: Iterable<Seat>, isSilent: boolean, turn: Turn): void {
    if (turn.monoMs < this.#dueMs) return;
    let dueMs = Infinity;
    for (const seat of seats) {
      if (seat.isExpiryTold || seat.granted === null) continue;
      const endMs = seat.untilMs + this.#ports.lockDelayMs(seat.name);
      if (turn.monoMs < endMs) {
        if (endMs < dueMs) dueMs = endMs;
      } else {
        seat.isExpiryTold = true;
        if (!isSilent && !seat.parked) this.tellExpired(seat, turn);
      }
    }
    this.#dueMs = dueMs;
  }

  /** Notifies the lease's watchers that its grant expired or was released. */
  tellExpired(seat: Seat, turn: Turn): void {
    seat.isExpiryTold = true;
    if (!seat.watchers) return;
    for (const [host, untilMs] of seat.watchers) {
      if (turn.monoMs >= untilMs) seat.watchers.delete(host);
      else this.#answers.send(seat, host, this.#expired(seat), turn);
    }
  }

  /**
   * Reminds the host that parked the lease. If it has lost track of the park, for example in a reboot, it responds by
   * ending it.
   */
  hintPark(seat: Seat, turn: Turn): void {
    if (!seat.parked || turn.monoMs < seat.parkHintAtMs) return;
    seat.parkHintAtMs = turn.monoMs + parkHintMs;
    turn.send(seat.parked.owner.host, this.#learn(seat, seat.parked.owner, 0, 'parked'));
  }

  /**
   * Tells the other voters to admit the host that parked the lease, now that it is back. Some may never have learned of
   * the park and may no longer consider that host a candidate.
   */
  passOnPark(from: HostId, seat: Seat | null, turn: Turn): void {
    if (seat?.parked?.owner.host !== from || turn.monoMs < seat.parkPassedOnAtMs) return;
    seat.parkPassedOnAtMs = turn.monoMs + parkHintMs;
    const learn = this.#learn(seat, seat.parked.owner, 0, 'parked');
    for (const voter of this.#ports.voters())
      if (voter !== turn.self && voter !== from) turn.send(voter, learn);
  }

  #learn(seat: Seat, owner: Owner, remainMs: number, state: Learn['state']): Learn {
    const env = this.#ports.env();
    const epoch = state === 'parked' && seat.parked ? seat.parked.epoch : seat.maxEpoch;
    return { kind: 'learn', env, name: seat.name, owner, epoch, remainMs, state };
  }

  #expired(seat: Seat): Expired {
    const env = this.#ports.env();
    return { kind: 'expired', env, name: seat.name, epoch: seat.maxEpoch };
  }
}

/**
 * A voter's bounded state for all leases. Grants and promises last as long as the guard, while the highest epochs and
 * parked leases are permanent. Evicting a lease raises a shared epoch floor, below which no evicted lease can start
 * again.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { DurableRecord } from '../core-api.ts';
import { leaseLimits } from '../model.ts';
import type { Ballot, Epoch, LeaseFloor, LeaseName, Owner } from '../model.ts';
import { longAgoMs, newSeat } from './seat.ts';
import type { Seat } from './seat.ts';
import type { Turn } from '../turn.ts';

/** One lease's state as returned by `volatile()`. It contains only plain values. */
export type SeatState = readonly [
  name: LeaseName,
  promised: Ballot | null,
  granted: Ballot | null,
  untilMs: number,
  maxEpoch: Epoch,
  maxOwner: Owner | null,
  isReleased: boolean,
  released: Ballot | null,
  /** Missing in state saved by older guards. */
  unfenced?: readonly HostId[] | null,
];

export interface SeatPorts {
  /** Returns how much longer other hosts must wait after the lease expires without being released. */
  lockDelayMs(name: LeaseName): number;
  /** Whether the lease is in the environment's desired state. Only leases that are not can be evicted. */
  isListed(name: LeaseName): boolean;
}

export class Seats {
  readonly #ports: SeatPorts;
  readonly #byName = new Map<LeaseName, Seat>();
  #floorRest: Epoch = 0;

  constructor(ports: SeatPorts) {
    this.#ports = ports;
  }

  // ---- Lookup
  // --------------------------------------------------------------------------------------------------------

  get(name: LeaseName): Seat | null {
    return this.#byName.get(name) ?? null;
  }

  all(): Iterable<Seat> {
    return this.#byName.values();
  }

  /** Returns the lease's state, creating it if necessary. Returns null if the lease limit is reached. */
  getOrMake(name: LeaseName, turn: Turn): Seat | null {
    const seat = this.#byName.get(name);
    if (seat) return seat;
    if (this.#byName.size >= leaseLimits.leasesMax && !this.#forgetOne(turn)) return null;
    return this.#make(name);
  }

  /**
   * Evicts a lease that is no longer configured and raises the shared epoch floor to its epoch. Losing its promise is
   * safe, because mutual exclusion depends on grants. The lease with the lowest epoch goes first, so that the high
   * epochs of jobs do not raise the floor for all others.
   */
  #forgetOne(turn: Turn): boolean {
    let lowest: Seat | null = null;
    for (const seat of this.#byName.values()) {
      const endMs = seat.untilMs + this.#ports.lockDelayMs(seat.name);
      if (turn.monoMs < endMs || seat.pending > 0 || seat.parked) continue;
      if (this.#ports.isListed(seat.name)) continue;
      if (lowest === null || seat.maxEpoch < lowest.maxEpoch) lowest = seat;
    }
    if (lowest === null) return false;
    const { name, maxEpoch } = lowest;
    this.#byName.delete(name);
    const records: DurableRecord[] = [{ kind: 'dropped', name }];
    if (maxEpoch > this.#floorRest) {
      this.#floorRest = maxEpoch;
      records.unshift({ kind: 'floor-rest', epoch: maxEpoch });
    }
    // Write both records atomically. Dropping the lease without raising the floor would allow its epochs to be reused.
    turn.persist(records);
    return true;
  }

  #make(name: LeaseName): Seat {
    let seat = this.#byName.get(name);
    if (!seat) {
      seat = newSeat(name, this.#floorRest);
      this.#byName.set(name, seat);
    }
    return seat;
  }

  // ---- State ----------------------------------------------------------------------------------------------------------

  /** Loads the durable records from disk. Must be called before `resume`. */
  restore(records: readonly DurableRecord[]): void {
    for (const record of records) {
      if (record.kind === 'epoch') {
        const seat = this.#make(record.name);
        if (record.epoch >= seat.maxEpoch) {
          seat.maxEpoch = record.epoch;
          seat.maxOwner = record.owner;
          seat.isReleased = false;
          seat.unfenced = record.unfenced ?? [];
        }
        seat.savedUnfenced = (record.unfenced ?? []).join();
        seat.savedEpoch = record.epoch;
        seat.savedOwner = record.owner;
      } else if (record.kind === 'parked') {
        const seat = this.#make(record.name);
        seat.parked = record.owner === null ? null : { owner: record.owner, epoch: record.epoch };
        seat.savedParked = record.owner === null ? 0 : record.epoch;
      } else if (record.kind === 'dropped') {
        this.#byName.delete(record.name);
      } else if (record.kind === 'floor-rest') {
        this.#floorRest = Math.max(this.#floorRest, record.epoch);
      } else if (record.kind === 'chosen') {
        this.raiseFloors(record.chosen.config.floors, record.chosen.config.floorRest);
      }
    }
    // A voter configuration may list a lease that has since been evicted, with an outdated epoch. Raise it to the
    // shared floor.
    for (const seat of this.#byName.values()) {
      if (seat.savedOwner !== null || seat.maxEpoch >= this.#floorRest) continue;
      seat.maxEpoch = this.#floorRest;
      seat.maxOwner = null;
      seat.unfenced = null;
    }
  }

  /** Restores the volatile state saved during this boot, including grants and promises. */
  resume(states: readonly SeatState[], floorRest: Epoch): void {
    this.#floorRest = Math.max(this.#floorRest, floorRest);
    for (const saved of states) {
      const seat = this.#make(saved[0]);
      seat.promised = saved[1];
      seat.granted = saved[2];
      seat.owner = saved[2] && { host: saved[2].host, session: saved[2].session };
      seat.untilMs = saved[3];
      if (saved[4] >= seat.maxEpoch) {
        seat.maxEpoch = saved[4];
        seat.maxOwner = saved[5];
        seat.unfenced = saved[8] ?? null;
      }
      seat.isReleased = saved[6];
      seat.released = saved[7];
    }
  }

  volatile(): readonly SeatState[] {
    const seats: SeatState[] = [];
    for (const seat of this.#byName.values()) {
      seats.push([
        seat.name,
        seat.promised,
        seat.granted,
        seat.untilMs,
        seat.maxEpoch,
        seat.maxOwner,
        seat.isReleased,
        seat.released,
        seat.unfenced,
      ]);
    }
    return seats;
  }

  /** The epoch floor for all leases that were evicted. */
  get floorRest(): Epoch {
    return this.#floorRest;
  }

  /** Discards all grants and promises, but keeps epochs and parked leases. */
  forget(): void {
    for (const seat of this.#byName.values()) {
      seat.promised = null;
      seat.granted = null;
      seat.owner = null;
      seat.untilMs = longAgoMs;
      seat.released = null;
      seat.reservedFor = null;
      seat.held = [];
      seat.isExpiryTold = true;
    }
  }

  hasGrantOfOthers(self: HostId, monoMs: number): boolean {
    for (const seat of this.#byName.values()) {
      if (seat.owner && seat.owner.host !== self && monoMs < seat.untilMs) return true;
    }
    return false;
  }

  floors(): { readonly floors: readonly LeaseFloor[]; readonly rest: Epoch } {
    const floors: LeaseFloor[] = [];
    for (const seat of this.#byName.values()) {
      if (seat.maxOwner && seat.maxEpoch > 0)
        floors.push({ name: seat.name, epoch: seat.maxEpoch, owner: seat.maxOwner });
    }
    floors.sort((a, b) => (a.name < b.name ? -1 : 1));
    return { floors, rest: this.#floorRest };
  }

  /**
   * Applies the epoch floors of a voter configuration. No write is needed, because the configuration is already
   * durable.
   */
  raiseFloors(floors: readonly LeaseFloor[], rest: Epoch): void {
    for (const floor of floors) {
      const seat = this.#make(floor.name);
      if (floor.epoch <= seat.maxEpoch) continue;
      seat.maxEpoch = floor.epoch;
      seat.maxOwner = floor.owner;
      seat.isReleased = false;
      seat.unfenced = null;
    }
    this.#floorRest = Math.max(this.#floorRest, rest);
    for (const seat of this.#byName.values()) {
      // The shared floor for evicted leases has no owner.
      if (seat.maxEpoch < rest && !floors.some((floor) => floor.name === seat.name)) {
        seat.maxEpoch = rest;
        seat.maxOwner = null;
        seat.unfenced = null;
      }
    }
  }
}

/**
 * A voter's state for all leases, limited in size. Grants and promises are kept in memory, while each lease's highest
 * epoch and any indefinite reservation are kept on disk. When a lease is evicted to make room, its epoch is merged into
 * one shared minimum for all evicted leases, so that the epoch is never reused.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { newerSet, newestSets, type NamedCopySet } from '../copy-set.ts';
import type { DurableRecord } from '../core-api.ts';
import { leaseLimits } from '../model.ts';
import type { Ballot, Epoch, LeaseFloor, LeaseName, Owner } from '../model.ts';
import { longAgoMs, newVoterLease, type VoterLease } from './voter-lease.ts';
import type { EventContext } from '../event-context.ts';

/** One lease's state as returned by `volatile()`. It contains only plain values. */
export type VoterLeaseState = readonly [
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

export interface VoterLeasePorts {
  /** Returns how much longer other hosts must wait after the lease expires without being released. */
  lockDelayMs(name: LeaseName): number;
  /**
   * Whether the lease is in the environment's desired state. A voter may forget only leases that are not, to make room
   * for new ones.
   */
  isListed(name: LeaseName): boolean;
}

export class VoterLeases {
  readonly #ports: VoterLeasePorts;
  readonly #byName = new Map<LeaseName, VoterLease>();
  #floorRest: Epoch = 0;

  constructor(ports: VoterLeasePorts) {
    this.#ports = ports;
  }

  // ---- Lookup
  // --------------------------------------------------------------------------------------------------------

  get(name: LeaseName): VoterLease | null {
    return this.#byName.get(name) ?? null;
  }

  all(): Iterable<VoterLease> {
    return this.#byName.values();
  }

  /** Returns the lease's state, creating it if necessary. Returns null if the lease limit is reached. */
  getOrCreate(name: LeaseName, turn: EventContext): VoterLease | null {
    const lease = this.#byName.get(name);
    if (lease) return lease;
    if (this.#byName.size >= leaseLimits.leasesMax && !this.#evictOne(turn)) return null;
    return this.#ensure(name);
  }

  /**
   * Makes room by forgetting a lease that is no longer configured, and raises the minimum epoch for all unknown leases
   * to that lease's epoch. Forgetting its Paxos promise is safe, because mutual exclusion depends only on grants. The
   * lease with the lowest epoch goes first, so that the very high epochs of job leases do not raise the minimum for all
   * others.
   */
  #evictOne(turn: EventContext): boolean {
    let lowest: VoterLease | null = null;
    for (const lease of this.#byName.values()) {
      const endMs = lease.untilMs + this.#ports.lockDelayMs(lease.name);
      if (turn.monoMs < endMs || lease.pending > 0 || lease.parked) continue;
      if (this.#ports.isListed(lease.name)) continue;
      if (lowest === null || lease.maxEpoch < lowest.maxEpoch) lowest = lease;
    }
    if (lowest === null) return false;
    const { name, maxEpoch } = lowest;
    this.#byName.delete(name);
    const records: DurableRecord[] = [{ kind: 'dropped', name }];
    if (lowest.copies !== null) records.unshift({ kind: 'copies', name, copies: null });
    if (maxEpoch > this.#floorRest) {
      this.#floorRest = maxEpoch;
      records.unshift({ kind: 'floor-rest', epoch: maxEpoch });
    }
    // Write both records atomically. Forgetting the lease without raising the minimum epoch would allow its epochs to
    // be reused.
    turn.persist(records);
    return true;
  }

  #ensure(name: LeaseName): VoterLease {
    let lease = this.#byName.get(name);
    if (!lease) {
      lease = newVoterLease(name, this.#floorRest);
      this.#byName.set(name, lease);
    }
    return lease;
  }

  // ---- State ----------------------------------------------------------------------------------------------------------

  /** Loads the durable records from disk. Must be called before `resume`. */
  restore(records: readonly DurableRecord[]): void {
    for (const record of records) {
      if (record.kind === 'epoch') {
        const lease = this.#ensure(record.name);
        if (record.epoch >= lease.maxEpoch) {
          lease.maxEpoch = record.epoch;
          lease.maxOwner = record.owner;
          lease.isReleased = false;
          lease.unfenced = record.unfenced ?? [];
        }
        lease.savedUnfenced = (record.unfenced ?? []).join();
        lease.savedEpoch = record.epoch;
        lease.savedOwner = record.owner;
      } else if (record.kind === 'parked') {
        const lease = this.#ensure(record.name);
        lease.parked = record.owner === null ? null : { owner: record.owner, epoch: record.epoch };
        lease.savedParked = record.owner === null ? 0 : record.epoch;
      } else if (record.kind === 'copies') {
        if (record.copies !== null) this.raiseCopies([{ name: record.name, ...record.copies }]);
      } else if (record.kind === 'dropped') {
        this.#byName.delete(record.name);
      } else if (record.kind === 'floor-rest') {
        this.#floorRest = Math.max(this.#floorRest, record.epoch);
      } else if (record.kind === 'chosen') {
        this.raiseFloors(record.chosen.config.floors, record.chosen.config.floorRest);
        this.raiseCopies(record.chosen.config.copies ?? []);
      }
    }
    // A voter configuration may list an outdated epoch for a lease that this voter has since evicted. Raise it to the
    // minimum epoch that covers all evicted leases.
    for (const lease of this.#byName.values()) {
      if (lease.savedOwner !== null || lease.maxEpoch >= this.#floorRest) continue;
      lease.maxEpoch = this.#floorRest;
      lease.maxOwner = null;
      lease.unfenced = null;
    }
  }

  resume(states: readonly VoterLeaseState[], floorRest: Epoch): void {
    this.#floorRest = Math.max(this.#floorRest, floorRest);
    for (const saved of states) {
      const lease = this.#ensure(saved[0]);
      lease.promised = saved[1];
      lease.granted = saved[2];
      lease.owner = saved[2] && { host: saved[2].host, session: saved[2].session };
      lease.untilMs = saved[3];
      if (saved[4] >= lease.maxEpoch) {
        lease.maxEpoch = saved[4];
        lease.maxOwner = saved[5];
        lease.unfenced = saved[8] ?? null;
      }
      lease.isReleased = saved[6];
      lease.released = saved[7];
    }
  }

  volatile(): readonly VoterLeaseState[] {
    const seats: VoterLeaseState[] = [];
    for (const lease of this.#byName.values()) {
      seats.push([
        lease.name,
        lease.promised,
        lease.granted,
        lease.untilMs,
        lease.maxEpoch,
        lease.maxOwner,
        lease.isReleased,
        lease.released,
        lease.unfenced,
      ]);
    }
    return seats;
  }

  /** The epoch that a new holder must exceed for any lease that this voter no longer tracks individually. */
  get floorRest(): Epoch {
    return this.#floorRest;
  }

  /**
   * Forgets which leases this voter has granted or promised. Epoch counters and parked leases, which never expire, are
   * kept.
   */
  forget(): void {
    for (const lease of this.#byName.values()) {
      lease.promised = null;
      lease.granted = null;
      lease.owner = null;
      lease.untilMs = longAgoMs;
      lease.released = null;
      lease.reservedFor = null;
      lease.held = [];
      lease.isExpiryReported = true;
    }
  }

  hasGrantOfOthers(self: HostId, monoMs: number): boolean {
    for (const lease of this.#byName.values()) {
      if (lease.owner && lease.owner.host !== self && monoMs < lease.untilMs) return true;
    }
    return false;
  }

  floors(): { readonly floors: readonly LeaseFloor[]; readonly rest: Epoch } {
    const floors: LeaseFloor[] = [];
    for (const lease of this.#byName.values()) {
      if (lease.maxOwner && lease.maxEpoch > 0)
        floors.push({ name: lease.name, epoch: lease.maxEpoch, owner: lease.maxOwner });
    }
    floors.sort((a, b) => (a.name < b.name ? -1 : 1));
    return { floors, rest: this.#floorRest };
  }

  /**
   * Returns the sets of current copies for the next voters. Those of configured leases without a live holder come first,
   * because a holder writes its set again when the voters change.
   */
  copySets(monoMs: number): readonly NamedCopySet[] {
    const rank = ({ name, untilMs }: VoterLease): number =>
      this.#ports.isListed(name) ? Number(monoMs < untilMs) : 2;
    const ranked = [...this.#byName.values()].toSorted((a, b) => rank(a) - rank(b));
    return newestSets(ranked.flatMap(({ name, copies }) => (copies ? [{ name, ...copies }] : [])));
  }

  /** Takes in sets of current copies that are already on disk. */
  raiseCopies(sets: readonly NamedCopySet[]): void {
    for (const { name, ...set } of sets) {
      const lease = this.#ensure(name);
      lease.copies = newerSet(lease.copies, set);
      lease.savedCopies = newerSet(lease.savedCopies, set);
    }
  }

  /**
   * Raises each lease's highest known epoch to the value recorded in a voter configuration. No disk write is needed,
   * because the configuration is already stored.
   */
  raiseFloors(floors: readonly LeaseFloor[], rest: Epoch): void {
    for (const floor of floors) {
      const lease = this.#ensure(floor.name);
      if (floor.epoch <= lease.maxEpoch) continue;
      lease.maxEpoch = floor.epoch;
      lease.maxOwner = floor.owner;
      lease.isReleased = false;
      lease.unfenced = null;
    }
    this.#floorRest = Math.max(this.#floorRest, rest);
    for (const lease of this.#byName.values()) {
      // Leases that the configuration does not list get its shared minimum epoch, for which no holder is known.
      if (lease.maxEpoch < rest && !floors.some((floor) => floor.name === lease.name)) {
        lease.maxEpoch = rest;
        lease.maxOwner = null;
        lease.unfenced = null;
      }
    }
  }
}

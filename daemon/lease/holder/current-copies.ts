/**
 * Maintains the set of current copies on the voters while this host holds the lease of a replicated storage.
 *
 * The daemon reports up to which moment each standby has all writes. A standby is added when that moment is recent, and
 * removed when it is older than the allowed lag, so the set also shrinks while the daemon is dead. If the voters cannot
 * store a removal in time, the workload is frozen until they have.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { bitCount, voterBit, type Electorate } from '../chain/electorate.ts';
import { compareRefs } from '../chain/voter-config.ts';
import { copySetLimits, type CopySet } from '../copy-set.ts';
import type { EventContext } from '../event-context.ts';
import type { ConfirmedCopy } from '../../../crdt/facts/storage-fact.ts';
import type { Epoch, LeaseName } from '../model.ts';
import type { Shared } from '../shared.ts';
import type { CopiesStored } from '../wire/messages.ts';
import type { Proposer } from './proposer.ts';

export const copyTimes = Object.freeze({
  /** How long the voters may take to store a set before the workload is frozen or a release is aborted. */
  storeMsMax: 5_000,
  /** A standby is added only if it is this far within the allowed lag, so that it is not removed again at once. */
  joinMarginMs: 1_000,
  /** A freeze is reported once the voters have had this long. They have had no time when a storage is replicated again. */
  alarmMs: 1_000,
  /** The interval for repeating a stored set to the voters that have missed it. */
  repeatMs: 2_000,
});

/** Restricts the set while the lease is being parked, handed over or released. */
export interface CopyRestriction {
  readonly standbys: readonly HostId[];
  readonly isFinal: boolean;
}

export interface CopiesHost {
  readonly name: LeaseName;
  readonly epoch: Epoch;
  readonly isHolding: boolean;
  readonly proposer: Proposer;
  readonly copyRestriction: CopyRestriction | null;
}

/** The state for one epoch. It contains only plain values, because a restarted guard resumes from it. */
export interface CopiesMemory {
  readonly epoch: Epoch;
  /** When this host acquired the lease, or null once it has replaced the previous holder's set. */
  inheritedMs: number | null;
  /** True once the workload may have written. Until then the previous holder's set stays valid. */
  isInUse: boolean;
  /** Up to which moment each standby has all writes. */
  readonly confirmedMs: Record<HostId, number>;
  written: CopySet | null;
  isStored: boolean;
  /** The standbys in the last stored set or a later one, any of which a candidate may learn. */
  listed: readonly HostId[];
}

export class CurrentCopies {
  readonly #host: CopiesHost;
  readonly #shared: Shared;
  /** The allowed lag, or null if the lease has no set. */
  lagMsMax: number | null = null;
  /** True while the workload must stay frozen, because a standby that is too far behind could still take over. */
  isOverdue = false;
  #memory: CopiesMemory | null = null;
  /** The voters to which the last set was sent, and a bit mask of those that have stored it. */
  #electorate: Electorate | null = null;
  #storedBy = 0;
  #isFull = false;
  #resendMs = Infinity;
  /** When the voters first had a newer set to store than the one that they have. */
  #unstoredMs = -Infinity;
  #isReported = false;

  constructor(host: CopiesHost, shared: Shared) {
    this.#host = host;
    this.#shared = shared;
  }

  resume(memory: CopiesMemory | null): void {
    this.#memory = structuredClone(memory);
  }

  volatile(): CopiesMemory | null {
    const memory = this.#memory;
    return memory && { ...memory, confirmedMs: { ...memory.confirmedMs } };
  }

  get written(): CopySet | null {
    return this.#memory?.written ?? null;
  }

  confirm(copies: readonly ConfirmedCopy[], turn: EventContext): void {
    // Reports also count while the lease is parked, so that the standbys are current again as soon as it is unparked.
    const memory = this.#current(turn) ?? this.#memory;
    if (memory?.epoch !== this.#host.epoch) return;
    memory.isInUse = true;
    for (const { host, ageMs } of copies) {
      if (host === turn.self) continue;
      const atMs = turn.authorityMs - ageMs;
      memory.confirmedMs[host] = Math.max(atMs, memory.confirmedMs[host] ?? atMs);
    }
  }

  /** Whether the voters have stored the set that applies now. A lease is not parked or released before that. */
  isStored(turn: EventContext): boolean {
    const memory = this.#current(turn);
    const wanted = memory === null ? null : this.#wanted(memory, turn);
    return wanted === null || (memory?.isStored === true && isSameSet(wanted, memory.written));
  }

  settle(turn: EventContext): void {
    const memory = this.#current(turn);
    const { electorate } = this.#shared;
    if (memory === null || electorate === null) {
      this.isOverdue = false;
      return;
    }
    const wanted = this.#wanted(memory, turn);
    if (wanted !== null) {
      if (electorate !== this.#electorate || !isSameSet(wanted, memory.written)) {
        if (memory.isStored) this.#unstoredMs = turn.authorityMs;
        this.#write(memory, wanted, electorate);
      }
      if (turn.authorityMs >= this.#resendMs) this.#send(memory, electorate, turn);
    }
    const wasReported = this.isOverdue && this.#isReported;
    this.isOverdue = turn.authorityMs >= this.#overdueMs(memory);
    this.#isReported = this.isOverdue && turn.authorityMs >= this.#unstoredMs + copyTimes.alarmMs;
    if (this.#isReported && !wasReported) {
      const text =
        'frozen until a majority of the voters has recorded that a replica is out of date; check their disks';
      turn.event('lease.copies-not-stored', 'alarm', this.#host.name, text);
    }
  }

  nextMs(): number {
    const memory = this.#memory;
    const { lagMsMax } = this;
    if (memory?.epoch !== this.#host.epoch || lagMsMax === null) return Infinity;
    const { written, confirmedMs, inheritedMs } = memory;
    const since = written?.hosts.map((host) => confirmedMs[host]) ?? [inheritedMs];
    const expiresMs = Math.min(...since.map((ms) => ms ?? Infinity)) + lagMsMax;
    return Math.min(this.#resendMs, expiresMs, this.isOverdue ? Infinity : this.#overdueMs(memory));
  }

  onStored(from: HostId, message: CopiesStored, turn: EventContext): void {
    const memory = this.#current(turn);
    const electorate = this.#electorate;
    if (memory?.written == null || electorate === null) return;
    const { epoch, counter, hosts } = memory.written;
    if (message.epoch !== epoch || message.counter !== counter) return;
    if (compareRefs(message, electorate.ref) !== 0) return;
    this.#storedBy |= voterBit(electorate, from);
    this.#isFull ||= message.isFull;
    const count = bitCount(this.#storedBy);
    // The same voters that may renew the lease suffice, because every candidate needs the vote of one of them.
    if (count < this.#host.proposer.tenure.renewalQuorum(electorate, this.#isFull)) return;
    memory.isStored = true;
    memory.inheritedMs = null;
    memory.listed = hosts.filter((host) => host !== turn.self);
    const isEverywhere = count === electorate.voters.length;
    this.#resendMs = isEverywhere ? Infinity : turn.authorityMs + copyTimes.repeatMs;
  }

  /** Returns the state for the epoch in which the lease is held, or null if it is not held or has no set. */
  #current(turn: EventContext): CopiesMemory | null {
    const { isHolding, epoch } = this.#host;
    if (this.lagMsMax === null || !isHolding) return null;
    if (this.#memory?.epoch === epoch) return this.#memory;
    this.#resendMs = Infinity;
    this.#memory = {
      epoch,
      inheritedMs: turn.authorityMs,
      isInUse: false,
      confirmedMs: {},
      written: null,
      isStored: false,
      listed: [],
    };
    return this.#memory;
  }

  /** Returns the set that applies now, or null while the previous holder's set still does. */
  #wanted(memory: CopiesMemory, turn: EventContext): WantedSet | null {
    const { copyRestriction: restriction } = this.#host;
    const oldestMs = turn.authorityMs - (this.lagMsMax ?? 0);
    if (restriction !== null || (memory.inheritedMs ?? -Infinity) <= oldestMs)
      memory.isInUse = true;
    if (!memory.isInUse) return null;
    const { written, confirmedMs } = memory;
    // Additions wait for the previous set, so that frequent changes cannot keep every set from being stored.
    const mayJoin = written === null || memory.isStored;
    const isCurrent = (host: HostId): boolean => {
      const atMs = confirmedMs[host] ?? -Infinity;
      if (restriction?.standbys.includes(host) === false) return false;
      if (written?.hosts.includes(host) === true) return atMs > oldestMs;
      return mayJoin && atMs > oldestMs + copyTimes.joinMarginMs;
    };
    const standbys = (Object.keys(confirmedMs) as HostId[]).filter(isCurrent);
    const hosts = [turn.self, ...standbys].slice(0, copySetLimits.hostsMax).toSorted(compareText);
    return { hosts, isFinal: restriction?.isFinal === true };
  }

  #write(memory: CopiesMemory, wanted: WantedSet, electorate: Electorate): void {
    const counter = (memory.written?.counter ?? 0) + 1;
    const { generation } = electorate.ref;
    memory.written = { epoch: memory.epoch, counter, generation, ...wanted };
    memory.isStored = false;
    const standbys = wanted.hosts.filter((host) => host !== this.#shared.self);
    memory.listed = [...new Set([...memory.listed, ...standbys])];
    this.#electorate = electorate;
    this.#storedBy = 0;
    this.#isFull = false;
    this.#resendMs = 0;
  }

  #send({ written, isStored }: CopiesMemory, electorate: Electorate, turn: EventContext): void {
    const { name, proposer } = this.#host;
    const { ballot } = proposer.tenure;
    this.#resendMs = turn.authorityMs + (isStored ? copyTimes.repeatMs : proposer.profile.resendMs);
    if (written === null || ballot === null) return;
    for (const voter of electorate.voters)
      if ((this.#storedBy & voterBit(electorate, voter)) === 0)
        turn.send(voter, {
          kind: 'store-copies',
          ...electorate.ref,
          name,
          ballot,
          copies: written,
        });
  }

  /** Returns the time after which no write may be acknowledged unless a newer set has been stored. */
  #overdueMs({ inheritedMs, listed, confirmedMs }: CopiesMemory): number {
    const since = listed.map((host) => confirmedMs[host] ?? -Infinity);
    return (
      Math.min(inheritedMs ?? Infinity, ...since) + (this.lagMsMax ?? 0) + copyTimes.storeMsMax
    );
  }
}

type WantedSet = Pick<CopySet, 'hosts' | 'isFinal'>;

function isSameSet(wanted: WantedSet, written: CopySet | null): boolean {
  return wanted.isFinal === written?.isFinal && wanted.hosts.join() === written.hosts.join();
}

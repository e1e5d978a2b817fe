/**
 * Simulates the data of a replicated storage whose lease has a set of current copies: a workload that writes in bursts,
 * replication that stalls, and the daemons' reports to their guards. Every host except the witness has a copy.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { SimRandom } from '../sim-random.ts';
import { settleMs } from './checkers/checks.ts';
import { checkTakeover, endTenure, type Tenure, type Write } from './checkers/lost-writes.ts';
import { hostIdOf } from './machine.ts';
import type { LeaseWorld } from './world.ts';

const stepMs = 250;
const confirmEveryMs = 1_000;
/** How long after a force command an acquisition may still be due to it. */
const forceMsMax = 75_000;

export class SimStorage {
  readonly name: string;
  readonly #world: LeaseWorld;
  readonly #random: SimRandom;
  readonly #lagMsMax: number;
  /** The last write in each host's copy. Copies survive a power loss. */
  readonly #copies: (Write | null)[];
  /** For each standby, the moment up to which the current holder knows it to have all writes. */
  readonly #syncedMs = new Map<number, number>();
  /** For each host, the time until which it receives nothing. */
  readonly #stalledUntilMs = new Map<number, number>();
  readonly #forcedMs = new Map<number, number>();
  #tenure: Tenure | null = null;
  /** Whether the holder's daemon has told its guard that the storage is active. */
  #isActive = false;
  /** Whether the holder's daemon has reported the last write, after which it lets the workload write no more. */
  #isFlushed = false;
  #isIdle = false;
  #confirmMs = 0;
  /** The number of records about this lease that any host has written to its disk. */
  diskWrites = 0;

  constructor(world: LeaseWorld, name: string, lagMsMax: number) {
    this.name = name;
    this.#world = world;
    this.#lagMsMax = lagMsMax;
    this.#random = world.random.fork(`storage/${name}`);
    this.#copies = world.machines.map(() => null);
    this.#stepLater();
  }

  /** Stops the replication to a host for a while. */
  stall(host: number, forMs: number): void {
    this.#stalledUntilMs.set(host, this.#world.nowMs + forMs);
  }

  // ---- Events of the lease ----

  onForce(host: number): void {
    this.#forcedMs.set(host, this.#world.nowMs);
  }

  onAcquired(host: number, epoch: number, generation: number): void {
    const { nowMs, checks } = this.#world;
    const tenure = { host, epoch, generation, lastMs: nowMs, isOrderly: false };
    if (this.#tenure !== null) {
      const previous = this.#copyOf(this.#tenure.host);
      const isForced = nowMs < (this.#forcedMs.get(host) ?? -Infinity) + forceMsMax;
      endTenure(this.#tenure, previous, this.#lagMsMax);
      const copies = { previous, next: this.#copyOf(host) };
      checks.counters.lostWrites += checkTakeover(tenure, copies, isForced);
      if (host !== this.#tenure.host && !isForced) checks.counters.takeovers++;
    }
    this.#forcedMs.delete(host);
    this.#syncedMs.clear();
    this.#tenure = tenure;
    this.#isActive = false;
    this.#isFlushed = false;
    this.#confirmMs = 0;
  }

  onHeld(epoch: number, isParked: boolean): void {
    if (this.#tenure?.epoch === epoch) this.#tenure.isOrderly = isParked;
  }

  onEvent(host: number, event: string): void {
    if (this.#tenure?.host !== host) return;
    const isGivenUp = event === 'lease.released' || event === 'lease.handed-over';
    if (isGivenUp || (event === 'lease.start-failed' && this.#isActive))
      this.#tenure.isOrderly = true;
  }

  // ---- The daemon's part in a release or handover ----

  /** Sends the last write to the standbys that can receive it, and returns those that have it. */
  flush(host: number): HostId[] {
    if (this.#tenure?.host !== host) return [];
    this.#isFlushed = true;
    return this.#standbysOf(host)
      .filter((standby) => this.#replicate(host, standby))
      .map(hostIdOf);
  }

  /** Fetches the last write for the target of a handover. Returns false if that is not possible. */
  fetch(from: number, to: number): boolean {
    return this.#tenure?.host === from && this.#replicate(from, to);
  }

  // ---- Background work ----

  #stepLater(): void {
    this.#world.scheduler.after(stepMs, () => {
      if (this.#tenure !== null) this.#step(this.#tenure);
      this.#stepLater();
    });
  }

  #step(tenure: Tenure): void {
    const { nowMs, isKind, options } = this.#world;
    const random = this.#random;
    if (random.chance(this.#isIdle ? 0.05 : 0.01)) this.#isIdle = !this.#isIdle;
    if (!this.#isIdle) this.#write(tenure);
    for (const standby of this.#standbysOf(tenure.host)) {
      if (!isKind && random.chance(options.replicationStalls))
        this.stall(standby, random.between(0, 25_000));
      const isCurrent = this.#copyOf(standby) === this.#copyOf(tenure.host);
      if (isCurrent || random.chance(isKind ? 1 : 0.4)) this.#replicate(tenure.host, standby);
    }
    if (nowMs >= this.#confirmMs) this.#confirm(tenure);
  }

  /** A write is acknowledged only if the workload runs and its clients can reach it. */
  #write(tenure: Tenure): void {
    const { nowMs, machines, guards } = this.#world;
    const { host, generation } = tenure;
    const machine = machines[host]!;
    const guard = guards[host]!;
    const gate = machine.gate(this.name);
    if (this.#isFlushed || machine.isAsleep || !gate.isRunning || gate.isBroken) return;
    if (gate.trafficUntilMs <= machine.authorityMs(nowMs)) return;
    const before = this.#copyOf(host);
    this.#copies[host] = { before, atMs: nowMs, generation, mayBeLost: false, isLost: false };
    if (guard.isPrompt() && nowMs - guard.promptSinceMs >= settleMs) tenure.lastMs = nowMs;
  }

  /** Returns whether the standby has the primary's last write, which an offline one keeps until the next write. */
  #replicate(from: number, to: number): boolean {
    const { nowMs, isKind, network } = this.#world;
    const isStalled = !isKind && nowMs < (this.#stalledUntilMs.get(to) ?? 0);
    const isCut = network.isCut(from, to) || network.isCut(to, from);
    if (!isStalled && !isCut && this.#isOnline(from) && this.#isOnline(to))
      this.#copies[to] = this.#copyOf(from);
    if (this.#copyOf(to) !== this.#copyOf(from)) return false;
    this.#syncedMs.set(to, nowMs);
    return true;
  }

  #confirm(tenure: Tenure): void {
    const world = this.#world;
    const { name } = this;
    const { host, epoch } = tenure;
    // An age is relative to when the guard reads it, so a report must not wait in a stopped guard's queue.
    if (!this.#isOnline(host) || world.guards[host]!.isStopped) return;
    const state = world.stateOf(host, name);
    if (state !== 'active' && state !== 'parked') return;
    if (!world.machines[host]!.gate(name).isFrozen) this.#isFlushed = false;
    else if (!this.#isActive) return;
    this.#confirmMs = world.nowMs + confirmEveryMs;
    const copies = [...this.#syncedMs].map(([standby, syncedMs]) => ({
      host: hostIdOf(standby),
      ageMs: world.nowMs - syncedMs,
    }));
    world.command(host, { kind: 'confirm-copies', name, epoch, copies }, () => {
      if (this.#tenure === tenure) this.#isActive = true;
    });
  }

  #copyOf(host: number): Write | null {
    return this.#copies[host] ?? null;
  }

  #standbysOf(host: number): number[] {
    const { machines, options } = this.#world;
    return [...machines.keys()].filter((index) => index !== host && index !== options.witness);
  }

  #isOnline(host: number): boolean {
    return this.#world.daemons[host]!.isUp && !this.#world.machines[host]!.isAsleep;
  }
}

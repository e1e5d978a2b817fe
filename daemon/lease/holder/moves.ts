/**
 * Moves a lease automatically when health probes fail or, if the lease is configured for it, when the daemon stays
 * down. A move is always a handover to a ready candidate. Moves per hour are limited (see `automaticMoves`), and a
 * configuration change resets the count. A lease without a workload is useless without the daemon, so it moves even
 * after a clean daemon stop.
 */
import type { LeaseDesired } from '../guard-api.ts';
import { foreverMs } from './gate.ts';
import type { Handovers } from './handover.ts';
import type { LeaseName } from '../model.ts';
import { automaticMoves, automaticMoveReasons } from './move-reasons.ts';
import type { Shared } from '../shared.ts';
import type { History } from '../history.ts';
import type { EventContext } from '../event-context.ts';

export const moveLimits = Object.freeze({
  /** The interval between attempts to move a lease. */
  everyMs: 10_000,
  perHourMax: 3,
  daemonGoneMs: 30_000,
});

const hourMs = 3_600_000;

export interface MovingHost {
  readonly name: LeaseName;
  readonly desired: LeaseDesired | null;
  readonly isFrozen: boolean;
  readonly isHolding: boolean;
  readonly handovers: Handovers;
  readonly history: History;
  newId(): string;
}

export class Moves {
  readonly #host: MovingHost;
  readonly #shared: Shared;
  #dueMs = 0;
  /** The time of the last change to the workload's configuration. Earlier moves do not count toward the limit. */
  #changedMs = -Infinity;

  constructor(host: MovingHost, shared: Shared) {
    this.#host = host;
    this.#shared = shared;
  }

  nextMs(): number {
    return this.#isWanted() ? this.#dueMs : Infinity;
  }

  settle(turn: EventContext): void {
    if (this.#isWanted() && turn.authorityMs >= this.#dueMs) this.#move(turn);
  }

  /** Delays the first automatic move after this host acquires the lease. */
  onAcquired(turn: EventContext): void {
    this.#dueMs = turn.authorityMs + moveLimits.everyMs;
  }

  onDesiredChange(before: LeaseDesired | null, desired: LeaseDesired, turn: EventContext): void {
    if (before === null || before.wish === desired.wish) return;
    this.#changedMs = turn.authorityMs;
    this.#dueMs = Math.min(this.#dueMs, turn.authorityMs + moveLimits.everyMs);
  }

  #isWanted(): boolean {
    const host = this.#host;
    const { desired } = host;
    if (!desired || host.isFrozen || host.handovers.source.isGiving || !host.isHolding)
      return false;
    if (desired.candidates.length < 2) return false;
    return this.#failingProbes(desired).length > 0 || this.#goneMs(desired) < foreverMs;
  }

  /** Returns the failing probes that affect this lease. A lease without a workload is not affected by any. */
  #failingProbes(desired: LeaseDesired): readonly string[] {
    return desired.gate === null ? [] : (this.#shared.desired?.failingProbes ?? []);
  }

  /**
   * Returns the time since which the daemon has been down, or Infinity if it is running or the lease is configured to
   * stay on this host without it.
   */
  #goneMs(desired: LeaseDesired): number {
    if (desired.onDaemonDown !== 'move') return Infinity;
    const { daemonAwayMs, daemonGoneMs } = this.#shared;
    return desired.gate === null ? daemonAwayMs : daemonGoneMs;
  }

  #move(turn: EventContext): void {
    const desired = this.#host.desired!;
    const probes = this.#failingProbes(desired);
    const goneDueMs = this.#goneMs(desired) + moveLimits.daemonGoneMs;
    if (probes.length === 0 && turn.authorityMs < goneDueMs) {
      this.#dueMs = goneDueMs;
      return;
    }
    this.#dueMs = turn.authorityMs + moveLimits.everyMs;
    const sinceMs = Math.max(this.#changedMs, turn.authorityMs - hourMs);
    const moves = automaticMoves(this.#host.history.entries).filter(({ atMs }) => atMs > sinceMs);
    // Leases without a workload are exempt from the hourly limit on moves, because moving them interrupts nothing.
    if (desired.gate !== null && moves.length >= moveLimits.perHourMax) {
      const text = `the lease moved ${moves.length} times within an hour, so it will stay on this host for now`;
      turn.event('lease.flapping', 'alarm', this.#host.name, text);
      this.#dueMs = moves.at(-moveLimits.perHourMax)!.atMs + hourMs;
      return;
    }
    const why =
      probes.length > 0
        ? `${automaticMoveReasons.probes}${probes.join(', ')}`
        : automaticMoveReasons.daemon;
    this.#host.handovers.source.give(this.#host.newId(), null, why, null, turn);
  }
}

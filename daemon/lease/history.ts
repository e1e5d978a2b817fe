/** The history of one lease, for display: who acquired, released or lost it, and why. Safety never depends on it. */
import type { HostId } from '../../crdt/ids.ts';
import type { LeaseHistory } from './guard-api.ts';
import { leaseLimits, type Epoch, type Instant } from './model.ts';

export interface HistoryEntry extends Omit<LeaseHistory, 'atWallMs'> {
  /** The time of the entry on the clock used for lease deadlines. May be negative for entries from an earlier process. */
  readonly atMs: number;
}

/** A bounded list of lease history entries, newest last. The oldest are dropped first. */
export class History {
  readonly #entries: HistoryEntry[];
  added = 0;

  constructor(remembered: readonly HistoryEntry[] = []) {
    this.#entries = [...remembered];
  }

  get entries(): readonly HistoryEntry[] {
    return this.#entries;
  }

  /** The epoch of the most recent holder, or 0 if there has been none. */
  get newestEpoch(): Epoch {
    const taken = this.#entries.filter(({ what }) => what === 'acquired' || what === 'forced');
    return Math.max(0, ...taken.map(({ epoch }) => epoch));
  }

  add(
    what: LeaseHistory['what'],
    epoch: Epoch,
    host: HostId,
    why: string,
    authorityMs: number,
  ): void {
    const last = this.#entries.at(-1);
    if (last && last.what === what && last.epoch === epoch && last.host === host) return;
    if (this.#entries.length >= leaseLimits.historyMax) this.#entries.shift();
    this.added += 1;
    this.#entries.push({ what, epoch, host, why, atMs: authorityMs });
  }

  /** Removes the last history entry if it is of the given kind. Used when that entry turns out to be wrong. */
  takeBack(what: LeaseHistory['what']): void {
    if (this.#entries.at(-1)?.what !== what) return;
    this.#entries.pop();
    this.added += 1;
  }

  /** Returns the entries with wall-clock timestamps. `wallMs` is the wall-clock time at `now`. */
  list(now: Instant, wallMs: number): readonly LeaseHistory[] {
    return this.#entries.map(({ what, epoch, host, why, atMs }) => ({
      what,
      epoch,
      host,
      why,
      atWallMs: Math.round(wallMs - (now.authorityMs - atMs)),
    }));
  }
}

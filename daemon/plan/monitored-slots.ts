/**
 * Tracks the monitoring period of new versions on this host, during which they must stay ready before other instances
 * are updated. In start-first rollouts, the new instance was already monitored before it received traffic.
 */
export interface ServingSlot {
  /** The slot's key; see `slotKey`. */
  readonly key: string;
  readonly revision: string;
  /** The length of the monitoring period, or 0 if the version has already passed it elsewhere. */
  readonly watchMs: number;
  readonly isNewFirst: boolean;
}

interface Served {
  readonly revision: string;
  readonly sinceMs: number;
}

export class MonitoredSlots {
  #served: ReadonlyMap<string, Served> = new Map();
  /** When the next monitoring period ends. */
  dueMs = Number.POSITIVE_INFINITY;

  /** Returns the keys of the slots that are still being monitored. `serving` lists all local slots that are ready. */
  look(serving: readonly ServingSlot[], nowMs: number): ReadonlySet<string> {
    const served = new Map<string, Served>();
    const watched = new Set<string>();
    this.dueMs = Number.POSITIVE_INFINITY;
    for (const { key, revision, watchMs, isNewFirst } of serving) {
      const before = this.#served.get(key);
      const firstMs = before !== undefined && isNewFirst ? Number.NEGATIVE_INFINITY : nowMs;
      const sinceMs = before?.revision === revision ? before.sinceMs : firstMs;
      served.set(key, { revision, sinceMs });
      if (nowMs >= sinceMs + watchMs) continue;
      watched.add(key);
      this.dueMs = Math.min(this.dueMs, sinceMs + watchMs);
    }
    this.#served = served;
    return watched;
  }
}

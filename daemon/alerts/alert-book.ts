/**
 * Remembers since when each alert lasts, so that it is raised once, after it has lasted as long as its kind must, and cleared when it
 * is over.
 */
import type { Alert, AlertKind, RaisedAlert } from './alert.ts';

/** An alert that lasts for less is not raised: what heals by itself needs nobody. */
const holdDownMs: Readonly<Record<AlertKind, number>> = {
  'no-quorum': 5_000,
  'unsafe-keep': 0,
  zombie: 10_000,
  flapping: 0,
  'daemon-down': 0,
  // At its start a guard has not tried its gate yet.
  'gate-fault': 5_000,
  'voter-forgot': 0,
  'all-failed': 5_000,
  'stale-guard-version': 60_000,
  // A daemon that has just started has not heard of the others yet.
  'old-release': 10_000,
  // Another host takes over what has lost its own.
  'service-down': 20_000,
  // Replacing one instance, or waiting for a host that restarts, takes less.
  'slow-change': 600_000,
  // An engine that is being started has yet to make its rules.
  'host-fault': 15_000,
  // An initial copy takes a while. Replicas that lag or fail are reported sooner, see `storage.ts`.
  'no-copy': 180_000,
  'removed-host': 0,
  'late-signature': 0,
  'disputed-operators': 0,
};

/** An alert that was not found for less is not over. */
const staysMs: Readonly<Partial<Record<AlertKind, number>>> = {
  // A host without a vote hears of a holder whose daemon is down every 6 s at least, and knows in between no more than that its time
  // was over.
  'daemon-down': 8_000,
  // A service that cannot be started is tried again, and nothing is known against a try until it has failed.
  'service-down': 30_000,
};

/** Since when each alert lasts. No timers and no I/O: fed with what `findAlerts` finds, as often as one likes. */
export class AlertBook {
  /** `holdSinceMs`: since when the alert has asked for this delay. */
  readonly #first = new Map<string, { atMs: number; holdMs: number; holdSinceMs: number }>();
  readonly #lastMs = new Map<string, number>();
  #raised = new Map<string, RaisedAlert>();

  /** Returns the alerts that this look has raised, and those that it has cleared. `nowMs` is monotonic. */
  look(
    found: readonly Alert[],
    now: { readonly nowMs: number; readonly wallMs: number },
    over: ReadonlySet<string> = new Set(),
  ): { readonly raised: readonly RaisedAlert[]; readonly cleared: readonly RaisedAlert[] } {
    const next = new Map<string, RaisedAlert>();
    const raised: RaisedAlert[] = [];
    const ids = new Set(found.map(({ id }) => id));
    for (const id of this.#first.keys()) if (!ids.has(id)) this.#first.delete(id);
    for (const one of this.#raised.values()) {
      const awayMs = now.nowMs - (this.#lastMs.get(one.id) ?? now.nowMs);
      const stays = awayMs < (staysMs[one.kind] ?? 0) && !over.has(one.id);
      if (!ids.has(one.id) && stays) next.set(one.id, one);
      else this.#lastMs.delete(one.id);
    }
    for (const one of found) {
      const known = this.#raised.get(one.id);
      const isDue = this.#isDue(one, now.nowMs);
      if (known !== undefined) next.set(one.id, { ...one, sinceWallMs: known.sinceWallMs });
      else if (isDue) {
        const fresh = { ...one, sinceWallMs: Math.round(one.sinceWallMs ?? now.wallMs) };
        next.set(one.id, fresh);
        raised.push(fresh);
      }
      if (next.has(one.id)) this.#lastMs.set(one.id, now.nowMs);
    }
    const cleared = [...this.#raised.values()].filter(({ id }) => !next.has(id));
    this.#raised = next;
    return { raised, cleared };
  }

  /** A shorter delay starts when the alert first asks for it, but never outlasts the default of its kind. */
  #isDue({ id, kind, holdMs = holdDownMs[kind] }: Alert, nowMs: number): boolean {
    const before = this.#first.get(id);
    const atMs = before?.atMs ?? nowMs;
    const holdSinceMs = before?.holdMs === holdMs ? before.holdSinceMs : nowMs;
    this.#first.set(id, { atMs, holdMs, holdSinceMs });
    return nowMs >= Math.min(holdSinceMs + holdMs, atMs + Math.max(holdMs, holdDownMs[kind]));
  }

  current(): readonly RaisedAlert[] {
    return [...this.#raised.values()];
  }
}

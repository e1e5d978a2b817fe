/**
 * Tracks how long each alert condition has lasted, so that an alert is raised once, after a delay, and cleared when the
 * condition ends.
 */
import { alertsMax, type Alert, type RaisedAlert } from './alert.ts';
import { kindOfProblem } from '../../base/problem-codes/table.ts';

/** Decides when alerts are raised and cleared, from repeated results of `findAlerts`. Uses no timers and no I/O. */
export class AlertTracker {
  /** When each condition was first seen. `holdSinceMs` is the time at which its current delay took effect. */
  readonly #first = new Map<
    string,
    { atMs: number; holdMs: number; holdSinceMs: number; stage: string }
  >();
  readonly #lastMs = new Map<string, number>();
  #raised = new Map<string, RaisedAlert>();

  /** Updates the active alerts and returns those that were newly raised or cleared. `nowMs` is a monotonic time. */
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
      const stays = awayMs < (kindOfProblem(one.kind).clearMs ?? 0) && !over.has(one.id);
      if (!ids.has(one.id) && stays) next.set(one.id, one);
      else this.#lastMs.delete(one.id);
    }
    for (const one of found) {
      const isDue = this.#isDue(one, now.nowMs);
      const known = isDue || one.stage === undefined ? this.#raised.get(one.id) : undefined;
      if (next.size >= alertsMax) continue;
      if (known === undefined && !isDue) continue;
      const sinceWallMs = known?.sinceWallMs ?? Math.round(one.sinceWallMs ?? now.wallMs);
      next.set(one.id, { ...one, sinceWallMs });
      if (known === undefined) raised.push({ ...one, sinceWallMs });
      this.#lastMs.set(one.id, now.nowMs);
    }
    const cleared = [...this.#raised.values()].filter(({ id }) => !next.has(id));
    this.#raised = next;
    return { raised, cleared };
  }

  /**
   * Whether the condition has lasted long enough to raise its alert. If the alert switches to a shorter delay, that
   * delay starts at the switch, but the alert is never raised later than with the default delay.
   */
  #isDue(alert: Alert, nowMs: number): boolean {
    const defaultMs = kindOfProblem(alert.kind).holdMs ?? 0;
    const { id, holdMs = defaultMs, stage = '' } = alert;
    const before = this.#first.get(id)?.stage === stage ? this.#first.get(id) : undefined;
    const atMs = before?.atMs ?? nowMs;
    const holdSinceMs = before?.holdMs === holdMs ? before.holdSinceMs : nowMs;
    this.#first.set(id, { atMs, holdMs, holdSinceMs, stage });
    return nowMs >= Math.min(holdSinceMs + holdMs, atMs + Math.max(holdMs, defaultMs));
  }

  current(): readonly RaisedAlert[] {
    return [...this.#raised.values()];
  }
}

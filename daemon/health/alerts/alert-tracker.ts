/**
 * Tracks how long each alert condition has lasted, so that an alert is raised once, after a delay, and cleared when the
 * condition ends.
 */
import { alertChecks } from '../checks.ts';
import { alertsMax, type Alert, type RaisedAlert } from './alert.ts';

interface AlertRules {
  /** How long a condition must last before its alert is raised. Shorter problems usually resolve without an operator. */
  readonly holdMs?: number;
  /** How long a condition must be absent before its alert is cleared. */
  readonly clearMs?: number;
  /** Set if only one host raises the alert, so that it always emits the event. */
  readonly isLocal?: true;
}

/** The rules for the core's alerts. Those that are not listed are raised and cleared immediately. */
const coreRules: Readonly<Record<string, AlertRules>> = {
  'no-quorum': { holdMs: 5_000 },
  'unsafe-keep': { isLocal: true },
  zombie: { holdMs: 10_000 },
  // While a lease holder's daemon is down, hosts that are not voters learn the lease's state only every 6 s. The lease
  // looks expired in between, which must not clear the alert.
  'daemon-down': { clearMs: 8_000 },
  // A guard process that has just started has not yet tested whether it can freeze containers through their cgroup.
  'gate-fault': { holdMs: 5_000, isLocal: true },
  'voter-forgot': { isLocal: true },
  'approval-bypass': { isLocal: true },
  'all-failed': { holdMs: 5_000 },
  'stale-guard-version': { holdMs: 60_000, isLocal: true },
  // A daemon that has just started has not received the versions of the other hosts yet.
  'old-release': { holdMs: 10_000 },
  'no-failover': { holdMs: 600_000, isLocal: true },
  'plugin-error': { isLocal: true },
  stalled: { isLocal: true },
  // A rollout counts as stalled only after a delay that is longer than replacing one instance or rebooting a host
  // takes.
  'slow-change': { holdMs: 600_000, isLocal: true },
  // A container engine that is still starting has not created its firewall rules yet.
  'host-fault': { holdMs: 15_000, isLocal: true },
};

export function rulesOf(kind: string): AlertRules {
  return coreRules[kind] ?? alertChecks().find(({ code }) => code === kind) ?? {};
}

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
      const stays = awayMs < (rulesOf(one.kind).clearMs ?? 0) && !over.has(one.id);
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
    const defaultMs = rulesOf(alert.kind).holdMs ?? 0;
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

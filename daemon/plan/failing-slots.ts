/**
 * Instances that have the version which is wanted, and have failed with it. Their host refuses a version only while it watches it: one
 * that fails later would keep its change open for ever.
 */
import type { InstanceFact } from '../../crdt/facts/instances-fact.ts';
import { updateDefaults } from '../../crdt/kinds/update.ts';
import { slotKey } from './failover-input.ts';
import type { Goal } from './goals.ts';
import type { ReportedInstance } from './host-reports.ts';
import { fits, isInTurn, isServing } from './slot-states.ts';

export class FailingSlots {
  #sinceMs: ReadonlyMap<string, number> = new Map();
  /** When the next one has had its time. */
  dueMs = Number.POSITIVE_INFINITY;

  /** Instances that have failed, and have not served since for as long as a new instance is given. `open`: changes under way. */
  look(
    open: readonly Goal[],
    reports: Iterable<ReportedInstance>,
    nowMs: number,
  ): readonly ReportedInstance[] {
    const goals = new Map(open.filter(isInTurn).map((goal) => [goal.wanted.service.id, goal]));
    const since = new Map<string, number>();
    const failed: ReportedInstance[] = [];
    this.dueMs = Number.POSITIVE_INFINITY;
    for (const report of goals.size === 0 ? [] : reports) {
      const { host, instance, isDead } = report;
      const goal = goals.get(instance.serviceId);
      if (goal === undefined || isDead || !fits(instance, goal) || isServing(instance)) continue;
      const key = `${slotKey(instance.serviceId, instance.slot)}@${host.id} ${goal.change?.number} ${instance.revision}`;
      const sinceMs = this.#sinceMs.get(key) ?? (hasEndedBadly(instance) ? nowMs : null);
      if (sinceMs === null) continue;
      since.set(key, sinceMs);
      const { healthTimeoutMs = updateDefaults.healthTimeoutMs } = goal.wanted.service.update ?? {};
      if (nowMs >= sinceMs + healthTimeoutMs) failed.push(report);
      else this.dueMs = Math.min(this.dueMs, sinceMs + healthTimeoutMs);
    }
    this.#sinceMs = since;
    return failed;
  }
}

/** An instance that waits, or that its host cannot start, says nothing about the version. */
function hasEndedBadly({ state, health }: InstanceFact): boolean {
  return state === 'exited' || (state === 'running' && health === 'unhealthy');
}

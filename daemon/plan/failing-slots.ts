/**
 * Instances that have the version which is wanted, and have failed with it. Their host refuses a version only while it watches it: one
 * that fails later would keep its change open for ever, while others follow it.
 */
import type { InstanceFact } from '../../crdt/facts/instances-fact.ts';
import { updateDefaults } from '../../crdt/kinds/update.ts';
import type { Goal } from './goals.ts';
import type { ReportedInstance } from './host-reports.ts';
import { isInTurn, isServing } from './slot-states.ts';

export class FailingSlots {
  #sinceMs: ReadonlyMap<string, number> = new Map();
  /** Runs of containers that have served, and have done nothing since but fail their check. */
  #served: ReadonlySet<string> = new Set();
  /** When the next one has had its time. */
  dueMs = Number.POSITIVE_INFINITY;

  /**
   * Instances that have failed, and have not served since for as long as a new one is given. One that has served and now fails its check
   * gets no time, unless instances of the former version fail too: then the cause lies elsewhere. `open`: changes under way.
   */
  look(
    open: readonly Goal[],
    reports: readonly ReportedInstance[],
    nowMs: number,
  ): readonly ReportedInstance[] {
    const goals = new Map(open.filter(isInTurn).map((goal) => [goal.wanted.service.id, goal]));
    const live = reports.filter(({ instance, isDead }) => !isDead && goals.has(instance.serviceId));
    const isNew = ({ serviceId, revision }: InstanceFact): boolean =>
      revision === goals.get(serviceId)?.wanted.revision;
    const excused = new Set(
      live.flatMap(({ instance }) =>
        !isNew(instance) && hasEndedBadly(instance) ? instance.serviceId : [],
      ),
    );
    const [since, served] = [new Map<string, number>(), new Set<string>()];
    const failed: ReportedInstance[] = [];
    this.dueMs = Number.POSITIVE_INFINITY;
    for (const report of live.filter(({ instance }) => isNew(instance))) {
      const { host, instance } = report;
      const { wanted, change } = goals.get(instance.serviceId)!;
      const key = `${instance.instance}@${host.id} ${change?.number} ${instance.revision}`;
      const run = `${key} ${instance.containerId} ${instance.restarts}`;
      const hasTurned = isUnhealthy(instance) && this.#served.has(run);
      if (isServing(instance) || hasTurned) served.add(run);
      if (isServing(instance)) continue;
      const sinceMs = this.#sinceMs.get(key) ?? (hasEndedBadly(instance) ? nowMs : null);
      if (sinceMs === null) continue;
      since.set(key, sinceMs);
      const { healthTimeoutMs = updateDefaults.healthTimeoutMs } = wanted.service.update ?? {};
      const isPlain = hasTurned && !wanted.isFormer && !excused.has(instance.serviceId);
      if (isPlain || nowMs >= sinceMs + healthTimeoutMs) failed.push(report);
      else this.dueMs = Math.min(this.dueMs, sinceMs + healthTimeoutMs);
    }
    [this.#sinceMs, this.#served] = [since, served];
    return failed;
  }
}

/** An instance that waits, or that its host cannot start, says nothing about the version. */
function hasEndedBadly(instance: InstanceFact): boolean {
  return instance.state === 'exited' || isUnhealthy(instance);
}

function isUnhealthy({ state, health }: InstanceFact): boolean {
  return state === 'running' && health === 'unhealthy';
}

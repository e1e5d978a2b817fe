/**
 * Detects instances that fail after being updated during a rollout. A host only reports a new version as bad during a
 * short monitoring period. Without this check, a later failure would leave the rollout unfinished forever while more
 * instances are updated.
 */
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { updateDefaults } from '../../../crdt/kinds/update.ts';
import type { Goal } from './rollout-goals.ts';
import type { ReportedInstance } from '../host-reports.ts';
import { goalUsesSteps, isServing } from './slot-states.ts';

export class FailingSlots {
  #sinceMs: ReadonlyMap<string, number> = new Map();
  /**
   * The container runs (from one start to the next) that have been ready at some point and are still running, even if
   * they now fail their health check.
   */
  #served: ReadonlySet<string> = new Set();
  /** When the next failing instance's grace period expires. */
  dueMs = Number.POSITIVE_INFINITY;

  /**
   * Returns the instances that failed and did not recover within the health timeout. An instance that was ready and now
   * fails its health check is returned immediately, unless instances of the previous version are failing too, which
   * suggests another cause. `open` lists the rollouts in progress.
   */
  look(
    open: readonly Goal[],
    reports: readonly ReportedInstance[],
    nowMs: number,
  ): readonly ReportedInstance[] {
    const goals = new Map(open.filter(goalUsesSteps).map((goal) => [goal.wanted.service.id, goal]));
    const live = reports.filter(({ instance, isDead }) => !isDead && goals.has(instance.serviceId));
    const isNew = ({ serviceId, revision }: InstanceFact): boolean =>
      revision === goals.get(serviceId)?.wanted.revision;
    const excused = new Set(
      live.flatMap(({ instance }) =>
        !isNew(instance) && hasFailed(instance) ? instance.serviceId : [],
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
      const sinceMs = this.#sinceMs.get(key) ?? (hasFailed(instance) ? nowMs : null);
      if (sinceMs === null) continue;
      since.set(key, sinceMs);
      const { update = {} } = wanted.service;
      // An instance that was restarted gets the time that its health check allows, unless the user set a limit.
      const isStarting = instance.state === 'running' && instance.health === 'starting';
      if (isStarting && update.healthTimeoutMs === undefined) continue;
      const { healthTimeoutMs = updateDefaults.healthTimeoutMs } = update;
      const isPlain = hasTurned && !wanted.isFormer && !excused.has(instance.serviceId);
      if (isPlain || nowMs >= sinceMs + healthTimeoutMs) failed.push(report);
      else this.dueMs = Math.min(this.dueMs, sinceMs + healthTimeoutMs);
    }
    [this.#sinceMs, this.#served] = [since, served];
    return failed;
  }
}

/**
 * Whether the instance exited or is unhealthy. An instance that is waiting, or that its host cannot start, is no
 * evidence of a bad version.
 */
function hasFailed(instance: InstanceFact): boolean {
  return instance.state === 'exited' || isUnhealthy(instance);
}

function isUnhealthy({ state, health }: InstanceFact): boolean {
  return state === 'running' && health === 'unhealthy';
}

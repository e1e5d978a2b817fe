/** The status of a service, as shared by API responses, alerts and `--wait`. */
import type { ChangeAnswer } from '../../answers/rollout.ts';
import type { ServiceRow, ServiceState } from '../../answers/service.ts';
import type { Evaluation, SeenSlot } from './conditions.ts';
import { isServiceHealthy } from '../../answers/health-classes.ts';

export interface ServiceStatus {
  readonly row: ServiceRow;
  readonly judged: Evaluation;
  /** How long all instances have been running and healthy, or 0 if any is not. */
  readonly steadyMs: number;
  /** The instances that the plan requires, each with the containers that hosts report for it. */
  readonly slots: readonly SeenSlot[];
  /** The service's latest rollout, if it is in progress or was rolled back. */
  readonly change?: ChangeAnswer;
  /** The last service in the chain of those that this one is waiting for. */
  readonly waitsFor?: string;
}

/** Compares the desired and the ready instances. The cause plays no part in whether a service is down. */
export function stateOf(row: ServiceRow): ServiceState {
  if (!row.enabled) return row.condition === 'stopping' ? 'updating' : 'stopped';
  if (row.desired > 0 && row.healthy === 0) return 'down';
  if (isServiceHealthy(row)) return 'up';
  return row.condition === 'starting' ? 'updating' : 'degraded';
}

export function explained(status: ServiceStatus, changes: Partial<Evaluation>): ServiceStatus {
  const judged = { ...status.judged, ...changes };
  const { state: condition = status.row.condition } = changes;
  const row = { ...status.row, condition, cause: judged.cause, todo: judged.todo };
  return { ...status, judged, row: { ...row, state: stateOf(row) } };
}

/**
 * Describes the work that a service is doing within its own time limits, such as passing its first health check.
 * Docker would wait for such work, however long it takes.
 */
export function ongoingWork({ row, slots, change }: ServiceStatus): readonly string[] {
  const replacing = (change?.state === 'going' ? change.slots : []).filter(
    ({ state }) => state === 'replacing',
  );
  if (replacing.length > 0)
    return replacing.map(
      ({ instance, host, why }) => `${instance} on ${host}: ${why ?? 'is being replaced'}`,
    );
  return slots
    .flatMap(({ instances }) => instances)
    .flatMap(({ instance, host, state, health, image, isStopped }) => {
      if (state === 'pulling') return `${host} is pulling image ${image}`;
      if (state !== 'running' || row.condition === 'failing') return [];
      if (isStopped) return `${instance} on ${host} is stopping`;
      return health === 'starting' ? `${instance} on ${host} is starting and is not ready yet` : [];
    });
}

/** Whether the service is healthy on its old version while its rollout is paused on purpose. */
export function isPausedOnPurpose({ row, change }: ServiceStatus): boolean {
  return change?.isHeld === true && row.condition === 'outdated' && row.cause === change.cause;
}

/** The status of a service, as shared by API responses, alerts and `--wait`. */
import type { ChangeAnswer } from './rollout-answers.ts';
import type { ServiceRow } from './service-answers.ts';
import type { Evaluation, SeenSlot } from './conditions.ts';

export interface ServiceStatus {
  readonly row: ServiceRow;
  readonly judged: Evaluation;
  /** How long all instances have been running and healthy, or 0 if any is not. */
  readonly steadyMs: number;
  /** The instances that the plan requires, each with the containers that hosts report for it. */
  readonly slots: readonly SeenSlot[];
  /** The service's latest rollout, if it is in progress or was rolled back. */
  readonly change?: ChangeAnswer;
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
export function isPausedOnPurpose({
  row,
  change,
}: {
  readonly row: ServiceStatus['row'];
  readonly change?: ServiceStatus['change'];
}): boolean {
  return change?.isHeld === true && row.condition === 'outdated' && row.cause === change.cause;
}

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

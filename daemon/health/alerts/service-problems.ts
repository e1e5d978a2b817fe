/** Describes unhealthy services for alerts, in the same words as `status` and `apply --wait`. */
import type { LeaseApi } from '../../exclusive/api.ts';
import type { NodeApi } from '../../node-api.ts';
import { guardedServices, worldOf } from '../../operations/leases/lease-view.ts';
import type { ChangeAnswer } from '../../operations/services/rollout-answers.ts';
import { serviceStatuses } from '../../operations/services/service-rows.ts';
import { isPausedOnPurpose, type ServiceStatus } from '../../operations/services/service-status.ts';
import type { Problem } from '../problem.ts';

export interface ServiceProblem extends Pick<Problem, 'text' | 'todo'> {
  readonly service: string;
  /** Whether the problem will not resolve without help, so that the alert is raised immediately. */
  readonly isLasting: boolean;
  /**
   * Set while the service is starting and has not failed since its last start. Such an entry raises no alert, but keeps
   * an existing one active.
   */
  readonly isTrying?: true;
  /** The instance or service that a running rollout is waiting for, used to detect slow rollouts. */
  readonly awaits?: string;
}

export const serviceAlertKind = 'service-down';

export function serviceProblems(node: NodeApi, leases: LeaseApi | null): ServiceProblem[] {
  return watchedServices(node, leases).filter(({ isTrying }) => isTrying !== true);
}

/** Returns the problems of all services, including services that are starting, whose earlier alert may still apply. */
export function watchedServices(node: NodeApi, leases: LeaseApi | null): ServiceProblem[] {
  return problemsIn(serviceStatuses(node, guardedServices(worldOf(node, leases))));
}

/** Whether the service is running or is meant not to run. */
export function isSettled({ condition }: ServiceStatus['row']): boolean {
  return ['running', 'done', 'standby', 'stopped', 'stopping'].includes(condition);
}

export function problemsIn(statuses: readonly ServiceStatus[]): ServiceProblem[] {
  return statuses.flatMap(({ row, judged, change, slots }) => {
    if (isSettled(row) || judged.reportedBy !== undefined) return [];
    const problem = {
      service: row.name,
      text: row.cause ?? `${row.name} is not running`,
      todo: row.todo ?? 'it should recover automatically; check `trellis status`',
    };
    // Leave time for the alert about the secrets, which covers all services that wait for them.
    if (row.condition === 'waiting-secrets') return [{ ...problem, isLasting: false }];
    // A rollout is not stalled while a new container starts, because the container has its own time limit.
    const isStarting = slots.some(({ instances }) =>
      instances.some(({ state, health }) => state === 'running' && health === 'starting'),
    );
    return row.condition === 'starting' || isPausedOnPurpose({ row, change })
      ? [{ ...problem, isLasting: false, isTrying: true, ...(!isStarting && awaitedBy(change)) }]
      : [{ ...problem, isLasting: judged.isLasting !== false }];
  });
}

/**
 * Names what a rollout is waiting for: the instance being replaced or, if there is none, the service. The slow-rollout
 * alert is keyed by this name, so each instance is timed separately.
 */
function awaitedBy(change: ChangeAnswer | undefined): { readonly awaits?: string } {
  if (change === undefined || change.isHeld === true) return {};
  const next = change.slots.find(({ state }) => state === 'replacing');
  return { awaits: next === undefined ? change.service : `${next.instance} on ${next.host}` };
}

/** Describes unhealthy services for alerts, in the same words as `status` and `apply --wait`. */
import type { LeaseApi } from '../../exclusive/api.ts';
import { engineAbsentMs } from '../../exclusive/probes.ts';
import type { NodeApi } from '../../node-api.ts';
import { instanceRows } from '../state/host-rows.ts';
import { guardedServices, worldOf } from '../state/lease-view.ts';
import type { ChangeAnswer } from '../../answers/rollout.ts';
import { formatCauses, nextStep, serviceStates } from '../services/service-states.ts';
import { isPausedOnPurpose, type ServiceStatus } from '../services/service-status.ts';
import type { Problem } from '../../base/problem.ts';
import { progressOf, type Progress } from './service-progress.ts';

export interface ServiceProblem extends Pick<Problem, 'text' | 'todo'> {
  readonly service: string;
  /** Whether the problem will not resolve without help, so that the alert is raised immediately. */
  readonly isLasting: boolean;
  /** Whether an attempt has failed, and the host will try again. */
  readonly isRetried: boolean;
  /** Whether all instances are ready. */
  readonly isReady: boolean;
  /** Whether the service is being changed while clients can use it. If that stalls, it is no outage. */
  readonly isUpdating: boolean;
  /** Set while the service is starting and has not failed since. It raises an alert when it stops making progress. */
  readonly isTrying?: true;
  /** The instance or service that an update is waiting for, used to detect slow rollouts. */
  readonly awaits?: string;
}

/** How long a failure may last that can end without help, for example when another host takes over. */
const failureDeadlineMs = 20_000;

/** Returns the problems of the services that are failing or have stalled, without those that wait for another. */
export function serviceProblems(node: NodeApi, leases: LeaseApi | null): ServiceProblem[] {
  return problemsIn(
    serviceStates(worldOf(node, leases)).filter(
      (one) => !isInProgress(one) && one.waitsFor === undefined,
    ),
  );
}

export function watchedServices(
  node: NodeApi,
  leases: LeaseApi | null,
): (ServiceProblem & Progress)[] {
  const world = worldOf(node, leases);
  const instances = instanceRows(node, { guarded: guardedServices(world) });
  const byService = Map.groupBy(instances, ({ service }) => service);
  return serviceStates(world, instances).flatMap((status) =>
    problemsIn([status]).map((problem) => ({
      ...problem,
      ...progressOf(status, world, byService),
      // A host may only be rebooting, and to a daemon that has just started, all hosts look unreachable.
      ...(!problem.isTrying && {
        deadlineMs: problem.isLasting && status.judged.awaits === undefined ? 0 : failureDeadlineMs,
      }),
      // Each restart of the engine gets its own time if the service has started in between.
      ...(awaitsEngine(status) && {
        deadlineMs: engineAbsentMs,
        stages: (byService.get(status.row.name) ?? []).map(({ since }) => `since ${since}`),
      }),
    })),
  );
}

/** Whether the service's container engine does not respond, which may only be restarting. */
function awaitsEngine({ judged }: ServiceStatus): boolean {
  return judged.state === 'unknown' && judged.code === 'engine';
}

/** Whether the service is on its way to its desired state, and within its deadline. */
export function isInProgress(status: ServiceStatus): boolean {
  return ['starting', 'stopping'].includes(status.row.condition) || isPausedOnPurpose(status);
}

export function problemsIn(statuses: readonly ServiceStatus[]): ServiceProblem[] {
  return statuses.flatMap((status) => {
    const { row, judged, change, slots } = status;
    if (row.causes === undefined || judged.reportedBy !== undefined) return [];
    const isReady = row.healthy >= row.desired;
    const problem = {
      service: row.name,
      text: formatCauses(row),
      todo: judged.todo ?? (status.waitsFor === undefined ? null : row.todo) ?? nextStep(status),
      isRetried:
        judged.state === 'failing' || (judged.state === 'outdated' && judged.code === 'image'),
      isReady,
      isUpdating: isReady || (change !== undefined && row.healthy > 0),
    };
    // Leave time for the alert about the secrets, which covers all services that wait for them.
    if (row.condition === 'waiting-secrets') return { ...problem, isLasting: false };
    if (judged.state !== 'starting' && !isInProgress(status))
      return { ...problem, isLasting: judged.isLasting !== false && !awaitsEngine(status) };
    // A rollout is not stalled while a new container starts, because the container has its own time limit.
    const isStarting = slots.some(({ instances }) =>
      instances.some(({ state, health }) => state === 'running' && health === 'starting'),
    );
    const isTimed = !isStarting && (change !== undefined || isReady) && change?.isHeld !== true;
    return {
      ...problem,
      isLasting: false,
      isTrying: true,
      ...(isTimed && { awaits: awaitedBy(change) ?? row.name }),
    };
  });
}

/** Names the instance that a rollout is replacing. The slow-rollout alert times each instance separately. */
function awaitedBy(change: ChangeAnswer | undefined): string | undefined {
  const next = change?.slots.find(({ state }) => state === 'replacing');
  return next && `${next.instance} on ${next.host}`;
}

/** Derives an instance's rollout progress from what its host reports about it. All functions in this module are pure. */
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { usesRolloutSteps } from './rollout-records.ts';
import { hasRejectedTarget, type Goal } from './rollout-goals.ts';
import type { RollingService, RollingSlot } from './rollout-steps.ts';

export function goalUsesSteps({ wanted, change }: Goal): boolean {
  return usesRolloutSteps(wanted.service, change);
}

export function hasContainer({ containerId }: InstanceFact): boolean {
  return containerId !== '';
}

/** Whether the instance is stopped or unhealthy, so that replacing it causes no downtime. */
export function isBroken({ state, health }: InstanceFact): boolean {
  return (state !== 'running' && state !== 'unknown') || health === 'unhealthy';
}

export function fits({ revision, isDue }: InstanceFact, { wanted }: Goal): boolean {
  return revision === wanted.revision && isDue !== true;
}

export function stateOf(
  instance: InstanceFact | undefined,
  goal: Goal,
): Pick<RollingSlot, 'isServing' | 'fits' | 'isDue' | 'hasRefused'> {
  if (instance === undefined)
    return { isServing: false, fits: false, isDue: false, hasRefused: false };
  const isFit = hasContainer(instance) && fits(instance, goal);
  return {
    isServing: isServing(instance),
    fits: isFit,
    isDue: hasContainer(instance) && !isFit,
    hasRefused: hasRejectedTarget(instance, goal),
  };
}

/** Whether the instance is ready. A process that is allowed to exit also counts once it has exited successfully. */
export function isServing({ state, health, isLeaving, isDone }: InstanceFact): boolean {
  if (isDone === true) return true;
  return state === 'running' && isLeaving !== true && (health === 'none' || health === 'healthy');
}

/**
 * Whether a rollout is complete: all instances run the new version and are ready. The version must also have passed its
 * monitoring period, even if the service has only one instance.
 */
export function isComplete({ slots, isProven }: RollingService, goal: Goal): boolean {
  const isWatched = !isProven && goalUsesSteps(goal);
  return slots.every((slot) => slot.isGivenUp || (slot.fits && slot.isServing && !isWatched));
}

/**
 * Classifies an instance that has never started, during a rollout whose outgoing version has no container on any host.
 * Only containers get rollout steps, so an instance that cannot be created with that version would wait forever.
 */
export function firstStartOf(
  instance: InstanceFact | undefined,
  { other }: Goal,
  all: readonly { readonly instance: InstanceFact }[],
): 'blocked' | 'pending' | undefined {
  if (instance === undefined || other === null) return undefined;
  if (hasContainer(instance) && instance.state !== 'created') return undefined;
  const isOutgoing = (one: InstanceFact): boolean =>
    one.serviceId === instance.serviceId && hasContainer(one) && one.revision === other.revision;
  if (all.some((one) => isOutgoing(one.instance))) return undefined;
  return instance.state === 'failed' || instance.missingSecrets !== undefined
    ? 'blocked'
    : 'pending';
}

/** How far a slot has come in a change, by what its host says of the instance. Pure. */
import type { InstanceFact } from '../../crdt/facts/instances-fact.ts';
import { takesTurns } from './changes.ts';
import { hasRefusedIt } from './goals.ts';
import type { Goal } from './goals.ts';
import type { RollingService, RollingSlot } from './turns.ts';

export function isInTurn({ wanted, change }: Goal): boolean {
  return takesTurns(wanted.service, change);
}

/** Has the instance a container? */
export function isThere({ containerId }: InstanceFact): boolean {
  return containerId !== '';
}

/** Nobody loses anything when it is replaced. */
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
  const isFit = isThere(instance) && fits(instance, goal);
  return {
    isServing: isServing(instance),
    fits: isFit,
    isDue: isThere(instance) && !isFit,
    hasRefused: hasRefusedIt(instance, goal),
  };
}

/** A program that may end has served when it has ended well. */
export function isServing({ state, health, isLeaving, isDone }: InstanceFact): boolean {
  if (isDone === true) return true;
  return state === 'running' && isLeaving !== true && (health === 'none' || health === 'healthy');
}

/** The last instance may be the first one, and still be watched. */
export function isComplete({ slots, isProven }: RollingService, goal: Goal): boolean {
  const isWatched = !isProven && isInTurn(goal);
  return slots.every((slot) => slot.isGivenUp || (slot.fits && slot.isServing && !isWatched));
}

export function hasFailed(slots: readonly RollingSlot[]): boolean {
  return slots.some(({ hasRefused }) => hasRefused);
}

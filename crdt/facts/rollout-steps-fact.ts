/**
 * Parses the status through which hosts coordinate rollouts. One coordinator (the holder of the planner lease) grants
 * permission to replace each instance. Every host reports which coordinator it obeys and which instances it is
 * replacing. See `daemon/plan/rollout/rollout-steps.ts`.
 */
import { defineFact, type FactOf } from './topic.ts';
import { listOf, optional } from '../shapes.ts';
import { z } from 'zod';

/** The maximum number of entries read from each list in a host's rollout status. */
const turnsMax = 4_096;

const term = z.custom<Term>(startsWith(2, (one) => Number.isSafeInteger(one) && Number(one) >= 0));
const isText = (value: unknown): boolean => typeof value === 'string';

export const rolloutStepsTopic = defineFact(
  'turns',
  z.object({
    v: z.literal(1).catch(1),
    /** Identifies the newest rollout coordinator from which this host accepts permission to replace instances. */
    heeds: term,
    /**
     * A token that the rollout coordinator must include when it permits this host to replace an instance. The host
     * changes the token after each use, so that an old permission cannot be used again.
     */
    ticket: z.string(),
    /** The instances that this host is replacing, each as its `slotKey` and the revision it is being updated to. */
    busy: requiredList(z.custom<[slot: string, revision: string]>(startsWith(2, isText))),
    /**
     * New versions, as '<service> <revision>', that stayed ready on this host for the whole observation period. If
     * omitted, every version that is not in `busy` counts as passed.
     */
    passed: optional(requiredList(z.string())),
    /** The permissions to replace instances that this host has granted. Set only on the host that coordinates rollouts. */
    gives: optional(z.object({ term, turns: requiredList(z.custom<Turn>(startsWith(3, isText))) })),
  }),
);

export type TurnsFact = FactOf<typeof rolloutStepsTopic>;
export type GivenTurns = NonNullable<TurnsFact['gives']>;

/**
 * Identifies one period in which a daemon coordinates rollouts: the epoch of its planner lease and a number for this
 * start of the daemon. The latter is needed because a restarted daemon does not remember which replacements it
 * permitted.
 */
export type Term = readonly [epoch: number, run: number];

/**
 * Permission to replace one instance during a rollout: the instance's `slotKey`, its target revision and the current
 * one-time token of its host. An empty revision revokes the permission. `isFree` marks an instance that is not ready
 * anyway and so does not count toward the limit on unavailable instances; such a permission lapses once the instance is
 * ready.
 */
export type Turn = readonly [slot: string, revision: string, ticket: string, isFree?: true];

function requiredList<T>(item: z.ZodType<T>): z.ZodType<T[]> {
  return z.custom(Array.isArray).pipe(listOf(item, turnsMax));
}

/** Checks the first items of a tuple. A later release may append more. */
function startsWith(count: number, isValid: (item: unknown) => boolean) {
  return (value: unknown): boolean =>
    Array.isArray(value) && value.length >= count && value.slice(0, count).every(isValid);
}

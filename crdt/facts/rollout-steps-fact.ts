/**
 * Parses the status through which hosts coordinate rollouts. One coordinator (the holder of the planner lease) grants
 * permission to replace each instance. Every host reports which coordinator it obeys and which instances it is
 * replacing. See `daemon/plan/rollout/rollout-steps.ts`.
 */
import { fieldsOf } from './fact-fields.ts';
import { defineFact } from './topic.ts';
import { parsedBy } from '../shapes.ts';

/** The maximum number of entries read from each list in a host's rollout status. */
const turnsMax = 4_096;

export interface TurnsFact {
  readonly v: 1;
  /** Identifies the newest rollout coordinator from which this host accepts permission to replace instances. */
  readonly heeds: Term;
  /**
   * A token that the rollout coordinator must include when it permits this host to replace an instance. The host
   * changes the token after each use, so that an old permission cannot be used again.
   */
  readonly ticket: string;
  /** The instances that this host is replacing, each as its `slotKey` and the revision it is being updated to. */
  readonly busy: readonly (readonly [slot: string, revision: string])[];
  /**
   * New versions, as '<service> <revision>', that stayed ready on this host for the whole observation period. If
   * omitted, every version that is not in `busy` counts as passed.
   */
  readonly passed?: readonly string[];
  /** The permissions to replace instances that this host has granted. Set only on the host that coordinates rollouts. */
  readonly gives?: GivenTurns;
}

export interface GivenTurns {
  readonly term: Term;
  readonly turns: readonly Turn[];
}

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

/** Parses the rollout status that a host published. Returns null if it is invalid, which callers treat as no status. */
export function readTurnsFact(value: unknown): TurnsFact | null {
  const { heeds, ticket, busy, passed, gives } = fieldsOf(value);
  if (!isTerm(heeds) || typeof ticket !== 'string' || !Array.isArray(busy)) return null;
  const { term, turns } = fieldsOf(gives);
  return {
    v: 1,
    heeds,
    ticket,
    busy: busy
      .filter((one): one is [string, string] => startsWithStrings(one, 2))
      .slice(0, turnsMax),
    ...(Array.isArray(passed)
      ? { passed: passed.filter((one) => typeof one === 'string').slice(0, turnsMax) }
      : {}),
    ...(isTerm(term) && Array.isArray(turns)
      ? {
          gives: {
            term,
            turns: turns.filter((one): one is Turn => startsWithStrings(one, 3)).slice(0, turnsMax),
          },
        }
      : {}),
  };
}

function startsWithStrings(value: unknown, least: number): boolean {
  return (
    Array.isArray(value) &&
    value.length >= least &&
    value.slice(0, least).every((one) => typeof one === 'string')
  );
}

function isTerm(value: unknown): value is Term {
  return (
    Array.isArray(value) &&
    value.length >= 2 &&
    value.slice(0, 2).every((one) => Number.isSafeInteger(one) && (one as number) >= 0)
  );
}

export const rolloutStepsTopic = defineFact('turns', parsedBy(readTurnsFact));

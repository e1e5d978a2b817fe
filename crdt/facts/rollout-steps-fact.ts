/**
 * Parses the 'turns' status fact, which coordinates rollouts. The holder of the planner lease grants rollout steps, and
 * each host reports whose grants it accepts and which instances it is replacing. See `daemon/plan/rollout-steps.ts`.
 */
import { fieldsOf } from './fact-fields.ts';

/** The maximum number of rollout steps read from one host or one holder of the planner lease. */
const turnsMax = 4_096;

export interface TurnsFact {
  readonly v: 1;
  /** The highest term whose rollout steps this host accepts. */
  readonly heeds: Term;
  /** The host only accepts rollout steps that carry this ticket. It changes the ticket after accepting any. */
  readonly ticket: string;
  /** The slots (as `slotKey`) that this host is replacing, each with its target revision. */
  readonly busy: readonly (readonly [slot: string, revision: string])[];
  /**
   * New versions, as '<service> <revision>', that stayed ready on this host for the whole observation period. If
   * omitted, every version that is not in `busy` counts as passed.
   */
  readonly passed?: readonly string[];
  /** The rollout steps granted by this host. Set only by the holder of the planner lease. */
  readonly gives?: GivenTurns;
}

export interface GivenTurns {
  readonly term: Term;
  readonly turns: readonly Turn[];
}

/**
 * The epoch of the planner lease and the run number of its holder's daemon. A restarted daemon does not know the
 * rollout steps that it granted earlier.
 */
export type Term = readonly [epoch: number, run: number];

/**
 * A rollout step: a slot (as `slotKey`), its target revision and its host's ticket. An empty revision revokes the step.
 * A free step does not count toward the limit on unavailable instances because the slot is not ready anyway, and it is
 * valid only while that is true.
 */
export type Turn = readonly [slot: string, revision: string, ticket: string, isFree?: true];

/** Parses the rollout status fact. Returns null if it is invalid, which is treated as not reported. */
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

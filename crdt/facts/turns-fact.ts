/**
 * The one reader of topic 'turns': which running instances may be replaced now. The holder of the planner's lease gives turns, and every
 * host says whom it obeys and what it replaces: see `daemon/plan/turns.ts`.
 */
import { fieldsOf } from './fact-fields.ts';

/** Of one host, and of one holder of the planner's lease. */
const turnsMax = 4_096;

export interface TurnsFact {
  readonly v: 1;
  /** The highest term whose turns this host takes. */
  readonly heeds: Term;
  /** This host takes turns that name this ticket, and has another one whenever it has taken some. */
  readonly ticket: string;
  /** Slots that this host replaces now, as `slotKey`, and the revisions that they are to have. */
  readonly busy: readonly (readonly [slot: string, revision: string])[];
  /** New versions, as '<service> <revision>', that have served here for as long as they are watched. Absent: all that are not busy. */
  readonly passed?: readonly string[];
  /** Only of the holder of the planner's lease. */
  readonly gives?: GivenTurns;
}

export interface GivenTurns {
  readonly term: Term;
  readonly turns: readonly Turn[];
}

/** Epoch of the planner's lease, and the run of its holder's daemon, which knows nothing of turns that an earlier run gave. */
export type Term = readonly [epoch: number, run: number];

/**
 * A slot, as `slotKey`, the revision that it is to have, and the ticket of its host. '' instead of a revision: the turn is taken back. A
 * free turn is given beyond what may be missing, because the slot does not serve; it holds only while that is so.
 */
export type Turn = readonly [slot: string, revision: string, ticket: string, isFree?: true];

/** Null: as if it had not been said. */
export function readTurnsFact(value: unknown): TurnsFact | null {
  const { heeds, ticket, busy, passed, gives } = fieldsOf(value);
  if (!isTerm(heeds) || typeof ticket !== 'string' || !Array.isArray(busy)) return null;
  const { term, turns } = fieldsOf(gives);
  return {
    v: 1,
    heeds,
    ticket,
    busy: busy.filter((one): one is [string, string] => areTexts(one, 2)).slice(0, turnsMax),
    ...(Array.isArray(passed)
      ? { passed: passed.filter((one) => typeof one === 'string').slice(0, turnsMax) }
      : {}),
    ...(isTerm(term) && Array.isArray(turns)
      ? {
          gives: {
            term,
            turns: turns.filter((one): one is Turn => areTexts(one, 3)).slice(0, turnsMax),
          },
        }
      : {}),
  };
}

function areTexts(value: unknown, least: number): boolean {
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

/**
 * Decisions of operators in the inputs of a plan: everything but the moment (hosts as they are, who has which files, placements so far). Lists and
 * fields that a later release adds belong to them, so that nobody leaves out what they do not know.
 */
import { compareText, encode } from './codec.ts';
import type { Placement, PlanInputs } from './plan.ts';

const momentary = ['v', 'env', 'hosts', 'files', 'previous', 'voters'] as const;
type Momentary = (typeof momentary)[number];

export type DecidedInputs = Omit<PlanInputs, Momentary>;

export function decidedOf(inputs: PlanInputs): DecidedInputs {
  const decided: Partial<PlanInputs> = { ...inputs };
  for (const key of momentary) delete decided[key];
  return decided as DecidedInputs;
}

/** Equal in every part, whatever their order. A list that is absent and one that is empty are the same. */
export function isSameDecision(a: DecidedInputs, b: DecidedInputs): boolean {
  const names = new Set([...Object.keys(a), ...Object.keys(b)]);
  return [...names].every((name) => partsOf(a, name) === partsOf(b, name));
}

/** Without how a change went, which the holder of the planner's lease sees. */
export function lastingChanges({
  changes = [],
}: Pick<DecidedInputs, 'changes'>): readonly object[] {
  return changes.map(
    ({ isBack: _back, refusal: _why, isDone: _done, isNow: _now, ...change }) => change,
  );
}

function partsOf(of: DecidedInputs, name: string): string {
  if (name === 'changes') return lastingChanges(of).map(textOf).toSorted(compareText).join('\n');
  const value = (of as Readonly<Record<string, unknown>>)[name] ?? [];
  return Array.isArray(value) ? value.map(textOf).toSorted(compareText).join('\n') : textOf(value);
}

/** One character a byte. Canonical: fields in any order are the same. */
const characters = new TextDecoder('latin1');
function textOf(part: unknown): string {
  return characters.decode(encode(part));
}

/** Does everything run in the same places? Whatever else two releases say of a plan. */
export function isSamePlaces(a: readonly Placement[], b: readonly Placement[]): boolean {
  return a.length === b.length && placesOf(a) === placesOf(b);
}

function placesOf(placements: readonly Placement[]): string {
  return JSON.stringify(
    placements
      .map(({ service, serviceName, slot, host }) => [service, serviceName, slot, host].join(' '))
      .toSorted(compareText),
  );
}

/**
 * Extracts the configuration that operators chose from the scheduler's inputs, leaving out transient state such as host
 * status, file locations and previous placements. Unknown fields from later releases are kept, so that an older host
 * never drops them.
 */
import { compareText, encode } from './codec.ts';
import type { Placement, PlanInputs } from './plan.ts';
import { hex, type Hash } from './ids.ts';

const transientKeys = [
  'v',
  'env',
  'hosts',
  'files',
  'previous',
  'voters',
  'counts',
  'replicaHosts',
] as const;
type TransientKey = (typeof transientKeys)[number];

export type DecidedInputs = Omit<PlanInputs, TransientKey>;

export function decidedOf(inputs: PlanInputs): DecidedInputs {
  const decided: Partial<PlanInputs> = { ...inputs };
  for (const key of transientKeys) delete decided[key];
  return decided as DecidedInputs;
}

/**
 * Whether two sets of scheduler inputs contain the same operator-defined configuration, ignoring order. A missing list
 * equals an empty one.
 */
export function isSameDecision(a: DecidedInputs, b: DecidedInputs): boolean {
  const names = new Set([...Object.keys(a), ...Object.keys(b)]);
  return [...names].every((name) => partsOf(a, name) === partsOf(b, name));
}

/**
 * Returns the service rollouts without their progress fields. Progress is not configuration: it is observed by
 * whichever host currently coordinates rollouts.
 */
export function lastingChanges({
  changes = [],
}: Pick<DecidedInputs, 'changes'>): readonly object[] {
  return changes.map(
    ({ isBack: _back, refusal: _why, isDone: _done, isNow: _now, ...change }) => change,
  );
}

/**
 * Hashes everything that two operators must agree on, including the versions that rollouts may return to. Round and
 * rollout numbers are left out, because they are assigned when the plan is committed.
 */
export function approvalHash(inputs: PlanInputs, sha256: (bytes: Uint8Array) => Uint8Array): Hash {
  const decided = {
    ...decidedOf(inputs),
    changes: (inputs.changes ?? []).map((change) => ({ ...change, number: 0 })),
    approval: inputs.approval === undefined ? 0 : 1,
  };
  const parts = Object.keys(decided)
    .toSorted(compareText)
    .map((name) => [name, partsOf(decided, name)])
    .filter(([, text]) => text !== '');
  return hex(sha256(encode(parts))) as Hash;
}

function partsOf(of: DecidedInputs, name: string): string {
  if (name === 'changes')
    return lastingChanges(of).map(canonicalString).toSorted(compareText).join('\n');
  const value = (of as Readonly<Record<string, unknown>>)[name] ?? [];
  return Array.isArray(value)
    ? value.map(canonicalString).toSorted(compareText).join('\n')
    : canonicalString(value);
}

/**
 * A decoder that maps each byte to one character, so that canonical CBOR encodings can be sorted and compared as
 * strings.
 */
const characters = new TextDecoder('latin1');
function canonicalString(part: unknown): string {
  return characters.decode(encode(part));
}

/**
 * Whether two plans assign every service instance to the same host. All other fields are ignored, because they can
 * differ between releases.
 */
export function isSamePlacements(a: readonly Placement[], b: readonly Placement[]): boolean {
  return a.length === b.length && placesOf(a) === placesOf(b);
}

function placesOf(placements: readonly Placement[]): string {
  return JSON.stringify(
    placements
      .map(({ service, serviceName, slot, host }) => [service, serviceName, slot, host].join(' '))
      .toSorted(compareText),
  );
}

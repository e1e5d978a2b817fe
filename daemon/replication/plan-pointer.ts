/** The place of a plan among all others: told by its signed pointer alone, so that every host orders them alike. */
import { compareText, encode } from '../../crdt/codec.ts';
import { lastingChanges } from '../../crdt/decided.ts';
import type { DecidedInputs } from '../../crdt/decided.ts';
import { hex } from '../../crdt/ids.ts';
import type { Hash, NodeId, SessionId } from '../../crdt/ids.ts';
import type { PlanPointer } from '../../crdt/plan.ts';
import type { Opened, SignedBytes } from '../../crdt/records.ts';
import type { Crypto } from '../ports.ts';

/** A plan by its record, whether or not its contents are here. */
export interface PointedPlan {
  readonly signed: SignedBytes;
  readonly hash: Hash;
  readonly pointer: PlanPointer;
}

/** Plans that a plan names as its past, to tell an old one from a rival. */
export const pastMax = 32;
/** A host may not run away with the numbers: beyond the largest safe one nobody could commit any more. */
const jumpMax = 1_000_000;

export function pointerOf(opened: Opened<'plan'>): PlanPointer {
  const { env, planEpoch, seq, inputHash, inputBlob, blob, session, host } = opened.record;
  const { after, past, decided, heads, needs } = opened.record;
  const author =
    session === undefined
      ? { host: hex(host ?? new Uint8Array()) as NodeId }
      : { session: session as SessionId };
  return {
    env,
    planEpoch,
    seq,
    inputHash: inputHash as Hash,
    inputBlob: inputBlob as Hash,
    blob: blob as Hash,
    author,
    after: after as Hash,
    past: (past ?? []) as Hash[],
    decided: (decided ?? null) as Hash | null,
    heads: Object.fromEntries(
      Object.entries(heads ?? {}).map(([doc, known]) => [doc, known as Hash[]]),
    ),
    ...(needs === undefined ? {} : { needs }),
  };
}

export function isHigher(
  a: Pick<PointedPlan, 'pointer' | 'hash'>,
  b: Pick<PointedPlan, 'pointer' | 'hash'>,
): boolean {
  if (a.pointer.planEpoch !== b.pointer.planEpoch) return a.pointer.planEpoch > b.pointer.planEpoch;
  if (a.pointer.seq !== b.pointer.seq) return a.pointer.seq > b.pointer.seq;
  return compareText(a.hash, b.hash) > 0;
}

/** Was the lower plan unknown to the author of the higher one, and does it hold other work? */
export function isBeside(
  lower: Pick<PointedPlan, 'pointer' | 'hash'>,
  higher: PlanPointer,
): boolean {
  if (higher.after === lower.hash || higher.past.includes(lower.hash)) return false;
  if (lower.pointer.decided !== null && lower.pointer.decided === higher.decided) return false;
  // Too old to be among those that the higher one names.
  return !(higher.past.length >= pastMax && lower.pointer.seq + pastMax <= higher.seq);
}

/**
 * A host claims the epoch of its planner lease, which nobody else can check, and the next number. Neither may jump: then no host
 * could ever put them out of reach. An operator's plan may do both, because it is followed whatever is in it.
 */
export function isPlausible(
  pointer: PlanPointer,
  inForce: Pick<PlanPointer, 'planEpoch' | 'seq'> | null,
): boolean {
  if ('session' in pointer.author) return true;
  return (
    pointer.planEpoch <= (inForce?.planEpoch ?? 0) + jumpMax &&
    (inForce === null || pointer.seq <= inForce.seq + jumpMax)
  );
}

const laterLists = ['sites', 'values', 'configFiles', 'lacking'] as const;

/** Names what operators decided in a plan's inputs. */
export function decidedHash(inputs: DecidedInputs, crypto: Crypto): Hash {
  const { services, roles, numbers, images, storage = [] } = inputs;
  // Plans without storage, changes and later lists have the hash that they always had.
  const more: unknown[] = storage.length === 0 ? [] : [storage];
  const changes = lastingChanges(inputs);
  if (changes.length > 0) more.push({ changes });
  for (const name of laterLists)
    if ((inputs[name] ?? []).length > 0) more.push({ [name]: inputs[name] });
  return hex(crypto.sha256(encode([services, roles, numbers, images ?? [], ...more]))) as Hash;
}

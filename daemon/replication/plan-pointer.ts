/** Orders plans using only their signed pointers, so that every host agrees on the order. */
import { compareText, encode } from '../../crdt/codec.ts';
import { lastingChanges } from '../../crdt/decided.ts';
import type { DecidedInputs } from '../../crdt/decided.ts';
import { hex } from '../../crdt/ids.ts';
import type { Hash, NodeId, SessionId } from '../../crdt/ids.ts';
import type { PlanPointer } from '../../crdt/plan.ts';
import type { Opened, SignedBytes } from '../../crdt/records.ts';
import type { Crypto } from '../ports.ts';

/** A plan identified by its signed record. Its contents may not have been downloaded yet. */
export interface PointedPlan {
  readonly signed: SignedBytes;
  readonly hash: Hash;
  readonly pointer: PlanPointer;
}

/** The maximum number of predecessors that a plan lists. The list distinguishes old plans from concurrent ones. */
export const pastMax = 32;
/**
 * Limits how far a host may advance a plan's epoch or sequence number. No plan could be committed once they passed the
 * largest safe integer.
 */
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

/**
 * Whether two plans are concurrent: the higher plan's author did not know the lower one, and they contain different
 * decisions.
 */
export function isConcurrent(
  lower: Pick<PointedPlan, 'pointer' | 'hash'>,
  higher: PlanPointer,
): boolean {
  if (higher.after === lower.hash || higher.past.includes(lower.hash)) return false;
  if (lower.pointer.decided !== null && lower.pointer.decided === higher.decided) return false;
  // The lower plan may simply be too old to appear in the higher plan's list of predecessors.
  return !(higher.past.length >= pastMax && lower.pointer.seq + pastMax <= higher.seq);
}

/**
 * Rejects host-signed plans whose epoch or sequence number jumps too far ahead. Other hosts cannot verify these values,
 * and a huge one would outrank all future plans. Operator plans are exempt because they are trusted regardless of
 * content.
 */
export function isPlausible(
  pointer: PlanPointer,
  active: Pick<PlanPointer, 'planEpoch' | 'seq'> | null,
): boolean {
  if ('session' in pointer.author) return true;
  return (
    pointer.planEpoch <= (active?.planEpoch ?? 0) + jumpMax &&
    (active === null || pointer.seq <= active.seq + jumpMax)
  );
}

const laterLists = ['sites', 'values', 'configFiles', 'lacking'] as const;

/** Hashes the operator-controlled part of a plan's inputs. */
export function decidedHash(inputs: DecidedInputs, crypto: Crypto): Hash {
  const { services, roles, numbers, images, storage = [] } = inputs;
  // Add newer lists only if they are not empty, so that plans without them keep their original hash.
  const more: unknown[] = storage.length === 0 ? [] : [storage];
  const changes = lastingChanges(inputs);
  if (changes.length > 0) more.push({ changes });
  for (const name of laterLists)
    if ((inputs[name] ?? []).length > 0) more.push({ [name]: inputs[name] });
  return hex(crypto.sha256(encode([services, roles, numbers, images ?? [], ...more]))) as Hash;
}

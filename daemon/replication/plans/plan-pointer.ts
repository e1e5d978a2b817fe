/**
 * Ranks deployment plans using only their pointers (small signed records that refer to the plan's contents), so that
 * every host agrees on the order.
 */
import { compareText, encode } from '../../../crdt/codec.ts';
import { lastingChanges, type DecidedInputs } from '../../../crdt/decided.ts';
import { hex, type Hash, type NodeId, type SessionId } from '../../../crdt/ids.ts';
import type { PlanPointer } from '../../../crdt/plan.ts';
import type { Opened, SignedBytes } from '../../../crdt/records.ts';
import type { Crypto } from '../../base/ports.ts';

/** A plan identified by its signed record. Its contents may not have been downloaded yet. */
export interface PointedPlan {
  readonly signed: SignedBytes;
  readonly hash: Hash;
  readonly pointer: PlanPointer;
}

type RankedPlan = Pick<PointedPlan, 'pointer' | 'hash'>;

/**
 * The maximum number of earlier plans that a plan lists as superseded. The list lets hosts tell an outdated plan from
 * one that was committed concurrently.
 */
export const pastMax = 32;
/**
 * The most by which a host may increase the counters that rank plans (epoch and sequence number) in one step. If they
 * passed the largest safe integer, no further plan could be committed. A stored plan's epoch may include the jumps of
 * `env force-voters`, and a host that joins or restarts compares it with zero.
 */
const jumpMax = { planEpoch: 2 ** 30, seq: 1_000_000 };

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
    heads: (heads ?? {}) as Record<string, Hash[]>,
    ...(needs === undefined ? {} : { needs }),
  };
}

export function isHigher(a: RankedPlan, b: RankedPlan): boolean {
  if (a.pointer.planEpoch !== b.pointer.planEpoch) return a.pointer.planEpoch > b.pointer.planEpoch;
  if (a.pointer.seq !== b.pointer.seq) return a.pointer.seq > b.pointer.seq;
  return compareText(a.hash, b.hash) > 0;
}

/**
 * Whether two plans were committed concurrently: the author of the higher-ranked plan did not know the other one, and
 * they are based on different operator changes.
 */
export function isConcurrent(lower: RankedPlan, higher: PlanPointer): boolean {
  if (higher.after === lower.hash || higher.past.includes(lower.hash)) return false;
  if (lower.pointer.decided !== null && lower.pointer.decided === higher.decided) return false;
  // Each plan lists only a limited number of predecessors, so a much older plan may be absent from the list without
  // being concurrent.
  return !(higher.past.length >= pastMax && lower.pointer.seq + pastMax <= higher.seq);
}

/**
 * Rejects automatically created plans whose ranking counters (epoch and sequence number) jump too far ahead. Other
 * hosts cannot verify these values, and a huge one would outrank all future plans. Plans signed by an operator are
 * exempt because operators are trusted.
 */
export function isPlausible(
  pointer: PlanPointer,
  active: Pick<PlanPointer, 'planEpoch' | 'seq'> | null,
): boolean {
  if ('session' in pointer.author) return true;
  return (
    pointer.planEpoch <= (active?.planEpoch ?? 0) + jumpMax.planEpoch &&
    (active === null || pointer.seq <= active.seq + jumpMax.seq)
  );
}

/** The inputs that `decidedHash` handles by name, and `approval`, which the validator checks separately. */
type OtherInput = 'services' | 'roles' | 'numbers' | 'images' | 'storage' | 'changes' | 'approval';
type LaterList = Exclude<keyof DecidedInputs, OtherInput>;

/** A new input does not compile until it is listed here. Add it at the end, because the order is part of the hash. */
const laterLists = Object.keys({
  sites: true,
  values: true,
  configFiles: true,
  secrets: true,
  accounts: true,
  lacking: true,
  repositories: true,
  channels: true,
  checks: true,
  netboot: true,
  systems: true,
} satisfies Record<LaterList, true>) as readonly LaterList[];

/** Hashes the part of a plan's inputs that operators control, such as services, roles and images. */
export function decidedHash(inputs: DecidedInputs, crypto: Crypto): Hash {
  const { services, roles, numbers, images, storage = [] } = inputs;
  // Hash the lists that later releases introduced only if they are not empty, so that plans that do not use them keep
  // their original hash.
  const more: unknown[] = storage.length === 0 ? [] : [storage];
  const changes = lastingChanges(inputs);
  if (changes.length > 0) more.push({ changes });
  for (const name of laterLists)
    if ((inputs[name] ?? []).length > 0) more.push({ [name]: inputs[name] });
  return hex(crypto.sha256(encode([services, roles, numbers, images ?? [], ...more]))) as Hash;
}

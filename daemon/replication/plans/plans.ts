/**
 * Tracks each environment's committed deployment plan. It consists of a small signed record (the pointer) that refers
 * by hash to two pieces of data (blobs): the plan and its inputs.
 *
 * Pointers are totally ordered by (planEpoch, seq, record hash). The highest valid one (`plan-validator.ts`) wins
 * completely; plans are never merged. The previous plan stays active until the data of a higher pointer has arrived.
 *
 * Each plan lists the plans that it supersedes. If two operators commit concurrently, the winner does not list the
 * loser and may be missing its changes. `isMergePending` detects this from the set of known plans, regardless of
 * arrival order, and the automatic planner then creates a new plan from the merged configuration.
 */
import { compareText } from '../../../crdt/codec.ts';
import { hex, type Hash, type NodeId } from '../../../crdt/ids.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import type { PlanPointer } from '../../../crdt/plan.ts';
import { decodePlan, decodePlanInputs } from '../../../crdt/plan-shape.ts';
import { openAs, type SignedBytes } from '../../../crdt/records.ts';
import { withPartsOf } from '../../../crdt/shared-parts.ts';
import { chainLimits } from '../../lease/chain/voter-config.ts';
import type { CommittedPlan } from '../../node-api.ts';
import { BlobParts, planPartBytes } from '../blob-parts.ts';
import { PlanValidator, type PlanValidatorOptions } from './plan-validator.ts';
import {
  isHigher,
  isPlausible,
  pastMax,
  pointerOf,
  isConcurrent,
  type PointedPlan,
} from './plan-pointer.ts';
import { RefusedPlans, type Refused, type RefusedPlansOptions } from './refused-plans.ts';

export interface PlansOptions extends PlanValidatorOptions, RefusedPlansOptions {
  readonly blobBytesMax: number;
  /** Whether this host is known to be in another environment. It then checks only the signatures of these plans. */
  isOtherEnv(env: string): boolean;
}

export interface StoredPlan extends PointedPlan {
  readonly planBytes: Uint8Array;
  readonly inputBytes: Uint8Array;
  readonly committed: CommittedPlan;
}

interface Candidate extends PointedPlan {
  readonly blobs: Map<Hash, Uint8Array>;
  /** Whether the plan was already active before this process started. */
  readonly isFromDisk: boolean;
}

export type PlanOutcome =
  | 'adopted'
  | 'waiting-for-blobs'
  | 'known'
  | 'parked'
  | 'refused'
  | 'beyond'
  | 'rejected';

/** The maximum number of announced plans whose contents are being downloaded at once, across all environments. */
const candidatesMax = 16;
/** The maximum number of concurrent plans remembered per environment. The oldest are dropped. */
const rivalsMax = 16;

export class Plans {
  readonly #options: PlansOptions;
  readonly #current = new Map<string, StoredPlan>();
  /**
   * Announced plans that have a valid signature and outrank the active plan, but whose contents are still being
   * downloaded.
   */
  readonly #candidates = new Map<Hash, Candidate>();
  readonly #parts = new BlobParts();
  readonly #parked = new Map<Hash, SignedBytes>();
  readonly #validator: PlanValidator;
  readonly #refused: RefusedPlans<Candidate>;
  /** The plans that were committed concurrently with the active plan but rank below it, by environment. */
  readonly #rivals = new Map<string, Map<Hash, PointedPlan>>();

  constructor(options: PlansOptions) {
    this.#options = options;
    this.#validator = new PlanValidator(options);
    this.#refused = new RefusedPlans(options);
  }

  current(env: string): StoredPlan | null {
    return this.#current.get(env) ?? null;
  }

  /**
   * Whether a new plan must be created from the current configuration so that all hosts converge. That is the case if
   * the active plan contains only one of two concurrent commits, or if this host rejected a higher-ranked plan that
   * other hosts may follow.
   */
  isMergePending(env: string): boolean {
    return (
      (this.#mergeable(env).length > 0 && this.#hasCaughtUp(env)) ||
      (this.#current.has(env) && this.isRefusing(env))
    );
  }

  /**
   * Returns the plans committed concurrently with the active one whose configuration changes this host has received.
   * The others must not be superseded yet, because the new plan would be missing their changes.
   */
  #mergeable(env: string): readonly Hash[] {
    return [...(this.#rivals.get(env)?.values() ?? [])]
      .filter(({ pointer }) => this.#options.hasHeads(pointer.heads))
      .map(({ hash }) => hash);
  }

  /**
   * Returns the plans that lost to a concurrently committed plan and have not been superseded yet. They are sent to
   * peers in addition to the active plan, because the receiver may be the host that has to create a plan that includes
   * their changes.
   */
  rivals(): readonly SignedBytes[] {
    const all = [...this.#rivals.values()].flatMap((rivals) => [...rivals.values()]);
    return all.map(({ signed }) => signed);
  }

  /** Remembers a lower-ranked plan if it was committed concurrently with the active plan, `best`. */
  #noteRival({ signed, pointer, hash }: PointedPlan, best: PlanPointer): void {
    if (!isConcurrent({ pointer, hash }, best)) return;
    const rivals = this.#rivals.get(pointer.env) ?? new Map<Hash, PointedPlan>();
    this.#rivals.set(pointer.env, rivals.set(hash, { signed, pointer, hash }));
    for (const oldest of [...rivals.keys()].slice(0, -rivalsMax)) rivals.delete(oldest);
  }

  #hasCaughtUp(env: string): boolean {
    const best = this.#current.get(env);
    return best !== undefined && this.#options.hasHeads(best.pointer.heads);
  }

  /**
   * Whether this host rejected a plan that outranks the active one and that other hosts may follow. A plan does not
   * count while this host is still waiting for the configuration changes that it is based on.
   */
  isRefusing(env: string): boolean {
    return this.#above(env).some(
      (one) => !this.#refused.isBeyond(one) && !this.#refused.awaitsEdits(one),
    );
  }

  /**
   * Whether a plan that outranks the active one requires a newer release. This host must then be upgraded, and does not
   * plan automatically.
   */
  isBehind(env: string): boolean {
    return this.#above(env).some((one) => this.#refused.isBeyond(one));
  }

  #above(env: string): readonly Refused<Candidate>[] {
    const best = this.#current.get(env);
    return this.#refused
      .ofEnv(env)
      .filter(({ plan }) => best === undefined || isHigher(plan, best));
  }

  /**
   * Returns the feature level that a host's release must support in order to commit the next plan. Only the
   * configuration and operator-signed plans can raise this level.
   */
  needs(env: string): number {
    const best = this.#current.get(env);
    const plans = [...this.#above(env).map(({ plan }) => plan), ...(best ? [best] : [])];
    const levels = plans.map(({ pointer: { author, needs = firstLevel } }) =>
      'session' in author ? needs : firstLevel,
    );
    return Math.max(this.#options.levelOf(env), ...levels);
  }

  /**
   * Returns the plans that this host rejected, for example because it computes different placements or because no
   * operator approved their inputs.
   */
  refused(): readonly PlanPointer[] {
    return this.#refused.pointers();
  }

  environments(): readonly string[] {
    return [...this.#current.keys()].toSorted(compareText);
  }

  /**
   * Returns the fields that rank a new plan above all known ones. `planEpoch` is the sequence number of the planner
   * lease if its holder is planning; a higher number from a known plan takes precedence.
   *
   * Plans whose configuration changes this host lacks are not listed as superseded: omitting a plan costs only one
   * extra planning round, while listing it wrongly loses its changes.
   */
  next(env: string, planEpoch = 0): Pick<PlanPointer, 'planEpoch' | 'seq' | 'after' | 'past'> {
    const best = this.#current.get(env);
    const waited = [...this.#candidates.values()].map(({ pointer }) => pointer);
    const others = [...waited, ...this.#refused.pointers()].filter((one) => one.env === env);
    const pointers = [...others, ...(best === undefined ? [] : [best.pointer])];
    const before = best !== undefined && this.#hasCaughtUp(env) ? best : null;
    const past = [...(before === null ? [] : [before.hash]), ...this.#mergeable(env)];
    // Release 0.2.0 rejects a plan whose epoch includes the jump of `env force-voters`.
    const takeovers = planEpoch % chainLimits.forceEpochJump;
    return {
      planEpoch: Math.max(takeovers, ...pointers.map((pointer) => pointer.planEpoch)),
      seq: Math.max(0, ...pointers.map((pointer) => pointer.seq)) + 1,
      after: before?.hash ?? '',
      past: [...new Set([...past, ...(before?.pointer.past ?? [])])].slice(0, pastMax),
    };
  }

  /**
   * Returns the operator-signed plan whose operator-controlled inputs have the hash `decided`, if it is the active plan
   * or is embedded in the active plan. Otherwise returns null.
   */
  decisionOf(env: string, decided: Hash): SignedBytes | null {
    const best = this.#current.get(env);
    if (best === undefined || best.pointer.decided !== decided) return null;
    if ('session' in best.pointer.author) return best.signed;
    return openAs('plan', best.signed)?.record.decidedBy ?? null;
  }

  /**
   * Returns the hashes of the plans that the given sessions signed and that are still in use, either as an active plan
   * or as the basis of one. They must stay valid after those sessions are revoked, so that hosts that join later accept
   * them.
   */
  signedBy(isBySession: (session: string) => boolean): readonly Hash[] {
    return [...this.#current.values()].flatMap(({ signed }) => {
      const active = openAs('plan', signed);
      const before = openAs('plan', active?.record.decidedBy ?? new Uint8Array());
      return [active, before].flatMap((plan) =>
        plan !== null && isBySession(plan.record.session ?? '')
          ? [hex(this.#options.crypto.sha256(plan.payload)) as Hash]
          : [],
      );
    });
  }

  heads(): Record<string, Hash> {
    return Object.fromEntries(
      this.environments().map((env) => [env, this.#current.get(env)?.hash ?? ('' as Hash)]),
    );
  }

  /**
   * Accepts the signed record that announces a plan. Pass the plan's contents in `blobs` if they are already available,
   * as for local commits and after a restart.
   */
  accept(
    signed: SignedBytes,
    blobs: ReadonlyMap<Hash, Uint8Array> = new Map(),
    isFromDisk = false,
  ): PlanOutcome {
    const opened = openAs('plan', signed);
    if (opened === null || opened.record.clusterId !== this.#options.clusterId) return 'rejected';
    const hash = hex(this.#options.crypto.sha256(opened.payload)) as Hash;
    if (this.#current.get(opened.record.env)?.hash === hash || this.#refused.has(hash))
      return 'known';
    const verdict = this.#validator.isSigned(opened, isFromDisk);
    if (verdict === null) {
      if (this.#parked.size < 64) this.#parked.set(hash, signed);
      return 'parked';
    }
    if (!verdict) return 'rejected';
    const pointer = pointerOf(opened);
    const best = this.#current.get(pointer.env);
    if (best !== undefined && !isHigher({ pointer, hash }, best)) {
      this.#noteRival({ signed, pointer, hash }, best.pointer);
      return 'known';
    }
    if (!isPlausible(pointer, best?.pointer ?? null)) return 'rejected';
    const known = this.#candidates.get(hash);
    const candidate = known ?? { signed, hash, pointer, blobs: new Map(), isFromDisk };
    this.#candidates.set(hash, candidate);
    this.#boundCandidates(candidate);
    for (const [name, bytes] of blobs) candidate.blobs.set(name, bytes);
    const outcome = this.#tryAdopt(candidate);
    // Report a repeated announcement of the same plan as known, or it would be gossiped around the cluster forever.
    return outcome === 'waiting-for-blobs' && known !== undefined ? 'known' : outcome;
  }

  /**
   * Rechecks plans that were rejected or could not be verified yet. Call this after the members, permissions or
   * configuration change.
   */
  retry(): readonly PlanOutcome[] {
    for (const env of new Set(this.refused().map((pointer) => pointer.env))) this.#reconsider(env);
    const parked = [...this.#parked.values()];
    this.#parked.clear();
    return parked.map((signed) => this.accept(signed));
  }

  /** Returns the hashes of the plan data that still has to be downloaded, each with the offset to request next. */
  wanted(): readonly { readonly hash: Hash; readonly offset: number }[] {
    return [...this.#candidates.values()]
      .flatMap(({ pointer, blobs }) =>
        [pointer.blob, pointer.inputBlob].filter((hash) => !blobs.has(hash)),
      )
      .map((hash) => ({ hash, offset: this.#parts.length(hash) }));
  }

  part(hash: Hash, offset: number): { total: number; bytes: Uint8Array } | null {
    for (const { pointer, planBytes, inputBytes } of this.#current.values()) {
      if (pointer.blob !== hash && pointer.inputBlob !== hash) continue;
      const bytes = pointer.blob === hash ? planBytes : inputBytes;
      return { total: bytes.length, bytes: bytes.subarray(offset, offset + planPartBytes) };
    }
    return null;
  }

  /** Accepts a downloaded chunk of a plan. An out-of-order chunk is dropped and requested again. */
  takePart(hash: Hash, offset: number, total: number, bytes: Uint8Array): PlanOutcome {
    const wanted = this.wanted();
    this.#parts.keepOnly(new Set(wanted.map((want) => want.hash)));
    const want = wanted.find((entry) => entry.hash === hash);
    if (want === undefined || want.offset !== offset || total > this.#options.blobBytesMax)
      return 'known';
    const whole = this.#parts.add(hash, total, bytes);
    if (whole === 'rejected') return 'rejected';
    if (whole === null) return 'waiting-for-blobs';
    if (hex(this.#options.crypto.sha256(whole)) !== hash) return 'rejected';
    let outcome: PlanOutcome = 'known';
    // Iterate over the live map: adopting a plan deletes the lower candidates, which must not replace it.
    for (const candidate of this.#candidates.values()) {
      if (candidate.pointer.blob !== hash && candidate.pointer.inputBlob !== hash) continue;
      candidate.blobs.set(hash, whole);
      outcome = this.#tryAdopt(candidate);
    }
    return outcome;
  }

  /**
   * Limits the number of plans awaiting download, so that plans whose data was lost with their host neither pile up nor
   * block others. Only each host's latest plan is kept, and operator-signed plans are evicted last, so a host cannot
   * displace them by announcing plans that do not exist.
   */
  #boundCandidates({ hash, pointer }: Candidate): void {
    const hostOf = ({ author }: PlanPointer): NodeId | null =>
      'host' in author ? author.host : null;
    const host = hostOf(pointer);
    for (const [key, { pointer: other }] of this.#candidates) {
      const isSame = host !== null && hostOf(other) === host && other.env === pointer.env;
      if (isSame && key !== hash) this.#candidates.delete(key);
    }
    if (this.#candidates.size <= candidatesMax) return;
    const all = [...this.#candidates.values()];
    const hosts = all.filter((one) => hostOf(one.pointer) !== null);
    const lowest = (hosts.length > 0 ? hosts : all).reduce((low, other) =>
      isHigher(low, other) ? other : low,
    );
    this.#candidates.delete(lowest.hash);
  }

  #tryAdopt(candidate: Candidate): PlanOutcome {
    const planBytes = candidate.blobs.get(candidate.pointer.blob);
    const inputBytes = candidate.blobs.get(candidate.pointer.inputBlob);
    if (planBytes === undefined || inputBytes === undefined) return 'waiting-for-blobs';
    this.#candidates.delete(candidate.hash);
    const readPlan = decodePlan(planBytes);
    const readInputs = decodePlanInputs(inputBytes);
    const { signed, hash, pointer } = candidate;
    if (readPlan === null || readInputs === null) return this.#refused.add(candidate, true);
    if (readPlan.env !== pointer.env || readInputs.env !== pointer.env)
      return this.#refused.add(candidate, false);
    const before = this.#current.get(pointer.env);
    const plan = withPartsOf(readPlan, before?.committed.plan);
    const inputs = withPartsOf(readInputs, before?.committed.inputs);
    const isFollowed =
      candidate.isFromDisk ||
      this.#options.isOtherEnv(pointer.env) ||
      (this.#validator.isApproved(candidate, { inputs, plan }, before?.committed.inputs) &&
        ('session' in pointer.author
          ? this.#validator.mayDecide(pointer.author.session, inputs, before?.committed.inputs)
          : this.#validator.isValidHostPlan(candidate, { inputs, plan }, before)));
    if (!isFollowed) return this.#refused.add(candidate, false);
    const committed = { pointer, pointerHash: hash, plan, inputs, isAccepted: true };
    this.#current.set(pointer.env, { signed, hash, pointer, planBytes, inputBytes, committed });
    const rivals = this.#rivals.get(pointer.env);
    for (const rival of rivals?.values() ?? [])
      if (!isConcurrent(rival, pointer)) rivals?.delete(rival.hash);
    if (before !== undefined) this.#noteRival(before, pointer);
    for (const other of Array.from(this.#candidates.values()))
      if (other.pointer.env === pointer.env && isHigher(candidate, other)) {
        this.#candidates.delete(other.hash);
        this.#noteRival(other, pointer);
      }
    this.#reconsider(pointer.env);
    return 'adopted';
  }

  /** Rechecks rejected plans, because a plan that they build on may have just arrived. Outdated ones are dropped. */
  #reconsider(env: string): void {
    for (const { plan: candidate } of this.#refused.ofEnv(env)) {
      this.#refused.forget(candidate.hash);
      const best = this.#current.get(env);
      if (best === undefined || isHigher(candidate, best)) this.#tryAdopt(candidate);
    }
  }
}

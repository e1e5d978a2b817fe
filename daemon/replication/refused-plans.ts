/**
 * Tracks the plans that this host does not follow: invalid ones, and those *beyond* it, which require a newer release.
 * A plan from a newer release is neither followed nor overridden, because an outdated host must not plan against the
 * others.
 */
import type { Hash, NodeId } from '../../crdt/ids.ts';
import { firstLevel } from '../../crdt/levels.ts';
import type { PlanPointer } from '../../crdt/plan.ts';
import type { PointedPlan } from './plan-pointer.ts';

export interface RefusedPlansOptions {
  /** This host's feature level (see `crdt/levels.ts`), and the level that an environment's document requires. */
  readonly level: number;
  levelOf(env: string): number;
  /** Whether this host has the edits that these heads refer to. */
  hasHeads(heads: PlanPointer['heads']): boolean;
  /** Returns the monotonic time. */
  nowMs(): number;
}

export interface Refused<Plan extends PointedPlan> {
  readonly plan: Plan;
  readonly isUnreadable: boolean;
}

/** The maximum number of rejected plans to remember. The oldest are dropped. */
const refusedMax = 16;
/**
 * How long to wait for the edits behind a plan, since the edit that raises the feature level may arrive after it. A
 * host whose edits never arrive is then distrusted for an hour, so that it cannot block all planning.
 */
const editsLateMsMax = 60_000;
const doubtMs = 3_600_000;

export class RefusedPlans<Plan extends PointedPlan> {
  readonly #options: RefusedPlansOptions;
  readonly #refused = new Map<Hash, Refused<Plan>>();
  /** The hosts whose plans depend on missing edits, and when that was first seen. */
  readonly #lateSinceMs = new Map<NodeId, number>();
  /** When each plan was first rejected. This survives `forget`, which is followed by revalidation. */
  readonly #firstMs = new Map<Hash, number>();

  constructor(options: RefusedPlansOptions) {
    this.#options = options;
  }

  has(hash: Hash): boolean {
    return this.#refused.has(hash);
  }

  ofEnv(env: string): readonly Refused<Plan>[] {
    return [...this.#refused.values()].filter(({ plan }) => plan.pointer.env === env);
  }

  pointers(): readonly PlanPointer[] {
    return [...this.#refused.values()].map(({ plan }) => plan.pointer);
  }

  add(plan: Plan, isUnreadable: boolean): 'beyond' | 'refused' {
    const refused = { plan, isUnreadable };
    this.#refused.set(plan.hash, refused);
    if (!this.#firstMs.has(plan.hash)) this.#firstMs.set(plan.hash, this.#options.nowMs());
    for (const hash of [...this.#firstMs.keys()].slice(0, -refusedMax * 2))
      this.#firstMs.delete(hash);
    const oldest = this.#refused.keys().next().value;
    if (this.#refused.size > refusedMax && oldest !== undefined) this.#refused.delete(oldest);
    return this.isBeyond(refused) ? 'beyond' : 'refused';
  }

  forget(hash: Hash): void {
    this.#refused.delete(hash);
  }

  /**
   * Whether the plan depends on missing edits that may still arrive. The wait is limited because a damaged disk may
   * have lost them permanently.
   */
  awaitsEdits({ plan }: Refused<Plan>): boolean {
    if (this.#options.hasHeads(plan.pointer.heads)) return false;
    const nowMs = this.#options.nowMs();
    return nowMs - (this.#firstMs.get(plan.hash) ?? nowMs) < editsLateMsMax;
  }

  /**
   * Whether a rejected plan requires a newer release. A host's claim to that effect is trusted only if operators raised
   * the feature level, or if the edit that does so may still arrive.
   */
  isBeyond({ plan, isUnreadable }: Refused<Plan>): boolean {
    const { env, author, heads, needs = firstLevel } = plan.pointer;
    if ('session' in author) return isUnreadable;
    const known = this.#options;
    if (needs <= known.level) return false;
    return known.levelOf(env) >= needs || (!known.hasHeads(heads) && this.#mayBeLate(author.host));
  }

  #mayBeLate(host: NodeId): boolean {
    const nowMs = this.#options.nowMs();
    const sinceMs = this.#lateSinceMs.get(host);
    if (sinceMs !== undefined && nowMs - sinceMs < doubtMs) return nowMs - sinceMs < editsLateMsMax;
    this.#lateSinceMs.set(host, nowMs);
    return true;
  }
}

/**
 * Plans that this host does not follow: wrong ones, and those *beyond* it, which come from a later release. A plan beyond is
 * neither followed nor overruled, because a host that knows less than others must not plan against them.
 */
import type { Hash, NodeId } from '../../crdt/ids.ts';
import { firstLevel } from '../../crdt/levels.ts';
import type { PlanPointer } from '../../crdt/plan.ts';
import type { PointedPlan } from './plan-pointer.ts';

export interface RefusedPlansOptions {
  /** Level of this host, see `crdt/levels.ts`, and the one that an environment needs by its document. */
  readonly level: number;
  levelOf(env: string): number;
  /** Do this host's documents hold what these heads stand for? */
  hasHeads(heads: PlanPointer['heads']): boolean;
  /** Monotonic. */
  nowMs(): number;
}

export interface Refused<Plan extends PointedPlan> {
  readonly plan: Plan;
  readonly isUnreadable: boolean;
}

/** The oldest are forgotten beyond it. */
const refusedMax = 16;
/**
 * The edit that raises the level may come after a plan that rests on it. A host that names edits which nobody has is believed for so
 * long, and then not for an hour: it would keep all others from planning.
 */
const editsLateMsMax = 60_000;
const doubtMs = 3_600_000;

export class RefusedPlans<Plan extends PointedPlan> {
  readonly #options: RefusedPlansOptions;
  readonly #refused = new Map<Hash, Refused<Plan>>();
  /** Hosts whose plans rest on edits that are not here, and since when. */
  readonly #lateSinceMs = new Map<NodeId, number>();
  /** When each plan was refused first: that outlasts `forget`, after which it is judged anew. */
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

  /** Edits that the plan rests on are not here, and may still come. A damaged disk may have lost them for good. */
  awaitsEdits({ plan }: Refused<Plan>): boolean {
    if (this.#options.hasHeads(plan.pointer.heads)) return false;
    const nowMs = this.#options.nowMs();
    return nowMs - (this.#firstMs.get(plan.hash) ?? nowMs) < editsLateMsMax;
  }

  /** A host may claim that its plan needs more than is known here; operators must have said so, too, or may have. */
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

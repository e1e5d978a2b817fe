/** Commits new instance counts. It runs on the host that holds the planner's lease. */
import { demands, type Demand } from './demand.ts';
import { cooldownMsDefault } from '../../../crdt/kinds/scale.ts';
import { activeInputs } from '../automation.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { makePlan } from '../../../daemon/health/plans/proposal.ts';

/** How long the load must stay high. This covers at least two samples. */
const growMs = 20_000;

interface Trend {
  readonly instances: number;
  readonly sinceMs: number;
  /** The recent wanted counts, oldest first. */
  readonly recent: readonly { readonly wanted: number; readonly atMs: number }[];
}

export class Scaler {
  readonly #node: NodeApi;
  #trends = new Map<string, Trend>();

  constructor(node: NodeApi) {
    this.#node = node;
  }

  step(nowMs: number, isPlanner: boolean): void {
    const node = this.#node;
    const all =
      isPlanner && !node.isBehind() ? demands(node).filter(({ isPaused }) => !isPaused) : [];
    this.#trends = new Map(
      all.map((one) => [one.spec.id, extended(this.#trends.get(one.spec.id), one, nowMs)]),
    );
    const changes = all
      .map((one) => ({ ...one, next: nextCount(this.#trends.get(one.spec.id)!, one, nowMs) }))
      .filter(({ next, instances }) => next !== instances);
    if (changes.length === 0) return;
    const active = activeInputs(node);
    const counts = Object.fromEntries(changes.map(({ spec, next }) => [spec.id, next]));
    const inputs = { ...active, counts: { ...active.counts, ...counts } };
    // After a failed commit, the waits start over.
    for (const { spec } of changes) this.#trends.delete(spec.id);
    node.commitPlan(null, { inputs, plan: makePlan(inputs) }, (result) => {
      for (const { service, instances, next, load } of changes) {
        const what = `${service} from ${instances} to ${next} instances`;
        if (result instanceof ClusterError) {
          const text = `could not scale ${what}: ${result.message}`;
          node.emit({ kind: 'scale.failed', severity: 'warn', text });
        } else
          node.emit({ kind: 'scale.changed', severity: 'info', text: `scaled ${what}: ${load}` });
      }
    });
  }
}

function cooldownOf({ spec }: Demand): number {
  return spec.scale?.cooldownMs ?? cooldownMsDefault;
}

function extended(trend: Trend | undefined, demand: Demand, nowMs: number): Trend {
  const { instances, wanted } = demand;
  const { sinceMs = nowMs, recent = [] } = trend?.instances === instances ? trend : {};
  const kept = recent.filter(({ atMs }) => nowMs - atMs <= cooldownOf(demand));
  return { instances, sinceMs, recent: [...kept, { wanted, atMs: nowMs }] };
}

function nextCount({ instances, sinceMs, recent }: Trend, demand: Demand, nowMs: number): number {
  const during = (ms: number): readonly number[] =>
    nowMs - sinceMs < ms
      ? [instances]
      : recent.flatMap(({ wanted, atMs }) => (nowMs - atMs <= ms ? wanted : []));
  if (Math.min(...during(growMs)) > instances) return Math.min(demand.wanted, 2 * instances);
  return Math.min(instances, Math.max(...during(cooldownOf(demand))));
}

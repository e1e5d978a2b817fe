/** Finds services for which a plan removes every ready instance and keeps only instances that are not ready. */
import { listed } from '../../../crdt/listed.ts';
import type { Plan, PlanStep } from '../../../crdt/plan.ts';
import type { NodeApi } from '../../node-api.ts';
import { liveInstances, isInstanceReady } from '../hosts/live-instances.ts';

export interface Unserved {
  readonly service: string;
  /** The slots (instance positions) that the service keeps. None of them has a ready instance. */
  readonly slots: readonly string[];
  readonly warning: string;
}

export function leftUnserved(
  node: NodeApi,
  steps: readonly PlanStep[],
  { placements }: Plan,
): readonly Unserved[] {
  const removed = steps.filter(({ effect, object }) => effect === 'remove' && object === undefined);
  if (removed.length === 0) return [];
  const names = new Set(removed.map(({ service }) => service));
  const kept = Map.groupBy(
    placements.filter(({ serviceName }) => names.has(serviceName)),
    ({ serviceName }) => serviceName,
  );
  const serving = Map.groupBy(
    liveInstances(node).flatMap(({ fact }) =>
      kept.has(fact.service) && isInstanceReady(fact) ? fact : [],
    ),
    ({ service }) => service,
  );
  return [...serving].flatMap(([service, facts]) => {
    const slots = (kept.get(service) ?? []).map(({ slot }) => slot);
    if (facts.some(({ slot }) => slots.includes(slot))) return [];
    const left = listed(slots.map((slot) => `${service}-${slot}`));
    const gone = listed(facts.map(({ instance }) => instance));
    const warning = `all ready instances of ${service} are removed (${gone}), and the remaining ones are not ready (${left}): run \`trellis ps ${service}\` for details`;
    return { service, slots, warning };
  });
}

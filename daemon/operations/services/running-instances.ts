/** Instances that run now, by the word of hosts that answer, and how long they took to come up. */
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { PlanStep } from '../../../crdt/plan.ts';
import type { NodeApi } from '../../node-api.ts';
import type { PlacedInstance } from '../../plan/fates.ts';
import type { RunningInstance } from '../../plan/interruptions.ts';
import { instancesOf } from '../hosts/host-rows.ts';

/** A longer time is taken for another change of the host. */
const upAfterMsMax = 60_000;

export function runningInstances(node: NodeApi): readonly RunningInstance[] {
  const isThere = ({ env, liveness }: HostView): boolean =>
    env === node.env && (liveness === 'alive' || liveness === 'suspect');
  return node
    .hosts()
    .filter(isThere)
    .flatMap((host) => {
      const { instances, atMs } = instancesOf(node, host);
      const newestMs = Math.max(0, ...instances.flatMap(changedAt));
      return (
        instances
          // Until its check has passed nobody is served by it.
          .filter(({ state, health }) => state === 'running' && health !== 'starting')
          .map((fact) => {
            const { service, slot } = fact;
            const upAfterMs = atMs === null ? null : upAfter(fact, { atMs, newestMs });
            return { service, slot, host: host.id, upAfterMs };
          })
      );
    });
}

/** Hosts are looked up only when somebody asks: most plans change no service. */
export function runningRevisions(node: NodeApi): (instance: PlacedInstance) => string | undefined {
  let hosts: ReadonlyMap<HostId, HostView> | null = null;
  return ({ service, slot, host: id }) => {
    hosts ??= new Map(node.hosts().map((host) => [host.id, host]));
    const host = hosts.get(id);
    if (host === undefined) return undefined;
    const { instances } = instancesOf(node, host);
    return instances.find((one) => one.service === service && one.slot === slot)?.revision;
  };
}

/** Nothing is made anew where there is no container yet, as after an image that was not to be had: it starts. */
export function withFirstStarts(node: NodeApi, steps: readonly PlanStep[]): readonly PlanStep[] {
  if (steps.every(({ effect }) => effect !== 'anew')) return steps;
  const hasContainer = new Map<string, boolean>();
  for (const host of node.hosts())
    for (const { service, slot, containerId } of instancesOf(node, host).instances) {
      const key = `${service}/${slot}`;
      hasContainer.set(key, containerId !== '' || hasContainer.get(key) === true);
    }
  return steps.map((step) => {
    const isFirst = hasContainer.get(`${step.service}/${step.slot}`) === false;
    return step.effect === 'anew' && isFirst ? { ...step, effect: 'start' } : step;
  });
}

function changedAt({ sinceMs, lastEnd }: InstanceFact): number[] {
  return [sinceMs, lastEnd?.atMs ?? 0];
}

/**
 * A host speaks when something changes, and says when that was. Where this instance was the last to start, and is well by its check, that
 * was the change. Null: something else has changed since, or it has no check.
 */
function upAfter(
  { health, sinceMs }: InstanceFact,
  { atMs, newestMs }: { readonly atMs: number; readonly newestMs: number },
): number | null {
  const ms = Math.round(atMs - sinceMs);
  const isLast = sinceMs > 0 && sinceMs === newestMs;
  return health === 'healthy' && isLast && ms > 0 && ms <= upAfterMsMax ? ms : null;
}

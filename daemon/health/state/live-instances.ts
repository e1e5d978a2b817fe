/** Lists the instances reported by reachable hosts. */
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { type HostView, isOnline } from '../../../crdt/model.ts';
import type { NodeApi } from '../../node-api.ts';
import { instancesOf } from './host-rows.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { PlanStep } from '../../../crdt/plan.ts';
import type { PlacedInstance } from '../../plan/explain/planned-actions.ts';

export interface LiveInstance {
  readonly host: HostView;
  readonly fact: InstanceFact;
}

export function liveInstances(node: NodeApi): readonly LiveInstance[] {
  const hosts = node.hosts().filter(isOnline);
  return hosts.flatMap((host) => instancesOf(node, host).instances.map((fact) => ({ host, fact })));
}

export function isInstanceReady({ state, health, isLeaving }: InstanceFact): boolean {
  return state === 'running' && (health === 'none' || health === 'healthy') && isLeaving !== true;
}

/** Lists the running instances. An instance serves no requests until its first health check has passed. */
export function runningInstances(node: NodeApi): readonly PlacedInstance[] {
  return liveInstances(node)
    .filter(({ fact }) => fact.state === 'running' && fact.health !== 'starting')
    .map(({ host, fact: { service, slot } }) => ({ service, slot, host: host.id }));
}

/**
 * Returns a function that looks up which revision of its service an instance is running. Hosts are indexed on first
 * use, because most plans change no service and never call it.
 */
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

/** Turns a recreate step into a start step if the instance has no container yet, for example after a failed image pull. */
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

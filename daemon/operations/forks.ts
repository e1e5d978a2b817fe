/** How the core reaches the plugin that runs forks. */
import type { InstanceFact } from '../../crdt/facts/instances-fact.ts';
import type { HostView } from '../../crdt/model.ts';
import { operationHooks } from '../../plugins/generated/hooks.ts';
import { instancesOf } from '../health/state/host-rows.ts';
import type { NodeApi } from '../node-api.ts';
import type { ForkHooks } from './operation-hooks.ts';
import { invalid } from '../base/errors.ts';

export function forkHooks(): ForkHooks | undefined {
  return operationHooks.find(({ forks }) => forks !== undefined)?.forks;
}

/** Lists the instances on a host that `logs` and `exec` can reach. */
export function reachableInstances(node: NodeApi, host: HostView): readonly InstanceFact[] {
  return [...instancesOf(node, host).instances, ...(forkHooks()?.instances(node, host) ?? [])];
}

/** A host of an earlier release would deploy without the rehearsal. */
export function requireRehearsals(node: NodeApi): void {
  if (forkHooks() === undefined) throw invalid('this build of Trellis cannot rehearse');
  forkHooks()!.requireLevel(node);
}

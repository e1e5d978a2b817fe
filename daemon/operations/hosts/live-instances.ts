/** Lists the instances reported by reachable hosts. */
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { NodeApi } from '../../node-api.ts';
import { instancesOf } from './host-rows.ts';

export interface LiveInstance {
  readonly host: HostView;
  readonly fact: InstanceFact;
}

export function liveInstances(node: NodeApi): readonly LiveInstance[] {
  return node
    .hosts()
    .filter(({ env, liveness }) => env === node.env && ['alive', 'suspect'].includes(liveness))
    .flatMap((host) => instancesOf(node, host).instances.map((fact) => ({ host, fact })));
}

/** Whether the instance is ready to receive traffic. */
export function isInstanceReady({ state, health, isLeaving }: InstanceFact): boolean {
  return state === 'running' && (health === 'none' || health === 'healthy') && isLeaving !== true;
}

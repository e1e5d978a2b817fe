/** The rules for a service without a lease. It has no standby: another instance serves, or another host starts one. */
import { isHostSpecific } from '../../../crdt/compose/host-paths.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanHost } from '../../../crdt/plan.ts';
import { hostName } from '../state/lease-view.ts';
import {
  describeVolume,
  replicationAdvice,
  volumeTying,
  requiredHostPaths,
} from '../state/host-bound-services.ts';
import { isHostLocal } from '../../plan/data/storage-files.ts';
import { mayFailOver } from '../../plan/failover/failover.ts';
import { storageOf } from '../../plan/leases/leases.ts';
import { idleReason, obstaclesOf } from '../../plan/placement/eligibility.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { onOneHost, tooFewHosts } from './configuration.ts';
import type { Found, Scope } from './scope.ts';

const obstacles = memoized(({ inputs }: Scope) => obstaclesOf(inputs.roles, inputs.images));

export function serviceRefusals(scope: Scope, service: Service): (host: PlanHost) => string | null {
  return (host) =>
    obstacles(scope)(service, host) ??
    idleReason(host) ??
    scope.forecast?.([service], host, false) ??
    null;
}

/** Whether the service has instances on several hosts that are online. */
export function isRedundant({ world, placements }: Scope, { id }: Service): boolean {
  const hosts = (placements.get(id) ?? []).map(({ host }) => host);
  return new Set(hosts.filter((host) => world.hosts.get(host)?.liveness !== 'dead')).size > 1;
}

export function regularServiceReason(scope: Scope, service: Service): Found | null {
  const { world, inputs } = scope;
  const [placement] = scope.placements.get(service.id) ?? [];
  if (placement === undefined) return null;
  const host = hostName(world, placement.host);
  const storage = storageOf(service, inputs);
  if (storage !== undefined && isHostLocal(storage) && !isRedundant(scope, service))
    return { ...onOneHost(storage, host), subject: storage.name };
  const few = tooFewHosts(inputs.hosts, serviceRefusals(scope, service));
  if (few !== null || isRedundant(scope, service)) return few;
  const remedy = 'give it a second replica';
  const volume = volumeTying(world.node, service, placement.host);
  if (volume !== undefined) {
    const text = `stays on ${host} because it has data in ${describeVolume(volume)}`;
    return { code: 'no-copies', text, remedy: replicationAdvice(null) };
  }
  if (!mayFailOver(service))
    return { code: 'pinned', text: `runs only on ${host}, and is not relocatable`, remedy };
  if (world.view.failover === 'manual')
    return {
      code: 'manual-failover',
      text: `runs only on ${host}, and failover is manual`,
      remedy,
    };
  if (service.gpus === undefined && !requiredHostPaths([service]).some(isHostSpecific)) return null;
  const text = `runs only on ${host}, and Trellis cannot check its paths and devices on other hosts`;
  return { code: 'unchecked', text, remedy };
}

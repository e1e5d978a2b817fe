/** Helpers for host capacity and per-host instance limits. All functions in this module are pure. */
import type { Service } from '../../../crdt/objects.ts';
import type { PlanHost, Placement, PlanInputs } from '../../../crdt/plan.ts';
import { joinedServices } from '../../../crdt/containers/shared-namespaces.ts';
import type { HostId } from '../../../crdt/ids.ts';

/** The share of a host's memory that services cannot reserve, left for the kernel, the container engine and Trellis. */
const memoryReserveShare = 0.05;

export function usableMemory({ memoryBytes }: Pick<PlanHost, 'memoryBytes'>): number {
  return memoryBytes * (1 - memoryReserveShare);
}

export function plannedCount(
  { id, count, scale }: Service,
  { counts }: Pick<PlanInputs, 'counts'>,
): number {
  const { min = 1, max = min } = count.perRole ?? {};
  return scale === undefined ? min : Math.max(min, Math.min(max, counts?.[id] ?? min));
}

export function reservedBy(services: readonly Pick<Service, 'resources'>[]): {
  readonly cpu: number;
  readonly memoryBytes: number;
} {
  const sum = (field: 'cpu' | 'memoryBytes'): number =>
    services.reduce((total, { resources }) => total + (resources[field] ?? 0), 0);
  return { cpu: sum('cpu'), memoryBytes: sum('memoryBytes') };
}

/**
 * Returns the maximum number of instances of the service per host. With host networking the limit is one, because two
 * would use the same ports.
 */
export function maxInstancesPerHost({ count, networkMode }: Service): number {
  if (networkMode === 'host') return 1;
  return count.perRole === undefined
    ? Number.POSITIVE_INFINITY
    : (count.perHost?.max ?? Number.POSITIVE_INFINITY);
}

export function sharesNamespace(service: Service): boolean {
  return service.networkMode === 'host' || joinedServices(service).length > 0;
}

/** Sorts services that join another service's network or PID namespace after all others. */
export function compareNamespaceJoiners(a: Service, b: Service): number {
  return Number(joinedServices(a).length > 0) - Number(joinedServices(b).length > 0);
}

/** Returns the memory that the placements reserve on each host, in bytes. */
export function reservedMemoryByHost(
  { services }: PlanInputs,
  placements: readonly Placement[],
): ReadonlyMap<HostId, number> {
  const needs = new Map(services.map((one) => [one.id, one.resources.memoryBytes ?? 0]));
  const sums = new Map<HostId, number>();
  for (const { service, host } of placements)
    sums.set(host, (sums.get(host) ?? 0) + (needs.get(service) ?? 0));
  return sums;
}

/**
 * Keeps instances on the hosts where their local volumes contain data; see `volume-data.ts`. All functions in this
 * module are pure.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Placement, PlanHost, PlanInputs, Planned } from '../../../crdt/plan.ts';
import type { StorageFiles } from '../../../crdt/facts/storage-files.ts';
import { eligibilityOf } from '../placement/eligibility.ts';
import { instanceOf, mayKeepData, type VolumeData } from './volume-data.ts';
import { leaseOf, storageOf } from '../leases/leases.ts';
import { isHostLocal } from './storage-files.ts';

/**
 * Returns the planned placements, except that an instance whose data is on another host (for example, after a failover)
 * is placed on that host and waits for it. An instance that is running on its planned host stays there, even if an
 * earlier run left data elsewhere.
 */
export function placementsByData(
  { inputs, plan: { placements } }: Planned,
  kept: VolumeData,
  now: {
    hosts(): readonly PlanHost[];
    /** Whether the given host is alive and reports the instance as running. */
    runs(placement: Placement, host: HostId): boolean;
  },
): readonly Placement[] {
  if (kept.isEmpty) return placements;
  const mayCarry = eligibilityOf(inputs.roles, inputs.images);
  const services = new Map(inputs.services.map((service) => [service.id, service]));
  const members = new Map(now.hosts().map((host) => [host.id, host]));
  return placements.map((placement) => {
    const service = services.get(placement.service);
    if (service === undefined) return placement;
    const storage = storageOf(service, inputs);
    const [only, ...others] = kept.hostsTying(instanceOf(placement), service, storage);
    if (only === undefined || only === placement.host || others.length > 0) return placement;
    const host = members.get(only);
    if (host === undefined || leaseOf(service, storage) !== null) return placement;
    const isThere = !host.isDrained && mayCarry(service, host);
    const isLeft = now.runs(placement, placement.host) && !now.runs(placement, only);
    return isThere && !isLeft ? { ...placement, host: only } : placement;
  });
}

/** Returns a function that checks whether an instance's files, in storage or volumes, exist only on its assigned host. */
export function hostBoundPlacements(
  inputs: PlanInputs,
  kept: VolumeData,
): (placement: Placement) => boolean {
  const stored = servicesOnStorage(inputs);
  const services = new Map(inputs.services.map((service) => [service.id, service]));
  return (placement) => {
    if (stored.has(placement.service)) return true;
    const service = services.get(placement.service);
    if (service === undefined) return false;
    const hosts = kept.hostsTying(instanceOf(placement), service, storageOf(service, inputs));
    return hosts.includes(placement.host);
  };
}

/** Returns the services that use storage which is neither replicated nor shared, and so exists on only one host. */
export function servicesOnStorage(inputs: PlanInputs): ReadonlySet<ObjectId> {
  const isBound = (service: Service): boolean => {
    const storage = storageOf(service, inputs);
    return storage !== undefined && isHostLocal(storage);
  };
  return new Set(inputs.services.filter(isBound).map(({ id }) => id));
}

/**
 * Lists, as input for the planner, the hosts on which services have written data to volumes declared by their image.
 * Only data on an instance's current host counts, or on any host if the instance is not assigned to one.
 */
export function filesInVolumes(
  services: readonly Service[],
  kept: VolumeData,
  places: () => readonly Placement[],
): readonly StorageFiles[] {
  if (kept.isEmpty) return [];
  const homes = new Map(places().map((placement) => [instanceOf(placement), placement.host]));
  return services.filter(mayKeepData).flatMap((service): StorageFiles[] => {
    const slots = service.count.perRole?.[service.scale ? 'max' : 'min'] ?? 1;
    const paths = new Map<HostId, string>();
    for (let slot = 0; slot < slots; slot++) {
      const instance = `${service.name}-${slot}`;
      const home = homes.get(instance);
      for (const host of kept.hostsOf(instance))
        if (home === undefined || home === host) paths.set(host, kept.pathOf(instance, host) ?? '');
    }
    const [path] = paths.values();
    if (path === undefined) return [];
    const hosts = [...paths.keys()].toSorted(compareText);
    const reported = hosts.map((host) => ({ host, use: 0, hasFiles: true }));
    return [{ storage: service.id, path, use: 0, hosts: reported }];
  });
}

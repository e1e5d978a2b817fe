/**
 * Finds the objects in an environment that are protected by leases, and names each lease and its cgroup gate.
 *
 * A lease belongs to one object: an exclusive storage, or an exclusive service that follows none. Services that follow
 * exclusive storage share its lease and gate, and all run on the holder. Lease and placement settings that the storage
 * does not define come from the first of its services that defines them.
 */
import { compareText } from '../../crdt/codec.ts';
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import type { LeaseSettings, Service, Storage } from '../../crdt/objects.ts';
import type { Placement, PlanInputs } from '../../crdt/plan.ts';
import { firstLevel, plannedInitLevel } from '../../crdt/levels.ts';
import { leaseDefaults, differsFromDefaults } from '../../crdt/kinds/lease.ts';
import { hasHostPreference, placementDefault } from '../../crdt/kinds/placement.ts';
import type { Epoch, LeaseName } from '../lease/model.ts';

/** The service or storage that a lease belongs to. */
export interface LeaseOwner {
  readonly kind: 'service' | 'storage';
  readonly id: ObjectId;
}

/** The reported holder of a lease. It is only a hint and must not be used to enforce exclusivity. */
export interface Holder {
  readonly host: HostId;
  readonly epoch: Epoch;
}

/** A lease as granted by a quorum of voters. */
export interface Grant {
  /** The highest epoch at which any host has held the lease. */
  readonly epoch: Epoch;
  /** The holder, or null if the voters do not agree on one. */
  readonly host: HostId | null;
}

export type Grants = ReadonlyMap<LeaseName, Grant>;

/** The storage, services and settings that one lease covers. */
export interface LeaseSubject extends LeaseOwner {
  readonly lease: LeaseName;
  /** The display name, such as 'service db'. */
  readonly title: string;
  readonly role: string;
  readonly storage: Storage | null;
  /** The services that run under the lease, sorted by name. */
  readonly services: readonly Service[];
  readonly placement: Omit<Service['placement'], 'where'>;
  /** The host metadata constraints of the storage and services. A host must satisfy all of them. */
  readonly where: readonly Readonly<Record<string, string>>[];
  /** The lease settings. The lease is frozen if any of its objects is frozen. */
  readonly settings: LeaseSettings;
}

/**
 * Returns the owner of the service's lease, or null if the service is not exclusive. `storage` is the storage that the
 * service follows, if it exists.
 */
export function leaseOf(
  service: Pick<Service, 'id' | 'isExclusive'>,
  storage: Pick<Storage, 'id' | 'isExclusive'> | undefined,
): LeaseOwner | null {
  if (storage?.isExclusive === true) return { kind: 'storage', id: storage.id };
  return service.isExclusive === true ? { kind: 'service', id: service.id } : null;
}

export function leaseNameOf(env: string, owner: LeaseOwner): LeaseName {
  return `${owner.kind}/${env}/${owner.id}`;
}

export function plannerLeaseOf(env: string): LeaseName {
  return `planner/${env}`;
}

/**
 * Names the lease whose epochs are the service's rollout numbers. The host that acquires an epoch performs that
 * rollout's one-time actions.
 */
export function rolloutLeaseOf(env: string, service: ObjectId): LeaseName {
  return `rollout/${env}/${service}`;
}

/**
 * Returns the name of the gate's cgroup, without driver-specific formatting. It includes the host ID because several
 * hosts on a test machine share one cgroup tree.
 */
export function gateOf(cluster8: string, object: ObjectId, host: HostId): string {
  return `trellis-x-${cluster8}-${object.slice(0, 12)}-${host.slice(0, 6)}`;
}

/** Returns all service and storage leases in an environment, sorted by name. */
export function leaseSubjects(inputs: LeaseInputs): ReadonlyMap<LeaseName, LeaseSubject> {
  return indexOf(inputs).subjects;
}

/** Returns the lease that a service runs under, or null if the service is not exclusive. */
export function leaseNameOfService(service: ObjectId, inputs: LeaseInputs): LeaseName | null {
  return indexOf(inputs).leases.get(service) ?? null;
}

/** Returns the IDs of all services that run under a lease. */
export function exclusiveServices(inputs: LeaseInputs): ReadonlySet<ObjectId> {
  return new Set(indexOf(inputs).leases.keys());
}

/**
 * Returns the inputs used to evaluate leases once a plan exists. Unplaced services are omitted: they run nowhere and
 * must not rule out hosts that could run the other services under the same lease.
 */
export function committedInputs(inputs: PlanInputs, placements: readonly Placement[]): PlanInputs {
  const placed = new Set(placements.map(({ service }) => service));
  const isCounted = (service: Service): boolean =>
    storageOf(service, inputs)?.isExclusive !== true || placed.has(service.id);
  return { ...inputs, services: inputs.services.filter(isCounted), previous: placements };
}

/**
 * Returns the host on which a service that has never run must first start. Plans place it there so that port conflicts
 * are detected before anything runs. Undefined if any host will do, or if a host on an older release, which ignores
 * this, may compute the plan.
 */
export function initialHostOf(
  subject: LeaseSubject,
  inputs: Pick<PlanInputs, 'hosts'>,
): HostId | undefined {
  return plansInitialHost(subject, inputs) ? subject.storage?.begin?.host : undefined;
}

/**
 * Whether plans honor the initial host of the lease's services. False if a host on an older release, which ignores it,
 * may compute the plan.
 */
export function plansInitialHost(
  { services }: LeaseSubject,
  { hosts }: Pick<PlanInputs, 'hosts'>,
): boolean {
  return (
    services.some(({ needs = firstLevel }) => needs >= plannedInitLevel) ||
    hosts.every(({ level = firstLevel }) => level >= plannedInitLevel)
  );
}

/** Returns the names of the instances that should run under a lease. An exclusive service has only slot 0. */
export function runsUnder(lease: LeaseName, inputs: LeaseInputs): readonly string[] {
  const services = indexOf(inputs).subjects.get(lease)?.services ?? [];
  return services.filter(({ isEnabled }) => isEnabled).map(({ name }) => `${name}-0`);
}

/** Returns the storage that the service follows, or undefined if it follows none or the storage does not exist. */
export function storageOf(
  service: Pick<Service, 'follows'>,
  inputs: LeaseInputs,
): Storage | undefined {
  return service.follows === undefined
    ? undefined
    : indexOf(inputs).storageByName.get(service.follows);
}

export type LeaseInputs = Pick<PlanInputs, 'env' | 'services' | 'storage'>;

interface LeaseIndex {
  readonly subjects: ReadonlyMap<LeaseName, LeaseSubject>;
  /** The lease of each service, by service ID. */
  readonly leases: ReadonlyMap<ObjectId, LeaseName>;
  readonly storageByName: ReadonlyMap<string, Storage>;
}

/** Caches lease indexes. Plan inputs are immutable and are queried frequently. */
const indexes = new WeakMap<LeaseInputs, LeaseIndex>();

function indexOf(inputs: LeaseInputs): LeaseIndex {
  const known = indexes.get(inputs);
  if (known !== undefined) return known;
  const made = makeIndex(inputs);
  indexes.set(inputs, made);
  return made;
}

function makeIndex({ env, services, storage = [] }: LeaseInputs): LeaseIndex {
  const storageByName = new Map(storage.map((one) => [one.name, one]));
  const leases = new Map<ObjectId, LeaseName>();
  const groups = new Map<LeaseName, { storage: Storage | null; services: Service[] }>();
  for (const one of storage) {
    if (one.isExclusive)
      groups.set(leaseNameOf(env, { kind: 'storage', id: one.id }), { storage: one, services: [] });
  }
  for (const service of services) {
    const followed = service.follows === undefined ? undefined : storageByName.get(service.follows);
    const owner = leaseOf(service, followed);
    if (owner === null) continue;
    const lease = leaseNameOf(env, owner);
    leases.set(service.id, lease);
    const group = groups.get(lease);
    if (group === undefined) groups.set(lease, { storage: null, services: [service] });
    else group.services.push(service);
  }
  const subjects = [...groups]
    .toSorted(([a], [b]) => compareText(a, b))
    .flatMap(([lease, group]) => {
      const subject = makeSubject(lease, group.storage, group.services);
      return subject === null ? [] : [[lease, subject] as const];
    });
  return { subjects: new Map(subjects), leases, storageByName };
}

function makeSubject(
  lease: LeaseName,
  storage: Storage | null,
  members: readonly Service[],
): LeaseSubject | null {
  const services = members.toSorted(
    (a, b) => compareText(a.name, b.name) || compareText(a.id, b.id),
  );
  const object = storage ?? services[0];
  if (object === undefined) return null;
  const kind = storage === null ? 'service' : 'storage';
  const all = [...(storage === null ? [] : [storage]), ...services];
  const settings = all.flatMap((one) => one.lease ?? []).find(differsFromDefaults) ?? leaseDefaults;
  const placement = all.map((one) => one.placement).find(hasHostPreference) ?? placementDefault;
  return {
    kind,
    id: object.id,
    lease,
    title: `${kind} ${object.name}`,
    role: object.role,
    storage,
    services,
    placement,
    where: all.map((one) => one.placement.where),
    settings: { ...settings, isFrozen: all.some((one) => one.lease?.isFrozen === true) },
  };
}

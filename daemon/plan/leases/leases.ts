/**
 * Finds the objects in an environment that are protected by leases, and names each lease and its gate (the cgroup that
 * is frozen when the lease is lost).
 *
 * A lease belongs to one object: an exclusive storage, or an exclusive service that uses no such storage. Services that
 * use exclusive storage share its lease and gate, and all run on the lease holder. Lease and placement settings that
 * the storage does not define come from the first of its services that defines them.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { LeaseSettings, Service, Storage } from '../../../crdt/objects.ts';
import type { Placement, PlanInputs } from '../../../crdt/plan.ts';
import { firstLevel, plannedInitLevel } from '../../../crdt/levels.ts';
import { leaseDefaults, differsFromDefaults } from '../../../crdt/kinds/lease.ts';
import { hasHostPreference, placementDefault } from '../../../crdt/kinds/placement.ts';
import type { Epoch, LeaseName } from '../../lease/model.ts';
import { memoized } from '../../../crdt/memoized.ts';

export interface LeaseOwner {
  readonly kind: 'service' | 'storage';
  readonly id: ObjectId;
}

/**
 * The holder of a lease as reported by hosts. It may be stale, so it must not be relied on to keep a service from
 * running twice.
 */
export interface Holder {
  readonly host: HostId;
  readonly epoch: Epoch;
}

/** The state of a lease according to a majority of the voting hosts. */
export interface Grant {
  /** The lease's highest epoch so far. The epoch increases with every new holder. */
  readonly epoch: Epoch;
  /** The holder, or null if the voters do not agree on one. */
  readonly host: HostId | null;
}

export type Grants = ReadonlyMap<LeaseName, Grant>;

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
  /** The settings of the lease. It counts as frozen if `lease freeze` was run for the storage or any of the services. */
  readonly settings: LeaseSettings;
}

/**
 * Returns the object whose lease a service runs under: its storage, if that is exclusive, or else the service itself.
 * Returns null if the service needs no lease.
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
 * Returns the name of the lease that coordinates a service's rollouts. It is acquired once per rollout number, and the
 * host that acquires it performs that rollout's one-time actions.
 */
export function rolloutLeaseOf(env: string, service: ObjectId): LeaseName {
  return `rollout/${env}/${service}`;
}

/**
 * Returns the name of the cgroup that contains the containers under a lease and is frozen when the lease is lost,
 * without formatting for a cgroup driver. It includes the host ID because several hosts on a test machine share one
 * cgroup tree.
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

/** Returns everything that runs under the same lease as a service, or null if the service is not exclusive. */
export function leaseSubjectOf(service: ObjectId, inputs: LeaseInputs): LeaseSubject | null {
  const lease = leaseNameOfService(service, inputs);
  return lease === null ? null : (leaseSubjects(inputs).get(lease) ?? null);
}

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
 * Returns the host that was chosen to initialize a lease's storage. The plan places its services there, so that port
 * conflicts are detected before anything runs. Returns undefined if no host was chosen, or if a host on an older
 * release, which ignores the choice, may compute the plan.
 */
export function initialHostOf(
  subject: LeaseSubject,
  inputs: Pick<PlanInputs, 'hosts'>,
): HostId | undefined {
  return plansInitialHost(subject, inputs) ? subject.storage?.begin?.host : undefined;
}

/**
 * Whether the planner places a lease's services on the host chosen to initialize their storage. False if a host on an
 * older release, which ignores that choice, may compute the plan.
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

/**
 * Returns the names of the instances that should run under a lease. An exclusive service has a single instance, named
 * '<service>-0'.
 */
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
  readonly leases: ReadonlyMap<ObjectId, LeaseName>;
  readonly storageByName: ReadonlyMap<string, Storage>;
}

/** Caches the lease lookup tables built from a plan's inputs, which are immutable and queried frequently. */
const indexOf = memoized(makeIndex);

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

/** The hosts that have the files a service needs in order to start. */
export interface FilesNow {
  readonly hosts: ReadonlySet<HostId>;
  /** Why a host without the files may not hold the lease. Messages put the host name in front of this phrase. */
  readonly why: string;
  /** Whether the restriction is temporary because the files are being replicated to the other hosts. */
  readonly isPassing: boolean;
  /**
   * Whether the service should move to the hosts that have its files even if it now runs elsewhere, for example because
   * an operator chose them. Defaults to false.
   */
  readonly isNamed?: boolean;
  /**
   * Hosts that have reported having none of the service's files. If no host has any files yet and port conflicts rule
   * out the chosen hosts, one of these starts the service instead. Omitted if some host has or may have files.
   */
  readonly empty?: ReadonlySet<HostId>;
}

export interface CandidateDynamics {
  /**
   * The hosts that have the files needed to run under the lease, or null if this was not checked or no files are
   * needed. The lease's last holder always counts as having them.
   */
  readonly files: FilesNow | null;
  /** Each host's measured CPU or memory usage, whichever is higher, from 0 to 1. Hosts without a report count as idle. */
  readonly load: ReadonlyMap<HostId, number>;
  readonly lastHolder: HostId | null;
  /**
   * The holders of other leases. A lease with no known holder is assumed to be on its planned host. Omitted if no
   * holders are known.
   */
  readonly holders?: ReadonlyMap<LeaseName, Holder>;
  /** Hosts that an operator has frozen: they acquire no leases automatically but keep the leases they hold. */
  readonly frozen: ReadonlySet<HostId>;
  /** Set to judge a host as if it had a copy of the storage, which the planner can arrange. */
  readonly isCopyAssumed?: true;
}

/** Empty runtime state, used when computing a plan. */
export const emptyDynamics: CandidateDynamics = Object.freeze({
  files: null,
  load: new Map<HostId, number>(),
  lastHolder: null,
  frozen: new Set<HostId>(),
});

/**
 * Decides whether a rollout starts the new instance before stopping the old one, and how many instances may be
 * unavailable at once. Used both to replace instances and to describe plans, so that the two agree. All functions in
 * this module are pure.
 */
import { parseStoragePart } from '../../../crdt/containers/mount-text.ts';
import { joinedServices } from '../../../crdt/containers/shared-namespaces.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import { updateDefaults } from '../../../crdt/kinds/update.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Placement, PlanInputs } from '../../../crdt/plan.ts';
import { changesLevel, usesRolloutSteps } from './rollout-records.ts';
import { leaseNameOfService, storageOf } from '../leases/leases.ts';
import { usableMemory, reservedMemoryByHost } from '../placement/capacity.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { isContainer } from '../../../crdt/containers/host-services.ts';
import { isComposeService } from '../../../crdt/projects/ownership.ts';

interface ReplacementOrder {
  readonly order: 'start-first' | 'stop-first';
  /**
   * Why the old instance must stop before the new one starts, such as 'it uses the host network'. Null if the new one
   * starts first, as usual.
   */
  readonly why: string | null;
}

interface ReplacementPlace {
  /** The placements on all hosts. Defaults to those of the previous plan. */
  readonly placements?: readonly Placement[];
  /** The instance's host. If omitted, every host of the service is considered. */
  readonly host?: HostId;
}

const newFirst: ReplacementOrder = { order: 'start-first', why: null };

export function orderOf(
  service: Service,
  inputs: PlanInputs,
  place: ReplacementPlace = {},
): ReplacementOrder {
  const why = stopFirstReason(service, inputs) ?? lowMemoryReason(service, inputs, place);
  return why === null ? newFirst : { order: 'stop-first', why };
}

/**
 * Whether the service's instances are replaced gradually. They are replaced all at once if a live host runs an older
 * release or an operator requested it.
 */
export function isRollingUpdate(service: Service, { hosts, changes }: PlanInputs): boolean {
  const change = changes?.find((one) => one.service === service.id);
  return (
    usesRolloutSteps(service, change) &&
    hosts.every(({ isAlive, level = firstLevel }) => !isAlive || level >= changesLevel) &&
    change?.isNow !== true
  );
}

export function maxUnavailableOf({ update }: Pick<Service, 'update'>, instances: number): number {
  const { maxUnavailable = updateDefaults.maxUnavailable } = update ?? {};
  const most =
    typeof maxUnavailable === 'number'
      ? maxUnavailable
      : Math.floor((Number.parseInt(maxUnavailable, 10) * instances) / 100);
  return Math.max(1, Math.min(most, instances));
}

/** Explains why the old and new instances can never run side by side, or returns null if they can. */
function stopFirstReason(service: Service, inputs: PlanInputs): string | null {
  const storage = storageOf(service, inputs);
  if (!isContainer(service)) return 'it has no container';
  if (leaseNameOfService(service.id, inputs) !== null) return exclusiveReason(service);
  if (storage !== undefined && writesToStorage(service)) return `it writes to ${storage.name}`;
  if (inputs.files?.some(({ storage: owner, path }) => owner === service.id && path !== undefined))
    return 'it writes to a volume declared by its image';
  const written = Object.values(service.hostPaths ?? {}).find(isWritten);
  if (written !== undefined) return `it writes to ${written.split(':')[0]} on its host`;
  if (service.networkVolumes !== undefined) return 'it mounts a network volume';
  if (service.networkMode === 'host') return 'it uses the host network';
  if (Object.keys(service.addresses ?? {}).length > 0) return 'it has a fixed address';
  const [other] = joinedServices(service);
  if (other !== undefined) return `it shares a namespace with ${other}`;
  const sharer = sharersIn(inputs).get(service.name);
  if (sharer !== undefined) return `${sharer} shares a namespace with it`;
  return service.update?.order === 'stop-first' ? 'its update order is set to stop-first' : null;
}

/**
 * Explains why a service that runs on only one host at a time must stop before its replacement starts. Compose users
 * never set `exclusive` themselves, so their message avoids that word.
 */
function exclusiveReason(service: Service): string {
  if (!isComposeService(service)) return 'it is exclusive';
  return service.mounts === undefined
    ? 'it runs as a single instance with its project (to change this, set `x-trellis: { spread: true }`)'
    : "it runs as a single instance with its project's data";
}

export function writesToStorage({
  mounts,
  imageVolumes,
}: Pick<Service, 'mounts' | 'imageVolumes'>): boolean {
  if (mounts === undefined || imageVolumes === true) return true;
  return Object.values(mounts).some((text) => parseStoragePart(text)?.isReadOnly !== true);
}

/** Whether a host path is mounted writable. Sockets are exempt, because any number of processes can use them at once. */
export function isWritten(hostPath: string): boolean {
  const [path = '', options = ''] = hostPath.split(':');
  return !options.split(',').includes('ro') && !path.endsWith('.sock');
}

/**
 * Explains why a host cannot run the old and new instances together. Only memory is checked, since they can share CPUs
 * briefly.
 */
function lowMemoryReason(
  service: Service,
  inputs: PlanInputs,
  { placements = inputs.previous, host }: ReplacementPlace,
): string | null {
  const { memoryBytes = 0 } = service.resources;
  if (memoryBytes === 0) return null;
  const homes = new Set(placements.flatMap((one) => (one.service === service.id ? one.host : [])));
  const promised = reservedMemory(inputs)(placements);
  const cramped = inputs.hosts.find(
    (one) =>
      (host === undefined ? homes.has(one.id) : host === one.id) &&
      (promised.get(one.id) ?? 0) + memoryBytes > usableMemory(one),
  );
  return cramped === undefined
    ? null
    : `${cramped.name} does not have enough memory for two instances`;
}

/** Caches reserved memory per host. Plan inputs and placements are immutable and are queried for each service. */
const reservedMemory = memoized((inputs: PlanInputs) =>
  memoized((placements: readonly Placement[]) => reservedMemoryByHost(inputs, placements)),
);

/** Maps each service to another service that shares its network or PID namespace. */
const sharersIn = memoized(
  ({ services }: PlanInputs): ReadonlyMap<string, string> =>
    new Map(services.flatMap((one) => joinedServices(one).map((other) => [other, one.name]))),
);

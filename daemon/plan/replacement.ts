/**
 * The order in which an instance and its successor run when a service changes, and how many may be missing at a time: one answer for
 * the hosts that replace instances and for the words of plans. Pure.
 */
import { isOfCompose } from '../../crdt/compose/project-name.ts';
import { parseStoragePart } from '../../crdt/containers/mount-text.ts';
import { joinedServices } from '../../crdt/containers/shared-namespaces.ts';
import type { HostId } from '../../crdt/ids.ts';
import { firstLevel } from '../../crdt/levels.ts';
import { updateDefaults } from '../../crdt/kinds/update.ts';
import type { Service } from '../../crdt/objects.ts';
import type { Placement, PlanInputs } from '../../crdt/plan.ts';
import { changesLevel, takesTurns } from './changes.ts';
import { leaseNameOfService, storageOf } from './leases.ts';
import { promisedBy, usableMemory } from './room.ts';

interface ReplacementOrder {
  readonly order: 'start-first' | 'stop-first';
  /** Completes 'old before new: '. Null: the new instance comes first, as is usual. */
  readonly why: string | null;
}

interface ReplacementPlace {
  /** Where everything runs. Absent: as in the plan before these inputs. */
  readonly placements?: readonly Placement[];
  /** The host of the instance. Absent: any on which the service is placed. */
  readonly host?: HostId;
}

const newFirst: ReplacementOrder = { order: 'start-first', why: null };

/** `service`: as it is wanted now. */
export function orderOf(
  service: Service,
  inputs: PlanInputs,
  place: ReplacementPlace = {},
): ReplacementOrder {
  const why = aloneFor(service, inputs) ?? crampedOn(service, inputs, place);
  return why === null ? newFirst : { order: 'stop-first', why };
}

/**
 * True where instances of a service are replaced one after the other. A host of an earlier release replaces its own at once, and so do
 * all hosts when an operator wants it.
 */
export function isInTurn(service: Service, { hosts, changes }: PlanInputs): boolean {
  const change = changes?.find((one) => one.service === service.id);
  return (
    takesTurns(service, change) &&
    hosts.every(({ isAlive, level = firstLevel }) => !isAlive || level >= changesLevel) &&
    change?.isNow !== true
  );
}

/** Instances of a service that may be missing at a time because of a change, of so many. */
export function missingMax({ update }: Pick<Service, 'update'>, instances: number): number {
  const { maxUnavailable = updateDefaults.maxUnavailable } = update ?? {};
  const most =
    typeof maxUnavailable === 'number'
      ? maxUnavailable
      : Math.floor((Number.parseInt(maxUnavailable, 10) * instances) / 100);
  return Math.max(1, Math.min(most, instances));
}

/** Why two instances of the service cannot run beside each other on any host; null: they can. */
function aloneFor(service: Service, inputs: PlanInputs): string | null {
  const storage = storageOf(service, inputs);
  if (leaseNameOfService(service.id, inputs) !== null) return exclusiveWords(service);
  if (storage !== undefined && writesToStorage(service)) return `it writes to ${storage.name}`;
  if (inputs.files?.some(({ storage: owner, path }) => owner === service.id && path !== undefined))
    return 'it writes to a volume of its image';
  const written = Object.values(service.hostPaths ?? {}).find(isWritten);
  if (written !== undefined) return `it writes to ${written.split(':')[0]} of its host`;
  if (service.networkVolumes !== undefined) return 'it mounts a network volume';
  if (service.networkMode === 'host') return 'it is in the network of its host';
  if (Object.keys(service.addresses ?? {}).length > 0) return 'it has a fixed address';
  const [other] = joinedServices(service);
  if (other !== undefined) return `it shares something with ${other}`;
  const sharer = sharersIn(inputs).get(service.name);
  if (sharer !== undefined) return `${sharer} shares something with it`;
  return service.update?.order === 'stop-first' ? 'its file says so' : null;
}

/** Nobody has written `exclusive` into a Compose file. */
function exclusiveWords(service: Service): string {
  if (!isOfCompose(service)) return 'it is exclusive';
  return service.mounts === undefined
    ? 'it runs once, with its project (not so with `x-trellis: { spread: true }`)'
    : 'it runs once, with the data of its project';
}

function writesToStorage({ mounts, imageVolumes }: Service): boolean {
  if (mounts === undefined || imageVolumes === true) return true;
  return Object.values(mounts).some((text) => parseStoragePart(text)?.isReadOnly !== true);
}

/** Programs write to files, and talk through sockets, which any number may do. */
function isWritten(hostPath: string): boolean {
  const [path = '', options = ''] = hostPath.split(':');
  return !options.split(',').includes('ro') && !path.endsWith('.sock');
}

/** Memory alone counts: two instances can share processors for a moment. */
function crampedOn(
  service: Service,
  inputs: PlanInputs,
  { placements = inputs.previous, host }: ReplacementPlace,
): string | null {
  const { memoryBytes = 0 } = service.resources;
  if (memoryBytes === 0) return null;
  const homes = new Set(placements.flatMap((one) => (one.service === service.id ? one.host : [])));
  const promised = promisedOn(inputs, placements);
  const cramped = inputs.hosts.find(
    (one) =>
      (host === undefined ? homes.has(one.id) : host === one.id) &&
      (promised.get(one.id) ?? 0) + memoryBytes > usableMemory(one),
  );
  return cramped === undefined ? null : `${cramped.name} has no memory for two of it`;
}

/** Inputs never change once they are made, and are asked about for each service. */
const sums = new WeakMap<
  PlanInputs,
  { readonly placements: readonly Placement[]; readonly sum: ReadonlyMap<HostId, number> }
>();

/** Bytes that are promised on each host. */
function promisedOn(
  inputs: PlanInputs,
  placements: readonly Placement[],
): ReadonlyMap<HostId, number> {
  const known = sums.get(inputs);
  if (known?.placements === placements) return known.sum;
  const needs = new Map(inputs.services.map((one) => [one.id, promisedBy([one]).memoryBytes]));
  const sum = new Map<HostId, number>();
  for (const { service, host } of placements)
    sum.set(host, (sum.get(host) ?? 0) + (needs.get(service) ?? 0));
  sums.set(inputs, { placements, sum });
  return sum;
}

const sharers = new WeakMap<PlanInputs, ReadonlyMap<string, string>>();

/** By service: another one whose container is in its network, or sees its processes. */
function sharersIn(inputs: PlanInputs): ReadonlyMap<string, string> {
  const known = sharers.get(inputs);
  if (known !== undefined) return known;
  const made = new Map(
    inputs.services.flatMap((one) =>
      joinedServices(one).map((other) => [other, one.name] as const),
    ),
  );
  sharers.set(inputs, made);
  return made;
}

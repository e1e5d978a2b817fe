/**
 * Manages ready instances that must leave this host because the plan moved or scaled down their service. Each keeps
 * running until its replacement is ready. It is then announced as draining and stops when its last connection closes.
 */
import { updateDefaults } from '../../../crdt/kinds/update.ts';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { Placement, PlanInputs } from '../../../crdt/plan.ts';
import type { DrainingInstance } from '../../../plugins/api.ts';
import { servicesOnStorage } from '../data/data-placements.ts';
import { slotKey, type SeenInstance } from '../failover/failover-input.ts';
import { exclusiveServices } from '../leases/leases.ts';
import { claimsWith, mayShare } from '../../../crdt/addresses/host-claims.ts';
import { placementsThatFit } from './capacity-wait.ts';

/**
 * How long a moved instance waits for its replacement to be ready, if it is blocking other instances or a third host
 * already runs a substitute. Otherwise it waits indefinitely.
 */
const replacementWaitMs = 120_000;

interface DepartureInput {
  readonly nowMs: number;
  readonly self: HostId;
  readonly inputs: PlanInputs;
  /** The current placements on all hosts. */
  readonly places: readonly Placement[];
  /** The instances that this host reports. */
  readonly mine: readonly InstanceFact[];
  readonly own: readonly Placement[];
  /** The instances that live hosts report, by `slotKey`. */
  readonly seen: ReadonlyMap<string, readonly SeenInstance[]>;
}

export interface Departing {
  /** Instances that keep running for now, including those that are draining. */
  readonly keep: readonly string[];
  readonly leaving: readonly DrainingInstance[];
}

export class Departures {
  /** When each instance started waiting for its replacement on another host. */
  #waitsSince: ReadonlyMap<string, number> = new Map();

  look(look: DepartureInput): Departing {
    const { nowMs, inputs, mine, own } = look;
    const owned = new Set(own.map(({ service, slot }) => slotKey(service, slot)));
    // Exclusive services and services with host-local storage do not keep running until their replacement is ready,
    // because they would keep writing to files that are being abandoned.
    const alone = new Set([...exclusiveServices(inputs), ...servicesOnStorage(inputs)]);
    const services = new Map(inputs.services.map((service) => [service.id, service]));
    const running = new Set(mine.flatMap((one) => (one.state === 'running' ? [keyOf(one)] : [])));
    const going = mine.filter(
      (fact) =>
        services.get(fact.serviceId)?.isEnabled === true &&
        !owned.has(keyOf(fact)) &&
        running.has(keyOf(fact)) &&
        !alone.has(fact.serviceId),
    );
    const awaited = awaitedAmong(going, running, look);
    const waitsSince = new Map<string, number>();
    const keep: string[] = [];
    const leaving: DrainingInstance[] = [];
    for (const fact of going) {
      const { instance, serviceId } = fact;
      const isWaiting = waitsForSuccessor(fact, look);
      if (isWaiting) waitsSince.set(instance, this.#waitsSince.get(instance) ?? nowMs);
      const isOverdue = nowMs - (waitsSince.get(instance) ?? nowMs) >= replacementWaitMs;
      const mayStay = !isOverdue || !(awaited.has(serviceId) || hasStandIn(fact, look));
      const isLeaving = (!isWaiting || !mayStay) && isServedByOthers(fact, look);
      if (isLeaving || (isWaiting && mayStay)) keep.push(instance);
      if (!isLeaving) continue;
      const { drainMs = updateDefaults.drainMs } = services.get(serviceId)?.update ?? {};
      leaving.push({ instance, drainMs });
    }
    this.#waitsSince = waitsSince;
    return { keep, leaving };
  }
}

/**
 * Returns the services whose departing instances occupy memory or ports that another instance on this host is waiting
 * for.
 */
function awaitedAmong(
  going: readonly InstanceFact[],
  running: ReadonlySet<string>,
  { self, inputs, places, own, mine }: DepartureInput,
): ReadonlySet<ObjectId> {
  if (going.length === 0) return new Set();
  const exclusive = exclusiveServices(inputs);
  const preferred = new Set(places.flatMap(({ host, service }) => (host === self ? service : [])));
  const made = new Set(mine.flatMap((one) => (one.containerId === '' ? [] : keyOf(one))));
  const services = new Map(inputs.services.map((service) => [service.id, service]));
  const isEnabled = ({ service }: Placement): boolean => services.get(service)?.isEnabled === true;
  // Standby instances are left out because they wait for a lease, not for capacity.
  const expected = own.filter(({ service }) => !exclusive.has(service) || preferred.has(service));
  const leaving = going.map(({ serviceId }) => serviceId);
  const host = inputs.hosts.find(({ id }) => id === self);
  // Only instances without a container wait for memory.
  const runs = ({ service, slot }: Placement): boolean =>
    exclusive.has(service) || made.has(slotKey(service, slot));
  const beginning = new Set(placementsThatFit(expected, { inputs, host, leaving, runs }));
  const lacksMemory = expected.some((one) => isEnabled(one) && !beginning.has(one));
  const claimsOf = claimsWith(inputs.images, inputs.hosts);
  const claimed = (id: ObjectId) => {
    const service = services.get(id);
    return service === undefined ? [] : claimsOf(service).map((claim) => ({ ...claim, service }));
  };
  const wanted = expected.flatMap((one) =>
    isEnabled(one) && !running.has(slotKey(one.service, one.slot)) ? claimed(one.service) : [],
  );
  const hasMemory = (id: ObjectId): boolean => (services.get(id)?.resources.memoryBytes ?? 0) > 0;
  const hasPort = (id: ObjectId): boolean =>
    claimed(id).some((held) => wanted.some((one) => one.key === held.key && !mayShare(one, held)));
  return new Set(leaving.filter((id) => (lacksMemory && hasMemory(id)) || hasPort(id)));
}

function waitsForSuccessor(fact: InstanceFact, { self, places, seen }: DepartureInput): boolean {
  const target = places.find(
    ({ service, slot }) => service === fact.serviceId && slot === fact.slot,
  );
  if (target === undefined || target.host === self) return false;
  return seen.get(keyOf(fact))?.some((one) => one.host === target.host && one.isHealthy) !== true;
}

/**
 * Whether a third host, neither this one nor the planned one, runs a ready substitute for an instance. Only hosts with
 * a lower ID count, so that two hosts never both stop because of each other.
 */
function hasStandIn(fact: InstanceFact, { self, seen }: DepartureInput): boolean {
  return seen.get(keyOf(fact))?.some(({ host, isHealthy }) => isHealthy && host < self) === true;
}

/** Whether another instance of the service can take over the traffic. */
function isServedByOthers(
  { serviceId }: InstanceFact,
  { self, places, seen }: DepartureInput,
): boolean {
  return places.some(
    ({ service, slot }) =>
      service === serviceId &&
      seen.get(slotKey(service, slot))?.some((one) => one.host !== self && one.isHealthy) === true,
  );
}

function keyOf({ serviceId, slot }: InstanceFact): string {
  return slotKey(serviceId, slot);
}

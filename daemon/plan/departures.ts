/**
 * Instances that go from this host although they serve: the plan has given their place to another host, or wants fewer. Each stays
 * until its successor serves. Then all hosts are told that it leaves, and it ends with its last connection.
 */
import { updateDefaults } from '../../crdt/kinds/update.ts';
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import type { InstanceFact } from '../../crdt/facts/instances-fact.ts';
import type { Placement, PlanInputs } from '../../crdt/plan.ts';
import type { Leaving } from '../../plugins/api.ts';
import { servicesOnStorage } from './data-places.ts';
import { slotKey } from './failover-input.ts';
import type { SeenInstance } from './failover-input.ts';
import { inTheWay } from './in-the-way.ts';
import { exclusiveServices } from './leases.ts';

/** After so long an instance no longer waits for its successor, if it is in the way of others or a third host serves for it. */
const patienceMs = 120_000;

interface Look {
  readonly nowMs: number;
  readonly self: HostId;
  readonly inputs: PlanInputs;
  /** Where everything runs. */
  readonly places: readonly Placement[];
  /** Instances on this host, by its own report. */
  readonly mine: readonly InstanceFact[];
  /** Slots that this host runs. */
  readonly own: readonly Placement[];
  /** See `HostReports.seen`. */
  readonly seen: ReadonlyMap<string, readonly SeenInstance[]>;
}

export interface Departing {
  /** Instances that stay for now, also those that leave. */
  readonly keep: readonly string[];
  readonly leaving: readonly Leaving[];
}

export class Departures {
  /** Since when an instance waits for its successor on another host. */
  #waitsSince: ReadonlyMap<string, number> = new Map();

  look(look: Look): Departing {
    const { nowMs, inputs, mine, own } = look;
    const owned = new Set(own.map(({ service, slot }) => slotKey(service, slot)));
    // A service with files of its own would go on writing into files that are given up.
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
    const leaving: Leaving[] = [];
    for (const fact of going) {
      const { instance, serviceId } = fact;
      const isWaiting = waitsForSuccessor(fact, look);
      if (isWaiting) waitsSince.set(instance, this.#waitsSince.get(instance) ?? nowMs);
      const isOverdue = nowMs - (waitsSince.get(instance) ?? nowMs) >= patienceMs;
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

/** Services of those instances in `going` for whose room something waits. */
function awaitedAmong(
  going: readonly InstanceFact[],
  running: ReadonlySet<string>,
  { self, inputs, places, own, mine }: Look,
): ReadonlySet<ObjectId> {
  if (going.length === 0) return new Set();
  const exclusive = exclusiveServices(inputs);
  const preferred = new Set(places.flatMap(({ host, service }) => (host === self ? service : [])));
  const made = new Set(mine.flatMap((one) => (one.containerId === '' ? [] : keyOf(one))));
  return inTheWay({
    inputs,
    host: inputs.hosts.find(({ id }) => id === self),
    own: own.filter(({ service }) => !exclusive.has(service) || preferred.has(service)),
    leaving: going.map(({ serviceId }) => serviceId),
    runs: ({ service, slot }) => running.has(slotKey(service, slot)),
    hasBegun: ({ service, slot }) => exclusive.has(service) || made.has(slotKey(service, slot)),
  });
}

function waitsForSuccessor(fact: InstanceFact, { self, places, seen }: Look): boolean {
  const target = places.find(
    ({ service, slot }) => service === fact.serviceId && slot === fact.slot,
  );
  if (target === undefined || target.host === self) return false;
  return seen.get(keyOf(fact))?.some((one) => one.host === target.host && one.isHealthy) !== true;
}

/** Does a third host serve in the same place? Of several the one with the lowest id goes on, so that they do not all leave. */
function hasStandIn(fact: InstanceFact, { self, seen }: Look): boolean {
  return seen.get(keyOf(fact))?.some(({ host, isHealthy }) => isHealthy && host < self) === true;
}

/** Can any other instance of the service take the traffic? */
function isServedByOthers({ serviceId }: InstanceFact, { self, places, seen }: Look): boolean {
  return places.some(
    ({ service, slot }) =>
      service === serviceId &&
      seen.get(slotKey(service, slot))?.some((one) => one.host !== self && one.isHealthy) === true,
  );
}

function keyOf({ serviceId, slot }: InstanceFact): string {
  return slotKey(serviceId, slot);
}

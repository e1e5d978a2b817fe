/** Checks whether the other hosts have the memory that the services of a lost host have reserved, all together. */
import type { HostId } from '../../../crdt/ids.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanHost } from '../../../crdt/plan.ts';
import { formatBytes } from '../../base/sizes.ts';
import { hostName } from '../state/lease-view.ts';
import { candidatesFor } from '../../plan/leases/candidates.ts';
import {
  emptyDynamics,
  leaseNameOfService,
  leaseSubjects,
  type LeaseSubject,
} from '../../plan/leases/leases.ts';
import { usableMemory } from '../../plan/placement/capacity.ts';
import { hasInventory } from '../../plan/placement/eligibility.ts';
import { isRedundant, serviceRefusals } from './regular-services.ts';
import { hostOfLease, type Found, type Scope } from './scope.ts';

/** A lease or an instance of a regular service that reserves memory. */
interface Reservation {
  readonly owner: LeaseSubject | Service;
  readonly host: HostId | null;
  readonly bytes: number;
}

export class MemoryCheck {
  readonly #scope: Scope;
  readonly #mayTake: (subject: LeaseSubject, host: PlanHost) => boolean;
  readonly #byHost: ReadonlyMap<HostId | null, readonly Reservation[]>;
  readonly #hostOf: ReadonlyMap<Reservation['owner'], HostId | null>;

  constructor(scope: Scope, mayTake: (subject: LeaseSubject, host: PlanHost) => boolean) {
    this.#scope = scope;
    this.#mayTake = mayTake;
    const all = reservationsIn(scope).filter(({ bytes }) => bytes > 0);
    this.#byHost = Map.groupBy(all, ({ host }) => host);
    this.#hostOf = new Map(all.map(({ owner, host }) => [owner, host]));
  }

  reasonOf(owner: Reservation['owner']): Found | null {
    const host = this.#hostOf.get(owner) ?? null;
    if (host === null || (!('services' in owner) && isRedundant(this.#scope, owner))) return null;
    return this.#shortages(this.#byHost.get(host)!).get(owner) ?? null;
  }

  readonly #reservedOn = memoized((host: PlanHost) => totalOf(this.#byHost.get(host.id)));

  /** Moves everything that one host runs, and returns the reason for each owner that ends up on an overfull host. */
  readonly #shortages = memoized((moving: readonly Reservation[]) => {
    const arrived = new Map<PlanHost, Reservation[]>();
    const reserved = (host: PlanHost): number =>
      this.#reservedOn(host) + totalOf(arrived.get(host));
    for (const one of moving) {
      const target = this.#targetOf(one, (host) => usableMemory(host) - reserved(host));
      if (target !== undefined) arrived.set(target, [...(arrived.get(target) ?? []), one]);
    }
    const overfull = [...arrived].filter(
      ([host]) => hasInventory(host) && reserved(host) > usableMemory(host),
    );
    return new Map(
      overfull.flatMap(([host, all]) =>
        all.map(({ owner, host: from }): [Reservation['owner'], Found] => [
          owner,
          {
            code: 'no-capacity',
            kind: 'lost',
            text: `cannot fail over from ${hostName(this.#scope.world, from!)} (${host.name} would need ${formatBytes(reserved(host))} of memory for the reservations, and has ${formatBytes(usableMemory(host))})`,
            remedy: 'declare lower reservations with `mem_reservation`, or add memory or a host',
          },
        ]),
      ),
    );
  });

  /** A lease goes to its first candidate that is ready, whatever else arrives there. An instance goes where it fits. */
  #targetOf({ owner, host }: Reservation, free: (host: PlanHost) => number): PlanHost | undefined {
    const { inputs } = this.#scope;
    const others = inputs.hosts.filter(({ id }) => id !== host);
    if ('services' in owner)
      return candidatesFor(owner, inputs, { ...emptyDynamics, lastHolder: host })
        .hosts.flatMap((id) => others.find((one) => one.id === id) ?? [])
        .find((one) => this.#mayTake(owner, one));
    if (isRedundant(this.#scope, owner)) return undefined;
    const refusal = serviceRefusals(this.#scope, owner);
    let best: PlanHost | undefined;
    for (const one of others)
      if ((best === undefined || free(one) > free(best)) && refusal(one) === null) best = one;
    return best;
  }
}

function totalOf(reservations: readonly Reservation[] = []): number {
  return reservations.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Leases come first, because they move first. */
function reservationsIn(scope: Scope): readonly Reservation[] {
  const { inputs, placements } = scope;
  const bytesOf = (services: readonly Service[]): number =>
    services
      .filter(({ isEnabled }) => isEnabled)
      .reduce(
        (sum, one) => sum + (one.memoryReservationBytes ?? one.resources.memoryBytes ?? 0),
        0,
      );
  const leases = [...leaseSubjects(inputs).values()].map((owner) => ({
    owner,
    host: hostOfLease(scope, owner),
    bytes: bytesOf(owner.services),
  }));
  const instances = inputs.services
    .filter(({ id }) => leaseNameOfService(id, inputs) === null)
    .flatMap((owner) =>
      (placements.get(owner.id) ?? []).map(({ host }) => ({
        owner,
        host,
        bytes: bytesOf([owner]),
      })),
    );
  return [...leases, ...instances];
}

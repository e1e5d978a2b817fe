/**
 * A list of hosts that are eligible for the same services. It is sorted by reserved capacity so that the first host
 * that fits is the best, which places each of ten thousand services without scanning every host.
 */
import { compareText } from '../../../crdt/codec.ts';
import { pairWeight, hash32 } from '../../../crdt/hash32.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Slot, PlanHost } from '../../../crdt/plan.ts';
import type { HostClaims } from './host-ports.ts';
import type { Amount } from './measure.ts';
import { idleReason } from './eligibility.ts';

/**
 * The instances and resources that the planner has assigned to one host. Amounts use the planner's units; see
 * `Measure`.
 */
export interface Load {
  readonly host: PlanHost;
  readonly hash: number;
  readonly all: Amount;
  readonly usable: Amount;
  /** The host's size relative to the other hosts, or 0 if sizes are ignored. */
  readonly size: number;
  /** The reserved share of the host's CPU or memory, whichever is higher. */
  reserved: number;
  cpu: number;
  memory: number;
  instances: number;
  readonly placed: PlacedInstance[];
  readonly byService: Map<string, number>;
  /** The ports and similar resources in use on the host that only one service can have; see `host-claims.ts`. */
  readonly ports: HostClaims;
  /** The sorted host lists that contain this host. Each must be notified before and after its reservations change. */
  readonly lists: HostList[];
}

export interface PlacedInstance {
  readonly service: Service;
  readonly slot: Slot;
}

/** A service for which a host is being selected. */
interface Seeker {
  readonly id: string;
  readonly hash: number;
  readonly isPack: boolean;
}

export interface Wanted extends Seeker {
  /** Whether the planner has already assigned any instance of the service to a host. */
  readonly isPlaced: boolean;
  fits(load: Load): boolean;
  /** Whether the host should be used only if no other fits. */
  isLastResort(load: Load): boolean;
}

export class HostList {
  /** The hosts in this list, sorted by ID. */
  readonly loads: readonly Load[];
  readonly #members: ReadonlySet<Load>;
  /** The hosts that accept new instances, least reserved first, or null until the list is sorted. */
  #sorted: Load[] | null = null;

  constructor(loads: readonly Load[]) {
    this.loads = loads;
    this.#members = new Set(loads);
  }

  has(load: Load): boolean {
    return this.#members.has(load);
  }

  sort(): void {
    this.#sorted = this.loads
      .filter(({ host }) => idleReason(host) === null)
      .toSorted(compareLoads);
    for (const load of this.#sorted) load.lists.push(this);
  }

  forgetOrder(): void {
    for (const load of this.#sorted ?? []) load.lists.splice(load.lists.indexOf(this), 1);
    this.#sorted = null;
  }

  takeOut(load: Load): void {
    this.#sorted?.splice(this.#placeOf(load), 1);
  }

  putBack(load: Load): void {
    this.#sorted?.splice(this.#placeOf(load), 0, load);
  }

  /**
   * Returns a snapshot of the hosts that accept new instances, in the order in which the `pack` policy fills them. The
   * list must be sorted first.
   */
  fullestFirst(): readonly Load[] {
    return (this.#sorted ?? []).toSorted(
      (a, b) =>
        b.reserved - a.reserved ||
        b.instances - a.instances ||
        b.size - a.size ||
        compareText(a.host.id, b.host.id),
    );
  }

  /** Returns the best host for one more instance, or null if it fits nowhere. The list must be sorted first. */
  best(wanted: Wanted): Load | null {
    const hosts = this.#sorted ?? [];
    // When spreading, hosts without an instance of the service are preferred over hosts that have one.
    if (wanted.isPack || !wanted.isPlaced) {
      const { quiet, crowded } = first(hosts, wanted, isLevel);
      return quiet ?? crowded;
    }
    const hasOne = ({ byService }: Load): boolean => byService.has(wanted.id);
    const free = first(
      hosts,
      { ...wanted, fits: (load) => !hasOne(load) && wanted.fits(load) },
      isLevel,
    );
    if (free.quiet !== null) return free.quiet;
    const others = { ...wanted, fits: (load: Load) => hasOne(load) && wanted.fits(load) };
    const shared = first(hosts, others, () => true);
    return shared.quiet ?? free.crowded ?? shared.crowded;
  }

  /** Returns the host's index in the sorted list, or the index at which it would be inserted. */
  #placeOf(load: Load): number {
    const sorted = this.#sorted ?? [];
    let [from, to] = [0, sorted.length];
    while (from < to) {
      const middle = (from + to) >>> 1;
      if (compareLoads(sorted[middle] as Load, load) < 0) from = middle + 1;
      else to = middle;
    }
    return from;
  }
}

/** A strict ordering of hosts that changes only when instances are added to or removed from a host. */
function compareLoads(a: Load, b: Load): number {
  return a.reserved - b.reserved || a.instances - b.instances || compareText(a.host.id, b.host.id);
}

interface Found {
  readonly quiet: Load | null;
  readonly crowded: Load | null;
}

/**
 * Finds the best host that fits an instance, in a list sorted by load. The search stops once `mayBeBetter` shows that
 * no remaining host can beat or tie with the best one so far.
 */
function first(
  hosts: readonly Load[],
  wanted: Wanted,
  mayBeBetter: (best: Load, next: Load) => boolean,
): Found {
  let quiet: Load | null = null;
  let crowded: Load | null = null;
  // The `pack` policy starts with the fullest host.
  for (let asked = 0; asked < hosts.length; asked++) {
    const load = hosts[wanted.isPack ? hosts.length - 1 - asked : asked] as Load;
    if (quiet !== null && !mayBeBetter(quiet, load)) break;
    if (!wanted.fits(load)) continue;
    if (!wanted.isLastResort(load)) {
      if (quiet === null || isBetter(load, quiet, wanted)) quiet = load;
    } else if (crowded === null || isBetter(load, crowded, wanted)) crowded = load;
  }
  return { quiet, crowded };
}

function isLevel(a: Load, b: Load): boolean {
  return a.reserved === b.reserved && a.instances === b.instances;
}

/**
 * Whether host `a` is better than host `b` for the service. Ties are broken by rendezvous hash and then by ID, so the
 * order is strict.
 */
export function isBetter(a: Load, b: Load, service: Seeker): boolean {
  const difference = service.isPack
    ? b.reserved - a.reserved ||
      b.instances - a.instances ||
      ownOf(a, service.id) - ownOf(b, service.id) ||
      b.size - a.size
    : ownOf(a, service.id) - ownOf(b, service.id) ||
      a.reserved - b.reserved ||
      a.instances - b.instances;
  if (difference !== 0) return difference < 0;
  const weight = pairWeight(service.hash, a.hash) - pairWeight(service.hash, b.hash);
  return weight === 0 ? compareText(a.host.id, b.host.id) < 0 : weight > 0;
}

function ownOf(load: Load, service: string): number {
  return load.byService.get(service) ?? 0;
}

export function seekerOf({ id, placement }: Service): Seeker {
  return { id, hash: hash32(id), isPack: placement.policy === 'pack' };
}

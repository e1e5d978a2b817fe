/**
 * Places the instances of non-exclusive services, first keeping previous placements where possible and then placing the
 * rest.
 */
import type { Service } from '../../../crdt/objects.ts';
import type { Slot, Unplaceable } from '../../../crdt/plan.ts';
import { hasInventory, idleReason } from './eligibility.ts';
import type { LoadedHosts } from './loaded-hosts.ts';
import type { OpenSlot } from './order.ts';
import { reasonsMax, type PlanOutcome } from './plan-outcome.ts';
import type { Load } from './host-list.ts';
import type { Bound } from '../data/bound-files.ts';
import type { EvictionPolicy } from './eviction-search.ts';
import { plannedCount } from './capacity.ts';

const roundsMax = 4;

function whyUnmoved({ relocatable, count }: Service, files: Bound | null): string {
  if (files !== null)
    return files.storage === null
      ? `its data is on that host (${files.path}, a volume declared by its image)`
      : `its files are on that host (storage ${files.storage.name} is local)`;
  if (relocatable === 'no') return 'it is not relocatable';
  if (count.perRole === undefined) return 'it runs on every host with its role';
  return relocatable === 'yes'
    ? 'no other host can take it'
    : 'the service is only moved on request, see `trellis plan advise`';
}

export class SlotPlacer {
  readonly #hosts: LoadedHosts;
  readonly #outcome: PlanOutcome;
  readonly #rooms: EvictionPolicy;
  readonly #unplaced: OpenSlot[] = [];
  readonly #reasonsOf = new Map<string, Unplaceable['perHost']>();

  constructor(hosts: LoadedHosts, outcome: PlanOutcome, rooms: EvictionPolicy) {
    this.#hosts = hosts;
    this.#outcome = outcome;
    this.#rooms = rooms;
  }

  /**
   * Keeps a service's instances on their previous hosts where that is still valid, and returns the instances that need
   * a host.
   */
  keep(service: Service): OpenSlot[] {
    return service.count.perRole === undefined
      ? this.#keepPerHost(service)
      : this.#keepPerRole(service, plannedCount(service, this.#hosts.inputs));
  }

  #keepPerHost(service: Service): OpenSlot[] {
    const wanted = service.count.perHost?.min ?? 1;
    const open: OpenSlot[] = [];
    for (const load of this.#hosts.eligible(service).loads) {
      if (load.host.isDrained && !this.#isBound(service, load)) continue;
      for (let index = 0; index < wanted; index++) {
        const slot = `${load.host.id.slice(0, 6)}-${index}`;
        const isHere = this.#hosts.previous.hostOf(service.id, slot) === load.host.id;
        if (isHere && this.#hosts.clash(service, load) === null) this.#stay(service, slot, load);
        else if (idleReason(load.host) === null)
          open.push({ service, slot, host: load.host.id, from: null });
      }
    }
    return open;
  }

  #keepPerRole(service: Service, wanted: number): OpenSlot[] {
    const open: OpenSlot[] = [];
    const eligible = this.#hosts.eligible(service);
    for (let index = 0; index < wanted; index++) {
      const slot = String(index);
      const from = this.#hosts.previous.hostOf(service.id, slot) ?? null;
      const load = from === null ? undefined : this.#hosts.get(from);
      if (load === undefined || !eligible.has(load) || this.#isNamedElsewhere(service, load)) {
        open.push({ service, slot, host: null, from: null });
      } else if (this.#mustMove(service, load)) {
        // An instance that cannot move is placed on this host or not at all.
        const host = this.#isBound(service, load) ? load.host.id : null;
        open.push({ service, slot, host, from });
      } else {
        this.#stay(service, slot, load);
      }
    }
    return open;
  }

  /** Whether the service must stay on this host, because it is not relocatable or its files are there. */
  #isBound(service: Service, { host }: Load): boolean {
    if (service.relocatable === 'no') return true;
    const files = this.#hosts.files.of(service);
    return files !== null && (files.storage !== null || files.keepers.hosts?.has(host.id) === true);
  }

  /**
   * Whether the service must leave this host because its files are on another one, for example the host that an
   * operator chose to initialize its storage.
   */
  #isNamedElsewhere(service: Service, { host }: Load): boolean {
    const { isNamed, hosts } = this.#hosts.files.of(service)?.keepers ?? {};
    return isNamed === true && hosts?.has(host.id) === false;
  }

  /**
   * Whether the instance must leave its host. A conflict, such as over a port, always forces a move. Draining the host
   * moves every service that can move, and lack of capacity moves only those that are `relocatable: yes`.
   */
  #mustMove(service: Service, load: Load): boolean {
    if (this.#hosts.clash(service, load) !== null) return true;
    if (this.#isBound(service, load)) return false;
    if (load.host.isDrained) return true;
    return (
      service.relocatable === 'yes' &&
      hasInventory(load.host) &&
      this.#hosts.lackOf(service, load) !== null
    );
  }

  /** Keeps an instance on its host, with a warning if the host is drained or short of capacity. */
  #stay(service: Service, slot: Slot, load: Load): void {
    const lack = hasInventory(load.host) ? this.#hosts.lackOf(service, load) : null;
    if (load.host.isDrained || lack !== null) {
      const why = load.host.isDrained ? 'the host is drained' : `that host ${lack}`;
      const mayNot = whyUnmoved(service, this.#hosts.files.of(service));
      this.#outcome.warnings.push(
        `${service.name} stays on ${load.host.name} although ${why}: ${mayNot}`,
      );
    }
    this.#hosts.put(service, slot, load);
  }

  place(open: OpenSlot): void {
    const load = open.host === null ? this.#hosts.best(open.service) : this.#bound(open);
    if (load !== null) return this.#hosts.put(open.service, open.slot, load);
    // Defer new instances that do not fit until all others are placed and the free capacity is known.
    if (open.from === null) return void this.#unplaced.push(open);
    if (open.host === null && this.#rooms.makeFor(open)) return;
    // A drained or full host keeps an instance that no other host can take, which is better than not running it.
    const from = this.#hosts.get(open.from);
    if (from !== undefined && this.#hosts.clash(open.service, from) === null) {
      const lack = from.host.isDrained ? null : this.#hosts.lackOf(open.service, from);
      this.#outcome.warnings.push(
        `${open.service.name} stays on ${from.host.name}${lack === null ? '' : ` although that host ${lack}`}: no other host can take it`,
      );
      this.#hosts.put(open.service, open.slot, from);
      return;
    }
    this.#unplaced.push(open);
  }

  /**
   * Once everything else is placed, tries to free capacity for the new instances that did not fit, and reports the rest
   * as unplaceable.
   */
  end(): void {
    let left: readonly OpenSlot[] = this.#unplaced;
    // Repeat, because the moves for one instance may have freed capacity for another.
    for (let round = 0; round < roundsMax; round++) {
      const still = left.filter((open) => !this.#rooms.makeFor(open));
      const isOver = still.length === left.length;
      left = still;
      if (isOver) break;
    }
    for (const open of left)
      this.#outcome.unplaceable.push({
        service: open.service.name,
        slot: open.slot,
        perHost: this.#reasons(open),
      });
  }

  #bound(open: OpenSlot): Load | null {
    const load = open.host === null ? undefined : this.#hosts.get(open.host);
    if (load?.host.isAlive !== true) return null;
    return this.#hosts.refusal(open.service, load) === null ? load : null;
  }

  /**
   * Returns why each host cannot take an instance, eligible hosts first and sorted by name. The list is shared by all
   * unplaced instances of a service.
   */
  #reasons({ service, host }: OpenSlot): Unplaceable['perHost'] {
    const known = host === null ? this.#reasonsOf.get(service.id) : undefined;
    if (known !== undefined) return known;
    const bound = host === null ? undefined : this.#hosts.get(host);
    const eligible = this.#hosts.eligible(service);
    const { byName } = this.#hosts;
    const loads =
      bound === undefined
        ? byName.toSorted((a, b) => Number(eligible.has(b)) - Number(eligible.has(a)))
        : [bound];
    const reasons = loads
      .slice(0, reasonsMax)
      .map((load) => ({ host: load.host.name, reason: this.#hosts.whyNot(service, load) }));
    if (bound === undefined) this.#reasonsOf.set(service.id, reasons);
    return reasons;
  }
}

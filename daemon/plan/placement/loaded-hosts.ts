/** Tracks what the planner has placed on each host so far, and explains why another instance does not fit. */
import { compareText } from '../../../crdt/codec.ts';
import { joinedServices } from '../../../crdt/containers/shared-namespaces.ts';
import { hash32 } from '../../../crdt/hash32.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Placement, PlanHost, PlanInputs, Slot } from '../../../crdt/plan.ts';
import { BoundFiles } from '../data/bound-files.ts';
import {
  idleReason,
  hasInventory,
  obstaclesOf,
  platformsOf,
  missingRoleReason,
  type Placeable,
  isStateful,
} from './eligibility.ts';
import { HostPorts } from './host-ports.ts';
import { HostList, seekerOf, type Load, type PlacedInstance } from './host-list.ts';
import {
  fitsIn,
  describeShortfall,
  measureFor,
  shareOf,
  type Amount,
  type Measure,
  type Need,
} from './measure.ts';
import { maxInstancesPerHost, sharesNamespace } from './capacity.ts';
import { inMiB } from '../../../crdt/mebibytes.ts';
import { isRented } from '../../../crdt/rented-hosts.ts';

/** The maximum number of host lists that are kept sorted. The oldest is evicted and sorted again on demand. */
const sortedMax = 64;

const noHosts = new HostList([]);

/** The reason given when a host breaks no rule but another host was preferred. */
export const passedOver = 'was not the best candidate';

export class LoadedHosts {
  readonly inputs: PlanInputs;
  readonly byName: readonly Load[];
  /** The placements of the previous plan, by service. */
  readonly previous: PreviousPlacements;
  readonly files: BoundFiles;
  readonly ports: HostPorts;
  /** Explains why a host is ineligible for the service, or returns null if it is eligible. */
  readonly obstacleTo: (service: Placeable, host: PlanHost) => string | null;
  readonly #loads = new Map<HostId, Load>();
  readonly #byRole = new Map<string, HostList>();
  readonly #hasDedicated: boolean;
  readonly #hasRented: boolean;
  readonly #platformOf: (service: Service) => string | undefined;
  readonly #lists = new Map<string, HostList>();
  /**
   * The last list of eligible hosts returned for a service without metadata constraints. Most services need the same
   * list, and reusing it avoids building a cache key, the most expensive part of the lookup.
   */
  #last: {
    readonly role: string;
    readonly needs: number | undefined;
    readonly platform: string | undefined;
    readonly list: HostList;
  } | null = null;
  /** The host lists that are currently sorted, oldest first. */
  readonly #sorted = new Set<HostList>();
  readonly measure: Measure;
  readonly total: Amount;
  /** Counts how many times an instance was added to or removed from a host. */
  changes = 0;
  readonly #counts = new Map<string, number>();

  constructor(inputs: PlanInputs) {
    this.inputs = inputs;
    this.#hasDedicated = inputs.roles.some((role) => role.isDedicated);
    this.#hasRented = inputs.hosts.some(isRented);
    this.obstacleTo = obstaclesOf(inputs.roles, inputs.images);
    this.#platformOf = platformsOf(inputs.images);
    this.files = new BoundFiles(inputs);
    this.measure = measureFor(inputs.hosts);
    const rooms = inputs.hosts.map((host) => this.measure.roomOf(host).all);
    const sum = (of: (room: Amount) => number): number =>
      rooms.reduce((total, room) => total + of(room), 0);
    this.total = { cpu: sum(({ cpu }) => cpu), memory: sum(({ memory }) => memory) };
    const byRole = new Map<string, Load[]>();
    for (const host of inputs.hosts.toSorted((a, b) => compareText(a.id, b.id))) {
      const room = this.measure.roomOf(host);
      const load: Load = {
        host,
        hash: hash32(host.id),
        ...room,
        size: this.measure.makesRoom ? shareOf(room.usable, this.total) : 0,
        reserved: 0,
        cpu: 0,
        memory: 0,
        instances: 0,
        placed: [],
        byService: new Map(),
        ports: new Map(),
        lists: [],
      };
      this.#loads.set(host.id, load);
      for (const role of host.roles) {
        const list = byRole.get(role);
        if (list === undefined) byRole.set(role, [load]);
        else list.push(load);
      }
    }
    for (const [role, loads] of byRole) this.#byRole.set(role, new HostList(loads));
    this.byName = [...this.#loads.values()].toSorted((a, b) =>
      compareText(a.host.name, b.host.name),
    );
    this.previous = new PreviousPlacements(inputs.previous);
    this.ports = new HostPorts(inputs, ({ id }) => this.previous.has(id));
  }

  get(host: HostId): Load | undefined {
    return this.#loads.get(host);
  }

  /**
   * Returns the eligible hosts for a service, cached by role, feature level, platform and metadata constraints. A host
   * with a dedicated role runs no services of its other roles.
   */
  eligible(service: Service): HostList {
    const { role, needs } = service;
    const all = this.#byRole.get(role) ?? noHosts;
    const where = Object.entries(service.placement.where);
    const platform = this.#platformOf(service);
    const avoidsRented = this.#hasRented && isStateful(service);
    const isPlain = !avoidsRented && needs === undefined && platform === undefined;
    if (where.length === 0 && !this.#hasDedicated && isPlain) return all;
    const last = this.#last;
    const isLast = last?.role === role && last.needs === needs && last.platform === platform;
    if (isLast && where.length === 0 && !avoidsRented) return last.list;
    const wanted =
      where.length === 0 ? '' : JSON.stringify(where.toSorted(([a], [b]) => compareText(a, b)));
    const key = `${role} ${needs} ${platform} ${avoidsRented} ${wanted}`;
    const list =
      this.#lists.get(key) ??
      new HostList(all.loads.filter(({ host }) => this.obstacleTo(service, host) === null));
    this.#lists.set(key, list);
    if (where.length === 0 && !avoidsRented) this.#last = { role, needs, platform, list };
    return list;
  }

  /** Returns the eligible hosts for a service, sorted so that the best one can be selected. */
  sorted(service: Service): HostList {
    const list = this.eligible(service);
    if (this.#sorted.has(list)) return list;
    const [oldest] = this.#sorted;
    if (oldest !== undefined && this.#sorted.size >= sortedMax) {
      oldest.forgetOrder();
      this.#sorted.delete(oldest);
    }
    list.sort();
    this.#sorted.add(list);
    return list;
  }

  /** Returns the best host for one more instance among those that `isWanted` accepts, or null if it fits on none. */
  best(service: Service, isWanted: (load: Load) => boolean = () => true): Load | null {
    const fits = this.fitting(service);
    return this.sorted(service).best({
      ...seekerOf(service),
      isPlaced: this.isPlaced(service),
      fits: (load) => fits(load) && isWanted(load),
      isLastResort: (load) => this.isLastResort(service, load),
    });
  }

  /** Whether other hosts are preferred, because a port may be in use on this one or it lacks the preferred metadata. */
  isLastResort(service: Service, { ports, host: { busyPorts, meta } }: Load): boolean {
    const { prefer } = service.placement;
    return (
      this.ports.isCrowded(service, ports) ||
      (busyPorts !== undefined && service.ports.some(({ host = 0 }) => busyPorts.includes(host))) ||
      (prefer !== undefined && Object.entries(prefer).some(([key, value]) => meta[key] !== value))
    );
  }

  isPlaced({ id }: Service): boolean {
    return (this.#counts.get(id) ?? 0) > 0;
  }

  needOf(service: Service): Need {
    return this.measure.needOfInstance(service);
  }

  /** Describes the capacity that the host is missing for one more instance, or returns null if it fits. */
  lackOf(service: Service, load: Load): string | null {
    return (
      describeShortfall(this.needOf(service), load, this.measure) ??
      this.diskShortfall(service, load)
    );
  }

  /** Few services reserve disk space, so it is added up on demand and does not affect the order of hosts. */
  diskShortfall({ resources: { diskBytes } }: Service, { host, placed }: Load): string | null {
    if (diskBytes === undefined || host.diskBytes === undefined) return null;
    const free = placed.reduce(
      (left, { service }) => left - (service.resources.diskBytes ?? 0),
      host.diskBytes,
    );
    return diskBytes <= free
      ? null
      : `needs ${inMiB(diskBytes)} of disk space but has ${inMiB(Math.max(0, free))} available`;
  }

  whyNot(service: Service, load: Load): string {
    const { host } = load;
    if (!host.roles.includes(service.role)) return missingRoleReason(service.role);
    const lasting = [this.obstacleTo(service, host), idleReason(host)];
    // A host that has not reported its CPU and memory seems to have none. Mention its lack of capacity only if there is
    // no other reason.
    const isSized = hasInventory(host) || lasting.every((reason) => reason === null);
    const reasons = [
      ...lasting,
      isSized ? this.lackOf(service, load) : null,
      this.clash(service, load),
    ].filter((reason) => reason !== null);
    if (reasons.length > 0) return reasons.join(', and ');
    return this.missingFilesReason(service, load) ?? passedOver;
  }

  /** Explains why the host cannot take another instance, or returns null if it can. */
  refusal(service: Service, load: Load): string | null {
    return (
      this.lackOf(service, load) ??
      this.clash(service, load) ??
      this.missingFilesReason(service, load)
    );
  }

  /**
   * Returns a function that checks whether a host can start another instance of the service. Work that depends only on
   * the service is done once, since many hosts are checked.
   */
  fitting(service: Service): (load: Load) => boolean {
    const need = this.needOf(service);
    const isLimited = this.hasLimits(service);
    const hasFiles = service.count.perRole !== undefined && this.files.of(service) !== null;
    return (load) =>
      fitsIn(need, load, this.measure) &&
      (!isLimited || (this.clash(service, load) ?? this.diskShortfall(service, load)) === null) &&
      (!hasFiles || this.missingFilesReason(service, load) === null);
  }

  /** Whether the service's placement depends on what else runs on the host, apart from free capacity. */
  hasLimits(service: Service): boolean {
    return (
      service.count.perHost !== undefined ||
      service.resources.diskBytes !== undefined ||
      service.ports.some(({ host }) => host !== undefined) ||
      sharesNamespace(service)
    );
  }

  /** Explains why an instance may not start on the host, given the files that it has or is missing. */
  missingFilesReason(service: Service, load: Load): string | null {
    const files = service.count.perRole === undefined ? null : this.files.of(service);
    if (files === null) return null;
    const has = (host: HostId): boolean =>
      this.#loads.get(host)?.byService.has(service.id) === true;
    // Two instances on one host would share the same storage directory, so refuse a second one. This does not apply to
    // volumes declared by the image, which are separate for each instance.
    if (files.storage !== null && has(load.host.id) && service.count.perHost === undefined)
      return `already runs an instance of ${service.name}, and a second one would use the same storage directory`;
    const { hosts, why } = files.keepers;
    if (hosts === null || hosts.has(load.host.id)) return null;
    // Once every host with files has an instance, additional instances may start elsewhere without files.
    const isLeft = hosts.size > 0 && [...hosts].every(has);
    return isLeft ? null : why;
  }

  clash(service: Service, load: Load): string | null {
    const most = maxInstancesPerHost(service);
    if ((load.byService.get(service.id) ?? 0) >= most)
      return `already runs the maximum number of ${service.name} instances (${most})`;
    const other = this.#missingSharedService(service, load);
    if (other !== null)
      return `does not run ${other}, with which ${service.name} shares a namespace`;
    return this.ports.clash(service, load.ports);
  }

  /** Returns a service whose network or PID namespace this one shares but that is placed on another host. */
  #missingSharedService(service: Service, load: Load): string | null {
    if (!sharesNamespace(service)) return null;
    const others = joinedServices(service).flatMap(
      (name) => this.inputs.services.find((one) => one.name === name) ?? [],
    );
    const isElsewhere = (other: Service): boolean =>
      !load.byService.has(other.id) && this.isPlaced(other);
    return others.find(isElsewhere)?.name ?? null;
  }

  get placements(): readonly Placement[] {
    return [...this.#loads.values()].flatMap(({ host, placed }) =>
      placed.map(({ service: { id, name }, slot }) => ({
        service: id,
        serviceName: name,
        slot,
        host: host.id,
      })),
    );
  }

  put(service: Service, slot: Slot, load: Load): void {
    this.#change(service, load, 1);
    load.placed.push({ service, slot });
    this.ports.take(service, load.ports);
  }

  takeOff(instance: PlacedInstance, load: Load): void {
    this.#change(instance.service, load, -1);
    load.placed.splice(load.placed.indexOf(instance), 1);
    this.ports.release(instance.service, load.ports);
  }

  #change(service: Service, load: Load, instances: 1 | -1): void {
    const { cpu = 0, memory = 0 } = this.needOf(service);
    const count = (load.byService.get(service.id) ?? 0) + instances;
    if (count === 0) load.byService.delete(service.id);
    else load.byService.set(service.id, count);
    this.#counts.set(service.id, (this.#counts.get(service.id) ?? 0) + instances);
    this.changes++;
    for (const list of load.lists) list.takeOut(load);
    load.cpu += instances * cpu;
    load.memory += instances * memory;
    load.reserved = Math.max(
      load.all.cpu > 0 ? load.cpu / load.all.cpu : 0,
      load.all.memory > 0 ? load.memory / load.all.memory : 0,
    );
    load.instances += instances;
    for (const list of load.lists) list.putBack(load);
  }
}

export class PreviousPlacements {
  /** The previous placements by service. A service with one instance, as most have, is stored without an inner map. */
  readonly #places = new Map<string, Placement | Map<Slot, HostId>>();

  constructor(placements: readonly Placement[]) {
    for (const placement of placements) {
      const { service, slot, host } = placement;
      const known = this.#places.get(service);
      if (known === undefined) this.#places.set(service, placement);
      else if (known instanceof Map) known.set(slot, host);
      else this.#places.set(service, new Map([[known.slot, known.host]]).set(slot, host));
    }
  }

  has(service: string): boolean {
    return this.#places.has(service);
  }

  hostOf(service: string, slot: Slot): HostId | undefined {
    const known = this.#places.get(service);
    if (known instanceof Map) return known.get(slot);
    return known?.slot === slot ? known.host : undefined;
  }

  /** Returns the host of the service's first instance in the previous plan. */
  anyHostOf(service: string): HostId | undefined {
    const known = this.#places.get(service);
    return known instanceof Map ? [...known.values()][0] : known?.host;
  }
}

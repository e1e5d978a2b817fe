/**
 * Frees capacity for an instance that fits on no host by moving other instances.
 *
 * The search considers the hosts with the smallest shortfall and evicts the fewest instances that free enough capacity.
 * Each evicted instance needs another host, where it may evict others in turn, to a limited depth. The solution with
 * the fewest moves wins, then the one that moves the least memory, and a hash breaks remaining ties. Limits count
 * search steps instead of time, so all hosts get the same result.
 *
 * The search is not exhaustive, so messages must not claim that a placement is impossible.
 */
import { hash32 } from '../../../crdt/hash32.ts';
import { hasInventory, idleReason } from './eligibility.ts';
import { PreviousPlacements, type LoadedHosts } from './loaded-hosts.ts';
import { fitsIn, shareOf, type Need, type Amount } from './measure.ts';
import { isBetter, seekerOf, type Load, type PlacedInstance, type HostList } from './host-list.ts';
import { joinedServices } from '../../../crdt/containers/shared-namespaces.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { leaseNameOfService } from '../leases/leases.ts';
import type { OpenSlot } from './order.ts';

/** The maximum number of hosts on which the search tries to free capacity for an unplaced instance. */
const hostsMax = 16;
/**
 * The maximum number of instances per host that are considered for eviction. Those that free the most of the missing
 * capacity are chosen.
 */
const evictionCandidatesMax = 24;

interface Limits {
  /** The number of destination hosts considered for each evicted instance. */
  readonly hosts: number;
  /**
   * The maximum length of a chain in which an evicted instance evicts another in turn. 1 means that only the unplaced
   * instance may evict.
   */
  readonly levels: number;
  readonly moves: number;
}

const limits: Limits = { hosts: 4, levels: 2, moves: 4 };
/** Higher search limits for small clusters, in which almost every combination of moves can be tried. */
const limitsOfFew: Limits = { hosts: 8, levels: 6, moves: 6 };
const fewHosts = 8;

/**
 * Limits on the search for instances to move, counted in hosts and instances examined: one limit for each unplaced
 * instance, and one for a whole planning pass.
 */
const stepsMax = 30_000;
const stepsPerPassMax = 60_000;

/** An instance that needs a host. */
interface Seeker {
  readonly instance: PlacedInstance;
  /** The host from which the instance is evicted, or null for the instance that started the search. */
  readonly from: Load | null;
  readonly level: number;
}

interface Solution {
  readonly places: readonly { readonly seeker: Seeker; readonly to: Load }[];
  /** The total memory of all moved instances. */
  readonly memory: number;
}

export type MayMove = (instance: PlacedInstance, load: Load) => boolean;

export class EvictionSearch {
  readonly #hosts: LoadedHosts;
  #passStepsLeft = stepsPerPassMax;
  #stepsLeft = 0;
  #mayMove: MayMove = () => false;
  #limits = limits;
  /** The best way to free capacity that has been found within the current limit on the number of moves. */
  #best: Solution | null = null;
  readonly #moving = new Set<PlacedInstance>();

  constructor(hosts: LoadedHosts) {
    this.#hosts = hosts;
  }

  /** Places the instance by moving others. Returns false and changes nothing if no capacity was found. */
  place(instance: PlacedInstance, mayMove: MayMove, only: Load | null): boolean {
    const budget = Math.min(stepsMax, this.#passStepsLeft);
    this.#stepsLeft = budget;
    this.#mayMove = mayMove;
    this.#best = null;
    this.#limits = this.#hosts.byName.length <= fewHosts ? limitsOfFew : limits;
    const seeker: Seeker = { instance, from: null, level: 0 };
    const hosts =
      only === null ? this.#nearest(seeker, hostsMax) : [only].filter(this.#mayTake(seeker));
    for (
      let moves = 1;
      moves <= this.#limits.moves && this.#best === null && this.#stepsLeft > 0;
      moves++
    )
      for (const load of hosts)
        this.#fit(seeker, load, { seekers: [], moves, places: [], memory: 0 });
    this.#passStepsLeft -= budget - Math.max(0, this.#stepsLeft);
    if (this.#best !== null) this.#apply(this.#best);
    return this.#best !== null;
  }

  #apply({ places }: Solution): void {
    for (const { seeker } of places)
      if (seeker.from !== null) this.#hosts.takeOff(seeker.instance, seeker.from);
    for (const { seeker, to } of places)
      this.#hosts.put(seeker.instance.service, seeker.instance.slot, to);
  }

  /** Tries every way to place the remaining instances. Each one sees the capacity left by those placed before it. */
  #search(state: Search): void {
    const [seeker, ...seekers] = state.seekers;
    if (seeker === undefined) {
      this.#best = state;
      return;
    }
    for (const load of this.#nearest(seeker, this.#limits.hosts))
      if (!this.#isTaken(seeker, load, state)) this.#fit(seeker, load, { ...state, seekers });
  }

  /** Tries to place an instance on the host, evicting as many others as necessary. */
  #fit(seeker: Seeker, load: Load, state: Search, after = -1): void {
    if (this.#stepsLeft-- <= 0) return;
    if (this.#best !== null && state.memory >= this.#best.memory) return;
    const need = this.#hosts.needOf(seeker.instance.service);
    if (fitsIn(need, load, this.#hosts.measure)) {
      change(load, need, 1);
      this.#search({ ...state, places: [...state.places, { seeker, to: load }] });
      change(load, need, -1);
      return;
    }
    if (state.moves === 0 || seeker.level >= this.#limits.levels) return;
    for (const { instance, hash } of this.#evictionCandidates(load, need)) {
      // Evicting in hash order ensures that each set of instances is tried only once.
      if (hash <= after) continue;
      const away = this.#hosts.needOf(instance.service);
      const gone: Seeker = { instance, from: load, level: seeker.level + 1 };
      this.#moving.add(instance);
      change(load, away, -1);
      const next = {
        ...state,
        seekers: [...state.seekers, gone],
        moves: state.moves - 1,
        memory: state.memory + (away.memory ?? 0),
      };
      this.#fit(seeker, load, next, hash);
      change(load, away, 1);
      this.#moving.delete(instance);
    }
  }

  /** Returns the instances that may be evicted from the host, starting with those that free the most missing capacity. */
  #evictionCandidates(
    load: Load,
    need: Need,
  ): readonly { readonly instance: PlacedInstance; readonly hash: number }[] {
    const lack = shortfallOf(need, load);
    this.#stepsLeft -= load.placed.length;
    return load.placed
      .filter((instance) => !this.#moving.has(instance) && this.#mayMove(instance, load))
      .map((instance) => {
        const { cpu = 0, memory = 0 } = this.#hosts.needOf(instance.service);
        const help =
          (lack.cpu > 0 ? Math.min(1, cpu / lack.cpu) : 1) +
          (lack.memory > 0 ? Math.min(1, memory / lack.memory) : 1);
        return { instance, help, memory, hash: hash32(`${instance.service.id}/${instance.slot}`) };
      })
      .toSorted((a, b) => b.help - a.help || a.memory - b.memory || a.hash - b.hash)
      .slice(0, evictionCandidatesMax);
  }

  /** Returns the hosts that lack the least CPU and memory for an instance, best first. */
  #nearest(seeker: Seeker, most: number): readonly Load[] {
    const { service } = seeker.instance;
    const need = this.#hosts.needOf(service);
    const wanted = seekerOf(service);
    const mayTake = this.#mayTake(seeker);
    const found: { readonly load: Load; readonly lack: number }[] = [];
    for (const load of this.#hosts.eligible(service).loads) {
      this.#stepsLeft--;
      const lack = shareOf(shortfallOf(need, load), this.#hosts.total);
      const isNearer = (other: (typeof found)[number]): boolean =>
        lack === other.lack ? isBetter(load, other.load, wanted) : lack < other.lack;
      const last = found.at(-1);
      if (found.length === most && last !== undefined && !isNearer(last)) continue;
      if (!mayTake(load)) continue;
      const index = found.findIndex(isNearer);
      found.splice(index === -1 ? found.length : index, 0, { load, lack });
      if (found.length > most) found.pop();
    }
    return found.map(({ load }) => load);
  }

  /** Returns a function that checks whether a host could take the instance if it had enough free capacity. */
  #mayTake({ instance: { service }, from }: Seeker): (load: Load) => boolean {
    return (load) =>
      load !== from &&
      idleReason(load.host) === null &&
      hasInventory(load.host) &&
      this.#hosts.clash(service, load) === null &&
      this.#hosts.diskShortfall(service, load) === null &&
      this.#hosts.missingFilesReason(service, load) === null;
  }

  /**
   * Whether this search has already chosen the host for another instance with port or per-host constraints. Two such
   * instances are kept apart because they might need the same port, which the regular conflict check only detects once
   * an instance is really placed.
   */
  #isTaken({ instance: { service } }: Seeker, load: Load, { places }: Search): boolean {
    return (
      this.#hosts.hasLimits(service) &&
      places.some(({ seeker, to }) => to === load && this.#hosts.hasLimits(seeker.instance.service))
    );
  }
}

interface Search extends Solution {
  readonly seekers: readonly Seeker[];
  /** How many more instances the search may move. */
  readonly moves: number;
}

/**
 * Adds an instance's CPU and memory to a host's load, or subtracts them, without really placing the instance. The
 * search undoes every such change.
 */
function change(load: Load, { cpu = 0, memory = 0 }: Need, sign: 1 | -1): void {
  load.cpu += sign * cpu;
  load.memory += sign * memory;
}

function shortfallOf({ cpu, memory }: Need, load: Load): Amount {
  return {
    cpu: cpu === undefined ? 0 : Math.max(0, load.cpu + cpu - load.usable.cpu),
    memory: memory === undefined ? 0 : Math.max(0, load.memory + memory - load.usable.memory),
  };
}

/** Decides which instances may be moved to free capacity for another instance, and when to try. */
export class EvictionPolicy {
  readonly #hosts: LoadedHosts;
  readonly #inputs: PlanInputs;
  /**
   * One search moves instances that have not started yet, and the other moves running ones. Each has its own step
   * budget, so that recomputing a plan after its instances have started gives the same result.
   */
  readonly #among: EvictionSearch;
  readonly #running: EvictionSearch;
  /** The hosts on which instances run according to the previous plan, unaffected by moves made while computing this one. */
  readonly #homes: PreviousPlacements;
  /** Names of services whose network or PID namespace is shared by other services. */
  readonly #shared: ReadonlySet<string>;
  /**
   * For each list of eligible hosts, the CPU and memory sizes for which a search has already failed, so that it is not
   * repeated. Cleared whenever a placement changes.
   */
  readonly #hopeless = new Map<HostList, Set<string>>();
  #asOf = 0;

  /** `inputs.previous` must be the placements of the previous plan, not intermediate results of this one. */
  constructor(hosts: LoadedHosts, inputs: PlanInputs) {
    this.#hosts = hosts;
    this.#inputs = inputs;
    this.#among = new EvictionSearch(hosts);
    this.#running = new EvictionSearch(hosts);
    const isSame = inputs.previous === hosts.inputs.previous;
    this.#homes = isSame ? hosts.previous : new PreviousPlacements(inputs.previous);
    this.#shared = new Set(inputs.services.flatMap(joinedServices));
  }

  /** Tries to place the instance by moving others. Returns false if no capacity was found. */
  makeFor({ service, slot, host }: OpenSlot): boolean {
    if (!this.#hosts.measure.makesRoom) return false;
    const only = host === null ? null : this.#hosts.get(host);
    if (only === undefined) return false;
    const { cpu, memory } = this.#hosts.needOf(service);
    const isPlain =
      only === null && !this.#hosts.hasLimits(service) && this.#hosts.files.of(service) === null;
    const key = `${cpu} ${memory}`;
    if (this.#asOf !== this.#hosts.changes) this.#hopeless.clear();
    this.#asOf = this.#hosts.changes;
    const list = this.#hosts.eligible(service);
    const hopeless = this.#hopeless.get(list) ?? new Set<string>();
    if (isPlain && hopeless.has(key)) return false;
    const instance = { service, slot };
    const isFound =
      this.#among.place(instance, (one, load) => this.#isNew(one, load), only) ||
      this.#running.place(instance, (one) => this.#mayMove(one), only);
    if (!isFound && isPlain) this.#hopeless.set(list, hopeless.add(key));
    return isFound;
  }

  /** Whether the instance has not started on this host yet, so that moving it costs nothing. */
  #isNew(one: PlacedInstance, load: Load): boolean {
    return this.#homes.hostOf(one.service.id, one.slot) !== load.host.id && this.#isFree(one);
  }

  #mayMove(one: PlacedInstance): boolean {
    return one.service.relocatable === 'yes' && this.#isFree(one);
  }

  /** Whether the instance is free to move, with no ties to a particular host. */
  #isFree({ service }: PlacedInstance): boolean {
    return (
      service.count.perRole !== undefined &&
      leaseNameOfService(service.id, this.#inputs) === null &&
      !this.#shared.has(service.name) &&
      joinedServices(service).length === 0 &&
      this.#hosts.files.of(service) === null
    );
  }
}

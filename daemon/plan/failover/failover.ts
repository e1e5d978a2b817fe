/**
 * Failover for services that may safely run twice. It needs no new plan, no quorum and no messages.
 *
 * Each host decides independently, from the committed plan and from which hosts are alive. When the host assigned to an
 * instance (its owner) dies, all eligible hosts compute the same ranking. The host with rank r starts a substitute
 * after a base delay plus r further steps, provided that it sees the instance nowhere else and can reach another host
 * (so that an isolated host does not start everything). Once the owner is back and its instance has been healthy for a
 * while, the substitute stops. Two copies may run during a network partition and shortly after it, so exclusive
 * services must never use this code.
 * The first host skips most of the base delay if the owner's whole machine is lost; see `lost-machines.ts`.
 *
 * Safeguards: if more than a third of the other hosts (and more than one) disappear together, this host or the network
 * is the likelier cause, so failover of the instances missing at that time waits five times as long. An instance moves
 * at most a few times per hour. Instances that are missing when the daemon starts also get the longer delay until their
 * owner has been seen alive, because restarted daemons come back one at a time.
 *
 * The caller passes in the time. State is kept only in memory, so after a restart a host's death is timed from when
 * this process noticed it, which is later and therefore safe.
 */
import { compareText } from '../../../crdt/codec.ts';
import {
  claimsWith,
  mayShare,
  type ClaimsOf,
  type Claimed,
} from '../../../crdt/addresses/host-claims.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Placement, PlanHost } from '../../../crdt/plan.ts';
import type { Config } from '../../base/config.ts';
import type { FailoverHost, FailoverInput, SeenInstance } from './failover-input.ts';
import { LostMachines } from './lost-machines.ts';
import { hash32, pairWeight } from '../../../crdt/hash32.ts';
import { legacyUnits, fitsIn } from '../placement/measure.ts';
import { maxInstancesPerHost } from '../placement/capacity.ts';
import { keyOf } from '../placement/order.ts';
import { instanceOf } from '../data/volume-data.ts';

export interface FailoverEvent {
  readonly kind: `failover.${'started' | 'ended' | 'brake' | 'limited' | 'isolated'}`;
  readonly severity: 'info' | 'warn' | 'alarm';
  readonly text: string;
  readonly details?: { readonly service: string };
}

export interface FailoverOutcome {
  /** The instances of regular (non-exclusive) services that this host must run now. */
  readonly own: readonly Placement[];
  /** The instances that this host runs as substitutes for dead hosts. They are also listed in `own`. */
  readonly taken: readonly Placement[];
  readonly events: readonly FailoverEvent[];
  /** When to evaluate again even if nothing changes, or infinity if nothing is pending. */
  readonly nextDeadlineMs: number;
}

class SlotState {
  /**
   * Since when the instance's assigned host has been dead without any other host running it, or null if that is not the
   * case.
   */
  vacantSinceMs: number | null = null;
  /**
   * Whether this instance's failover is delayed because too many hosts disappeared at once. The flag stays set after
   * that alarm ends; otherwise the shorter delays of several hosts could already have passed, and they would all start
   * the instance together.
   */
  isBraked = false;
  isTaken = false;
  /**
   * While this host runs a substitute, the time at which the original instance became healthy again on its assigned
   * host.
   */
  ownerHealthySinceMs: number | null = null;
  /** The times at which the instance was seen to fail over to another host, oldest first. */
  moves: number[] = [];
  lastSeenOn: HostId | null = null;
  wasOwnerAlive = true;
  /** Whether the instance's assigned host has died since the instance last failed over. */
  isVacated = false;
  isLimitReported = false;
}

const hourMs = 3_600_000;

/** Whether so many hosts disappeared at once that this host is probably the one that is cut off. */
export function isMassFailure(vanished: number, others: number): boolean {
  return vanished > Math.max(1, others / 3);
}

export class Failover {
  readonly #config: Config;
  readonly #slots = new Map<string, SlotState>();
  readonly #alive = new Set<HostId>();
  /** Hosts that have been seen alive since this process started. */
  readonly #seenAlive = new Set<HostId>();
  readonly #machines = new LostMachines();
  #lastPlacements: readonly Placement[] = [];
  #firstMs: number | null = null;
  /** When other hosts were seen to disappear, oldest first. */
  #vanished: { host: HostId; atMs: number }[] = [];
  #isBraking = false;
  #aloneSinceMs: number | null = null;
  #isIsolationReported = false;

  constructor(config: Config) {
    this.#config = config;
  }

  evaluate(input: FailoverInput): FailoverOutcome {
    const events: FailoverEvent[] = [];
    this.#firstMs ??= input.nowMs;
    this.#noteHosts(input, events);
    const hosts = new Map(input.hosts.map((host) => [host.id, host]));
    const claimsOf = claimsWith(input.images, input.hosts);
    const planned = Map.groupBy(input.placements, ({ host }) => host);
    const reserved = new Map(
      [...planned].map(([host, own]) => [host, reservedFor(own, input, claimsOf)]),
    );
    // The failover order of hosts is computed from the committed plan only, so that all hosts agree on it. When
    // checking its own capacity, this host also counts the instances that it has already taken over.
    const assigned = planned.get(input.self) ?? [];
    const substitutes = input.placements.filter(
      (one) => one.host !== input.self && this.#slots.get(keyOf(one))?.isTaken === true,
    );
    const here = reservedFor([...assigned, ...substitutes], input, claimsOf);
    let nextDeadlineMs = Number.POSITIVE_INFINITY;
    const waitFor = (atMs: number): boolean => {
      if (atMs > input.nowMs) nextDeadlineMs = Math.min(nextDeadlineMs, atMs);
      return atMs > input.nowMs;
    };
    const evaluation: Evaluation = { input, hosts, reserved, here, claimsOf, events, waitFor };
    const taken: Placement[] = [];
    for (const placement of input.placements) {
      if (placement.host === input.self || input.exclusive.has(placement.service)) continue;
      const service = input.services.get(placement.service);
      if (service === undefined || !mayFailOver(service) || input.isBound(placement)) continue;
      if (this.#shouldRun(placement, service, evaluation)) taken.push(placement);
    }
    this.#forget(input);
    const mayRun = (placement: Placement): boolean => this.#mayRun(placement, evaluation);
    const own = assigned.filter(({ service }) => !input.exclusive.has(service));
    const running = taken.filter(mayRun);
    return { own: [...own.filter(mayRun), ...running], taken: running, events, nextDeadlineMs };
  }

  /** Records host deaths since the last evaluation, and slows failover down if there are implausibly many. */
  #noteHosts(input: FailoverInput, events: FailoverEvent[]): void {
    const others = input.hosts.filter((host) => host.id !== input.self);
    for (const host of others) {
      const isAlive = host.liveness === 'alive' || host.liveness === 'suspect';
      if (isAlive) {
        this.#alive.add(host.id);
        this.#seenAlive.add(host.id);
        this.#machines.forget(host.id);
      } else if (this.#alive.delete(host.id) && host.liveness === 'dead')
        this.#vanished.push({ host: host.id, atMs: input.nowMs });
    }
    this.#vanished = this.#vanished
      .filter(({ atMs }) => input.nowMs - atMs < this.#config.brakeWindowMs)
      .slice(-1_000);
    // Count a flapping host only once.
    const vanished = new Set(this.#vanished.map(({ host }) => host)).size;
    const isBraking = isMassFailure(vanished, others.length);
    if (isBraking && !this.#isBraking) {
      const text = `${vanished} of ${others.length} other hosts became unreachable at the same time: failover is delayed`;
      events.push({ kind: 'failover.brake', severity: 'alarm', text });
    }
    this.#isBraking = isBraking;
    // In a two-host cluster, a host cannot tell a dead peer from its own isolation. It therefore counts as isolated
    // only if it cannot reach its network gateway either.
    const isAlone = others.length > 0 && !mayAct(input);
    if (!isAlone) this.#isIsolationReported = false;
    // When this host's isolation ends, the other hosts become reachable one at a time. Restart the failover timers, so
    // that hosts not yet heard from are not treated as long dead.
    if (!isAlone && this.#aloneSinceMs !== null && input.hasLivePeer) {
      for (const memory of this.#slots.values())
        if (memory.vacantSinceMs !== null) memory.vacantSinceMs = input.nowMs;
    }
    this.#aloneSinceMs = isAlone ? (this.#aloneSinceMs ?? input.nowMs) : null;
  }

  /** Whether this host should run a substitute for an instance that the plan assigns to another host. */
  #shouldRun(placement: Placement, service: Service, evaluation: Evaluation): boolean {
    const { input, hosts, here, claimsOf, events, waitFor } = evaluation;
    const key = keyOf(placement);
    const seen = input.seen.get(key) ?? [];
    const memory = this.#slots.get(key) ?? new SlotState();
    this.#slots.set(key, memory);
    const owner = hosts.get(placement.host);
    const isOwnerAlive = owner?.liveness === 'alive' || owner?.liveness === 'suspect';
    const others = seen.filter((instance) => instance.host !== placement.host);
    this.#noteMove(memory, others, isOwnerAlive, input.nowMs);
    if (memory.isTaken) return this.#keeps(placement, memory, isOwnerAlive, evaluation);
    const isElsewhere = seen.some((instance) => instance.host !== input.self);
    if (isOwnerAlive || isElsewhere || owner === undefined || input.isManual === true) {
      memory.vacantSinceMs = null;
      return false;
    }
    const earlyMs = this.#config.failoverHoldDownMs * this.#config.brakeFactor;
    const isEarly = input.nowMs - (this.#firstMs ?? input.nowMs) < earlyMs;
    memory.isBraked =
      this.#isBraking ||
      (isEarly && !this.#seenAlive.has(placement.host)) ||
      (memory.isBraked && memory.vacantSinceMs !== null);
    memory.vacantSinceMs ??= input.nowMs;
    const rank = rankOf(placement, service, evaluation);
    if (rank === null || !mayAct(input)) return false;
    const holdDownMs =
      this.#config.failoverHoldDownMs * (memory.isBraked ? this.#config.brakeFactor : 1);
    // With `onIsolation: stop`, an owner that is only cut off needs the hold-down to stop its instance.
    const mayHurry =
      rank === 0 &&
      !memory.isBraked &&
      service.onIsolation !== 'stop' &&
      this.#vanished.length === 1 &&
      this.#vanished[0]?.host === owner.id;
    const dueMs = Math.min(
      memory.vacantSinceMs + holdDownMs + rank * this.#config.failoverRankStepMs,
      mayHurry
        ? this.#machines.silentSinceMs(owner.id, input) + this.#config.machineProbeMs
        : Infinity,
    );
    if (waitFor(dueMs)) return false;
    const self = hosts.get(input.self);
    if (self === undefined || !fitsOnHost(self, service, here, claimsOf)) return false;
    if (this.#isLimited(memory, placement, evaluation)) return false;
    reserve(here, service, claimsOf);
    memory.isTaken = true;
    memory.ownerHealthySinceMs = null;
    memory.moves.push(input.nowMs);
    memory.lastSeenOn = input.self;
    memory.isVacated = false;
    const text = `took over ${instanceOf(placement)} from ${owner.name} (host state: ${owner.liveness})`;
    const details = { service: placement.serviceName };
    events.push({ kind: 'failover.started', severity: 'warn', text, details });
    return true;
  }

  /**
   * Whether to keep running a substitute for another host's instance. The substitute stops once the original has been
   * healthy for long enough.
   */
  #keeps(
    placement: Placement,
    memory: SlotState,
    isOwnerAlive: boolean,
    { input, events, waitFor }: Evaluation,
  ): boolean {
    const seen = input.seen.get(keyOf(placement)) ?? [];
    const isOwnerHealthy =
      isOwnerAlive &&
      seen.some((instance) => instance.host === placement.host && instance.isHealthy);
    if (!isOwnerHealthy) {
      memory.ownerHealthySinceMs = null;
      // If two hosts started a substitute for the same instance during a network partition, the one with the lower host
      // ID keeps it.
      const rival = seen.some(
        (instance) =>
          instance.host !== placement.host &&
          instance.isHealthy &&
          compareText(instance.host, input.self) < 0,
      );
      if (!rival) return true;
      return this.#release(placement, memory, 'another host is also running it', events);
    }
    memory.ownerHealthySinceMs ??= input.nowMs;
    const dueMs = memory.ownerHealthySinceMs + this.#config.handBackHealthyMs;
    if (waitFor(dueMs)) return true;
    return this.#release(placement, memory, 'it is running on its original host again', events);
  }

  #release(placement: Placement, memory: SlotState, why: string, events: FailoverEvent[]): false {
    memory.isTaken = false;
    memory.vacantSinceMs = null;
    memory.ownerHealthySinceMs = null;
    events.push({
      kind: 'failover.ended',
      severity: 'info',
      text: `stopping ${instanceOf(placement)}: ${why}`,
    });
    return false;
  }

  /**
   * Whether an instance may keep running while this host is cut off from the others. False only for a service with
   * `onIsolation: stop`, once the isolation has lasted as long as the failover delay.
   */
  #mayRun(placement: Placement, { input, events, waitFor }: Evaluation): boolean {
    const service = input.services.get(placement.service);
    if (service?.onIsolation !== 'stop' || this.#aloneSinceMs === null) return true;
    const dueMs = this.#aloneSinceMs + this.#config.failoverHoldDownMs;
    if (waitFor(dueMs)) return true;
    if (!this.#isIsolationReported) {
      this.#isIsolationReported = true;
      events.push({
        kind: 'failover.isolated',
        severity: 'alarm',
        text: 'no other host is reachable: stopping services with onIsolation: stop on this host',
      });
    }
    return false;
  }

  #isLimited(
    memory: SlotState,
    placement: Placement,
    { input: { nowMs }, events, waitFor }: Evaluation,
  ): boolean {
    memory.moves = memory.moves.filter((atMs) => nowMs - atMs < hourMs);
    const oldest = memory.moves[0];
    if (oldest === undefined || memory.moves.length < this.#config.movesPerSlotPerHourMax) {
      memory.isLimitReported = false;
      return false;
    }
    waitFor(oldest + hourMs);
    if (!memory.isLimitReported) {
      const text = `${instanceOf(placement)} moved ${memory.moves.length} times within an hour, so its failover is paused`;
      events.push({ kind: 'failover.limited', severity: 'alarm', text });
    }
    memory.isLimitReported = true;
    return true;
  }

  /**
   * Records when an instance fails over, including to other hosts, because the hourly limit on failovers applies per
   * instance. These do not count: a return to its assigned host, a restart on the same host, and an old container that
   * has yet to be removed after a plan change. `others` lists the copies that run outside the assigned host.
   */
  #noteMove(
    memory: SlotState,
    others: readonly SeenInstance[],
    isOwnerAlive: boolean,
    nowMs: number,
  ): void {
    if (memory.wasOwnerAlive && !isOwnerAlive) memory.isVacated = true;
    memory.wasOwnerAlive = isOwnerAlive;
    const elsewhere = others.find(({ host }) => host === memory.lastSeenOn) ?? others[0];
    if (elsewhere === undefined) {
      // A flapping host may die again before the substitute for its instance has stopped. Forget where the substitute
      // ran, so that the next takeover counts as another failover.
      if (memory.isVacated) memory.lastSeenOn = null;
    } else if (elsewhere.host !== memory.lastSeenOn) {
      if (!memory.isTaken && (!isOwnerAlive || memory.isVacated)) memory.moves.push(nowMs);
      memory.lastSeenOn = elsewhere.host;
      memory.isVacated = false;
    }
    memory.moves = memory.moves.slice(-16);
  }

  /** Discards the failover state of instances that are no longer in the plan. */
  #forget(input: FailoverInput): void {
    if (input.placements === this.#lastPlacements) return;
    this.#lastPlacements = input.placements;
    const known = new Set(input.placements.map(keyOf));
    for (const key of this.#slots.keys()) if (!known.has(key)) this.#slots.delete(key);
  }
}

/**
 * Whether the service's instances can fail over. False for per-host services, for `relocatable: no`, and for exclusive
 * services, which move only with their lease.
 */
export function mayFailOver(service: Service): boolean {
  if (service.isExclusive === true) return false;
  return service.count.perRole !== undefined && service.relocatable !== 'no' && service.isEnabled;
}

/** The state that all instances share during one round of failover decisions. */
interface Evaluation {
  readonly input: FailoverInput;
  readonly hosts: ReadonlyMap<HostId, FailoverHost>;
  readonly reserved: ReadonlyMap<HostId, Reserved>;
  /** The CPU, memory and ports in use on this host, updated as it takes over instances. */
  readonly here: Reserved;
  readonly claimsOf: ClaimsOf;
  readonly events: FailoverEvent[];
  /** Whether the time is still ahead, in which case another evaluation is scheduled for it. */
  readonly waitFor: (atMs: number) => boolean;
}

function mayAct(input: FailoverInput): boolean {
  return input.hasLivePeer || (input.hosts.length <= 2 && input.hasGateway);
}

class Reserved {
  cpu = 0;
  memoryBytes = 0;
  diskBytes = 0;
  readonly byService = new Map<string, number>();
  /** Ports and names that only one service per host can use; see `host-claims.ts`. */
  readonly ports = new Map<string, readonly Claimed[]>();
}

function reservedFor(
  placements: readonly Placement[],
  { services }: FailoverInput,
  claimsOf: ClaimsOf,
): Reserved {
  const entry = new Reserved();
  for (const service of placements.flatMap((one) => services.get(one.service) ?? []))
    reserve(entry, service, claimsOf);
  return entry;
}

function reserve(entry: Reserved, service: Service, claimsOf: ClaimsOf): void {
  entry.cpu += service.resources.cpu ?? 0;
  entry.memoryBytes += service.resources.memoryBytes ?? 0;
  entry.diskBytes += service.resources.diskBytes ?? 0;
  entry.byService.set(service.id, (entry.byService.get(service.id) ?? 0) + 1);
  for (const claim of claimsOf(service))
    entry.ports.set(claim.key, [...(entry.ports.get(claim.key) ?? []), { ...claim, service }]);
}

/**
 * Returns this host's position in the order in which hosts take over an instance from a dead host, or null if it is
 * ineligible or lacks capacity. Hosts with the fewest instances of the service come first, and a rendezvous hash breaks
 * ties. Hosts with the same information compute the same order.
 */
function rankOf(
  placement: Placement,
  service: Service,
  { input, reserved, claimsOf }: Evaluation,
): number | null {
  const { self } = input;
  const slotHash = hash32(keyOf(placement));
  const candidates = input.hosts
    .filter(({ id, liveness }) => id !== placement.host && (liveness === 'alive' || id === self))
    .filter((host) => !host.isDrained && host.withheld === undefined)
    .filter((host) => input.isEligible(service, host))
    .filter((host) => fitsOnHost(host, service, reserved.get(host.id), claimsOf))
    .map((host) => {
      const instances = reserved.get(host.id)?.byService.get(service.id) ?? 0;
      return { id: host.id, instances, weight: pairWeight(slotHash, hash32(host.id)) };
    })
    .toSorted(
      (a, b) => a.instances - b.instances || b.weight - a.weight || compareText(a.id, b.id),
    );
  const rank = candidates.findIndex((candidate) => candidate.id === self);
  return rank === -1 ? null : rank;
}

/**
 * Whether the service fits on the host under the planner's rules: reservations within capacity, the per-host instance
 * limit, and no conflicts between published ports.
 */
function fitsOnHost(
  host: PlanHost,
  service: Service,
  reserved: Reserved | undefined,
  claimsOf: ClaimsOf,
): boolean {
  // Count CPU and memory the way older releases do, because hosts on those releases make the same failover decision at
  // the same time and must reach the same result.
  const { usable } = legacyUnits.roomOf(host);
  const promised = { usable, cpu: reserved?.cpu ?? 0, memory: reserved?.memoryBytes ?? 0 };
  if (!fitsIn(legacyUnits.needOf([service]), promised, legacyUnits)) return false;
  const { diskBytes } = service.resources;
  if (diskBytes && diskBytes + (reserved?.diskBytes ?? 0) > (host.diskBytes ?? Infinity))
    return false;
  if ((reserved?.byService.get(service.id) ?? 0) >= maxInstancesPerHost(service)) return false;
  return claimsOf(service).every(
    (claim) =>
      reserved?.ports.get(claim.key)?.every((other) => mayShare({ ...claim, service }, other)) !==
      false,
  );
}

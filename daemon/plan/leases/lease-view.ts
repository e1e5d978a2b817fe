/**
 * Checks each host against the requirements of one lease, and explains why a host may not acquire it with a phrase such
 * as 'is drained'.
 */
import {
  mightConflict,
  mayShare,
  claimsWith,
  type Claimed,
  type ClaimsOf,
} from '../../../crdt/addresses/host-claims.ts';
import { compareText } from '../../../crdt/codec.ts';
import { hash32 } from '../../../crdt/hash32.ts';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import type { CandidateDynamics } from './leases.ts';
import {
  isDrainedReason,
  hasInventory,
  obstaclesOf,
  type Placeable,
} from '../placement/eligibility.ts';
import { initialHostOf, leaseNameOfService, type LeaseSubject } from './leases.ts';
import { reservedBy, usableMemory } from '../placement/capacity.ts';
import { soleVoterOf } from './sole-voter.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { isReplicaHost } from '../../../crdt/replica-hosts.ts';

interface Refusal {
  readonly reason: string;
  /**
   * Whether the host is ruled out by the committed configuration, such as a missing role, instead of a temporary
   * condition.
   */
  readonly isLasting: boolean;
}

export class LeaseView {
  readonly subject: LeaseSubject;
  readonly dynamic: CandidateDynamics;
  readonly board: Reservations;
  readonly #members: readonly Placeable[];
  readonly #inputs: PlanInputs;
  readonly #own: ReadonlySet<ObjectId>;
  readonly need: { readonly cpu: number; readonly memoryBytes: number };
  readonly hash: number;
  /** In a two-host cluster, the one host that votes on leases; otherwise null. See `sole-voter.ts`. */
  readonly soleVoter: PlanHost | null;
  readonly #isRelocatable: boolean;
  /** The host that the services must stay on, or null if they may move. */
  readonly #boundTo: PlanHost | null;
  /** Whether port conflicts rule out every host that was chosen to start the services. Computed once by `#missingFilesReason`. */
  #isCrowdedOut: boolean | null = null;

  constructor(subject: LeaseSubject, inputs: PlanInputs, dynamic: CandidateDynamics) {
    const { services, storage } = subject;
    this.subject = subject;
    this.dynamic = dynamic;
    this.#inputs = inputs;
    this.board = reservationsOf(inputs);
    this.#members = [...(storage === null ? [] : [storage]), ...services];
    this.#own = new Set(services.map((service) => service.id));
    this.need = reservedBy(services);
    this.hash = hash32(subject.id);
    this.soleVoter = soleVoterOf(inputs);
    this.#isRelocatable =
      services.length > 0 && services.every((service) => service.relocatable === 'yes');
    const isBound = services.some((service) => service.relocatable === 'no');
    const home = isBound ? this.board.homeOf(services) : null;
    this.#boundTo = home === null ? null : this.hostOf(home);
  }

  hostOf(id: HostId): PlanHost | null {
    return this.board.hosts.get(id) ?? null;
  }

  /** Whether the host could acquire the lease if it ran nothing else. */
  isAble(host: PlanHost): boolean {
    return this.#permanentReason(host) === null && this.#tooSmallReason(host) === null;
  }

  /** Returns why the host may not acquire the lease, or null if it may. */
  refusal(host: PlanHost): Refusal | null {
    const lasting = this.#permanentReason(host) ?? this.#noCopyReason(host);
    if (lasting !== null) return { reason: lasting, isLasting: true };
    const passing = this.#temporaryReason(host);
    return passing === null ? null : { reason: passing, isLasting: false };
  }

  #permanentReason(host: PlanHost): string | null {
    for (const member of this.#members) {
      const obstacle = this.board.obstacleTo(member, host);
      if (obstacle !== null) return obstacle;
    }
    const { policy, hosts = [] } = this.subject.placement;
    if (policy === 'pinned' && !hosts.includes(host.name))
      return `is not one of the pinned hosts (${hosts.join(', ')})`;
    if (this.#boundTo !== null && this.#boundTo.id !== host.id)
      return `is not ${this.#boundTo.name}, to which the service is tied (relocatable: no)`;
    return null;
  }

  /** A holder has the data, even if it took over just before a plan removed its copy. */
  #noCopyReason({ id }: PlanHost): string | null {
    const { lastHolder, isCopyAssumed } = this.dynamic;
    const hasCopy = id === lastHolder || isReplicaHost(this.#inputs, this.subject.id, id);
    return hasCopy || isCopyAssumed === true ? null : 'is not one of its standbys';
  }

  /** Explains why the host would be too small even if it were empty. */
  #tooSmallReason(host: PlanHost): string | null {
    if (!hasInventory(host)) return null;
    const { cpu, memoryBytes } = this.need;
    if (memoryBytes > usableMemory(host)) return 'does not have enough memory';
    return cpu > host.cpu + 1e-9 ? 'does not have enough CPUs' : null;
  }

  #temporaryReason(host: PlanHost): string | null {
    if (host.isDrained) return isDrainedReason;
    const missingFiles = this.#missingFilesReason(host);
    if (missingFiles !== null && this.dynamic.files?.isNamed === true) return missingFiles;
    const tooSmall = this.#tooSmallReason(host);
    // The current holder keeps the lease even if the services no longer fit on it, because a larger reservation or a
    // smaller host must not stop running services. Only `relocatable: yes` services move for that reason.
    if (host.id === this.dynamic.lastHolder)
      return this.#holderConflictReason(host) ?? (this.#isRelocatable ? tooSmall : null);
    if (tooSmall !== null) return tooSmall;
    if (this.dynamic.frozen.has(host.id)) return 'is frozen';
    return missingFiles ?? this.#conflictReason(host);
  }

  /** Explains why the services may not start on the host, given the files that it has or is missing. */
  #missingFilesReason(host: PlanHost): string | null {
    const { files } = this.dynamic;
    if (files === null || files.hosts.has(host.id)) return null;
    if (
      files.empty?.has(host.id) !== true ||
      initialHostOf(this.subject, this.#inputs) === undefined
    )
      return files.why;
    this.#isCrowdedOut ??= [...files.hosts].every((id) => {
      const chosen = this.hostOf(id);
      return chosen?.isAlive === true && this.#conflictReason(chosen) !== null;
    });
    return this.#isCrowdedOut ? null : files.why;
  }

  /**
   * Describes a service on the host that already uses a port that this lease's services need, or runs the same image
   * with host networking. Returns null if there is none.
   */
  #conflictReason(host: PlanHost): string | null {
    const [conflict] = this.#conflictsOn(host.id);
    if (conflict === undefined) return null;
    const { service, key, rival } = conflict;
    if (key.startsWith('host/'))
      return `runs ${rival.name} on the host network with the same image`;
    return `already uses port ${key.split('/')[0]}, which ${service.name} needs, for ${rival.name}`;
  }

  /**
   * Explains why the holder must give up this lease because of a port conflict with a service under another lease on
   * the same host, or returns null. This can result from simultaneous failovers or a later port change. One of the two
   * leases moves as soon as another host can take it; until then, the port routes to the service that stays.
   */
  #holderConflictReason({ id }: PlanHost): string | null {
    const { holders } = this.dynamic;
    for (const { service, rival } of this.#conflictsOn(id)) {
      const lease = leaseNameOfService(rival.id, this.#inputs);
      const isHeld = lease !== null && holders?.get(lease)?.host === id;
      if (isHeld && this.#mustYield(service, rival, id))
        return `runs ${rival.name}, which conflicts with ${service.name}`;
    }
    return null;
  }

  /**
   * Whether `service`, and not `rival`, must leave a host on which their ports conflict. If the plan assigns only one
   * of them to this host, that one stays. Otherwise the IDs decide, so that all hosts agree.
   */
  #mustYield(service: Service, rival: Service, host: HostId): boolean {
    const isPlanned = this.board.isOn(service.id, host);
    if (isPlanned !== this.board.isOn(rival.id, host)) return !isPlanned;
    return compareText(rival.id, service.id) < 0;
  }

  /** Whether another service on the host might conflict over a port; see `mightConflict`. */
  isCrowded(host: PlanHost): boolean {
    return this.#conflictsOn(host.id, mightConflict).next().done !== true;
  }

  /** Yields each port or similar resource (`key`) that a service under this lease and a rival on the host both need. */
  *#conflictsOn(
    host: HostId,
    isInTheWay: (claim: Claimed, other: Claimed) => boolean = (one, other) => !mayShare(one, other),
  ): Generator<{ readonly service: Service; readonly key: string; readonly rival: Service }> {
    for (const service of this.subject.services)
      for (const claim of this.board.claimsOf(service))
        for (const [rival, other] of this.board.claims.get(claim.key) ?? []) {
          if (this.#own.has(rival.id) || !isInTheWay({ ...claim, service }, other)) continue;
          const lease = leaseNameOfService(rival.id, this.#inputs);
          const holder = lease === null ? undefined : this.dynamic.holders?.get(lease)?.host;
          if (holder === undefined ? this.board.isOn(rival.id, host) : holder === host)
            yield { service, key: claim.key, rival };
        }
  }
}

interface Reserved {
  cpu: number;
  memoryBytes: number;
}

/** Indexes the CPU, memory and ports that are already reserved on each host by the placements in a plan's inputs. */
class Reservations {
  readonly hosts: ReadonlyMap<HostId, PlanHost>;
  /** Explains why a host is ineligible; see `obstaclesOf`. */
  readonly obstacleTo: (what: Placeable, host: PlanHost) => string | null;
  /**
   * Maps each port or similar resource that only one service per host can use (see `host-claims.ts`) to the placed
   * services that need it.
   */
  readonly claims = new Map<string, Map<Service, Claimed>>();
  readonly #byHost = new Map<HostId, Reserved>();
  readonly #placed = new Set<string>();
  readonly #homes = new Map<ObjectId, HostId>();
  readonly #hashes: ReadonlyMap<HostId, number>;
  readonly claimsOf: ClaimsOf;

  constructor(inputs: PlanInputs) {
    this.claimsOf = claimsWith(inputs.images, inputs.hosts);
    this.hosts = new Map(inputs.hosts.map((host) => [host.id, host]));
    this.#hashes = new Map(inputs.hosts.map(({ id }) => [id, hash32(id)]));
    this.obstacleTo = obstaclesOf(inputs.roles, inputs.images);
    const services = new Map(inputs.services.map((service) => [service.id, service]));
    const placements = inputs.previous.toSorted(
      (a, b) => compareText(a.service, b.service) || compareText(a.slot, b.slot),
    );
    for (const placement of placements) {
      const service = services.get(placement.service);
      if (service === undefined) continue;
      this.#reserve(service, placement.host);
      this.#placed.add(`${service.id}@${placement.host}`);
      if (!this.#homes.has(service.id)) this.#homes.set(service.id, placement.host);
    }
  }

  hashOf(host: HostId): number {
    return this.#hashes.get(host) ?? hash32(host);
  }

  on(host: HostId): Reserved | null {
    return this.#byHost.get(host) ?? null;
  }

  isOn(service: ObjectId, host: HostId): boolean {
    return this.#placed.has(`${service}@${host}`);
  }

  homeOf(services: readonly Service[]): HostId | null {
    return services.flatMap(({ id }) => this.#homes.get(id) ?? [])[0] ?? null;
  }

  #reserve(service: Service, host: HostId): void {
    let entry = this.#byHost.get(host);
    if (entry === undefined) this.#byHost.set(host, (entry = { cpu: 0, memoryBytes: 0 }));
    entry.cpu += service.resources.cpu ?? 0;
    entry.memoryBytes += service.resources.memoryBytes ?? 0;
    for (const claim of this.claimsOf(service)) {
      const claimants = this.claims.get(claim.key) ?? new Map<Service, Claimed>();
      this.claims.set(claim.key, claimants.set(service, { ...claim, service }));
    }
  }
}

/** Caches the per-host resource reservations computed from a plan's inputs, which are immutable and queried frequently. */
const reservationsOf = memoized((inputs: PlanInputs) => new Reservations(inputs));

/** One lease against all hosts: which of them may not take it, and why, in words that complete 'h1 …'. */
import { isDoubtful, mayShare } from '../../crdt/addresses/host-claims.ts';
import type { Claimed } from '../../crdt/addresses/host-claims.ts';
import { compareText } from '../../crdt/codec.ts';
import { hash32 } from '../../crdt/hash32.ts';
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import type { Service } from '../../crdt/objects.ts';
import type { PlanHost, PlanInputs } from '../../crdt/plan.ts';
import type { CandidateDynamics } from './candidate-dynamics.ts';
import { isDrainedReason, isKnown } from './eligibility.ts';
import type { Placeable } from './eligibility.ts';
import { beginningOf, leaseNameOfService } from './leases.ts';
import type { LeaseSubject } from './leases.ts';
import { reservationsOf } from './reservations.ts';
import type { Reservations } from './reservations.ts';
import { promisedBy, usableMemory } from './room.ts';
import { soleVoterOf } from './sole-voter.ts';

interface Refusal {
  readonly reason: string;
  /** The reason lies in the committed plan, not in the moment. */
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
  /** See `sole-voter.ts`. */
  readonly soleVoter: PlanHost | null;
  readonly #isRelocatable: boolean;
  /** Host that the work must not leave; null: it may move. */
  readonly #boundTo: PlanHost | null;
  /** Do ports keep the work from all hosts that are chosen to begin with it? Worked out once, by `#strangeness`. */
  #isCrowdedOut: boolean | null = null;

  constructor(subject: LeaseSubject, inputs: PlanInputs, dynamic: CandidateDynamics) {
    const { services, storage } = subject;
    this.subject = subject;
    this.dynamic = dynamic;
    this.#inputs = inputs;
    this.board = reservationsOf(inputs);
    this.#members = [...(storage === null ? [] : [storage]), ...services];
    this.#own = new Set(services.map((service) => service.id));
    this.need = promisedBy(services);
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

  /** Could it take the lease if nothing else were on it? */
  isAble(host: PlanHost): boolean {
    return this.#lastingReason(host) === null && this.#smallness(host) === null;
  }

  /** Null: it may take the lease. */
  refusal(host: PlanHost): Refusal | null {
    const lasting = this.#lastingReason(host);
    if (lasting !== null) return { reason: lasting, isLasting: true };
    const passing = this.#passingReason(host);
    return passing === null ? null : { reason: passing, isLasting: false };
  }

  #lastingReason(host: PlanHost): string | null {
    for (const member of this.#members) {
      const obstacle = this.board.obstacleTo(member, host);
      if (obstacle !== null) return obstacle;
    }
    const { policy, hosts = [] } = this.subject.placement;
    if (policy === 'pinned' && !hosts.includes(host.name))
      return `is not among the hosts it is pinned to (${hosts.join(', ')})`;
    if (this.#boundTo !== null && this.#boundTo.id !== host.id)
      return `is not ${this.#boundTo.name}, which it may not leave (relocatable: no)`;
    return null;
  }

  /** Why even the empty host is too small. */
  #smallness(host: PlanHost): string | null {
    if (!isKnown(host)) return null;
    const { cpu, memoryBytes } = this.need;
    if (memoryBytes > usableMemory(host)) return 'has too little memory for it';
    return cpu > host.cpu + 1e-9 ? 'has too few processors for it' : null;
  }

  #passingReason(host: PlanHost): string | null {
    if (host.isDrained) return isDrainedReason;
    const strange = this.#strangeness(host);
    if (strange !== null && this.dynamic.files?.isNamed === true) return strange;
    const smallness = this.#smallness(host);
    // A larger reservation, or a smaller inventory, ends no running work, and moves only services that are `relocatable: yes`.
    if (host.id === this.dynamic.lastHolder)
      return this.#intrusion(host) ?? (this.#isRelocatable ? smallness : null);
    if (smallness !== null) return smallness;
    if (this.dynamic.frozen.has(host.id)) return 'is frozen';
    return strange ?? this.#rivalry(host);
  }

  /** Why work may not begin there, with the files that the host has or lacks. */
  #strangeness(host: PlanHost): string | null {
    const { files } = this.dynamic;
    if (files === null || files.hosts.has(host.id)) return null;
    if (files.empty?.has(host.id) !== true || beginningOf(this.subject, this.#inputs) === undefined)
      return files.why;
    this.#isCrowdedOut ??= [...files.hosts].every((id) => {
      const chosen = this.hostOf(id);
      return chosen?.isAlive === true && this.#rivalry(chosen) !== null;
    });
    return this.#isCrowdedOut ? null : files.why;
  }

  /** A service that has a port or name there which a host has only once. */
  #rivalry(host: PlanHost): string | null {
    for (const service of this.subject.services)
      for (const claim of this.board.claimsOf(service)) {
        const { key } = claim;
        const rival = this.#rivalsOn(host.id, { ...claim, service }).next().value;
        if (rival === undefined) continue;
        if (key.startsWith('host/')) return `has ${rival.name} in its network, with the same image`;
        return `gives port ${key.split('/')[0]} of ${service.name} to ${rival.name}`;
      }
    return null;
  }

  /**
   * Two leases that were taken over at the same moment may meet on one host, or one of them has got another port since. One
   * leaves as soon as another host can take it; until then the port leads to the other.
   */
  #intrusion({ id }: PlanHost): string | null {
    const { holders } = this.dynamic;
    for (const service of this.subject.services)
      for (const claim of this.board.claimsOf(service))
        for (const rival of this.#rivalsOn(id, { ...claim, service })) {
          const lease = leaseNameOfService(rival.id, this.#inputs);
          const isHeld = lease !== null && holders?.get(lease)?.host === id;
          if (isHeld && this.#givesWay(service, rival, id))
            return `has ${rival.name} in the way of ${service.name}`;
        }
    return null;
  }

  /** The one that the plan has elsewhere goes there; of two that it has here, or neither, every host names the same one. */
  #givesWay(service: Service, rival: Service, host: HostId): boolean {
    const isPlanned = this.board.isOn(service.id, host);
    if (isPlanned !== this.board.isOn(rival.id, host)) return !isPlanned;
    return compareText(rival.id, service.id) < 0;
  }

  /** See `isDoubtful`. */
  isCrowded(host: PlanHost): boolean {
    return this.subject.services.some((service) =>
      this.board
        .claimsOf(service)
        .some(
          (claim) =>
            this.#rivalsOn(host.id, { ...claim, service }, isDoubtful).next().value !== undefined,
        ),
    );
  }

  /** Services on the host that are in the way of this claim to a port or name. */
  *#rivalsOn(
    host: HostId,
    claim: Claimed,
    isInTheWay: (claim: Claimed, other: Claimed) => boolean = (one, other) => !mayShare(one, other),
  ): Generator<Service, undefined> {
    for (const [service, { hosts: planned, ...other }] of this.board.claims.get(claim.key) ?? []) {
      if (this.#own.has(service.id) || !isInTheWay(claim, other)) continue;
      const lease = leaseNameOfService(service.id, this.#inputs);
      const holder = lease === null ? undefined : this.dynamic.holders?.get(lease)?.host;
      if (holder === undefined ? planned.has(host) : holder === host) yield service;
    }
  }
}

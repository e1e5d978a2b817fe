/**
 * Assigns all services that share a lease to one host, the best candidate for that lease (`candidates.ts`). This is
 * only a preference: the voting hosts decide who actually holds the lease.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { copySetsLevel, firstLevel } from '../../../crdt/levels.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanHost } from '../../../crdt/plan.ts';
import { emptyDynamics, initialHostOf, type LeaseSubject } from '../leases/leases.ts';
import { candidatesFor, mayStay, type Candidates, type PassedOver } from '../leases/candidates.ts';
import { hasInventory, unreachableReason } from './eligibility.ts';
import { passedOver, type LoadedHosts } from './loaded-hosts.ts';
import { fitsIn, describeShortfall } from './measure.ts';
import type { OpenSlot } from './order.ts';
import { reasonsMax, type PlanOutcome } from './plan-outcome.ts';
import type { Load } from './host-list.ts';
import { isReplicaHost } from '../../../crdt/replica-hosts.ts';

/** The slot (instance number) of an exclusive service, which has only one instance. */
const exclusiveSlot = '0';

export class LeasePlacer {
  readonly #hosts: LoadedHosts;
  readonly #outcome: PlanOutcome;

  constructor(hosts: LoadedHosts, outcome: PlanOutcome) {
    this.#hosts = hosts;
    this.#outcome = outcome;
  }

  /**
   * Keeps the services under a lease on their previous host, dead or alive, as long as that host may hold the lease.
   * Otherwise returns a request to assign them to a new host.
   */
  keep(subject: LeaseSubject): OpenSlot[] {
    const [service] = subject.services;
    if (service === undefined) return [];
    const from = this.#homeOf(subject.services);
    const load = from === null ? undefined : this.#hosts.get(from);
    const core = this.#coreOf(subject);
    // The current files are on another host, so the services must have failed over since the last plan. Ignore their
    // previous host.
    if (load !== undefined && !this.#hasFiles(core, load))
      return [{ service, slot: exclusiveSlot, host: null, from: null, subject }];
    const isKept =
      load !== undefined &&
      mayStay(core, this.#hosts.inputs, load.host.id) &&
      this.#clash(core, load) === null;
    if (!isKept) return [{ service, slot: exclusiveSlot, host: null, from, subject }];
    this.#put(subject, load);
    return [];
  }

  /** Whether a host has the current files of the services under a lease. Also true if no host is known to have any. */
  #hasFiles(subject: LeaseSubject, { host }: Load): boolean {
    const hosts = this.#hosts.files.under(subject)?.hosts;
    return hosts === undefined || hosts.size === 0 || hosts.has(host.id);
  }

  /**
   * Returns only those services under a lease that the previous plan had placed, so that newly added services cannot
   * force them off their host. Returns all services if none was placed.
   */
  #coreOf(subject: LeaseSubject): LeaseSubject {
    const services = subject.services.filter(({ id }) => this.#hosts.previous.has(id));
    const isWhole = services.length === 0 || services.length === subject.services.length;
    return isWhole ? subject : { ...subject, services };
  }

  #homeOf(services: readonly Service[]): HostId | null {
    for (const { id } of services) {
      const { previous } = this.#hosts;
      const home = previous.hostOf(id, exclusiveSlot) ?? previous.anyHostOf(id);
      if (home !== undefined) return home;
    }
    return null;
  }

  #candidatesOf(subject: LeaseSubject, lastHolder: HostId | null): Candidates {
    const files = this.#hosts.files.under(subject);
    const dynamics = { ...emptyDynamics, files, lastHolder, isCopyAssumed: true } as const;
    return candidatesFor(subject, this.#hosts.inputs, dynamics);
  }

  /**
   * Assigns the services under a lease to a host that can run all of them, or at least those that the previous plan had
   * placed. If no other host can, they stay where they were.
   */
  place(subject: LeaseSubject, from: HostId | null): void {
    const core = this.#coreOf(subject);
    const candidates = this.#candidatesOf(core, from);
    const { passedOver: refused } = candidates;
    const load = this.#best(subject, from) ?? this.#best(core, from);
    const leaving = this.#staying(core, from, candidates);
    const stay = leaving === undefined ? undefined : this.#hosts.get(leaving.host);
    if (load !== null) {
      this.#put(subject, load);
    } else if (stay !== undefined) {
      this.#outcome.warnings.push(
        `${subject.title} stays on ${stay.host.name} although that host ${leaving?.reason ?? ''}: no other host can take it`,
      );
      this.#put(subject, stay);
    } else {
      const passed = new Map(refused.map(({ host, reason }) => [host, reason]));
      const perHost = this.#hosts.byName
        .toSorted((a, b) => Number(passed.has(a.host.id)) - Number(passed.has(b.host.id)))
        .slice(0, reasonsMax)
        .map((load) => ({
          host: load.host.name,
          reason: passed.get(load.host.id) ?? this.#unavailableReason(core, load),
        }));
      for (const { name } of subject.services)
        this.#outcome.unplaceable.push({ service: name, slot: exclusiveSlot, perHost });
    }
  }

  /**
   * Returns the previous host if it keeps the services although it is ineligible. That is the case if it is only
   * drained, or if it has replicated storage that an unreachable host must copy first.
   */
  #staying(
    { storage }: LeaseSubject,
    from: HostId | null,
    { hosts, passedOver: refused, leaving }: Candidates,
  ): PassedOver | undefined {
    if (leaving?.isLasting === false) return leaving;
    const isKnown = ({ level = firstLevel }: PlanHost): boolean => level >= copySetsLevel;
    if (storage?.driver !== 'sync' || !this.#hosts.inputs.hosts.every(isKnown)) return undefined;
    return hosts.length === 0 ? undefined : (leaving ?? refused.find(({ host }) => host === from));
  }

  /**
   * Picks the best host for a lease, even if no candidate has enough free capacity. The services run wherever the lease
   * is acquired, so a plan that listed them as unplaced would be wrong.
   */
  #best(subject: LeaseSubject, from: HostId | null): Load | null {
    const { hosts, leaving } = this.#candidatesOf(subject, from);
    const lacksCopy = (host: HostId): number =>
      Number(!isReplicaHost(this.#hosts.inputs, subject.id, host));
    const alive = hosts
      .filter((host) => host !== leaving?.host)
      .toSorted((a, b) => lacksCopy(a) - lacksCopy(b))
      .flatMap((host) => this.#hosts.get(host) ?? [])
      .filter((load) => load.host.isAlive && this.#clash(subject, load) === null);
    const need = this.#hosts.measure.needOf(subject.services);
    const first = from === null ? initialHostOf(subject, this.#hosts.inputs) : undefined;
    const quiet = alive.filter(
      (load) =>
        !subject.services.some((service) => this.#hosts.ports.isCrowded(service, load.ports)),
    );
    return (
      quiet.find(({ host }) => host.id === first) ??
      [...quiet, ...alive].find(
        (load) =>
          fitsIn(need, load, this.#hosts.measure) &&
          subject.services.every((one) => this.#hosts.diskShortfall(one, load) === null),
      ) ??
      alive[0] ??
      null
    );
  }

  /** Explains why an eligible host cannot take the lease right now. */
  #unavailableReason(subject: LeaseSubject, load: Load): string {
    return load.host.isAlive ? (this.#clash(subject, load) ?? passedOver) : unreachableReason;
  }

  #clash({ services }: LeaseSubject, load: Load): string | null {
    return services.flatMap((service) => this.#hosts.clash(service, load) ?? [])[0] ?? null;
  }

  /**
   * Places the lease's services on the host. Already placed services go first; if two new services want the same port,
   * the first by name gets it.
   */
  #put(subject: LeaseSubject, load: Load): void {
    const before = { ...load };
    const core = this.#coreOf(subject).services;
    const together: Service[] = [];
    for (const service of [...core, ...subject.services.filter((one) => !core.includes(one))]) {
      const why = core.includes(service)
        ? this.#hosts.clash(service, load)
        : this.#whyNotJoin(service, together, load);
      if (why === null) {
        this.#hosts.put(service, exclusiveSlot, load);
        together.push(service);
      } else {
        const perHost = [{ host: load.host.name, reason: why }];
        this.#outcome.unplaceable.push({ service: service.name, slot: exclusiveSlot, perHost });
      }
    }
    const { measure } = this.#hosts;
    const lack = hasInventory(load.host)
      ? describeShortfall(measure.needOf(together), before, measure)
      : null;
    if (lack !== null)
      this.#outcome.warnings.push(
        `${subject.title} is placed on ${load.host.name} although that host ${lack}`,
      );
  }

  /**
   * Explains why a new service cannot be placed with the others that share its lease, or returns null if it can.
   * Together they must fit on an empty host of this size, or none of them could fail over.
   */
  #whyNotJoin(service: Service, others: readonly Service[], load: Load): string | null {
    const { host } = load;
    const obstacle = this.#hosts.obstacleTo(service, host);
    if (obstacle !== null) return obstacle;
    const { measure } = this.#hosts;
    const need = measure.needOf([...others, service]);
    const lack = hasInventory(host)
      ? describeShortfall(need, { ...load, memory: 0, cpu: 0 }, measure)
      : null;
    if (lack === null) return this.#hosts.clash(service, load);
    return `${lack} for this service and the others that share its lease`;
  }
}

/**
 * Decides when this host prepares as a standby for a workload that another host is still starting. Every standby
 * creates its images, networks and containers in advance. Doing so during the start would compete for network, disk and
 * CPU, especially on the host that serves the images. This host therefore waits, for a limited time, until the workload
 * is up or failing on the holder. If the holder is lost, all standbys prepare immediately.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { InstanceFact, InstancesFact } from '../../crdt/facts/instances-fact.ts';
import type { LeaseName } from '../lease/model.ts';
import type { Holder, LeaseSubject } from '../plan/leases/leases.ts';
import { reportedInstances } from '../plan/reported.ts';

export interface StandbyInput {
  readonly self: HostId;
  readonly nowMs: number;
  readonly subjects: readonly Pick<LeaseSubject, 'lease' | 'services'>[];
  readonly holders: ReadonlyMap<LeaseName, Pick<Holder, 'host'>>;
  /** The leases that have never been held and that another host should start first, each with a reason for display. */
  readonly deferredToOthers: ReadonlyMap<LeaseName, string>;
  /** Returns the status of a host that is alive and able to hold leases, and otherwise null. */
  readonly rival: (host: HostId) => Rival | null;
}

export interface Rival {
  readonly name: string;
  /** The container status that the host last published. */
  readonly docker: InstancesFact | undefined;
  /** Whether the host has applied the committed plan, so that the container status it published is up to date. */
  readonly isOnPlan: boolean;
}

/**
 * How long to postpone preparing standby containers while no host holds the lease. The limit is needed because the
 * preferred host may never start the workload.
 */
const unheldMsMax = 10_000;
const heldMsMax = 60_000;
/**
 * Once a container has restarted this many times on the lease holder, this host prepares its standby containers,
 * because the workload may run better here.
 */
const restartsMax = 3;

export class Standbys {
  /**
   * The time at which this host began to postpone standby preparation for each lease. The entry stays until the
   * workload is up, so that a wait that has timed out does not start again.
   */
  readonly #sinceMs = new Map<LeaseName, number>();
  #waiting: ReadonlySet<LeaseName> = new Set();

  /** Whether any standby preparation is being postponed. The delay can time out, so the caller must check again later. */
  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /**
   * Of the given leases that need preparation on this host, returns those that can wait, each with a reason for
   * display.
   */
  later(leases: ReadonlySet<LeaseName>, input: StandbyInput): ReadonlyMap<LeaseName, string> {
    const subjects = new Map(input.subjects.map((subject) => [subject.lease, subject]));
    for (const lease of this.#sinceMs.keys()) if (!subjects.has(lease)) this.#sinceMs.delete(lease);
    const found = new Map<LeaseName, string>();
    for (const lease of leases) {
      const subject = subjects.get(lease);
      const why = subject === undefined ? null : deferralReason(subject, input);
      if (why === null) {
        this.#sinceMs.delete(lease);
        continue;
      }
      const sinceMs = this.#sinceMs.get(lease) ?? input.nowMs;
      this.#sinceMs.set(lease, sinceMs);
      const maxMs = input.holders.has(lease) ? heldMsMax : unheldMsMax;
      if (input.nowMs - sinceMs < maxMs) found.set(lease, why);
    }
    this.#waiting = new Set(found.keys());
    return found;
  }

  /** Whether it is time to prepare any standby containers whose creation was postponed. */
  isDue(input: StandbyInput): boolean {
    const before = this.#waiting;
    return this.later(before, input).size < before.size;
  }

  /** Stops postponing the creation of standby containers for a lease that is about to be handed over to this host. */
  hurry(lease: LeaseName): void {
    this.#sinceMs.set(lease, Number.NEGATIVE_INFINITY);
  }
}

interface GrantedLease {
  readonly name: LeaseName;
  readonly holder: { readonly owner: Pick<Holder, 'host'>; readonly remainMs: number } | null;
}

/** The guard knows of a new holder before that host has published its status. */
export function knownHolders(
  leases: readonly GrantedLease[],
  reported: StandbyInput['holders'],
): StandbyInput['holders'] {
  const granted = leases.flatMap(({ name, holder }) =>
    holder !== null && holder.remainMs > 0 ? [[name, holder.owner] as const] : [],
  );
  return new Map([...granted, ...reported]);
}

function deferralReason(
  { lease, services }: StandbyInput['subjects'][number],
  { self, holders, deferredToOthers, rival }: StandbyInput,
): string | null {
  const holder = holders.get(lease)?.host;
  if (holder === undefined) return deferredToOthers.get(lease) ?? null;
  const host = holder === self ? null : rival(holder);
  if (host === null) return null;
  const all = reportedInstances(host.docker).filter((one) => one.lease === lease);
  const isUp =
    host.isOnPlan &&
    services.every(
      ({ id, isEnabled }) =>
        !isEnabled || all.some((one) => one.serviceId === id && hasComeUp(one)),
    );
  return isUp || all.some(isFailing)
    ? null
    : `${host.name} is starting it; this host will prepare as a standby afterward`;
}

function hasComeUp({ state, health, isDue, isDone }: InstanceFact): boolean {
  // A scheduled job counts as up once its container is prepared, because the container starts only at the next
  // scheduled time.
  if (isDone === true && isDue !== true) return true;
  return isDue !== true && (state === 'running' ? health !== 'starting' : state === 'exited');
}

function isFailing({ state, health, restarts }: InstanceFact): boolean {
  return (
    state === 'failed' || state === 'unknown' || health === 'unhealthy' || restarts >= restartsMax
  );
}

/**
 * Makes sure that a new lease goes to the preferred host, even if another host is ready sooner because it already has
 * the image. Placement policies and reservations would otherwise have little effect. A service that ran before it
 * became exclusive starts on the same host, where its files are. This applies only to the first start, because a
 * failover must not wait for a particular host.
 */
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import type { InstanceFact } from '../../crdt/facts/instances-fact.ts';
import type { Placement } from '../../crdt/plan.ts';
import type { LeaseEvaluation } from './desired.ts';
import type { LeaseStatus } from '../lease/guard-api.ts';
import type { LeaseName } from '../lease/model.ts';
import { reportedInstances } from '../plan/reported.ts';
import type { Rival } from './standbys.ts';

export interface FirstPlacementInput {
  readonly self: HostId;
  readonly nowMs: number;
  /** The leases that this host's guard knows. */
  readonly known: readonly Pick<LeaseStatus, 'name' | 'epoch' | 'history'>[];
  /** The leases that some host reports holding. */
  readonly held: { has(lease: LeaseName): boolean };
  /** The placement of services in the committed plan. */
  readonly placements: readonly Pick<Placement, 'service' | 'host'>[];
  /**
   * Returns a host's name and the container status that it published, or null if the host is down or cannot fence
   * workloads.
   */
  readonly rival: (host: HostId) => Omit<Rival, 'isOnPlan'> | null;
}

/**
 * A host's progress in preparing a workload. 'ending' means that it still has the container from before the service
 * became exclusive.
 */
type Stage = 'unheard' | 'ending' | 'preparing' | 'ready' | 'failed';
type StageReader = (host: HostId, lease: LeaseName, services: readonly ObjectId[]) => Stage;

/** How long to wait for a preferred host that has not reported any progress, or is ready but does not start. */
const silentMsMax = 5_000;
/**
 * How long to wait for a preferred host that is pulling an image or creating the container, or for the host with the
 * files to start.
 */
const preparingMsMax = 30_000;

/** Tracks how long this host has waited for a preferred host to acquire a lease that has never been held. */
interface Wait {
  /** The time at which this host learned of the lease. */
  readonly sinceMs: number;
  /**
   * The time at which this host started waiting for the host that has the service's files. The wait begins only once
   * that host has stopped its old container.
   */
  homeMs: number;
}

export class FirstPlacement {
  #waits: ReadonlyMap<LeaseName, Wait> = new Map();
  /** Whether any lease is left to another host. That wait can time out, so the caller must check again later. */
  isWaiting = false;

  /** Returns the leases that this host leaves to a preferred host for now, each with a reason for display. */
  refusals(
    outlooks: readonly LeaseEvaluation[],
    input: FirstPlacementInput,
  ): ReadonlyMap<LeaseName, string> {
    const known = new Map(input.known.map((lease) => [lease.name, lease]));
    const fresh = outlooks.filter(({ subject: { lease } }) => {
      const { epoch, history } = known.get(lease) ?? { epoch: 0, history: [] };
      return epoch === 0 && history.length === 0 && !input.held.has(lease);
    });
    const { nowMs } = input;
    const stageOf = stageReader(input);
    const waits = new Map<LeaseName, Wait>();
    const refusals = new Map<LeaseName, string>();
    for (const { subject, candidates } of fresh) {
      const { lease } = subject;
      const wait = this.#waits.get(lease) ?? { sinceMs: nowMs, homeMs: nowMs };
      waits.set(lease, wait);
      const enabled = subject.services.filter(({ isEnabled }) => isEnabled);
      const services = enabled.map(({ id }) => id);
      const graceMs = Math.max(0, ...enabled.map(({ stopGraceMs }) => stopGraceMs));
      const home = input.placements.find(({ service }) => services.includes(service))?.host;
      const hosts = candidates.hosts.toSorted((a, b) => Number(b === home) - Number(a === home));
      const place = hosts.indexOf(input.self);
      // If this host is not a candidate, for example because it is missing the files, all candidates take precedence.
      const first = hosts.slice(0, place < 0 ? hosts.length : place).find((host) => {
        const stage = stageOf(host, lease, services);
        if (host === home) return isHomeAwaited(stage, wait, nowMs, graceMs);
        const maxMs = stage === 'preparing' ? preparingMsMax : silentMsMax;
        return stage !== 'failed' && nowMs - wait.sinceMs < maxMs;
      });
      const name = first === undefined ? undefined : input.rival(first)?.name;
      if (name !== undefined)
        refusals.set(lease, `${name} is the preferred host and is preparing to start it`);
    }
    this.#waits = waits;
    this.isWaiting = refusals.size > 0;
    return refusals;
  }
}

/**
 * Whether to keep waiting for the host that has the service's files. That host gets more time than others, because on
 * any other host the service would start without its files.
 */
function isHomeAwaited(stage: Stage, wait: Wait, nowMs: number, graceMs: number): boolean {
  if (stage === 'failed') return false;
  if (stage === 'ending') {
    wait.homeMs = nowMs;
    return nowMs - wait.sinceMs < graceMs + preparingMsMax;
  }
  return nowMs - wait.homeMs < (stage === 'unheard' ? silentMsMax : preparingMsMax);
}

/** Determines how far each host is in preparing a workload, parsing the status that the host published only once. */
function stageReader({ rival }: FirstPlacementInput): StageReader {
  // Each host's instances by service (an exclusive service has only one), or null if the host cannot start anything.
  const byHost = new Map<HostId, ReadonlyMap<string, InstanceFact> | null>();
  return (host, lease, services) => {
    if (!byHost.has(host)) {
      const found = rival(host);
      const instances = found && reportedInstances(found.docker);
      byHost.set(host, instances && new Map(instances.map((one) => [one.serviceId, one])));
    }
    const all = byHost.get(host) ?? null;
    if (all === null) return 'failed';
    const states = services.map((service) => {
      const instance = all.get(service);
      return instance?.lease === lease ? instance.state : null;
    });
    const has = (...some: readonly InstanceFact['state'][]): boolean =>
      states.some((state) => state !== null && some.includes(state));
    if (has('failed', 'unknown')) return 'failed';
    if (has('waiting', 'pulling')) return 'preparing';
    if (!states.includes(null)) return 'ready';
    return services.some((service) => all.has(service)) ? 'ending' : 'unheard';
  };
}

/** Converts the latest reports about this environment's hosts and instances into the forms that planning needs. */
import { compareText } from '../../crdt/codec.ts';
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import { firstLevel, capacityLevel } from '../../crdt/levels.ts';
import type { InstanceFact } from '../../crdt/facts/instances-fact.ts';
import { type HostView, isOnline } from '../../crdt/model.ts';
import type { Placement, PlanHost, PlanInputs } from '../../crdt/plan.ts';
import type { CommittedPlan } from '../node-api.ts';
import { slotKey, type FailoverHost, type SeenInstance } from './failover/failover-input.ts';
import { matchesKnownHosts } from './host-validation.ts';
import { leaseNameOfService } from './leases/leases.ts';
import type { PlanningOptions } from './planning-options.ts';
import type { LiveInstance } from './render/render-input.ts';
import { reportedInstances } from './reported.ts';
import { hasContainer } from './rollout/slot-states.ts';
import { containerSettings } from '../../crdt/containers/container-settings.ts';
import { keyOf } from './placement/order.ts';
import { withheldReason } from './withheld.ts';
import { hostPaths } from './host-paths.ts';
import { hostServiceOf } from '../../crdt/containers/host-services.ts';
import { memoized } from '../../crdt/memoized.ts';
import { instanceReason } from '../../crdt/facts/instance-reason.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { namesTopic } from '../../crdt/facts/names-fact.ts';
import type { Topic } from '../../crdt/facts/topic.ts';

export interface ReportedInstance {
  readonly host: HostView;
  readonly instance: InstanceFact;
  readonly isDead: boolean;
}

/** Instances in these states will not recover automatically, so failover treats them as missing. */
const goneStates = new Set(['failed', 'unknown']);

const withoutLeft = memoized((hosts: readonly HostView[]): readonly HostView[] =>
  hosts.filter((host) => host.liveness !== 'left'),
);

export class HostReports {
  readonly #options: PlanningOptions;
  #fixedInstances: readonly ReportedInstance[] | null = null;

  constructor(options: PlanningOptions) {
    this.#options = options;
  }

  /** Returns the members of this environment, including dead ones. */
  members(): readonly HostView[] {
    return withoutLeft(this.#options.hosts());
  }

  /** Collects the reported instances only once for a computation that reads them many times. */
  during<T>(compute: () => T): T {
    this.#fixedInstances = this.instances();
    try {
      return compute();
    } finally {
      this.#fixedInstances = null;
    }
  }

  forPlan(): readonly PlanHost[] {
    return this.members()
      .map((host) => ({ ...this.#toPlanHost(host), ...this.#withheld(host) }))
      .toSorted((a, b) => compareText(a.id, b.id));
  }

  /** Adds to each host the ports that services want and on which a process there already listens. */
  withBusyPorts(inputs: PlanInputs): PlanInputs {
    const wanted = new Set(
      inputs.services.flatMap(({ ports, publish }) =>
        ports.flatMap(({ name, host, protocol }) =>
          protocol === 'tcp' && publish?.[name] === undefined ? (host ?? []) : [],
        ),
      ),
    );
    if (wanted.size === 0 || (this.#options.envView().needs ?? firstLevel) < capacityLevel)
      return inputs;
    const nodes = new Map(this.members().map(({ id, node }) => [id, node]));
    const hosts = inputs.hosts.map((host) => {
      const node = nodes.get(host.id);
      const listening = node && this.#options.factOf?.(namesTopic, node)?.value.listening;
      const busyPorts = listening?.filter((port) => wanted.has(port)) ?? [];
      return busyPorts.length === 0 ? host : { ...host, busyPorts };
    });
    return { ...inputs, hosts };
  }

  #toPlanHost(host: HostView, needs = this.#options.envView().needs ?? firstLevel): PlanHost {
    const { self, level: own } = this.#options;
    const level = host.id === self ? own : (host.level ?? this.#levelBefore(host.id));
    return toPlanHost(host, { self, level, needs });
  }

  #withheld(
    host: HostView,
    inputs = this.#options.committed()?.inputs,
  ): Pick<PlanHost, 'withheld'> {
    const fact = <Fact>(topic: Topic<Fact>) => this.#options.factOf?.(topic, host.node)?.value;
    const withheld = withheldReason(inputs, host, fact, this.#options.pluginCalls);
    return withheld === undefined ? {} : { withheld };
  }

  /**
   * Returns a host's feature level as recorded in the committed plan. This is the fallback for a host that has been
   * offline so long that its published status was discarded.
   */
  #levelBefore(host: HostId): number {
    const committed = this.#options.committed()?.inputs.hosts.find(({ id }) => id === host);
    return committed?.level ?? firstLevel;
  }

  forFailover(): readonly FailoverHost[] {
    const { self } = this.#options;
    const needs = this.#options.envView().needs ?? firstLevel;
    const inputs = this.#options.committed()?.inputs;
    return this.members().map((host) =>
      Object.assign(this.#toPlanHost(host, needs), this.#withheld(host, inputs), {
        liveness: host.id === self ? 'alive' : host.liveness,
      }),
    );
  }

  /** Returns the instances last reported by current members. Reports from dead hosts may be out of date. */
  instances(): readonly ReportedInstance[] {
    if (this.#fixedInstances !== null) return this.#fixedInstances;
    const hosts = new Map(this.members().map((host) => [host.node as string, host]));
    return this.#options.facts().flatMap((fact) => {
      const host = hosts.get(fact.owner);
      if (host === undefined) return [];
      const isDead = host.id !== this.#options.self && host.liveness === 'dead';
      return reportedInstances(fact.value).map((instance) => ({ host, instance, isDead }));
    });
  }

  /** Returns the instances on live hosts that exist or will start automatically, by `slotKey`. */
  seen(): ReadonlyMap<string, readonly SeenInstance[]> {
    const out = new Map<string, SeenInstance[]>();
    for (const { host, instance, isDead } of this.instances()) {
      // A crash-looping instance is in the failed state only between attempts; its host will restart it.
      const isLooping = instanceReason(instance)?.code === 'CRASH_LOOP';
      if (isDead || (goneStates.has(instance.state) && !isLooping)) continue;
      const key = slotKey(instance.serviceId, instance.slot);
      const isHealthy = isHealthyInstance(instance);
      out.set(key, [...(out.get(key) ?? []), { host: host.id, isHealthy }]);
    }
    return out;
  }

  instancesOf(service: ObjectId): readonly InstanceFact[] {
    return this.instances().flatMap(({ instance }) =>
      instance.serviceId === service ? instance : [],
    );
  }

  /**
   * Whether the revision is ready on some host. The last report of a dead host counts, because a host failure is no
   * evidence of a bad version.
   */
  isServing(service: ObjectId, revision: string): boolean {
    return this.instancesOf(service).some(
      (one) => isHealthyInstance(one) && (one.revision ?? '') === revision,
    );
  }

  isMostlyUnhealthy(service: ObjectId, revision: string): boolean {
    const own = this.instancesOf(service).filter((one) => one.revision === revision);
    const unhealthy = own.filter(({ health }) => health === 'unhealthy');
    return unhealthy.length > own.filter(isHealthyInstance).length;
  }

  /**
   * Whether the service is starting at this revision, for example after a reboot. False if any instance has failed or
   * has a different revision.
   */
  isComingUp(service: ObjectId, revision: string): boolean {
    const own = this.instancesOf(service);
    const isOther = (one: InstanceFact): boolean => hasContainer(one) && one.revision !== revision;
    return own.some(isStarting) && !own.some(hasFailed) && !own.some(isOther);
  }

  /**
   * For each service that has become exclusive, finds another host that still has an instance created earlier, without
   * the lease or under a different one. Stopped instances count because they may be about to start. Dead hosts are
   * ignored, since their state is unknown.
   */
  heldBackBy({ inputs }: CommittedPlan): ReadonlyMap<ObjectId, string> {
    const found = new Map<ObjectId, string>();
    for (const { host, instance, isDead } of this.instances()) {
      // Skip instances on older releases, which do not report their lease. Waiting for those instances would block all
      // moves during an upgrade.
      if (isDead || host.id === this.#options.self || instance.lease === undefined) continue;
      const lease = leaseNameOfService(instance.serviceId, inputs);
      if (lease !== null && lease !== instance.lease) found.set(instance.serviceId, host.name);
    }
    return found;
  }

  /** Returns the instances that may receive traffic. `places` contains the planned placements. */
  live(places: readonly Placement[]): readonly LiveInstance[] {
    const planned = new Map(places.map((one) => [keyOf(one), one.host]));
    const pathTo = hostPaths(this.#options);
    const dead = new Set(
      this.members().flatMap(({ id, liveness }) => (liveness === 'dead' ? id : [])),
    );
    // A report from before the daemon's start may also be from before a reboot. A new report can precede the
    // forwarding rules, which exist once the host is ready.
    const restarted = new Set(
      this.#options.facts().flatMap(({ owner, run = 0 }) => {
        const host = this.#options.factOf?.(hostTopic, owner);
        return run < (host?.run ?? 0) || host?.value.isReady === false ? owner : [];
      }),
    );
    return this.instances().flatMap(({ host, instance, isDead }) => {
      // Containers survive a restart of the container engine, so instances in an unknown state are usable as a last
      // resort.
      const isRunning = instance.state === 'running' || instance.state === 'unknown';
      // Local instances have an address before they start, so their routes can be set up in advance.
      const isComing = host.id === this.#options.self && !goneStates.has(instance.state);
      const path = pathTo(host);
      if (path === null || !(isRunning || isComing)) return [];
      const home = planned.get(slotKey(instance.serviceId, instance.slot));
      const isPlanned = home === host.id || (home !== undefined && dead.has(home));
      const { service, slot, address } = instance;
      const isSuspect =
        host.liveness === 'suspect' || (host.id !== this.#options.self && restarted.has(host.node));
      return {
        service,
        slot,
        host: host.id,
        ...path,
        address,
        isRunning,
        isHealthy: isHealthyInstance(instance),
        isSuspect,
        isDead,
        isPlanned,
        ...(hostServiceOf(instance.image)?.kind === 'external' && { isExternal: true }),
        ...(instance.isLeaving === true ? { isLeaving: true } : {}),
        ports: new Map(instance.ports.map((port) => [port.name, port.container])),
      };
    });
  }

  areAsHere(declared: readonly PlanHost[]): boolean {
    const here = this.#options.hosts();
    return matchesKnownHosts(
      declared,
      here.map((host) => ({ ...this.#toPlanHost(host), liveness: host.liveness })),
    );
  }
}

function isHealthyInstance({ state, health }: InstanceFact): boolean {
  return state === 'running' && (health === 'none' || health === 'healthy');
}

function isStarting({ state, health }: InstanceFact): boolean {
  return state === 'created' || (state === 'running' && health === 'starting');
}

function hasFailed({ state, health, restarts }: InstanceFact): boolean {
  return state === 'failed' || health === 'unhealthy' || restarts > 0;
}

/**
 * Converts a host to the form used in plan inputs. `level` is the host's feature level, and `needs` is the one that the
 * environment requires; see `crdt/levels.ts`.
 */
export function toPlanHost(
  host: HostView,
  { self, level, needs }: { readonly self: HostId; readonly level: number; readonly needs: number },
): PlanHost {
  // Include the host's CPU architectures only if the environment's feature level supports them. Older releases ignore
  // them and would compute a different plan.
  const isAsked = needs >= containerSettings.platform.level;
  return {
    id: host.id,
    name: host.name,
    roles: host.roles,
    meta: host.meta,
    isAlive: host.id === self || isOnline(host),
    isDrained: host.isDrained,
    cpu: host.capacity?.cpu ?? 0,
    memoryBytes: host.capacity?.memoryBytes ?? 0,
    ...(needs >= capacityLevel && host.diskBytes !== undefined && { diskBytes: host.diskBytes }),
    ...(level === firstLevel ? {} : { level }),
    ...(isAsked && host.processors !== undefined ? { processors: host.processors } : {}),
  };
}

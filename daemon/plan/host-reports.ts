/** The hosts of this environment and the instances on them, by what they said last, in the forms that planning needs. */
import { compareText } from '../../crdt/codec.ts';
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import { firstLevel } from '../../crdt/levels.ts';
import type { InstanceFact } from '../../crdt/facts/instances-fact.ts';
import type { HostView } from '../../crdt/model.ts';
import type { Placement, PlanHost } from '../../crdt/plan.ts';
import type { CommittedPlan } from '../node-api.ts';
import { slotKey } from './failover-input.ts';
import type { FailoverHost, SeenInstance } from './failover-input.ts';
import { areHostsAsHere } from './host-judgement.ts';
import { leaseNameOfService } from './leases.ts';
import { toPlanHost } from './plan-host.ts';
import type { PlanningOptions } from './planning-options.ts';
import type { LiveInstance } from './render-input.ts';
import { reportedInstances } from './reported.ts';
import { isThere } from './slot-states.ts';

export interface ReportedInstance {
  readonly host: HostView;
  readonly instance: InstanceFact;
  readonly isDead: boolean;
}

/** Instances that will not come by themselves do not stand in for a slot. */
const goneStates = new Set(['failed', 'unknown']);

export class HostReports {
  readonly #options: PlanningOptions;

  constructor(options: PlanningOptions) {
    this.#options = options;
  }

  /** Members of this environment; dead ones too. */
  members(): readonly HostView[] {
    const env = this.#options.env();
    return this.#options.hosts().filter((host) => host.env === env && host.liveness !== 'left');
  }

  forPlan(): readonly PlanHost[] {
    return this.members()
      .map((host) => this.#toPlanHost(host))
      .toSorted((a, b) => compareText(a.id, b.id));
  }

  #toPlanHost(host: HostView): PlanHost {
    const { self, level: own } = this.#options;
    const level = host.id === self ? own : (host.level ?? this.#levelBefore(host.id));
    return toPlanHost(host, { self, level, needs: this.#options.envView().needs ?? firstLevel });
  }

  /** A host that has been off for long is not heard of any more, and has not become older by that. */
  #levelBefore(host: HostId): number {
    const committed = this.#options.committed()?.inputs.hosts.find(({ id }) => id === host);
    return committed?.level ?? firstLevel;
  }

  forFailover(): readonly FailoverHost[] {
    const { self } = this.#options;
    return this.members().map((host) => ({
      ...this.#toPlanHost(host),
      liveness: host.id === self ? 'alive' : host.liveness,
    }));
  }

  /** Instances as the hosts that are still members reported them last. The word of a dead host says nothing about now. */
  instances(): readonly ReportedInstance[] {
    const hosts = new Map(this.members().map((host) => [host.node as string, host]));
    return this.#options.facts().flatMap((fact) => {
      const host = hosts.get(fact.owner);
      if (host === undefined) return [];
      const isDead = host.id !== this.#options.self && host.liveness === 'dead';
      return reportedInstances(fact.value).map((instance) => ({ host, instance, isDead }));
    });
  }

  /** Instances that are there, or will be by themselves, by slot. */
  seen(): ReadonlyMap<string, readonly SeenInstance[]> {
    const out = new Map<string, SeenInstance[]>();
    for (const { host, instance, isDead } of this.instances()) {
      // An instance that ends again and again fails only between two tries: its host starts it again.
      const isLooping = instance.reason?.startsWith('CRASH_LOOP') === true;
      if (isDead || (goneStates.has(instance.state) && !isLooping)) continue;
      const key = slotKey(instance.serviceId, instance.slot);
      const isHealthy = isWell(instance);
      out.set(key, [...(out.get(key) ?? []), { host: host.id, isHealthy }]);
    }
    return out;
  }

  /** Revisions that serve somewhere, by service. The last word of a dead host counts: its death says nothing against a version. */
  served(): ReadonlyMap<ObjectId, ReadonlySet<string>> {
    const out = new Map<ObjectId, Set<string>>();
    for (const { instance } of this.instances()) {
      if (!isWell(instance)) continue;
      const { serviceId, revision = '' } = instance;
      const known = out.get(serviceId);
      if (known === undefined) out.set(serviceId, new Set([revision]));
      else known.add(revision);
    }
    return out;
  }

  /** Do more instances of this revision fail their check than serve? */
  isMostlyUnhealthy(service: ObjectId, revision: string): boolean {
    const own = this.instances().flatMap(({ instance }) =>
      instance.serviceId === service && instance.revision === revision ? instance : [],
    );
    return own.filter(({ health }) => health === 'unhealthy').length > own.filter(isWell).length;
  }

  /** Does the service start as this revision, as after a reboot? Not where an instance has failed, or is of another one. */
  isComingUp(service: ObjectId, revision: string): boolean {
    const own = this.instances().flatMap(({ instance }) =>
      instance.serviceId === service ? instance : [],
    );
    const isOther = (one: InstanceFact): boolean => isThere(one) && one.revision !== revision;
    return own.some(isStarting) && !own.some(hasFailed) && !own.some(isOther);
  }

  /**
   * Hosts that still run services as they were before these became exclusive: without a lease, or under another. An instance
   * that does not run there may be about to start. Nothing is known of a dead host, and nobody waits for it.
   */
  heldBackBy({ inputs }: CommittedPlan): ReadonlyMap<ObjectId, string> {
    const found = new Map<ObjectId, string>();
    for (const { host, instance, isDead } of this.instances()) {
      // A daemon of an earlier release does not say: waiting for it would keep everything from moving during an upgrade.
      if (isDead || host.id === this.#options.self || instance.lease === undefined) continue;
      const lease = leaseNameOfService(instance.serviceId, inputs);
      if (lease !== null && lease !== instance.lease) found.set(instance.serviceId, host.name);
    }
    return found;
  }

  /** Instances that traffic may go to. `places`: where the plan has them. */
  live(places: readonly Placement[]): readonly LiveInstance[] {
    const planned = new Map(
      places.map((placement) => [slotKey(placement.service, placement.slot), placement.host]),
    );
    return this.instances().flatMap(({ host, instance, isDead }) => {
      // Containers outlive an engine that is being restarted: where nothing else is, they are worth a try.
      const isRunning = instance.state === 'running' || instance.state === 'unknown';
      // Instances of this host that are still to start have their address already: the way to them is opened ahead.
      const isComing = host.id === this.#options.self && !goneStates.has(instance.state);
      if (host.address === null || !(isRunning || isComing)) return [];
      const isPlanned = planned.get(slotKey(instance.serviceId, instance.slot)) === host.id;
      const { service, slot, address } = instance;
      const isSuspect = host.liveness === 'suspect';
      return [
        {
          service,
          slot,
          host: host.id,
          hostAddress: host.address,
          address,
          isRunning,
          isHealthy: isWell(instance),
          isSuspect,
          isDead,
          isPlanned,
          ...(instance.isLeaving === true ? { isLeaving: true } : {}),
          ports: new Map(instance.ports.map((port) => [port.name, port.container])),
        },
      ];
    });
  }

  /** Does a plan of another host speak of the hosts that are here? */
  areAsHere(said: readonly PlanHost[]): boolean {
    const env = this.#options.env();
    const here = this.#options.hosts().filter((host) => host.env === env);
    return areHostsAsHere(
      said,
      here.map((host) => ({ ...this.#toPlanHost(host), liveness: host.liveness })),
    );
  }
}

function isWell({ state, health }: InstanceFact): boolean {
  return state === 'running' && (health === 'none' || health === 'healthy');
}

function isStarting({ state, health }: InstanceFact): boolean {
  return state === 'created' || (state === 'running' && health === 'starting');
}

function hasFailed({ state, health, restarts }: InstanceFact): boolean {
  return state === 'failed' || health === 'unhealthy' || restarts > 0;
}

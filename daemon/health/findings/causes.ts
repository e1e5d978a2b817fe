/** Groups unhealthy services by root cause, so that users see one finding per cause. Each service has exactly one cause. */
import type { ServiceStatus } from '../services/service-status.ts';
import type { AlertRow } from '../../answers/overview.ts';
import type { ExclusiveRow } from '../../answers/lease.ts';
import { serviceAlertKind } from '../alerts/alert.ts';
import { isInProgress } from '../alerts/service-problems.ts';
import type { Situation } from '../situation.ts';
import { isAwaitingRestore } from '../../../crdt/restored-storage.ts';
import { isServiceHealthy } from '../../answers/health-classes.ts';
import { exclusiveServices } from '../state/host-rows.ts';

export interface UnhealthyService extends ServiceStatus {
  readonly name: string;
  /** The service's lease, or null if the service is not exclusive. */
  readonly exclusive: ExclusiveRow | null;
  /** The service's alert, or null if none has been raised yet and the problem may be temporary. */
  readonly alert: AlertRow | null;
  /**
   * The number of the service's instances that are running stably. An instance in a crash loop does not count, even
   * while it is running.
   */
  readonly lasting: number;
}

/**
 * The root cause of a service's problem.
 * - `storage`: its primary data is missing, or has not been restored yet.
 * - `host`, `engine`: a host or its container engine is unreachable.
 * - `alert`: an alert, such as that of a closed vault, reports the cause.
 * - `lease`: no host holds its lease.
 * - `voters`: there is no quorum.
 * - `plan`: the service has not been planned yet.
 * - `service`: a dependency is not running.
 * - `time`: it only needs more time.
 * - `itself`: the service itself is failing.
 */
export interface Cause {
  readonly kind:
    | 'storage'
    | 'host'
    | 'engine'
    | 'alert'
    | 'lease'
    | 'voters'
    | 'plan'
    | 'service'
    | 'time'
    | 'itself';
  /** The name of the object that causes the problem. Empty for kinds without an object, such as `voters`. */
  readonly name: string;
}

export class Causes {
  readonly #groups = new Map<Cause['kind'], Map<string, UnhealthyService[]>>();

  constructor(seen: Situation) {
    const exclusive = new Map(seen.exclusive.map((row) => [row.service, row]));
    const alerts = new Map(seen.alerts.map((row) => [row.id, row]));
    const lasting = lastingIn(seen);
    const dead = new Set(seen.hosts.flatMap(({ name, state }) => (state === 'dead' ? name : [])));
    const leases: Leases = dead.size === 0 ? new Map() : exclusiveServices(seen.world.node);
    const found = new Map<string, { readonly service: UnhealthyService; readonly cause: Cause }>();
    for (const status of seen.services) {
      const { name } = status.row;
      const held = exclusive.get(name) ?? null;
      if (isServiceHealthy(status.row) && held?.holder !== null) continue;
      const alert = alerts.get(`${serviceAlertKind}:${name}`) ?? null;
      const own = { name, exclusive: held, alert, lasting: lasting.get(name)?.size ?? 0 };
      const unhealthy: UnhealthyService = { ...status, ...own };
      found.set(name, { service: unhealthy, cause: causeOf(unhealthy, seen, dead, leases) });
    }
    for (const { service: unhealthy, cause: own } of found.values()) {
      const root = found.get(unhealthy.waitsFor ?? '');
      // A service has the cause of the one that it waits for, unless it has waited for too long.
      const cause: Cause =
        root === undefined || root.cause.kind === 'time' || root.service.waitsFor !== undefined
          ? own
          : root.cause.kind === 'itself'
            ? { kind: 'service', name: root.service.name }
            : root.cause;
      const byName = this.#groups.get(cause.kind) ?? new Map<string, UnhealthyService[]>();
      const services = byName.get(cause.name) ?? [];
      services.push(unhealthy);
      this.#groups.set(cause.kind, byName.set(cause.name, services));
    }
  }

  /** Returns the services with this kind of cause, grouped by the name of the object that causes the problem. */
  all(kind: Cause['kind']): ReadonlyMap<string, readonly UnhealthyService[]> {
    return this.#groups.get(kind) ?? new Map();
  }

  of(kind: Cause['kind'], name = ''): readonly UnhealthyService[] {
    return this.all(kind).get(name) ?? [];
  }
}

/**
 * Returns, for each service, the slots (instance positions) whose instance is running or has completed, and is not in a
 * crash loop.
 */
function lastingIn({ instances }: Situation): ReadonlyMap<string, ReadonlySet<string>> {
  const lasting = instances.filter(
    ({ state, condition }) => (state === 'running' || state === 'done') && condition !== 'failing',
  );
  const services = [...Map.groupBy(lasting, ({ service }) => service)];
  return new Map(services.map(([name, rows]) => [name, new Set(rows.map(({ slot }) => slot))]));
}

type Leases = ReturnType<typeof exclusiveServices>;

function causeOf(
  service: UnhealthyService,
  seen: Situation,
  dead: ReadonlySet<string>,
  leases: Leases,
): Cause {
  const { name, row, judged, exclusive } = service;
  const { id, follows: storage } = seen.world.view.services.get(name) ?? {};
  const planned = seen.world.node.committedPlan()?.inputs.services ?? [];
  if (seen.planIsStale && planned.every((one) => one.id !== id)) return { kind: 'plan', name: '' };
  const isUnheld = exclusive?.holder === null;
  const { mode, hasQuorum } = seen.quorum;
  if (isUnheld && mode !== 'none' && !hasQuorum) return { kind: 'voters', name: '' };
  const isAwaited = isAwaitingRestore(seen.world.view.storage.get(storage ?? '') ?? {});
  if (isAwaited || seen.lostOriginals.some((lost) => lost.storage === storage))
    return { kind: 'storage', name: storage ?? '' };
  // A frozen lease needs an operator even if its host returns.
  if (isUnheld && judged.code === 'lease' && judged.isLasting === true)
    return { kind: 'lease', name: exclusive.lease };
  // No other host can acquire the lease of a dead holder until it expires.
  const last = isUnheld ? leases.get(name)?.holder?.host : undefined;
  const host = judged.awaits ?? (last && seen.world.hosts.get(last)?.name);
  if (host !== undefined && dead.has(host)) return { kind: 'host', name: host };
  if (seen.alerts.some(({ id }) => id === judged.reportedBy))
    return { kind: 'alert', name: judged.reportedBy ?? '' };
  if (isInProgress(service) || isServiceHealthy(row)) return { kind: 'time', name: '' };
  if (isUnheld) return { kind: 'lease', name: exclusive.lease };
  // A host reports all of its instances as unknown when its container engine is not responding.
  if (row.condition === 'unknown' && judged.host !== null)
    return { kind: 'engine', name: judged.host };
  return { kind: 'itself', name: '' };
}

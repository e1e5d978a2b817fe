/** Compares services with their instances and computes the counts used by `status`, `service ls` and `--wait`. */
import { compareText } from '../../../crdt/codec.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Placement, ServiceChange } from '../../../crdt/plan.ts';
import { hostNames } from '../../member/host-names.ts';
import { knownRuns } from '../../exclusive/jobs/runs.ts';
import type { NodeApi } from '../../node-api.ts';
import { activeRollouts } from './rollout-progress.ts';
import type { InstanceRow, ServiceRow } from '../../answers/service.ts';
import { unplaceableEntry } from '../../plan/explain/unplaced-services.ts';
import { leaseOf, leaseSubjects } from '../../plan/leases/leases.ts';
import { awaitedFiles } from './awaited-files.ts';
import type { RowCache } from '../state/row-cache.ts';
import { exclusiveServices, instanceRows } from '../state/host-rows.ts';
import { jobStatus } from '../state/job-status.ts';
import { notPlanned, slotsOf, tried } from './service-slots.ts';
import { isAllUp, isUpNow, evaluateService, type Evaluation, type SeenSlot } from './conditions.ts';
import { explained, stateOf, type ServiceStatus } from './service-status.ts';
import { envMembers } from '../../exclusive/members.ts';
import { reportedServices } from './reported-services.ts';
import { isServiceHealthy } from '../../answers/health-classes.ts';

/**
 * Returns the status of every service from the reports of its instances alone; `serviceStates` adds what leases and
 * alerts know. If a cache (`memory`) is passed, the reported uptimes may be stale.
 */
export function serviceStatuses(
  node: NodeApi,
  rows: readonly InstanceRow[] = instanceRows(node, {}),
  memory?: RowCache,
): ServiceStatus[] {
  const committed = node.committedPlan();
  const placements = Map.groupBy(committed?.plan.placements ?? [], (one) => one.serviceName);
  const instances = Map.groupBy(rows, (one) => one.service);
  const unplaced = Map.groupBy(committed?.plan.unplaceable ?? [], (one) => one.service);
  const planned = new Set((committed?.inputs.services ?? []).map((service) => service.id));
  const exclusive = exclusiveServices(node);
  const hosts = new Map(node.hosts().map((host) => [host.id, host]));
  const names = hostNames(node);
  const runs = knownRuns(node);
  const changes = new Map(committed?.inputs.changes?.map((one) => [one.service, one]));
  // If this host cannot reach a majority of the hosts, it cannot know which exclusive services the others are running.
  const isLargerPart = reachesMajority(node);
  const statuses = [...reportedServices(node).values()]
    .map((service) => {
      const placed = placements.get(service.name) ?? [];
      const isPlanned = planned.has(service.id);
      const announced = unplaced.get(service.name) ?? [];
      const isUnreported =
        isPlanned && placed.length + announced.length === 0 && committed !== null;
      const unreported = isUnreported ? unplaceableEntry(service, committed.inputs) : null;
      const nowhere = unreported === null ? announced : [unreported];
      const wanted = isPlanned ? placed.length + nowhere.length : minimumOf(node, service);
      const all = instances.get(service.name) ?? [];
      const held = exclusive.get(service.name);
      const image = currentImage(service, changes.get(service.id));
      const make = (): ServiceStatus => {
        // For an exclusive service, count only the instance on the lease holder.
        const leased = held === undefined ? all : all.filter(({ epoch }) => epoch !== null);
        const previous = leased.length > 0 ? [] : runningWithoutLease(all, changes.get(service.id));
        const own = [...leased, ...previous];
        const isUnheld = held !== undefined && held.holder === null && previous.length === 0;
        const slots = slotsOf(service, {
          placed,
          nowhere,
          hosts,
          names,
          rows: isUnheld ? tried(all) : own,
          isFenced: held !== undefined && isLargerPart,
          filesAwaited: (home) => (service.isEnabled ? awaitedFiles(node, service, home) : null),
        });
        const judged = isPlanned ? evaluateService(slots) : notPlanned(service, wanted);
        const counts = { ...serviceRow(service, wanted, placed, own), image };
        const status = statusOf(counts, judged, slots);
        const past = { runs: runs.get(service.id) ?? [], hosts: names };
        const found = service.run === undefined ? status : jobStatus(service, status, past);
        return { ...found, row: { ...found.row, state: stateOf(found.row) } };
      };
      if (memory === undefined || !isPlanned || held !== undefined) return make();
      const homes = placed.flatMap(({ host }) => [
        hosts.get(host)?.name,
        hosts.get(host)?.liveness,
      ]);
      return memory.keep(
        service,
        [image, ...placed, ...nowhere, ...homes, ...all],
        make,
        isSettled,
      );
    })
    .toSorted((a, b) => compareText(a.row.name, b.row.name));
  const changed = withChanges(statuses, node);
  return withDependencies(changed, node.envView().services, exclusive);
}

/** A service that becomes exclusive keeps running its previous version, without a lease, until the rollout replaces it. */
function runningWithoutLease(
  instances: readonly InstanceRow[],
  change: ServiceChange | undefined,
): readonly InstanceRow[] {
  if (change === undefined || change.isDone === true) return [];
  const { follows, isExclusive } = change.former;
  if (follows !== undefined || isExclusive === true) return [];
  return instances.filter(({ state }) => state === 'running');
}

/** After an automatic rollback, the configuration still names the failed image. */
function currentImage(service: Service, change: ServiceChange | undefined): string {
  return change?.isBack === true ? change.former.image : service.image;
}

/** Adds the rollout progress to the status of services that have no other problem. */
function withChanges(statuses: readonly ServiceStatus[], node: NodeApi): ServiceStatus[] {
  const changes = activeRollouts(node);
  const isOver = (name: string): boolean =>
    node.committedPlan()?.inputs.changes?.find(({ former }) => former.name === name)?.isDone ===
    true;
  return statuses.map((status) => {
    const change = changes.get(status.row.name);
    if (change === undefined || change.state === 'done') return status;
    const { row } = status;
    // A rollback that has ended does not explain a later outage.
    if (row.condition !== 'running' && (row.condition !== 'starting' || isOver(row.name))) {
      if (change.dataWarning === undefined) return { ...status, change };
      // The old version may be failing because of the migrated data.
      const cause = `${row.cause ?? `${row.name} is ${row.condition}`}; ${change.dataWarning}`;
      return explained({ ...status, change }, { cause });
    }
    const hasFailed = change.state === 'back' || change.state === 'halted';
    const state = hasFailed || change.isHeld === true ? 'outdated' : 'starting';
    const { cause, todo } = change;
    return explained(
      { ...status, change },
      { state, code: 'rollout', cause, todo, host: null, isLasting: hasFailed },
    );
  });
}

/** Names the service that a starting service waits for: a dependency, or a failing one that shares its lease. */
function withDependencies(
  statuses: readonly ServiceStatus[],
  services: ReadonlyMap<string, Service>,
  exclusive: ReturnType<typeof exclusiveServices>,
): ServiceStatus[] {
  /** A failing service for each lease that has no holder. */
  const failing = new Map<string, string>();
  const byName = new Map(statuses.map((one) => [one.row.name, one]));
  for (const { row } of statuses) {
    const held = exclusive.get(row.name);
    const isBlocked = row.condition === 'failing' || row.condition === 'waiting-secrets';
    if (held?.holder === null && isBlocked) failing.set(held.lease, row.name);
  }
  return statuses.map((status) => {
    const { name, condition, running, desired } = status.row;
    if (condition !== 'starting' || status.judged.code === 'image') return status;
    const waiting = (service: string, cause: string): ServiceStatus =>
      explained(status, { code: 'dependency', details: { service }, cause });
    const held = exclusive.get(name);
    const partner = held?.holder === null ? failing.get(held.lease) : undefined;
    if (partner !== undefined)
      return waiting(partner, `${name} must start together with ${partner}, which cannot start`);
    const pending = Object.entries(services.get(name)?.waitFor ?? {}).flatMap(([other, until]) => {
      const one = byName.get(other);
      if (one === undefined) return [];
      const isMet = until === 'done' ? one.row.condition === 'done' : one.row.healthy > 0;
      return isMet ? [] : one;
    });
    const failed = pending.find(({ judged }) => judged.isLasting !== false);
    const awaited = (failed ?? (running < desired ? pending[0] : undefined))?.row.name;
    return awaited === undefined ? status : waiting(awaited, `${name} is waiting for ${awaited}`);
  });
}

function reachesMajority(node: NodeApi): boolean {
  const own = envMembers(node);
  return own.filter(({ liveness }) => liveness === 'dead').length * 2 < own.length;
}

/**
 * Whether a service's status can be cached. That is safe only if all its instances are running, because the reason for
 * a failure can depend on any other cluster state.
 */
function isSettled({ slots }: ServiceStatus): boolean {
  return slots.every(({ instances }) => instances.some(({ state }) => state === 'running'));
}

function statusOf(
  counts: Omit<ServiceRow, keyof Explanation>,
  judged: Evaluation,
  slots: readonly SeenSlot[],
): ServiceStatus {
  const isIdle = !counts.enabled && judged.state !== 'stopping';
  const isDegraded = judged.state === 'down' && counts.healthy > 0;
  const row: ServiceRow = {
    ...counts,
    condition: isIdle ? 'stopped' : isDegraded ? 'degraded' : judged.state,
    cause: isIdle ? null : judged.cause,
    todo: isIdle ? null : judged.todo,
  };
  const steady = slots.map(({ instances }) => Math.max(0, ...instances.map(steadyMsOf)));
  const isRight = isServiceHealthy(row) || (judged.isUp === true && isAllUp(slots));
  return { row, judged, steadyMs: isRight && counts.enabled ? Math.min(...steady) : 0, slots };
}

/** Returns how long an instance has been stable. A completed job counts as stable forever. */
function steadyMsOf({ state, steadyMs }: SeenSlot['instances'][number]): number {
  return state === 'done' ? Number.POSITIVE_INFINITY : steadyMs;
}

type Explanation = Pick<ServiceRow, 'condition' | 'cause' | 'todo'>;

/**
 * Counts a service's instances by slot (position in the plan) rather than by container, so an instance that briefly
 * runs on two hosts counts once.
 *
 * `desired` is the number of slots in the active plan, including those that could not be placed, or the minimum count
 * if the service is not planned yet. A slot is running if its instance runs on any live host, and healthy if the
 * instance passes its health check or has none.
 */
function serviceRow(
  service: Service,
  wanted: number,
  placed: readonly Placement[],
  instances: readonly InstanceRow[],
): Omit<ServiceRow, keyof Explanation> {
  const slots = new Set(placed.map(({ slot }) => slot));
  // A completed job counts as running.
  const running = instances.filter(
    (one) => (one.state === 'done' || isUpNow(one)) && slots.has(one.slot),
  );
  const healthy = running.filter(({ health }) => health === 'healthy' || health === 'none');
  return {
    name: service.name,
    role: service.role,
    image: service.image,
    enabled: service.isEnabled,
    desired: service.isEnabled ? wanted : 0,
    running: new Set(running.map(({ slot }) => slot)).size,
    healthy: new Set(healthy.map(({ slot }) => slot)).size,
  };
}

/** Returns the minimum instance count of a service that has not been planned yet. */
function minimumOf(node: NodeApi, service: Service): number {
  if (isExclusive(node, service)) return 1;
  const { perRole, perHost } = service.count;
  if (perRole !== undefined) return perRole.min;
  const hosts = node.hosts().filter((host) => host.roles.includes(service.role));
  return hosts.length * (perHost?.min ?? 1);
}

/** Whether the service needs a lease according to the current configuration. */
export function isExclusive(node: NodeApi, service: Service): boolean {
  const { storage } = node.envView();
  const followed = service.follows === undefined ? undefined : storage.get(service.follows);
  return leaseOf(service, followed) !== null;
}

/**
 * Returns the names of exclusive storage that has no lease holder. Storage that a service uses is reported with that
 * service instead.
 */
export function unheldStorage(node: NodeApi): string[] {
  const inputs = node.committedPlan()?.inputs;
  if (inputs === undefined) return [];
  const holders = node.leaseHolders();
  return [...leaseSubjects(inputs).values()].flatMap(({ lease, storage, services }) =>
    storage !== null && services.length === 0 && !holders.has(lease) ? [storage.name] : [],
  );
}

/**
 * Returns running instances that should not exist, because the plan no longer contains them or because they already run
 * on their planned host too. `rows` are the instances on live hosts.
 */
export function extraInstances(
  node: NodeApi,
  rows: readonly InstanceRow[] = instanceRows(node, {}),
): InstanceRow[] {
  const names = new Map(node.hosts().map((host) => [host.id, host.name]));
  const planned = new Map<string, string>();
  for (const { serviceName, slot, host } of node.committedPlan()?.plan.placements ?? []) {
    planned.set(`${serviceName}-${slot}`, names.get(host) ?? '');
  }
  const running = rows.filter((row) => row.state === 'running');
  const exclusive = exclusiveServices(node);
  const isThere = (instance: string, host: string): boolean =>
    running.some((row) => row.instance === instance && row.host === host);
  return running.filter((row) => {
    const home = planned.get(row.instance);
    if (home === undefined) return true;
    // An exclusive service's instance is surplus only if another host is known to hold the lease. If no holder is
    // known, its own host may hold it without having reported that yet.
    const held = exclusive.get(row.service);
    if (held !== undefined) return held.holder !== null && row.epoch === null;
    return home !== row.host && isThere(row.instance, home);
  });
}

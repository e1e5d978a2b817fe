/** Services against their instances: the counts that `status`, `service ls` and waiting share. */
import { compareText } from '../../../crdt/codec.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Placement } from '../../../crdt/plan.ts';
import { hostNames } from '../../host-names.ts';
import { knownRuns } from '../../jobs/runs.ts';
import type { NodeApi } from '../../node-api.ts';
import type { ChangeAnswer } from './change-answers.ts';
import { changesIn } from './change-progress.ts';
import type { InstanceRow, ServiceRow } from './service-answers.ts';
import { placeless } from '../../plan/homeless.ts';
import { leaseOf, leaseSubjects } from '../../plan/leases.ts';
import { awaitedFiles } from './awaited-files.ts';
import type { RowMemory } from '../row-memory.ts';
import { exclusiveServices, instanceRows } from '../hosts/host-rows.ts';
import type { GuardedServices } from '../hosts/host-rows.ts';
import { jobStanding } from '../jobs/job-standing.ts';
import { notPlanned, slotsOf, tried } from './service-slots.ts';
import { isAllUp, isServiceRight, isUpNow, judgeService } from './work-state.ts';
import type { ServiceStanding } from './service-standing.ts';
import type { Judgement, SeenSlot } from './work-state.ts';

/** `rows`: of all services, when the caller has them. With a memory `steadyMs` is that of when something else changed last. */
export function serviceStandings(
  node: NodeApi,
  guarded: GuardedServices = new Map(),
  rows: readonly InstanceRow[] = instanceRows(node, { guarded }),
  memory?: RowMemory,
): ServiceStanding[] {
  const committed = node.committedPlan();
  const placements = groupBy(committed?.plan.placements ?? [], (one) => one.serviceName);
  const instances = groupBy(rows, (one) => one.service);
  const unplaced = groupBy(committed?.plan.unplaceable ?? [], (one) => one.service);
  const planned = new Set((committed?.inputs.services ?? []).map((service) => service.id));
  const exclusive = exclusiveServices(node);
  const hosts = new Map(node.hosts().map((host) => [host.id, host]));
  const names = hostNames(node);
  const runs = knownRuns(node);
  const restored = restoredImages(node);
  // In the smaller part nobody knows what the larger one runs under its leases.
  const isLargerPart = hearsMost(node);
  const standings = [...node.envView().services.values()]
    .map((service) => {
      const placed = placements.get(service.name) ?? [];
      const isPlanned = planned.has(service.id);
      const told = unplaced.get(service.name) ?? [];
      const isUntold = isPlanned && placed.length + told.length === 0 && committed !== null;
      const untold = isUntold ? placeless(service, committed.inputs) : null;
      const nowhere = untold === null ? told : [untold];
      const wanted = isPlanned ? placed.length + nowhere.length : minimumOf(node, service);
      const all = instances.get(service.name) ?? [];
      const held = exclusive.get(service.name);
      const image = restored.get(service.id) ?? service.image;
      const make = (): ServiceStanding => {
        // An instance that runs where the lease is not held does not count.
        const own = held === undefined ? all : all.filter(({ epoch }) => epoch !== null);
        const isUnheld = held !== undefined && held.holder === null;
        const slots = slotsOf(service, {
          placed,
          nowhere,
          hosts,
          names,
          rows: isUnheld ? tried(all) : own,
          isFenced: held !== undefined && isLargerPart,
          filesAwaited: (home) => (service.isEnabled ? awaitedFiles(node, service, home) : null),
        });
        const judged = isPlanned ? judgeService(slots) : notPlanned(service, wanted);
        const counts = { ...serviceRow(service, wanted, placed, own), image };
        const standing = standingOf(counts, judged, slots);
        if (service.run === undefined) return standing;
        return jobStanding(service, standing, { runs: runs.get(service.id) ?? [], hosts: names });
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
  const together = withCompany(standings, (name) => {
    const held = exclusive.get(name);
    return held === undefined || held.holder !== null ? null : held.lease;
  });
  return withChanges(withAwaited(together, node.envView().services), changesIn(node));
}

/** By service: the image that an automatic rollback has restored, while the desired state still names the one that failed. */
function restoredImages(node: NodeApi): ReadonlyMap<string, string> {
  return new Map(
    (node.committedPlan()?.inputs.changes ?? []).flatMap(({ service, isBack, former }) =>
      isBack === true ? [[service, former.image]] : [],
    ),
  );
}

/** How far a change has come, and why it went no further, is said of services that are well otherwise. */
function withChanges(
  standings: readonly ServiceStanding[],
  changes: ReadonlyMap<string, ChangeAnswer>,
): ServiceStanding[] {
  return standings.map((standing) => {
    const change = changes.get(standing.row.name);
    if (change === undefined || change.state === 'done') return standing;
    const { row, judged } = standing;
    if (row.condition !== 'running' && row.condition !== 'starting') return { ...standing, change };
    const hasFailed = change.state === 'back' || change.state === 'halted';
    const state = hasFailed || change.isHeld === true ? 'outdated' : 'starting';
    const said = { cause: change.cause, todo: change.todo };
    return {
      ...standing,
      change,
      row: { ...row, condition: state, ...said },
      judged: { ...judged, state, ...said, host: null, isLasting: hasFailed },
    };
  });
}

/** A service that begins after others does not run for want of them, where nothing else is known. */
function withAwaited(
  standings: readonly ServiceStanding[],
  services: ReadonlyMap<string, Service>,
): ServiceStanding[] {
  const missing = new Set(
    standings.flatMap(({ row }) => (row.enabled && !isServiceRight(row) ? [row.name] : [])),
  );
  return standings.map((standing) => {
    const { row, judged } = standing;
    if (row.condition !== 'starting' || row.cause !== null || row.running > 0) return standing;
    const { waitFor = {} } = services.get(row.name) ?? {};
    const other = Object.keys(waitFor).find((name) => missing.has(name));
    if (other === undefined) return standing;
    const cause = `${row.name} waits for ${other}`;
    return { ...standing, row: { ...row, cause }, judged: { ...judged, cause } };
  });
}

function hearsMost(node: NodeApi): boolean {
  const own = node.hosts().filter(({ env, liveness }) => env === node.env && liveness !== 'left');
  return own.filter(({ liveness }) => liveness === 'dead').length * 2 < own.length;
}

/** Why something does not run may lie anywhere. */
function isSettled({ slots }: ServiceStanding): boolean {
  return slots.every(({ instances }) => instances.some(({ state }) => state === 'running'));
}

/** Services that share a lease start together: one that cannot start holds up the others, and their rows say so. */
function withCompany(
  standings: readonly ServiceStanding[],
  unheldLeaseOf: (service: string) => string | null,
): ServiceStanding[] {
  const failing = new Map<string, string>();
  for (const { row } of standings) {
    const lease = unheldLeaseOf(row.name);
    if (lease !== null && row.condition === 'failing') failing.set(lease, row.name);
  }
  return standings.map((standing) => {
    const { row } = standing;
    const other = failing.get(unheldLeaseOf(row.name) ?? '');
    const isWaiting = row.condition === 'starting' && row.cause === null;
    if (other === undefined || !isWaiting) return standing;
    const cause = `${row.name} starts together with ${other}, which cannot start`;
    return { ...standing, row: { ...row, cause }, judged: { ...standing.judged, cause } };
  });
}

function standingOf(
  counts: Omit<ServiceRow, keyof Said>,
  judged: Judgement,
  slots: readonly SeenSlot[],
): ServiceStanding {
  const isIdle = !counts.enabled && judged.state !== 'stopping';
  const isDegraded = judged.state === 'down' && counts.healthy > 0;
  const row: ServiceRow = {
    ...counts,
    condition: isIdle ? 'stopped' : isDegraded ? 'degraded' : judged.state,
    cause: isIdle ? null : judged.cause,
    todo: isIdle ? null : judged.todo,
  };
  const steady = slots.map(({ instances }) => Math.max(0, ...instances.map(steadyMsOf)));
  const isRight = isServiceRight(row) || (judged.isUp === true && isAllUp(slots));
  return { row, judged, steadyMs: isRight && counts.enabled ? Math.min(...steady) : 0, slots };
}

/** A job that is done can no longer fail. */
function steadyMsOf({ state, steadyMs }: SeenSlot['instances'][number]): number {
  return state === 'done' ? Number.POSITIVE_INFINITY : steadyMs;
}

type Said = Pick<ServiceRow, 'condition' | 'cause' | 'todo'>;

/**
 * Counts are of slots, not of containers: a slot whose host died and whose successor runs it counts once, and so does
 * one that two hosts run while it is handed back.
 *
 * `desired` is what the committed plan placed and what it found no place for; a service that no plan has seen yet counts
 * what it asks for at least. A slot runs when an instance of it runs on any live host, and is healthy when one of those
 * passes its check or has none.
 */
function serviceRow(
  service: Service,
  wanted: number,
  placed: readonly Placement[],
  instances: readonly InstanceRow[],
): Omit<ServiceRow, keyof Said> {
  const slots = new Set(placed.map(({ slot }) => slot));
  // A job that is done is all that was wanted of it.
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

/** Instances that a service is to have at least, known before any plan has placed it. */
function minimumOf(node: NodeApi, service: Service): number {
  if (isExclusive(node, service)) return 1;
  const { perRole, perHost } = service.count;
  if (perRole !== undefined) return perRole.min;
  const hosts = node.hosts().filter((host) => host.roles.includes(service.role));
  return hosts.length * (perHost?.min ?? 1);
}

/** By the document as it is now. */
export function isExclusive(node: NodeApi, service: Service): boolean {
  const { storage } = node.envView();
  const followed = service.follows === undefined ? undefined : storage.get(service.follows);
  return leaseOf(service, followed) !== null;
}

/** Exclusive storage, by name, that nobody holds and no service follows: those that follow are told of themselves. */
export function unheldStorage(node: NodeApi): string[] {
  const inputs = node.committedPlan()?.inputs;
  if (inputs === undefined) return [];
  const holders = node.leaseHolders();
  return [...leaseSubjects(inputs).values()].flatMap(({ lease, storage, services }) =>
    storage !== null && services.length === 0 && !holders.has(lease) ? [storage.name] : [],
  );
}

/**
 * Instances that run although nothing wants them there: their slot is gone, or its own host runs it too. `rows`: of hosts that are there.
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
    // One nobody holds is told of as such: it may be that its holder has just not been heard of.
    const held = exclusive.get(row.service);
    if (held !== undefined) return held.holder !== null && row.epoch === null;
    return home !== row.host && isThere(row.instance, home);
  });
}

export function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  return groups;
}

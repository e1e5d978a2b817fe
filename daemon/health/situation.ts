/**
 * Collects this host's current view of the environment. It is computed once and shared by `status`, the findings and
 * the live stream.
 */
import type { ClusterError } from '../base/errors.ts';
import { hostNames } from '../member/host-names.ts';
import type { LeaseApi } from '../exclusive/api.ts';
import type { NodeApi } from '../node-api.ts';
import { zoneOffset } from '../base/time-zones.ts';
import { servicesOnStorage } from '../plan/data/data-placements.ts';
import { mayFailOver, isMassFailure } from '../plan/failover/failover.ts';
import { leaseNameOfService } from '../plan/leases/leases.ts';
import { alertsNow, type Acknowledgement, acknowledgementOf } from './alerts/alert-rows.ts';
import { alertsOfAll } from './alerts/alert.ts';
import type { ConflictRow } from '../answers/history.ts';
import type { EventRow, AlertRow } from '../answers/overview.ts';
import type { HostRow, RoleRow } from '../answers/host.ts';
import type { InstanceRow } from '../answers/service.ts';
import { hostRows, instanceRows, hasKnownState } from './state/host-rows.ts';
import type { ExclusiveRow, QuorumAnswer } from '../answers/lease.ts';
import { exclusiveRows } from './state/lease-rows.ts';
import { guardedServices, worldOf, type LeaseWorld } from './state/lease-view.ts';
import {
  drainedHosts,
  drainRemarks,
  waitingMoves,
  type DrainedHost,
  type WaitingMove,
} from './state/remaining-instances.ts';
import { overcommittedHosts, type Overcommitted } from '../plan/explain/overcommitted.ts';
import { lostPrimaries, type LostPrimary } from './state/storage-copies.ts';
import { quorumOf } from './state/quorum.ts';
import type { RowCache } from './state/row-cache.ts';
import { extraInstances, unheldStorage } from './services/service-rows.ts';
import type { ServiceStatus } from './services/service-status.ts';
import { problemsIn } from './alerts/service-problems.ts';
import { silentSince } from './state/unreachable-since.ts';
import { serviceStates, withServiceState } from './services/service-states.ts';
import type { HostView } from '../../crdt/model.ts';
import { backgroundWork, checkedProblems, hostNotes, raisesAlerts } from './checks.ts';
import type { ObjectRef, Problem, BackgroundWork } from '../base/problem.ts';
import { protectionOf } from './protection/protection.ts';
import type { Protection } from '../answers/protection.ts';
import { memoized } from '../../crdt/memoized.ts';
import { removedError, isHome } from '../member/self.ts';
import { conflictRows } from './state/conflict-rows.ts';
import { roleRows } from './state/role-rows.ts';
import { eventRows } from './state/event-rows.ts';
import { isPlanStale, stepsWaiting } from './plans/waiting-steps.ts';
import { kindOfProblem } from '../base/problem-codes/table.ts';

/**
 * How long an alarm event affects the status. Unlike an alert, an event has no end, so it counts only while it is
 * recent.
 */
const alarmFreshMs = 60_000;

export interface Situation {
  readonly cluster: string;
  readonly env: string;
  readonly self: string;
  /**
   * Why this host was removed from the cluster, or null if it is a member. A removed host has no information about
   * other hosts.
   */
  readonly removed: ClusterError | null;
  readonly world: LeaseWorld;
  readonly events: readonly EventRow[];
  readonly services: readonly ServiceStatus[];
  /** The instances on reachable hosts, as `ps` lists them. */
  readonly instances: readonly InstanceRow[];
  /**
   * Services that cannot fail over, because their placement rules or data tie them to their hosts. Computed only while
   * some host is dead, and otherwise empty.
   */
  readonly bound: ReadonlySet<string>;
  /** The plugins' notices, and the current problems of their checks that have raised an alert. */
  readonly checked: readonly Problem[];
  readonly background: readonly BackgroundWork[];
  readonly lostOriginals: readonly LostPrimary[];
  readonly protection: readonly Protection[];
  /** The instances on all hosts, including unreachable ones. */
  readonly everywhere: readonly InstanceRow[];
  /** Instances that are running on a host where they should not be. */
  readonly extra: readonly InstanceRow[];
  readonly hosts: readonly HostRow[];
  /** When each unreachable host was last seen (ISO 8601), by host name. */
  readonly silentSince: ReadonlyMap<string, string>;
  readonly roles: readonly RoleRow[];
  /** Recent alarm events whose cause has not been resolved. */
  readonly alarms: readonly EventRow[];
  readonly alerts: readonly AlertRow[];
  /** What each alert is about, by its ID. */
  readonly alertObjects: ReadonlyMap<string, readonly ObjectRef[]>;
  /** The IDs of alerts that were just detected but that no host has raised yet, so their start time is unknown. */
  readonly unraised: ReadonlySet<string>;
  readonly exclusive: readonly ExclusiveRow[];
  readonly unheldStorage: readonly string[];
  readonly quorum: QuorumAnswer;
  readonly problems: readonly string[];
  readonly unplaceable: readonly { readonly service: string; readonly slot: string }[];
  readonly conflicts: readonly ConflictRow[];
  readonly planIsStale: boolean;
  readonly drained: readonly DrainedHost[];
  /** Status lines about drained hosts. */
  readonly drains: readonly string[];
  readonly moves: readonly WaitingMove[];
  readonly overbooked: readonly Overcommitted[];
  readonly stepsWaiting: number;
  /** Looks up the acknowledgement of an alert or finding. */
  acknowledgement(id: string): Acknowledgement | null;
}

/**
 * Builds the current view of the environment. Callers that poll can pass `memory` to reuse rows, at the cost of stale
 * instance ages.
 */
export function situationOf(
  node: NodeApi,
  nowWallMs: number,
  leases: LeaseApi | null = null,
  memory?: RowCache,
): Situation {
  const world = worldOf(node, leases);
  const removed = removedError(node);
  const events = eventRows(node);
  const around = {
    world,
    events,
    cluster: node.clusterName,
    env: node.env,
    self: hostNames(node).get(node.self.host) ?? '',
    quorum: quorumOf(world),
    acknowledgement: (id: string) => acknowledgementOf(node, id),
  };
  if (removed !== null) return { ...nothing, ...around, removed };
  const guarded = guardedServices(world);
  // Compute the instance rows once, so that services and their instances are consistent with each other.
  const everywhere = instanceRows(node, { guarded, memory, all: true });
  const instances = everywhere.filter(hasKnownState(node, guarded));
  const services = serviceStates(world, instances, memory);
  const protection = protectionOf(world);
  const hosts = hostRows(node).map((row) => ({ ...row, ...hostNotes(node, row.id, nowWallMs) }));
  // The plugins' hooks run first, so that the alerts include their errors.
  const [checked, background] = [checkedIn(node, nowWallMs), backgroundWork(node)];
  const alerts = alertsNow(node, leases, { nowWallMs, services: problemsIn(services) });
  const time = { wallMs: nowWallMs, offsetOf: zoneOffset };
  const drained = drainedHosts(node, time);
  const committed = node.committedPlan();
  return {
    ...around,
    removed,
    services,
    instances,
    everywhere: withServiceState(everywhere, services),
    bound: boundIn(node),
    checked,
    background,
    lostOriginals: lostPrimaries(node),
    protection,
    extra: unwanted(node, guarded.size === 0 ? instances : instanceRows(node, {})),
    hosts,
    silentSince: silentSince(node, { hosts, events, alerts: alerts.rows, wallMs: nowWallMs }),
    roles: roleRows(node),
    alarms: alarmsIn(events, world, nowWallMs),
    alerts: alerts.rows,
    alertObjects: alerts.objects,
    unraised: alerts.unraised,
    exclusive: limitedByProtection(exclusiveRows(world), protection, world),
    unheldStorage: unheldStorage(node),
    problems: node.envView().problems.map((problem) => problem.detail),
    unplaceable: committed?.plan.unplaceable ?? [],
    conflicts: conflictRows(node),
    planIsStale: isPlanStale(node),
    drained,
    drains: drainRemarks(drained, nowWallMs),
    moves: waitingMoves(node, time),
    overbooked: committed === null ? [] : overbookedIn(committed),
    stepsWaiting: stepsWaiting(node),
  };
}

const nothing: Omit<
  Situation,
  'cluster' | 'env' | 'self' | 'quorum' | 'removed' | 'acknowledgement' | 'world' | 'events'
> = {
  services: [],
  instances: [],
  everywhere: [],
  bound: new Set(),
  checked: [],
  background: [],
  lostOriginals: [],
  protection: [],
  extra: [],
  hosts: [],
  silentSince: new Map(),
  roles: [],
  alarms: [],
  alerts: [],
  alertObjects: new Map(),
  unraised: new Set(),
  exclusive: [],
  unheldStorage: [],
  problems: [],
  unplaceable: [],
  conflicts: [],
  planIsStale: false,
  drained: [],
  drains: [],
  moves: [],
  overbooked: [],
  stepsWaiting: 0,
};

/** Caches which hosts each plan overcommits, because the status is recomputed on every poll. */
const overbookedIn = memoized(overcommittedHosts);

/** Returns the instances that should not be running. Draining instances are left out, because they stop without help. */
function unwanted(node: NodeApi, instances: readonly InstanceRow[]): readonly InstanceRow[] {
  return extraInstances(node, instances).filter(({ isLeaving }) => isLeaving !== true);
}

/** A service tolerates no failure while its project is not protected, however many hosts could take its lease. */
function limitedByProtection(
  rows: readonly ExclusiveRow[],
  all: readonly Protection[],
  { view }: LeaseWorld,
): readonly ExclusiveRow[] {
  const reasons = new Map(all.map(({ project, reasons: [first] }) => [project, first]));
  return rows.map((row) => {
    const { source = '', follows = row.service } = view.services.get(row.service) ?? {};
    const reason = reasons.get(reasons.has(source) ? source : follows);
    return reason === undefined || row.survives < 1
      ? row
      : { ...row, survives: 0, limit: `${reason.subject} ${reason.text}` };
  });
}

function boundIn(node: NodeApi): ReadonlySet<string> {
  const inputs = node.committedPlan()?.inputs;
  if (inputs === undefined || node.hosts().every(({ liveness }) => liveness !== 'dead'))
    return new Set();
  const onStorage = servicesOnStorage(inputs);
  const isManual = node.envView().failover === 'manual';
  return new Set(
    inputs.services
      .filter((service) => leaseNameOfService(service.id, inputs) === null)
      .filter((service) => isManual || onStorage.has(service.id) || !mayFailOver(service))
      .map(({ name }) => name),
  );
}

function checkedIn(node: NodeApi, nowMs: number): readonly Problem[] {
  const raised = new Set(alertsOfAll(node).map(({ alert }) => alert.kind));
  return checkedProblems(node, nowMs, (check) => {
    const isShared = kindOfProblem(check.code).isLocal !== true;
    return raisesAlerts(check) ? isShared && raised.has(check.code) : isShared || isHome(node);
  });
}

function alarmsIn(
  events: readonly EventRow[],
  world: LeaseWorld,
  nowWallMs: number,
): readonly EventRow[] {
  const { node } = world;
  const known = node.hosts();
  return events.filter(
    (event) =>
      event.severity === 'alarm' &&
      nowWallMs - Date.parse(event.at) < alarmFreshMs &&
      !isOfDeleted(event, world) &&
      !isPastAlarm(event, known),
  );
}

/** Whether the event is about a lease whose service or storage has since been deleted. */
function isOfDeleted({ details }: EventRow, { subjects }: LeaseWorld): boolean {
  const lease = details?.['lease'];
  if (typeof lease !== 'string' || !/^(service|storage)\//.test(lease)) return false;
  return !subjects.some(({ name, objects }) => name === lease && objects.length > 0);
}

/**
 * Whether the cause of an alarm event has been resolved, even if the host that raised it has not noticed the recovery
 * yet. `hosts` are all hosts of the environment.
 */
function isPastAlarm({ kind, host }: EventRow, hosts: readonly HostView[]): boolean {
  const others = hosts.filter(({ name, liveness }) => name !== host && liveness !== 'left');
  const dead = others.filter(({ liveness }) => liveness === 'dead');
  const isBack = hosts.some(({ name, liveness }) => name === host && liveness === 'alive');
  if (kind === 'failover.brake') return !isMassFailure(dead.length, others.length);
  if (kind === 'failover.isolated') return isBack && dead.length < others.length;
  // A daemon reports its own outage after it has restarted, so the alarm is resolved as soon as the host is alive.
  return kind === 'lease.daemon-down' && isBack;
}

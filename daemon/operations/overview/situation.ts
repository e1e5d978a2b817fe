/** The environment as this host knows it now, worked out once for all who tell of it: `status`, the findings and the live stream. */
import type { ClusterError } from '../../errors.ts';
import { hostNames } from '../../host-names.ts';
import type { LeaseApi } from '../../exclusive/api.ts';
import type { CommittedPlan, NodeApi } from '../../node-api.ts';
import { zoneOffset } from '../../time-zones.ts';
import { servicesOnStorage } from '../../plan/data-places.ts';
import { mayFailOver } from '../../plan/failover.ts';
import { leaseNameOfService } from '../../plan/leases.ts';
import { alertCopies } from '../../alerts/storage.ts';
import type { Acknowledgement } from './alert-rows.ts';
import { acknowledgementOf, alertsNow } from './alert-rows.ts';
import type { ConflictRow } from '../history/history-answers.ts';
import type { EventRow, AlertRow } from './overview-answers.ts';
import type { HostRow, RoleRow } from '../hosts/host-answers.ts';
import type { InstanceRow } from '../services/service-answers.ts';
import { envDoc, removedError } from '../member-access.ts';
import { conflictRows } from '../history/conflicts.ts';
import { eventRows } from './events.ts';
import { exclusiveServices, hostRows, instanceRows, isHeardOf } from '../hosts/host-rows.ts';
import type { ExclusiveRow, QuorumAnswer } from '../leases/lease-answers.ts';
import { exclusiveRows } from '../leases/lease-rows.ts';
import { guardedServices, worldOf } from '../leases/lease-world.ts';
import type { LeaseWorld } from '../leases/lease-world.ts';
import { drainedHosts, drainRemarks } from '../hosts/left-work.ts';
import type { DrainedHost } from '../hosts/left-work.ts';
import { waitingMoves } from '../hosts/waiting-moves.ts';
import type { WaitingMove } from '../hosts/waiting-moves.ts';
import { overbookedHosts } from '../../plan/overbooked.ts';
import type { Overbooked } from '../../plan/overbooked.ts';
import { lostOriginals } from '../storage/lost-original.ts';
import type { LostOriginal } from '../storage/lost-original.ts';
import { isPastAlarm } from './past-alarms.ts';
import { isPlanStale, stepsWaiting } from '../planning/planning.ts';
import { quorumOf } from '../environments/quorum.ts';
import { roleRows } from '../hosts/role.ts';
import type { RowMemory } from '../row-memory.ts';
import { extraInstances, serviceStandings, unheldStorage } from '../services/service-rows.ts';
import type { ServiceStanding } from '../services/service-standing.ts';
import { troublesIn } from '../services/service-troubles.ts';
import { silentAlertKind, silentSince } from '../hosts/silence.ts';
import { withRefusals } from '../leases/untaken.ts';
import { withoutVoters } from '../leases/voterless.ts';

/** An alarm among the events is over when it is written: it counts as a difference only while it is new. Alerts last. */
const alarmFreshMs = 60_000;

export interface Situation {
  readonly cluster: string;
  readonly env: string;
  readonly self: string;
  /** Why this host is out of the cluster; then it hears nobody, and says nothing of others. Null: it is a member. */
  readonly removed: ClusterError | null;
  readonly world: LeaseWorld;
  readonly events: readonly EventRow[];
  readonly services: readonly ServiceStanding[];
  /** Of hosts that answer, as `ps` lists them. */
  readonly instances: readonly InstanceRow[];
  /** Services that are in no plan yet. */
  readonly unplanned: ReadonlySet<string>;
  /** By exclusive service: the dead host that held its lease last. */
  readonly lost: ReadonlyMap<string, string>;
  /** Services that no other host takes over, since their places or files are bound to their hosts. Empty while no host is dead. */
  readonly bound: ReadonlySet<string>;
  /** Names of hosts that the plan has work for. */
  readonly homes: ReadonlySet<string>;
  /** By storage of which nobody else has a copy: the dead host that should have one. */
  readonly uncopied: ReadonlyMap<string, string>;
  readonly lostOriginals: readonly LostOriginal[];
  /** Titles of leases by their names. */
  readonly titles: ReadonlyMap<string, string>;
  /** Titles of leases that no host takes by itself, since an operator has frozen them. */
  readonly frozen: ReadonlySet<string>;
  /** Of all hosts, also of those that are not heard. */
  readonly everywhere: readonly InstanceRow[];
  /** Instances that run and are not wanted there. */
  readonly extra: readonly InstanceRow[];
  readonly hosts: readonly HostRow[];
  /** By name of the host, ISO 8601. */
  readonly silentSince: ReadonlyMap<string, string>;
  readonly roles: readonly RoleRow[];
  /** Of the events, those that are still so. */
  readonly alarms: readonly EventRow[];
  readonly alerts: readonly AlertRow[];
  /** Ids of alerts that no host has raised yet, so that nobody knows since when they last. */
  readonly unraised: ReadonlySet<string>;
  readonly exclusive: readonly ExclusiveRow[];
  readonly unheldStorage: readonly string[];
  readonly quorum: QuorumAnswer;
  readonly problems: readonly string[];
  readonly unplaceable: readonly { readonly service: string; readonly slot: string }[];
  readonly conflicts: readonly ConflictRow[];
  readonly planIsStale: boolean;
  readonly drained: readonly DrainedHost[];
  /** See `StatusAnswer`. */
  readonly drains: readonly string[];
  readonly moves: readonly WaitingMove[];
  readonly overbooked: readonly Overbooked[];
  readonly stepsWaiting: number;
  /** By id of an alert or finding. */
  acknowledgement(id: string): Acknowledgement | null;
}

/** `memory`: of whoever looks again and again; ages of instances are not those of now then. */
export function situationOf(
  node: NodeApi,
  nowWallMs: number,
  leases: LeaseApi | null = null,
  memory?: RowMemory,
): Situation {
  const world = worldOf(node, leases);
  const removed = removedError(node);
  const reader = node.reader(envDoc(node));
  const events = eventRows(node);
  const around = {
    world,
    events,
    cluster: node.clusterName,
    env: node.env,
    self: hostNames(node).get(node.self.host) ?? '',
    quorum: quorumOf(world),
    acknowledgement: (id: string) => acknowledgementOf(reader, id),
  };
  if (removed !== null) return { ...nothing, ...around, removed };
  const guarded = guardedServices(world);
  // One look for a service and for its instances: they are shown side by side.
  const everywhere = instanceRows(node, { guarded, memory, all: true });
  const instances = everywhere.filter(isHeardOf(node, guarded));
  const services = withoutVoters(
    withRefusals(serviceStandings(node, guarded, instances, memory), world),
    world,
    around.quorum,
  );
  const hosts = hostRows(node);
  const alerts = alertsNow(node, leases, { nowWallMs, services: troublesIn(services) });
  const committed = node.committedPlan();
  return {
    ...around,
    removed,
    services,
    instances,
    everywhere,
    unplanned: unplannedIn(node),
    lost: lostWith(node),
    bound: boundIn(node),
    homes: homesIn(node),
    uncopied: uncopiedBy(node, alerts.rows),
    lostOriginals: lostOriginals(node),
    titles: new Map(world.subjects.map(({ name, title }) => [name, title])),
    frozen: frozenIn(world),
    extra: unwanted(node, guarded.size === 0 ? instances : instanceRows(node, {})),
    hosts,
    silentSince: silentSince(node, {
      hosts,
      events,
      quiet: new Set(
        alerts.rows.flatMap((row) => (row.kind === silentAlertKind ? [row.subject] : [])),
      ),
      wallMs: nowWallMs,
    }),
    roles: roleRows(node),
    alarms: alarmsIn(events, world, nowWallMs),
    alerts: alerts.rows,
    unraised: alerts.unraised,
    exclusive: exclusiveRows(world),
    unheldStorage: unheldStorage(node),
    problems: node.envView().problems.map((problem) => problem.detail),
    unplaceable: committed?.plan.unplaceable ?? [],
    conflicts: conflictRows(node),
    planIsStale: isPlanStale(node),
    ...placingIn(node, nowWallMs),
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
  unplanned: new Set(),
  lost: new Map(),
  bound: new Set(),
  homes: new Set(),
  uncopied: new Map(),
  lostOriginals: [],
  titles: new Map(),
  frozen: new Set(),
  extra: [],
  hosts: [],
  silentSince: new Map(),
  roles: [],
  alarms: [],
  alerts: [],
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

/** Asked at every look, and the same for as long as the plan is. */
const overbookedBy = new WeakMap<CommittedPlan, readonly Overbooked[]>();

function overbookedIn(committed: CommittedPlan): readonly Overbooked[] {
  const found = overbookedBy.get(committed) ?? overbookedHosts(committed);
  overbookedBy.set(committed, found);
  return found;
}

function placingIn(
  node: NodeApi,
  wallMs: number,
): Pick<Situation, 'drained' | 'drains' | 'moves' | 'overbooked'> {
  const time = { wallMs, offsetOf: zoneOffset };
  const drained = drainedHosts(node, time);
  const committed = node.committedPlan();
  return {
    drained,
    drains: drainRemarks(drained, wallMs),
    moves: waitingMoves(node, time),
    overbooked: committed === null ? [] : overbookedIn(committed),
  };
}

/** One that leaves is on its way, and nobody has to do anything. */
function unwanted(node: NodeApi, instances: readonly InstanceRow[]): readonly InstanceRow[] {
  return extraInstances(node, instances).filter(({ isLeaving }) => isLeaving !== true);
}

function unplannedIn(node: NodeApi): ReadonlySet<string> {
  const planned = new Set((node.committedPlan()?.inputs.services ?? []).map(({ id }) => id));
  return new Set(
    [...node.envView().services.values()].flatMap(({ id, name }) =>
      planned.has(id) ? [] : [name],
    ),
  );
}

/** A lease goes to another host when the time of its holder is over: until then nobody else has it. */
function lostWith(node: NodeApi): ReadonlyMap<string, string> {
  const dead = new Map(
    node.hosts().flatMap(({ id, name, liveness }) => (liveness === 'dead' ? [[id, name]] : [])),
  );
  if (dead.size === 0) return new Map();
  return new Map(
    [...exclusiveServices(node)].flatMap(([service, { holder }]) => {
      const name = holder === null ? undefined : dead.get(holder.host);
      return name === undefined ? [] : [[service, name] as const];
    }),
  );
}

function boundIn(node: NodeApi): ReadonlySet<string> {
  const inputs = node.committedPlan()?.inputs;
  if (inputs === undefined || node.hosts().every(({ liveness }) => liveness !== 'dead'))
    return new Set();
  const onStorage = servicesOnStorage(inputs);
  return new Set(
    inputs.services
      .filter((service) => leaseNameOfService(service.id, inputs) === null)
      .filter((service) => onStorage.has(service.id) || !mayFailOver(service))
      .map(({ name }) => name),
  );
}

function homesIn(node: NodeApi): ReadonlySet<string> {
  const names = hostNames(node);
  const hosts = new Set((node.committedPlan()?.plan.placements ?? []).map(({ host }) => host));
  return new Set([...hosts].flatMap((host) => names.get(host) ?? []));
}

/** Where a host that answers could have a copy and has none, the trouble is another. */
function uncopiedBy(node: NodeApi, alerts: readonly AlertRow[]): ReadonlyMap<string, string> {
  if (!alerts.some(({ kind }) => kind === 'no-copy')) return new Map();
  const dead = new Set(
    node.hosts().flatMap(({ name, liveness }) => (liveness === 'dead' ? [name] : [])),
  );
  return new Map(
    alertCopies(node)
      .filter(({ others }) => others.every(({ name }) => dead.has(name)))
      .flatMap(({ storage, others: [first] }) =>
        first === undefined ? [] : [[storage, first.name] as const],
      ),
  );
}

function frozenIn({ view, subjects }: LeaseWorld): ReadonlySet<string> {
  return new Set(
    subjects
      .filter(({ settings }) => view.isFrozen || settings?.isFrozen === true)
      .map(({ title }) => title),
  );
}

function alarmsIn(
  events: readonly EventRow[],
  world: LeaseWorld,
  nowWallMs: number,
): readonly EventRow[] {
  const { node } = world;
  const known = node.hosts().filter((host) => host.env === node.env);
  return events.filter(
    (event) =>
      event.severity === 'alarm' &&
      nowWallMs - Date.parse(event.at) < alarmFreshMs &&
      !isOfDeleted(event, world) &&
      !isPastAlarm(event, known),
  );
}

/** Of a lease whose service or storage is gone since. */
function isOfDeleted({ details }: EventRow, { subjects }: LeaseWorld): boolean {
  const lease = details?.['lease'];
  if (typeof lease !== 'string' || !/^(service|storage)\//.test(lease)) return false;
  return !subjects.some(({ name, objects }) => name === lease && objects.length > 0);
}

/**
 * Builds the host and instance rows of API responses from the member list, host settings, and each host's published
 * status and reachability.
 */
import { putSecretsAdvice } from '../../../crdt/files/secrets.ts';
import { type HostFact, hostTopic } from '../../../crdt/facts/host-fact.ts';
import { type InstanceFact, instancesTopic } from '../../../crdt/facts/instances-fact.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import { compareText } from '../../../crdt/codec.ts';
import type { LeaseName } from '../../lease/model.ts';
import type { NodeApi } from '../../node-api.ts';
import { leaseSubjects, type Holder } from '../../plan/leases/leases.ts';
import { isJob } from '../../plan/render/render-settings.ts';
import type { HostRow, HostState } from '../../answers/host.ts';
import type { InstanceRow, AwaitedSecrets } from '../../answers/service.ts';
import { isoTime } from '../../base/format-time.ts';
import { activeRollouts, unrecoverableFailure } from '../services/rollout-progress.ts';
import type { RowCache } from './row-cache.ts';
import { evaluateInstance, evaluateWaiting, type AwaitedFiles } from '../services/conditions.ts';
import { reportedServices } from '../services/reported-services.ts';
import { reasonFields } from '../../../crdt/facts/instance-reason.ts';
import { isWitness } from '../../../crdt/witness-hosts.ts';
import { inventoryTopic } from '../../../crdt/facts/inventory-fact.ts';
import { namesTopic } from '../../../crdt/facts/names-fact.ts';
import { isComposeService } from '../../../crdt/projects/ownership.ts';
import { envMembers } from '../../exclusive/members.ts';
import { alertsOfAll, objectsOf } from '../alerts/alert.ts';
import { definedFields } from '../../base/defined.ts';

export function hostFactOf(node: NodeApi, host: HostView): HostFact | null {
  return node.fact(hostTopic, host.node)?.value ?? null;
}

export function instancesOf(
  node: NodeApi,
  host: HostView,
): { instances: readonly InstanceFact[]; ageMs: number; atMs: number | null } {
  const entry = node.fact(instancesTopic, host.node);
  const fact = entry?.value;
  return { instances: fact?.instances ?? [], ageMs: entry?.ageMs ?? 0, atMs: fact?.atMs ?? null };
}

/**
 * Returns the state of a host. Whether it is reachable takes priority over what it reports, because a dead host's last
 * report is out of date.
 */
export function hostState(node: NodeApi, host: HostView): HostState {
  if (host.liveness !== 'alive') return host.liveness;
  const fact = hostFactOf(node, host);
  if (fact === null) return unreadyState(node, host);
  if (fact.isLeaving) return 'draining';
  if (host.isDrained || fact.isDraining) return isDrainDone(node, host) ? 'drained' : 'draining';
  return fact.isReady ? 'ready' : unreadyState(node, host);
}

/** A host that is in the plan, or has reported its containers, has joined already, so its daemon was only restarted. */
function unreadyState(node: NodeApi, host: HostView): HostState {
  const isPlanned = node.committedPlan()?.inputs.hosts.some(({ id }) => id === host.id) === true;
  return isPlanned || node.fact(instancesTopic, host.node) !== null ? 'starting' : 'joining';
}

/**
 * Whether a host's drain is complete: the active plan accounts for the drain, and all instances that the plan moves
 * away have stopped on the host.
 */
function isDrainDone(node: NodeApi, host: HostView): boolean {
  const committed = node.committedPlan();
  if (committed === null) return true;
  const planned = committed.inputs.hosts.find(({ id }) => id === host.id);
  if (planned !== undefined && !planned.isDrained) return false;
  const stays = new Set(
    committed.plan.placements
      .filter((placement) => placement.host === host.id)
      .map((placement) => `${placement.serviceName}-${placement.slot}`),
  );
  return instancesOf(node, host).instances.every(
    ({ instance, state }) => stays.has(instance) || state === 'exited',
  );
}

/** Returns all hosts sorted by name, except those that have left the cluster. */
export function hostRows(node: NodeApi): HostRow[] {
  const lastSeen = new Map(node.members().map((member) => [member.host, member.lastSeenMs]));
  return envMembers(node)
    .map((host) => hostRow(node, host, lastSeen.get(host.id) ?? null))
    .toSorted((a, b) => compareText(a.name, b.name));
}

export function hostRow(node: NodeApi, host: HostView, lastSeenMs: number | null): HostRow {
  const fact = hostFactOf(node, host);
  const state = hostState(node, host);
  const isSelf = host.id === node.self.host;
  const listed = fact === null ? [] : [fact.advertise, ...fact.addresses];
  return {
    id: host.id,
    name: host.name,
    state,
    spare: state === 'ready' && host.roles.length === 0 && !isWitness(host),
    ...(isWitness(host) && { isWitness: true }),
    env: host.env,
    roles: host.roles,
    addresses: [...new Set(listed.filter((address) => address !== ''))],
    version: fact?.version ?? null,
    lastSeenMs: isSelf ? 0 : lastSeenMs,
    // Hide keys with an empty value, which is how an operator removes metadata that the host supplied when it joined.
    meta: Object.fromEntries(Object.entries(host.meta).filter(([, value]) => value !== '')),
    inventory: node.fact(inventoryTopic, host.node)?.value ?? null,
    isSelf,
    ...(fact?.engine === 'absent' || fact?.engine === 'hung' ? { engineFault: fact.engine } : {}),
  };
}

/** Returns the lease and its last known holder for each exclusive service in the committed plan. */
export function exclusiveServices(
  node: NodeApi,
): ReadonlyMap<string, { readonly lease: LeaseName; readonly holder: Holder | null }> {
  const inputs = node.committedPlan()?.inputs;
  const subjects = inputs === undefined ? [] : [...leaseSubjects(inputs).values()];
  if (subjects.length === 0) return new Map();
  const holders = node.leaseHolders();
  return new Map(
    subjects.flatMap(({ lease, services }) =>
      services.map(({ name }) => [name, { lease, holder: holders.get(lease) ?? null }] as const),
    ),
  );
}

const daemonGone =
  "last known status: the host's daemon is not responding, but its guard process is";

/**
 * Container states of an exclusive service that are shown as "standby" on hosts that do not hold its lease. On the host
 * that holds the lease, they mean that the service is down.
 */
const waitingStates = new Set(['waiting', 'created', 'exited']);

/**
 * Exclusive services that keep running on a host whose daemon is unresponsive, because the host's guard process still
 * holds their lease. Maps each service name to that holder.
 */
export type GuardedServices = ReadonlyMap<string, Holder>;

interface InstanceFilter {
  readonly service?: string | undefined;
  readonly host?: HostView | undefined;
  readonly all?: boolean;
  readonly guarded?: GuardedServices;
  /**
   * For each service that cannot start because its data is on a dead host, where that data is. The service's instances
   * are listed under that host, with the reason.
   */
  readonly awaited?: ReadonlyMap<string, AwaitedFiles>;
  /**
   * A cache of earlier rows. A row is reused if nothing but its age has changed, so the ages in cached rows are out of
   * date.
   */
  readonly memory?: RowCache | undefined;
}

/**
 * Returns the instances of all hosts, as reported by their container engines. Instances on dead hosts are included only
 * with `all`, in the state 'unknown'. If a dead host's guard process still holds a lease, its instances keep their last
 * reported state.
 */
export function instanceRows(node: NodeApi, filter: InstanceFilter): InstanceRow[] {
  const exclusive = exclusiveServices(node);
  const services = reportedServices(node);
  const { memory } = filter;
  const idle = idleServices(node);
  const turns = rolloutSlots(node);
  const inputs = { node, services, exclusive, filter, idle, turns };
  const holders =
    memory === undefined || exclusive.size === 0 ? '' : JSON.stringify([...exclusive]);
  const guards =
    memory === undefined
      ? ''
      : [...(filter.guarded ?? [])].map(([name, by]) => `${name} ${by.host} ${by.epoch}`).join();
  return envMembers(node)
    .flatMap((host) => {
      if (filter.host !== undefined && filter.host.id !== host.id) return [];
      const { instances } = instancesOf(node, host);
      const make = (): readonly InstanceRow[] => rowsOfHost(host, inputs);
      if (memory === undefined) return make();
      const taken = node.fact(namesTopic, host.node)?.value;
      const parts = [host.name, host.liveness, services, holders, taken, guards, [...idle].join()];
      for (const [key, state] of turns) if (key.endsWith(` ${host.name}`)) parts.push(key, state);
      return memory.keep(instances, parts, make, areCacheable);
    })
    .toSorted(
      (a, b) =>
        compareText(a.service, b.service) ||
        compareText(a.instance, b.instance) ||
        compareText(a.host, b.host),
    );
}

/**
 * Returns the services in which no instance listens on any of its ports. One listening instance is enough, because the
 * others may be standbys. For Compose services only published ports count.
 */
function idleServices(node: NodeApi): ReadonlySet<string> {
  const running = envMembers(node).flatMap((host) =>
    instancesOf(node, host).instances.filter(({ state }) => state === 'running'),
  );
  const isIdle = ({ idlePort }: InstanceFact): boolean => idlePort !== undefined;
  const idle = new Set(running.filter(isIdle).map(({ service }) => service));
  if (idle.size === 0) return idle;
  const open = new Set(running.filter((one) => !isIdle(one)).map(({ service }) => service));
  const services = reportedServices(node);
  return new Set(
    [...idle].filter((name) => {
      const service = services.get(name);
      if (service === undefined || open.has(name)) return false;
      return !isComposeService(service) || service.ports.some(({ host }) => host !== undefined);
    }),
  );
}

/**
 * Returns a filter that drops instances on dead hosts, whose state is unknown. An instance is kept if the host's guard
 * process still holds its lease, which shows that only the daemon is down.
 */
export function hasKnownState(
  node: NodeApi,
  guarded: GuardedServices,
): (row: Pick<InstanceRow, 'service' | 'host'>) => boolean {
  const dead = new Map(
    node.hosts().flatMap(({ id, name, liveness }) => (liveness === 'dead' ? [[name, id]] : [])),
  );
  return ({ service, host }) => !dead.has(host) || guarded.get(service)?.host === dead.get(host);
}

/**
 * Whether the rows can be cached. Rows of instances that have exited cannot, because their status depends on the time
 * since the exit. Nor can those that wait for secrets, because the cause depends on alerts.
 */
function areCacheable(rows: readonly InstanceRow[]): boolean {
  return rows.every((row) => row.lastEnd === null && row.awaitedSecrets === undefined);
}

interface RowInputs {
  readonly node: NodeApi;
  readonly services: ReadonlyMap<string, Service>;
  readonly exclusive: ReturnType<typeof exclusiveServices>;
  readonly filter: InstanceFilter;
  readonly idle: ReadonlySet<string>;
  readonly turns: ReturnType<typeof rolloutSlots>;
}

function rowsOfHost(host: HostView, inputs: RowInputs): readonly InstanceRow[] {
  const { node, filter } = inputs;
  const { instances, ageMs, atMs } = instancesOf(node, host);
  const report = { host, ageMs, atMs, closed: closedPorts(node, host) };
  return instances
    .filter(({ service }) => (filter.service ?? service) === service)
    .flatMap((fact) => rowWithCondition(fact, report, inputs) ?? []);
}

/** Returns the instances that a rollout is replacing or has yet to replace, keyed by '<instance> <host>'. */
function rolloutSlots(node: NodeApi): ReadonlyMap<string, 'waiting' | 'replacing'> {
  const states = new Map<string, 'waiting' | 'replacing'>();
  for (const { slots } of activeRollouts(node).values())
    for (const { instance, host, state } of slots)
      if (state === 'waiting' || state === 'replacing') states.set(`${instance} ${host}`, state);
  return states;
}

interface HostReport {
  readonly host: HostView;
  readonly ageMs: number;
  readonly atMs: number | null;
  readonly closed: ReturnType<typeof closedPorts>;
}

/** Returns null for an instance on a dead host that the filter does not ask for. */
function rowWithCondition(
  fact: InstanceFact,
  { host, ageMs, atMs, closed }: HostReport,
  { node, services, exclusive, filter, idle, turns }: RowInputs,
): InstanceRow | null {
  const guard = filter.guarded?.get(fact.service);
  const isGuarded = host.liveness === 'dead' && guard?.host === host.id;
  const isGone = host.liveness === 'dead' && !isGuarded;
  const files = filter.awaited?.get(fact.service);
  const isAwaited = isGone && files?.host === host.name;
  if (isGone && filter.all !== true && !isAwaited) return null;
  const service = services.get(fact.service);
  const held = exclusive.get(fact.service);
  const turn = turns.get(`${fact.instance} ${host.name}`);
  const mayEnd = service !== undefined && isJob(service);
  const failure = unrecoverableFailure(node, fact);
  const row = {
    ...instanceRow(fact, host, { isGone, ageMs, atMs, mayEnd }),
    ports: withProtocols(fact.ports, service),
    closedPort: closed.get(fact.service) ?? null,
    isDue: fact.isDue === true || awaitsReplacement(fact, turn),
    ...(idle.has(fact.service) && fact.idlePort !== undefined && { idlePort: fact.idlePort }),
    ...(!isGone && fact.missingSecrets && { awaitedSecrets: awaitedSecrets(node, host, fact) }),
    ...(failure !== null && {
      ...reasonFields({
        code: 'NOT_SERVING',
        text: `the new version did not become ready (${failure})`,
      }),
      reasonDetails: {},
    }),
  };
  const leased = isGuarded
    ? { ...row, epoch: guard.epoch, reason: row.reason ?? daemonGone }
    : held === undefined || isGone
      ? row
      : underLease(row, host, held.holder);
  const { row: shown, remark } =
    service?.run === undefined ? { row: leased, remark: null } : asJobInstance(leased, fact);
  const isStopped = service?.isEnabled === false;
  // If no host holds the service's lease and this instance has exited before, it failed here. Showing it as a standby
  // would hide the failure.
  const isTried = held?.holder === null && leased.state === 'standby' && shown.lastEnd !== null;
  const state = isTried ? 'exited' : shown.state;
  const judged = evaluateInstance({
    ...shown,
    image: service?.image ?? shown.image,
    state,
    isStopped,
    isJob: mayEnd,
    isWaiting: turn === 'waiting',
    isOfCompose: service !== undefined && isComposeService(service),
  });
  const cause = isAwaited
    ? evaluateWaiting(fact.instance, files).cause
    : isGone
      ? `${host.name} is unreachable`
      : (judged.cause ?? (isStopped ? null : remark));
  return { ...shown, condition: judged.state, cause };
}

/**
 * Whether the instance still runs the old version during a rollout. A failing container is assumed to be the new
 * version, although the rollout still lists the instance as being replaced.
 */
function awaitsReplacement({ state, health }: InstanceFact, turn: string | undefined): boolean {
  return (
    turn === 'waiting' || (turn === 'replacing' && state === 'running' && health !== 'unhealthy')
  );
}

function withProtocols(
  ports: InstanceFact['ports'],
  service: Service | undefined,
): InstanceRow['ports'] {
  const overUdp = new Set(
    service?.ports.flatMap(({ name, protocol }) => (protocol === 'udp' ? name : [])),
  );
  if (overUdp.size === 0) return ports;
  return ports.map((port) => (overUdp.has(port.name) ? { ...port, protocol: 'udp' } : port));
}

/** Returns an error message for each service whose port is in use by another program on the host. */
function closedPorts(node: NodeApi, host: HostView): ReadonlyMap<string, string> {
  const { faults = [] } = node.fact(namesTopic, host.node)?.value ?? {};
  return new Map(
    faults
      .filter(({ code }) => code === 'PORT_TAKEN')
      .map(({ item, message }) => [item.split('/')[0]!, message || 'one of its ports is in use']),
  );
}

function underLease(row: InstanceRow, host: HostView, holder: Holder | null): InstanceRow {
  if (holder?.host === host.id) return { ...row, epoch: holder.epoch };
  // No host can acquire the lease without the secrets, so showing a standby would hide the cause.
  if (holder === null && row.awaitedSecrets !== undefined) return row;
  return waitingStates.has(row.state) ? { ...row, state: 'standby' } : row;
}

function instanceRow(
  fact: InstanceFact,
  host: HostView,
  seen: { isGone: boolean; ageMs: number; atMs: number | null; mayEnd: boolean },
): Omit<InstanceRow, 'closedPort' | 'ports'> {
  const { reasonCode, reasonDetails, engineSaid, progress } = fact;
  const isRight = fact.state === 'running' && (fact.health === 'none' || fact.health === 'healthy');
  // Count the uptime from the last exit if that is later than the start time, because a busy host can report an exit
  // before the restart that followed.
  const sinceMs = Math.max(fact.sinceMs, fact.lastEnd?.atMs ?? 0);
  // Measure the uptime with the reporting host's clock only, to avoid clock skew.
  const ranMs = Math.max(0, (seen.atMs ?? sinceMs) - sinceMs);
  return {
    service: fact.service,
    host: host.name,
    instance: fact.instance,
    state: seen.isGone ? 'unknown' : isDone(fact, seen.mayEnd) ? 'done' : fact.state,
    health: seen.isGone ? 'none' : fact.health,
    image: fact.image,
    epoch: null,
    since: fact.sinceMs > 0 ? isoTime(fact.sinceMs) : null,
    restarts: fact.restarts,
    reason: fact.reason ?? null,
    ...definedFields({ reasonCode, reasonDetails, engineSaid, progress }),
    ageMs: Math.round(seen.ageMs),
    slot: fact.slot,
    containerId: fact.containerId,
    steadyMs: isRight && !seen.isGone ? Math.round(ranMs + seen.ageMs) : 0,
    lastEnd: fact.lastEnd ?? null,
    healthAnswer: fact.healthAnswer ?? null,
    ...(fact.healthOutput === undefined ? {} : { healthOutput: fact.healthOutput }),
    ...(!seen.isGone && fact.kernelProblem && { kernelProblem: fact.kernelProblem }),
    isDue: fact.isDue === true,
    ...(fact.isLeaving === true ? { isLeaving: true as const } : {}),
    condition: 'unknown',
    cause: null,
  };
}

/**
 * Whether the instance has completed successfully. Hosts that run the first Trellis release set `isDone` late, so check
 * the exit code too.
 */
function isDone(fact: InstanceFact, mayEnd: boolean): boolean {
  if (fact.isDone === true) return true;
  return mayEnd && fact.isDue !== true && fact.state === 'exited' && fact.lastEnd?.exitCode === 0;
}

/**
 * Adjusts the row of a job's container, with an optional remark for a job that has no problem. Between runs the
 * container is created but not started, which is shown as standby.
 */
function asJobInstance(
  row: InstanceRow,
  fact: InstanceFact,
): { readonly row: InstanceRow; readonly remark: string | null } {
  if (row.state === 'running') {
    const remark = `${fact.instance} is still running the previous version; the change applies from the next run`;
    return { row: { ...row, isDue: false }, remark: fact.isDue === true ? remark : null };
  }
  const isHolder = row.epoch !== null;
  if (row.state !== 'done' || (isHolder && fact.state === 'exited')) return { row, remark: null };
  const remark = isHolder ? `${fact.instance} is waiting for its next run` : null;
  return { row: { ...row, state: 'standby' }, remark };
}

/** Takes the cause from the alerts of the secrets plugin, so that each cause has one alert however many services wait. */
function awaitedSecrets(
  node: NodeApi,
  { name: host }: HostView,
  fact: InstanceFact,
): AwaitedSecrets {
  const { service, missingSecrets: names = [] } = fact;
  const { secrets } = node.envView();
  const planned = node.committedPlan()?.inputs.services.find(({ name }) => name === service);
  const unset = (planned?.given?.secrets ?? []).flatMap(({ name, version }) =>
    version === '' && secrets.get(name)?.version === undefined ? name : [],
  );
  const alerts = alertsOfAll(node).map(({ alert }) => alert);
  if (unset.length > 0) {
    const alert = alerts.find(({ id }) => id === `secret-unset:${unset[0]}`)?.id ?? null;
    return { names, reason: 'no-value', todo: putSecretsAdvice(unset), alert };
  }
  const closed = alerts.find(({ kind }) => kind === 'vault-closed');
  const alert =
    closed ??
    alerts.find(
      (one) => one.kind === 'secret-missing' && objectsOf(one).some(({ name }) => name === host),
    );
  return {
    names,
    reason: closed === undefined ? 'not-received' : 'vault-closed',
    todo: alert?.todo ?? 'run `trellis secret vault`',
    alert: alert?.id ?? null,
  };
}

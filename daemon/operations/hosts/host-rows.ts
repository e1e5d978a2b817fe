/** Hosts and instances as answers show them: roster, settings, facts and the one liveness put together. */
import { isOfCompose } from '../../../crdt/compose/project-name.ts';
import type { HostFact } from '../../../crdt/facts/host-fact.ts';
import type { InstanceFact, InstancesFact } from '../../../crdt/facts/instances-fact.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import { compareText } from '../../../crdt/codec.ts';
import type { LeaseName } from '../../lease/model.ts';
import type { NodeApi } from '../../node-api.ts';
import { leaseSubjects } from '../../plan/leases.ts';
import type { Holder } from '../../plan/leases.ts';
import { isJob } from '../../plan/render-settings.ts';
import type { HostRow, HostState } from './host-answers.ts';
import type { InstanceRow } from '../services/service-answers.ts';
import { isoOf } from '../time-words.ts';
import { changesIn, deadEndOf } from '../services/change-progress.ts';
import type { AwaitedFiles } from '../services/awaited-files.ts';
import { asJobInstance } from '../jobs/job-instance.ts';
import type { RowMemory } from '../row-memory.ts';
import { judgeInstance, judgeWaiting } from '../services/work-state.ts';

export function hostFactOf(node: NodeApi, host: HostView): HostFact | null {
  return (node.fact('host', host.node)?.value as HostFact | undefined) ?? null;
}

export function instancesOf(
  node: NodeApi,
  host: HostView,
): { instances: readonly InstanceFact[]; ageMs: number; atMs: number | null } {
  const entry = node.fact('docker', host.node);
  const fact = entry?.value as Partial<InstancesFact> | undefined;
  return { instances: fact?.instances ?? [], ageMs: entry?.ageMs ?? 0, atMs: fact?.atMs ?? null };
}

/** See `HostState`. Liveness comes first: what a dead host said about itself says nothing. */
export function hostState(node: NodeApi, host: HostView): HostState {
  if (host.liveness !== 'alive') return host.liveness;
  const fact = hostFactOf(node, host);
  if (fact === null) return 'joining';
  if (fact.isLeaving) return 'draining';
  if (host.isDrained || fact.isDraining) return isDrainDone(node, host) ? 'drained' : 'draining';
  return fact.isReady ? 'ready' : 'joining';
}

/** The plan knows of the drain, and nothing runs there that it has given to others. */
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

/** All hosts, by name; those that left are not listed. */
export function hostRows(node: NodeApi): HostRow[] {
  const lastSeen = new Map(node.members().map((member) => [member.host, member.lastSeenMs]));
  return node
    .hosts()
    .filter((host) => host.liveness !== 'left')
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
    spare: state === 'ready' && host.roles.length === 0,
    env: host.env,
    roles: host.roles,
    addresses: [...new Set(listed.filter((address) => address !== ''))],
    version: fact?.version ?? null,
    lastSeenMs: isSelf ? 0 : lastSeenMs,
    // An empty value hides what the member record says.
    meta: Object.fromEntries(Object.entries(host.meta).filter(([, value]) => value !== '')),
    inventory: node.fact('inventory', host.node)?.value ?? null,
    isSelf,
    ...(fact?.engine === 'absent' || fact?.engine === 'hung' ? { engineFault: fact.engine } : {}),
  };
}

/** Services that run under a lease, as committed, and who holds it as far as anybody said. */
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

const daemonGone = 'as last said: its daemon does not answer, its guard does';

/** Made ready and waiting for the lease; where it is held these words mean that it does not run. */
const waitingStates = new Set(['waiting', 'created', 'exited']);

/** Exclusive services that run on a host whose guard is heard while its daemon is not, and who has their lease. */
export type GuardedServices = ReadonlyMap<string, Holder>;

interface InstanceFilter {
  readonly service?: string | undefined;
  readonly host?: HostView | undefined;
  readonly all?: boolean;
  readonly guarded?: GuardedServices;
  /** By service. What waits for a dead host is shown there too, with the reason. */
  readonly awaited?: ReadonlyMap<string, AwaitedFiles>;
  /** Rows of before, used again while nothing but their ages has changed: those ages are then old. */
  readonly memory?: RowMemory | undefined;
}

/**
 * Instances of all hosts as their engines say. Those of dead hosts are shown only with `all`, as 'unknown': nobody can
 * say what runs there. What a guard is heard to hold there runs on, and is shown as it was said last.
 */
export function instanceRows(node: NodeApi, filter: InstanceFilter): InstanceRow[] {
  const exclusive = exclusiveServices(node);
  const { services } = node.envView();
  const { memory } = filter;
  const idle = idleServices(node);
  const turns = slotsInTurn(node);
  const holders =
    memory === undefined || exclusive.size === 0 ? '' : JSON.stringify([...exclusive]);
  const guards =
    memory === undefined
      ? ''
      : [...(filter.guarded ?? [])].map(([name, by]) => `${name} ${by.host} ${by.epoch}`).join();
  return node
    .hosts()
    .flatMap((host) => {
      if (filter.host !== undefined && filter.host.id !== host.id) return [];
      if (host.liveness === 'left') return [];
      const { instances } = instancesOf(node, host);
      const make = (): readonly InstanceRow[] =>
        rowsOfHost(node, host, { exclusive, filter, idle, turns });
      if (memory === undefined) return make();
      const taken = node.fact('names', host.node)?.value;
      const parts = [host.name, host.liveness, services, holders, taken, guards, [...idle].join()];
      for (const [key, state] of turns) if (key.endsWith(` ${host.name}`)) parts.push(key, state);
      return memory.keep(instances, parts, make, areTimeless);
    })
    .toSorted(
      (a, b) =>
        compareText(a.service, b.service) ||
        compareText(a.instance, b.instance) ||
        compareText(a.host, b.host),
    );
}

/**
 * Services that nobody reaches at any port. Where another instance listens, this one may stand by until that is gone. Compose files
 * name ports that a program may have for its neighbours; one that is published is meant.
 */
function idleServices(node: NodeApi): ReadonlySet<string> {
  const running = node
    .hosts()
    .filter(({ liveness }) => liveness !== 'left')
    .flatMap((host) =>
      instancesOf(node, host).instances.filter(({ state }) => state === 'running'),
    );
  const isIdle = ({ idlePort }: InstanceFact): boolean => textIn(idlePort) !== null;
  const idle = new Set(running.filter(isIdle).map(({ service }) => service));
  if (idle.size === 0) return idle;
  const open = new Set(running.filter((one) => !isIdle(one)).map(({ service }) => service));
  const { services } = node.envView();
  return new Set(
    [...idle].filter((name) => {
      const service = services.get(name);
      if (service === undefined || open.has(name)) return false;
      return !isOfCompose(service) || service.ports.some(({ host }) => host !== undefined);
    }),
  );
}

/** Of rows with `all`: is more known of it than that its host does not answer? */
export function isHeardOf(
  node: NodeApi,
  guarded: GuardedServices,
): (row: Pick<InstanceRow, 'service' | 'host'>) => boolean {
  const dead = new Map(
    node.hosts().flatMap(({ id, name, liveness }) => (liveness === 'dead' ? [[name, id]] : [])),
  );
  return ({ service, host }) => !dead.has(host) || guarded.get(service)?.host === dead.get(host);
}

/** Of a program that has ended the time since then counts. */
function areTimeless(rows: readonly InstanceRow[]): boolean {
  return rows.every(({ lastEnd }) => lastEnd === null);
}

function rowsOfHost(
  node: NodeApi,
  host: HostView,
  {
    exclusive,
    filter,
    idle,
    turns,
  }: {
    readonly exclusive: ReturnType<typeof exclusiveServices>;
    readonly filter: InstanceFilter;
    readonly idle: ReadonlySet<string>;
    readonly turns: ReturnType<typeof slotsInTurn>;
  },
): readonly InstanceRow[] {
  const { services } = node.envView();
  const { instances, ageMs, atMs } = instancesOf(node, host);
  const closed = closedPorts(node, host);
  return instances.flatMap((fact) => {
    if (filter.service !== undefined && fact.service !== filter.service) return [];
    const guard = filter.guarded?.get(fact.service);
    const isGuarded = host.liveness === 'dead' && guard?.host === host.id;
    const isGone = host.liveness === 'dead' && !isGuarded;
    const files = filter.awaited?.get(fact.service);
    const isAwaited = isGone && files?.host === host.name;
    if (isGone && filter.all !== true && !isAwaited) return [];
    return judgedRow(fact, host, {
      service: services.get(fact.service),
      held: exclusive.get(fact.service),
      closedPort: closed.get(fact.service) ?? null,
      idlePort: idle.has(fact.service) ? textIn(fact.idlePort) : null,
      isGone,
      ageMs,
      atMs,
      guard: isGuarded ? (guard ?? null) : null,
      files: isAwaited ? (files ?? null) : null,
      turn: turns.get(`${fact.instance} ${host.name}`) ?? null,
      deadEnd: deadEndOf(node, fact),
    });
  });
}

/** By '<instance> <host>': instances that run as before, because others of their service are replaced first, and those that are next. */
function slotsInTurn(node: NodeApi): ReadonlyMap<string, 'waiting' | 'replacing'> {
  return new Map(
    [...changesIn(node).values()].flatMap(({ slots }) =>
      slots.flatMap(({ instance, host, state }) =>
        state === 'waiting' || state === 'replacing'
          ? [[`${instance} ${host}`, state] as const]
          : [],
      ),
    ),
  );
}

interface SeenAround {
  readonly service: Service | undefined;
  readonly held: { readonly holder: Holder | null } | undefined;
  readonly closedPort: string | null;
  readonly idlePort: string | null;
  readonly isGone: boolean;
  readonly ageMs: number;
  readonly atMs: number | null;
  /** The guard that holds the lease of the instance while the daemon of that host is silent; null: there is none. */
  readonly guard: Holder | null;
  /** Files on a dead host that the instance waits for. */
  readonly files: AwaitedFiles | null;
  /** The instance is to be replaced in turn; null: it is not. */
  readonly turn: 'waiting' | 'replacing' | null;
  /** See `deadEndOf`. */
  readonly deadEnd: string | null;
}

function judgedRow(fact: InstanceFact, host: HostView, seen: SeenAround): InstanceRow {
  const { service, held, closedPort, idlePort, isGone, guard, files, turn } = seen;
  const mayEnd = service !== undefined && isJob(service);
  const row = {
    ...instanceRow(fact, host, { ...seen, mayEnd }),
    ports: withProtocols(fact.ports, service),
    closedPort,
    isDue: fact.isDue === true || awaitsTurn(fact, turn),
    ...(idlePort === null ? {} : { idlePort }),
    ...(seen.deadEnd === null
      ? {}
      : { reason: `NOT_SERVING: the new one did not serve (${seen.deadEnd})` }),
  };
  const leased =
    guard !== null
      ? { ...row, epoch: guard.epoch, reason: row.reason ?? daemonGone }
      : held === undefined || isGone
        ? row
        : underLease(row, host, held.holder);
  const { row: shown, remark } =
    service?.run === undefined ? { row: leased, remark: null } : asJobInstance(leased, fact);
  const isStopped = service?.isEnabled === false;
  // Exclusive work that nobody holds has been tried here: that it stands by would hide why it does not run.
  const isTried = held?.holder === null && leased.state === 'standby' && shown.lastEnd !== null;
  const state = isTried ? 'exited' : shown.state;
  const judged = judgeInstance({
    ...shown,
    image: service?.image ?? shown.image,
    state,
    isStopped,
    isJob: mayEnd,
    isWaiting: turn === 'waiting',
    isOfCompose: service !== undefined && isOfCompose(service),
  });
  const cause =
    files !== null
      ? judgeWaiting(fact.instance, files).cause
      : isGone
        ? `${host.name} does not answer`
        : (judged.cause ?? (isStopped ? null : remark));
  return { ...shown, condition: judged.state, cause };
}

/** A new container that fails has had its turn, though its slot counts as being replaced until it serves. */
function awaitsTurn({ state, health }: InstanceFact, turn: SeenAround['turn']): boolean {
  return (
    turn === 'waiting' || (turn === 'replacing' && state === 'running' && health !== 'unhealthy')
  );
}

/** A host says only their names, and the service what they are for. */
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

/** Ports of services, by their names, that another program has there, in a sentence. */
function closedPorts(node: NodeApi, host: HostView): ReadonlyMap<string, string> {
  const fact = node.fact('names', host.node)?.value as { faults?: unknown } | null | undefined;
  const faults = Array.isArray(fact?.faults) ? (fact.faults as readonly unknown[]) : [];
  return new Map(
    faults.flatMap((fault) => {
      const { item, code, message } = (fault ?? {}) as Partial<Record<string, unknown>>;
      if (code !== 'PORT_TAKEN' || typeof item !== 'string') return [];
      return [[item.split('/')[0] ?? '', textIn(message) ?? 'a port of it is in use']] as const;
    }),
  );
}

function underLease(row: InstanceRow, host: HostView, holder: Holder | null): InstanceRow {
  if (holder?.host === host.id) return { ...row, epoch: holder.epoch };
  return waitingStates.has(row.state) ? { ...row, state: 'standby' } : row;
}

function instanceRow(
  fact: InstanceFact,
  host: HostView,
  seen: { isGone: boolean; ageMs: number; atMs: number | null; mayEnd: boolean },
): Omit<InstanceRow, 'closedPort' | 'ports'> {
  const isRight = fact.state === 'running' && (fact.health === 'none' || fact.health === 'healthy');
  // A host that is busy may know of an end before it knows of the start after it.
  const sinceMs = Math.max(fact.sinceMs, fact.lastEnd?.atMs ?? 0);
  // By the clock of its host alone, but for the time since it spoke.
  const ranMs = Math.max(0, (seen.atMs ?? sinceMs) - sinceMs);
  return {
    service: fact.service,
    host: host.name,
    instance: fact.instance,
    state: seen.isGone ? 'unknown' : isDone(fact, seen.mayEnd) ? 'done' : fact.state,
    health: seen.isGone ? 'none' : fact.health,
    image: fact.image,
    epoch: null,
    since: fact.sinceMs > 0 ? isoOf(fact.sinceMs) : null,
    restarts: fact.restarts,
    reason: textIn(fact.reason),
    ...(textIn(fact.engineSaid) === null ? {} : { engineSaid: fact.engineSaid }),
    ageMs: Math.round(seen.ageMs),
    slot: fact.slot,
    containerId: fact.containerId,
    steadyMs: isRight && !seen.isGone ? Math.round(ranMs + seen.ageMs) : 0,
    lastEnd: textIn(fact.lastEnd?.text) === null ? null : (fact.lastEnd ?? null),
    healthAnswer: textIn(fact.healthAnswer),
    ...(textIn(fact.healthOutput) === null ? {} : { healthOutput: fact.healthOutput }),
    isDue: fact.isDue === true,
    ...(fact.isLeaving === true ? { isLeaving: true as const } : {}),
    condition: 'unknown',
    cause: null,
  };
}

/** Hosts of the first release say it only once they have dealt with the end. */
function isDone(fact: InstanceFact, mayEnd: boolean): boolean {
  if (fact.isDone === true) return true;
  return mayEnd && fact.isDue !== true && fact.state === 'exited' && fact.lastEnd?.exitCode === 0;
}

/** A fact is the word of another host, perhaps of another release. */
function textIn(value: unknown): string | null {
  return typeof value === 'string' ? value : null;
}

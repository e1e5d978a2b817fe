/**
 * Checks for alert conditions, emits an event when an alert is raised or cleared, and publishes this
 * host's active alerts so that any host can list them all.
 */
import type { HostId } from '../../../crdt/ids.ts';
import {
  objectKey,
  problemOf,
  type Problem,
  type Symptom,
  type ObjectRef,
} from '../../base/problem.ts';
import type { LeaseApi } from '../../exclusive/api.ts';
import {
  alertOf,
  alertsFact,
  alertsOfAll,
  alertsTopic,
  serviceAlertKind,
  type RaisedAlert,
  type Alert,
} from './alert.ts';
import { AlertTracker } from './alert-tracker.ts';
import { findAlerts, resolvedAlertIds } from './find-alerts.ts';
import { knownRuns, failuresIn, type KnownRuns } from '../../exclusive/jobs/runs.ts';
import { alertSnapshot, type AlertSnapshot } from './snapshot.ts';
import type { NodeApi } from '../../node-api.ts';
import { watchedServices } from './service-problems.ts';
import type { Clock } from '../../base/ports.ts';
import type { Service } from '../../../crdt/objects.ts';
import { worldOf, holderOf, type LeaseWorld } from '../state/lease-view.ts';
import { ServiceAlerts } from './service-alerts.ts';
import { hostState, instanceRows } from '../state/host-rows.ts';
import { extraInstances } from '../services/service-rows.ts';
import { backgroundWork } from '../checks.ts';
import { failoverProblems } from '../protection/problems.ts';
import { protectionOf } from '../protection/protection.ts';
import { slowDeadlineMs } from './service-progress.ts';
import { Timers } from '../../../plugins/timers.ts';
import { aliveHosts } from '../../exclusive/members.ts';
import { kindOfProblem } from '../../base/problem-codes/table.ts';

const checkIntervalMs = 1_000;
const restMsMax = 2_500;
const slowIntervalMs = 5_000;
/** Every host checks the whole cluster, so those of a large one check less often. */
const restMsPerHost = 45;
/** While all is well and nothing changes, only the passing of time can cause an alert, such as an overdue backup. */
const quietIntervalMs = 15_000;
/** Several hosts raise the alert of a service, so that it outlasts the failure or restart of one. */
const reportersMax = 3;

export interface AlertWatchOptions {
  readonly node: NodeApi;
  readonly leases: LeaseApi;
  readonly clock: Clock;
  readonly version: string;
  faults(): readonly Symptom[];
}

export class AlertWatch {
  readonly #options: AlertWatchOptions;
  readonly #tracker = new AlertTracker();
  readonly #startedMs: number;
  readonly #services = new ServiceAlerts();
  #problems: ReturnType<typeof watchedServices> = [];
  #slow: readonly Problem[] = [];
  #slowDueMs = 0;
  #hasChanged = true;
  #stops: (() => void)[] = [];
  #quietUntilMs = 0;
  #restUntilMs = 0;
  #published = '';

  constructor(options: AlertWatchOptions) {
    this.#options = options;
    this.#startedMs = options.clock.monotonicMs();
  }

  start(): void {
    const { node, leases, clock } = this.#options;
    this.stop();
    this.#stops = [
      node.onChange((isOnlyReports) => {
        this.#hasChanged ||= !isOnlyReports;
        this.#quietUntilMs = isOnlyReports ? Math.min(this.#quietUntilMs, this.#slowDueMs) : 0;
      }),
      leases.onChange(() => (this.#quietUntilMs = 0)),
      new Timers(clock).every(checkIntervalMs, () => this.#tick()),
    ];
  }

  #tick(): void {
    const { clock } = this.#options;
    const beganMs = clock.monotonicMs();
    if (beganMs < this.#restUntilMs) return;
    if (beganMs < this.#quietUntilMs && this.#options.faults().length === 0) return;
    this.look();
    // Many starting services make the check slow just when the host is busiest.
    const busyMs = Math.min(restMsMax, 200 * (clock.monotonicMs() - beganMs));
    const sizeMs = Math.min(slowIntervalMs, restMsPerHost * this.#options.node.hosts().length);
    this.#restUntilMs = beganMs + Math.max(busyMs, sizeMs);
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  look(): void {
    const { node, leases, clock, version } = this.#options;
    const wallMs = clock.wallMs();
    const nowMs = clock.monotonicMs();
    const upMs = nowMs - this.#startedMs;
    if (this.#hasChanged || this.#problems.length > 0)
      this.#problems = watchedServices(node, leases);
    this.#hasChanged = false;
    if (nowMs >= this.#slowDueMs) {
      this.#slow = slowProblems(worldOf(node, leases));
      this.#slowDueMs = nowMs + slowIntervalMs;
    }
    const problems = this.#problems.filter(
      ({ service, awaits }) =>
        awaits !== undefined && reportersOf(node, service)[0] === node.self.host,
    );
    const seen = alertSnapshot(node, leases, { version, wallMs, upMs });
    const snapshot = { ...seen, problems, faults: this.#options.faults() };
    const found = [
      ...findAlerts(snapshot),
      ...this.#slow.map(alertOf),
      ...this.#serviceAlerts(nowMs),
    ];
    const { raised, cleared } = this.#tracker.look(
      found,
      { nowMs, wallMs },
      resolvedAlertIds(snapshot),
    );
    const isQuiet =
      upMs > quietIntervalMs &&
      found.length + this.#problems.length + this.#tracker.current().length === 0 &&
      seen.hosts.every(
        ({ liveness, isConnected }) => liveness === 'left' || (liveness === 'alive' && isConnected),
      );
    this.#quietUntilMs = isQuiet ? nowMs + quietIntervalMs : 0;
    this.#publish();
    for (const one of raised) this.#emitEvent(snapshot, one, 'raised');
    for (const one of cleared) this.#emitEvent(snapshot, one, 'cleared');
  }

  /** Every host keeps the deadlines of all services, so that it can take over as their reporter without a gap. */
  #serviceAlerts(nowMs: number): readonly Alert[] {
    const { node } = this.#options;
    const all = this.#problems.length === 0 ? [] : alertsOfAll(node);
    const own = new Set(this.#tracker.current().map(({ id }) => id));
    return this.#services
      .look(this.#problems, new Map(all.map(({ alert }) => [alert.id, alert])), nowMs)
      .filter(
        ({ id, subject }) => own.has(id) || reportersOf(node, subject).includes(node.self.host),
      )
      .map((one) => datedByRuns(one, node.envView().services, () => knownRuns(node)));
  }

  #publish(): void {
    const fact = alertsFact(this.#tracker.current());
    const text = JSON.stringify(fact);
    // Publish only changes, and nothing at all until the first alert.
    if (text === this.#published || (this.#published === '' && fact.alerts.length === 0)) return;
    this.#published = text;
    this.#options.node.publishFact(alertsTopic, fact);
  }

  #emitEvent(snapshot: AlertSnapshot, one: RaisedAlert, what: 'raised' | 'cleared'): void {
    const { node } = this.#options;
    const isOwn =
      one.kind === serviceAlertKind
        ? reportersOf(node, one.subject)[0] === node.self.host
        : isReporter(snapshot, one);
    if (!isOwn) return;
    const isSuperseded = one.kind === 'all-failed' && snapshot.status?.hasQuorum === false;
    const outcome = isSuperseded ? 'superseded by the loss of quorum' : 'resolved';
    node.emit({
      kind: `alert.${one.kind}`,
      severity: what === 'raised' ? one.severity : 'info',
      text: what === 'raised' ? one.text : `${outcome}: ${one.text}`,
      details: { id: one.id, state: what },
    });
  }
}

/** Chooses the live hosts that report a service's problems, starting with those on which it is placed. */
function reportersOf(node: NodeApi, service: string): readonly HostId[] {
  const live = aliveHosts(node)
    .map(({ id }) => id)
    .toSorted();
  const placements = node.committedPlan()?.plan.placements ?? [];
  const own = new Set(placements.flatMap((one) => (one.serviceName === service ? one.host : [])));
  return live.toSorted((a, b) => Number(own.has(b)) - Number(own.has(a))).slice(0, reportersMax);
}

/**
 * Whether this host should emit the event for an alert, so that it is emitted only once. Each host reports its local
 * problems. A shared problem is reported by the host with the lowest ID among those that can see it.
 */
function isReporter(snapshot: AlertSnapshot, { kind, observers }: RaisedAlert): boolean {
  if (kindOfProblem(kind).isLocal === true) return true;
  const { self } = snapshot;
  const isObserver = (host: HostId): boolean => observers === undefined || observers.includes(host);
  return !snapshot.hosts.some(
    (host) =>
      host.isConnected &&
      host.liveness === 'alive' &&
      (host.host < self || (host.host !== self && !isObserver(self))) &&
      isObserver(host.host) &&
      // A host needs its guard process to see lease problems, but not to see that an exclusive service is running
      // twice.
      (host.hasGuard || kind === 'zombie'),
  );
}

/**
 * Sets the start time of a failed job's alert to the end of the failed run, so that the time stays the same when
 * another host takes over the job.
 */
export function datedByRuns(
  alert: Alert,
  services: ReadonlyMap<string, Pick<Service, 'id' | 'run'>>,
  runs: () => KnownRuns,
): Alert {
  const job = alert.kind === 'service-down' ? services.get(alert.subject) : undefined;
  if (job?.run === undefined) return alert;
  const sinceWallMs = failuresIn(runs().get(job.id) ?? []).at(-1)?.endedMs;
  return sinceWallMs === undefined ? alert : { ...alert, sinceWallMs };
}

/** Finds the problems of this host that take a while to become alerts: no failover, and work that has stalled. */
function slowProblems(world: LeaseWorld): readonly Problem[] {
  const { node } = world;
  const host = world.hosts.get(node.self.host);
  if (host === undefined) return [];
  const held = world.subjects.filter(({ name }) => holderOf(world, name)?.host === host.id);
  const stalled = (object: ObjectRef, text: string): Problem =>
    problemOf('stalled', {
      subject: objectKey(object),
      objects: [object],
      text: `no progress for ${slowDeadlineMs / 60_000} minutes: ${text}`,
      todo: `run \`trellis doctor --host ${host.name}\``,
      holdMs: slowDeadlineMs,
      stage: text,
    });
  return [
    ...failoverProblems(world.view, protectionOf(world, { isLocal: true }), [
      'suspended',
      'lost',
      'preparing',
    ]),
    ...backgroundWork(node)
      .filter(({ name }) => held.some(({ storage }) => storage === name))
      .map(({ kind, name, summary, details }) =>
        stalled({ kind, name }, `${summary} (${details})`),
      ),
    ...extraInstances(node, instanceRows(node, { host })).map(({ instance }) => {
      const name = `${instance} on ${host.name}`;
      return stalled({ kind: 'instance', name }, `${name} is being removed`);
    }),
    ...(['joining', 'starting'].includes(hostState(node, host))
      ? [stalled({ kind: 'host', name: host.name }, `${host.name} is not ready`)]
      : []),
  ];
}

/**
 * Checks for alert conditions every second, emits an event when an alert is raised or cleared, and publishes this
 * host's active alerts so that any host can list them all.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { Symptom } from '../problem.ts';
import type { LeaseApi } from '../../exclusive/api.ts';
import { alertsFact, alertsTopic, type RaisedAlert, type Alert } from './alert.ts';
import { AlertTracker, rulesOf } from './alert-tracker.ts';
import { findAlerts, resolvedAlertIds } from './find-alerts.ts';
import { knownRuns, failuresIn, type KnownRuns } from '../../jobs/runs.ts';
import { alertSnapshot, type AlertSnapshot } from './snapshot.ts';
import type { NodeApi } from '../../node-api.ts';
import { serviceAlertKind, watchedServices, type ServiceProblem } from './service-problems.ts';
import type { Clock, Timer } from '../../ports.ts';
import type { Service } from '../../../crdt/objects.ts';

const checkIntervalMs = 1_000;

export interface AlertWatchOptions {
  readonly node: NodeApi;
  readonly leases: LeaseApi;
  readonly clock: Clock;
  /** The version of this daemon. */
  readonly version: string;
  /** Returns the current problems of this host. */
  faults(): readonly Symptom[];
}

export class AlertWatch {
  readonly #options: AlertWatchOptions;
  readonly #tracker = new AlertTracker();
  readonly #startedMs: number;
  #problems: readonly ServiceProblem[] = [];
  #hasChanged = true;
  #stopListening = (): void => {};
  #timer: Timer | null = null;
  #published = '';

  constructor(options: AlertWatchOptions) {
    this.#options = options;
    this.#startedMs = options.clock.monotonicMs();
  }

  start(): void {
    this.#stopListening();
    this.#stopListening = this.#options.node.onChange(() => (this.#hasChanged = true));
    this.#schedule();
  }

  #schedule(): void {
    this.#timer ??= this.#options.clock.setTimer(checkIntervalMs, () => {
      this.#timer = null;
      this.look();
      this.#schedule();
    });
  }

  stop(): void {
    this.#stopListening();
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Checks for alerts once. The timer calls this every second. */
  look(): void {
    const { node, leases, clock, version } = this.#options;
    const wallMs = clock.wallMs();
    const nowMs = clock.monotonicMs();
    const upMs = nowMs - this.#startedMs;
    const problems = this.#checkServices();
    const seen = alertSnapshot(node, leases, { version, wallMs, upMs });
    const snapshot = { ...seen, problems, faults: this.#options.faults() };
    const now = { nowMs, wallMs };
    const over = new Set([...resolvedAlertIds(snapshot), ...this.#resolvedServiceAlerts()]);
    const { services } = node.envView();
    const found = findAlerts(snapshot).map((one) =>
      datedByRuns(one, services, () => knownRuns(node)),
    );
    const { raised, cleared } = this.#tracker.look(found, now, over);
    this.#publish();
    for (const one of raised) this.#emitEvent(snapshot, one, 'raised');
    for (const one of cleared) this.#emitEvent(snapshot, one, 'cleared');
  }

  /**
   * Returns the service problems that this host reports. Skips the check if nothing has changed and no service had a
   * problem.
   */
  #checkServices(): readonly ServiceProblem[] {
    if (!this.#hasChanged && this.#problems.length === 0) return this.#problems;
    this.#hasChanged = false;
    const { node, leases } = this.#options;
    const tellers = serviceReporters(node);
    this.#problems = watchedServices(node, leases).filter(
      ({ service }) => tellers(service) === node.self.host,
    );
    return this.#problems;
  }

  /**
   * Returns the IDs of service alerts that can be cleared without the usual delay once their problem is gone. Services
   * that are being retried are excluded, because they may fail again.
   */
  #resolvedServiceAlerts(): readonly string[] {
    const tried = new Set(
      this.#problems.flatMap(({ service, isTrying }) => (isTrying === true ? [service] : [])),
    );
    return this.#tracker
      .current()
      .filter(({ kind, subject }) => kind === serviceAlertKind && !tried.has(subject))
      .map(({ id }) => id);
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
    if (!isReporter(snapshot, one)) return;
    this.#options.node.emit({
      kind: `alert.${one.kind}`,
      severity: what === 'raised' ? one.severity : 'info',
      text: what === 'raised' ? one.text : `resolved: ${one.text}`,
      details: { id: one.id, state: what },
    });
  }
}

/**
 * Chooses the host that reports each service's problems: the first live host it is placed on, or else the first live
 * host.
 */
function serviceReporters(node: NodeApi): (service: string) => HostId | undefined {
  const live = node
    .hosts()
    .filter((host) => host.liveness === 'alive')
    .map(({ id }) => id)
    .toSorted();
  const placed = Map.groupBy(node.committedPlan()?.plan.placements ?? [], (one) => one.serviceName);
  return (service) => {
    const own = new Set(placed.get(service)?.map(({ host }) => host));
    return live.find((id) => own.has(id)) ?? live[0];
  };
}

/**
 * Whether this host should emit the event for an alert, so that it is emitted only once. Each host reports its local
 * problems. A shared problem is reported by the host with the lowest ID among those that can see it.
 */
function isReporter(snapshot: AlertSnapshot, { kind, observers }: RaisedAlert): boolean {
  if (rulesOf(kind).isLocal === true) return true;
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

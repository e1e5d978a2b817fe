/**
 * Observes this host's containers and publishes their state to the other hosts. The state is updated from engine events
 * and verified by periodic full scans. It is only published when it changes.
 *
 * While the engine is unavailable, the last known instances are listed as 'unknown', because they may still be running.
 */
import type { InstanceFact, InstancesFact } from '../../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, DesiredView } from '../../api.ts';
import type { Containers } from '../containers/containers.ts';
import { ContainerSpecs } from '../containers/container-specs.ts';
import type { EngineEvent } from '../engine/engine.ts';
import { reasonOf } from '../engine/errors.ts';
import type { SeenContainer } from '../exclusive/lease-readiness.ts';
import { instanceFacts, instancesMax } from './instance-facts.ts';
import { isOurs, label, hostFilter } from '../labels.ts';
import { replacementRoleOf } from '../network/address-keys.ts';
import { SeenContainers } from '../containers/seen-containers.ts';
import { HealthTargets } from './health-targets.ts';
import { queryContainers } from '../engine/calls.ts';
import type { BaseParts } from '../parts.ts';
import { unlessBug } from '../../../daemon/base/system-calls.ts';
import { StatusPublisher } from './publisher.ts';

/** The delay before the status is rebuilt after a change, multiplied by the number of containers being worked on. */
const publishDelayMs = 20;
const publishDelayMsMax = 500;
/**
 * After the daemon's first container scan, how long to wait for the first health check results before publishing this
 * host's status anyway.
 */
const settleMsMax = 1_500;
/**
 * The longest time to wait for a busy Docker's first container list after the daemon starts. Until then, other hosts
 * use the status that this host published before the restart.
 */
const firstScanMsMax = 10_000;

interface Parts extends BaseParts {
  readonly containers: Containers;
  /** Called after each full scan while the engine is available. */
  readonly onLook: () => Promise<void>;
}

export class Observer {
  readonly #parts: Parts;
  readonly #seen: SeenContainers;
  readonly #health: HealthTargets;
  readonly #publisher: StatusPublisher;
  readonly #specs = new ContainerSpecs();
  #view: DesiredView | null = null;
  #fact: InstancesFact = { engine: { state: 'absent' }, instances: [] };
  #published = '';
  #isPublishDue = false;
  #scanning: Promise<void> | null = null;
  #shouldRescan = false;
  #firstChangeMs: number | null = null;
  #firstScanMs: number | null = null;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#seen = new SeenContainers(parts);
    this.#publisher = new StatusPublisher(parts.context);
    this.#health = new HealthTargets({ ...parts, seen: this.#seen, specs: this.#specs });
  }

  fact(): InstancesFact {
    return this.#fact;
  }

  containerOf(instance: string): SeenContainer | null {
    const name = this.#desired(instance)?.containerName;
    return this.#seen.all().find((seen) => seen.name === name) ?? null;
  }

  isRunning(containerId: string): boolean {
    return this.#seen.get(containerId)?.isRunning === true;
  }

  isKnownWell(containerId: string): boolean {
    const probe = this.#health.prober.of(containerId);
    return this.isRunning(containerId) && (probe === null || probe.health === 'healthy');
  }

  /** Returns the labels of a container by ID or name, or null if Trellis does not manage it. */
  labelsOf(container: string): SeenContainer['labels'] | null {
    for (const seen of this.#seen.all())
      if (seen.name === container || seen.id.startsWith(container)) return seen.labels;
    return null;
  }

  /**
   * Call this when this host acquires or loses a lease. Containers whose lease is not held may be frozen, so they are
   * not health-checked.
   */
  gatesChanged(): void {
    for (const { id, labels } of this.#seen.all())
      if (this.#parts.gates.mayBeFrozen(labels)) this.#parts.lastExits.gateIsClosed(id);
    this.#refresh();
  }

  /** Returns all containers, or null until they have been scanned and reported. */
  containers(): ReturnType<SeenContainers['all']> | null {
    return this.#firstScanMs === null || this.#published === '' ? null : this.#seen.all();
  }

  instances(): string[] {
    return this.#seen.all().map(({ labels }) => labels[label.instance] ?? '');
  }

  setView(view: DesiredView): void {
    this.#view = view;
    this.#specs.follow(view.instances);
    this.#refresh();
  }

  /** Runs a full scan now and then periodically. */
  start(): void {
    void this.look();
    this.#parts.context.timers.every(this.#parts.config.lookIntervalMs, () => void this.look());
  }

  async settled(): Promise<void> {
    await this.#scanning;
  }

  /** Schedules publishing the status of this host's containers after a possible change. */
  changed(): void {
    if (this.#isPublishDue) return;
    this.#isPublishDue = true;
    this.#parts.context.timers.after(publishDelay(this.#parts.containers.busyCount), () => {
      this.#isPublishDue = false;
      this.#publish();
    });
  }

  onEvent(event: EngineEvent): void {
    if (!isOurs(event.labels, this.#parts.context.self)) return;
    if (event.action === 'destroy') {
      // Recheck the network, because a cleanup such as `docker system prune` also removes unused networks.
      this.#parts.network.doubt();
      this.#seen.delete(event.id);
      this.#refresh();
      this.#wantReconcile(event.labels['name'] ?? '', 'a container was removed');
      return;
    }
    if (!relevant.test(event.action)) return;
    if (event.action === 'oom') this.#health.kernel.noteOomKill(event.id);
    this.#parts.lastExits.onEvent(event, {
      isBusy: this.#parts.containers.isBusy(event.labels['name'] ?? ''),
      isGateClosed: this.#parts.gates.mayBeFrozen(event.labels),
      memoryBytes: this.#desired(event.labels[label.instance] ?? '')?.resources.memoryBytes,
      startedMs: this.#seen.get(event.id)?.startedMs,
    });
    if (replacementRoleOf(event.labels['name'] ?? '') === null) this.#parts.history.onEvent(event);
    const isListed = event.labels[label.lease] !== undefined;
    const isRunning = outcomeOf[event.action];
    this.#parts.context.timers.once(async () => {
      await this.#seen.inspect(event.id, { listed: '', isListed, isRunning });
      if (event.action === unhealthy && isListed) await this.#seen.askWhy(event);
      this.#afterEvent(event.id);
    });
  }

  /** Updates the status at once, so that a restart that follows does not take stopped dependencies for ready. */
  async containersStopped(ids: readonly string[]): Promise<void> {
    const query = { listed: '', isListed: true, isRunning: false };
    await Promise.all(ids.map((id) => this.#seen.inspect(id, query)));
    this.#refresh();
    this.#publish();
  }

  /** Discards cached state and rescans, because events may have been lost. */
  relist(): void {
    this.#seen.doubt();
    void this.look();
  }

  /** Runs a full scan. Calls during a scan trigger one more scan afterward. Never rejects. */
  look(): Promise<void> {
    if (this.#scanning !== null) {
      this.#shouldRescan = true;
      return this.#scanning;
    }
    const { log, timers } = this.#parts.context;
    const note = unlessBug((error) => log.debug('docker.look-failed', { reason: reasonOf(error) }));
    this.#scanning = this.#scanOnce()
      .catch((error: unknown) => timers.once(() => note(error)))
      .finally(() => {
        this.#scanning = null;
        if (!this.#shouldRescan || this.#parts.context.timers.stopped.aborted) return;
        this.#shouldRescan = false;
        void this.look();
      });
    return this.#scanning;
  }

  async #scanOnce(): Promise<void> {
    if (this.#parts.engine.state !== 'ok') return this.changed();
    const { self, log } = this.#parts.context;
    const list = await queryContainers(this.#parts.engine, {
      filters: { label: hostFilter(self) },
    });
    const all = list.filter(({ Labels }) => isOurs(Labels, self));
    const ours = all.slice(0, instancesMax);
    if (all.length > ours.length)
      log.warn('docker.too-many-instances', { count: all.length, max: instancesMax });
    const ids = new Set(ours.map(({ Id }) => Id));
    for (const { id } of this.#seen.all()) if (!ids.has(id)) this.#seen.delete(id);
    this.#parts.lastExits.keepOnly(ids);
    await Promise.all(
      ours.map(async (info) => {
        const { Id, State, Status, Names, Labels } = info;
        if (Labels[label.lease] !== undefined) return this.#seen.take(info);
        const listed = `${State} ${healthIn(Status)} ${Names.join(' ')}`;
        if (this.#seen.get(Id)?.listed !== listed)
          await this.#seen.inspect(Id, { listed, isListed: false, isRunning: undefined });
      }),
    );
    this.#firstScanMs ??= this.#parts.context.clock.monotonicMs();
    this.#refresh();
    await this.#parts.onLook();
  }

  /** Updates the health checks and the published status after the containers or their desired state have changed. */
  #refresh(): void {
    this.#health.watch((instance) => this.#desired(instance));
    this.changed();
  }

  #afterEvent(id: string): void {
    const seen = this.#seen.get(id);
    this.#refresh();
    const instance = seen?.labels[label.instance] ?? '';
    if (seen?.state === 'running' && this.#parts.containers.inPlace.isUnwatched(instance))
      this.#parts.context.requestReconcile(
        `${seen.name} is running and its readiness is not being monitored yet`,
      );
    if (seen === undefined || seen.state === 'running' || seen.isLooping) return;
    this.#wantReconcile(seen.name, `${seen.name} is ${seen.state}`);
  }

  #wantReconcile(container: string, reason: string): void {
    if (!this.#parts.context.timers.stopped.aborted && !this.#parts.containers.isBusy(container))
      this.#parts.context.requestReconcile(reason);
  }

  #desired(instance: string): DesiredInstance | undefined {
    return this.#view?.instances.find((desired) => desired.instance === instance);
  }

  #publish(): void {
    // Do not publish yet: ports are unknown until the first desired state arrives, and health until the first probe.
    if (this.#view === null) return;
    if (this.#published === '' && !this.#isReadyToPublish()) return this.changed();
    const volumes = this.#parts.volumes.facts();
    const { state, reason, product, dataDir } = this.#parts.engine;
    const problem = state !== 'ok' && reason !== '' && { reason };
    this.#fact = {
      engine: { state, ...(product && { version: product.version }), ...problem },
      ...(dataDir && { dataDir }),
      instances: this.#instances(this.#view),
      ...(volumes === null ? {} : { volumes }),
    };
    const text = JSON.stringify(this.#fact);
    const isNew = text !== this.#published;
    this.#published = text;
    if (isNew) this.#parts.containers.exclusive.factChanged();
    this.#publisher.update(isNew ? this.#fact : null, this.#parts.containers.busyCount);
  }

  /**
   * Whether a freshly started daemon may publish its first container status. It waits a limited time for the first scan
   * and health checks, because their results would change the status immediately.
   */
  #isReadyToPublish(): boolean {
    const nowMs = this.#parts.context.clock.monotonicMs();
    this.#firstChangeMs ??= nowMs;
    if (this.#firstScanMs !== null)
      return this.#health.prober.isSettled() || nowMs - this.#firstScanMs >= settleMsMax;
    return (
      nowMs - this.#firstChangeMs >= (this.#parts.engine.isAway ? settleMsMax : firstScanMsMax)
    );
  }

  #instances(view: DesiredView): InstanceFact[] {
    const { engine, containers, resources, network, gates, startOrder } = this.#parts;
    const mayRun = ({ exclusive }: DesiredInstance): boolean =>
      exclusive === undefined || gates.stateOf(exclusive.lease) === 'open';
    return instanceFacts({
      ...this.#parts,
      view,
      seen: this.#seen.all().map((seen) => ({ ...seen, address: this.#seen.addressOf(seen) })),
      engineFault: engine.state === 'ok' ? null : engine.reason,
      tracker: containers.tracker,
      incoming: containers.incoming,
      inPlace: containers.inPlace,
      prober: this.#health.prober,
      listeners: this.#health.listeners,
      kernel: this.#health.kernel,
      specs: this.#specs,
      files: resources.files,
      isBusy: (container) => containers.isBusy(container),
      isLeaving: (instance) =>
        containers.inPlace.isLeaving(instance) || containers.departures.isLeaving(instance),
      // Without the lease, this host's replica of the storage may have an outdated result.
      endOf: (one) => (mayRun(one) ? startOrder.endOf(one, view) : null),
      whyWaiting: (one, seen) => (mayRun(one) ? startOrder.whyWaiting(one, seen, view) : null),
      addressOf: (instance) => network.addressOf(containers.addressKeys.of(instance)),
      imageOf: (id) =>
        this.#fact.instances.find(({ containerId }) => containerId === id)?.image ?? null,
    });
  }
}

/**
 * Returns the publish delay in milliseconds. A change to a single container, such as a failover, is published almost
 * immediately.
 */
export function publishDelay(busyCount: number): number {
  return Math.min(publishDelayMsMax, publishDelayMs * Math.max(1, busyCount));
}

/** Prefixes of the event actions that may change a container's state. */
const relevant = /^(create|start|die|stop|kill|oom|pause|unpause|restart|rename|health_status)/;

const unhealthy = 'health_status: unhealthy';
/** Whether a container is running after each kind of event. */
const outcomeOf: Readonly<Record<string, boolean>> = {
  start: true,
  die: false,
  stop: false,
  pause: false,
  unpause: true,
};

/** Extracts the health from a status such as 'Up 3 minutes (healthy)', ignoring the uptime, which always changes. */
function healthIn(status: string): string {
  return /\((healthy|unhealthy|health: starting|Paused)\)/.exec(status)?.[1] ?? '';
}

/**
 * Containers of this host, as its engine describes them: kept up to date from events, checked by a full look now and then, and
 * published as the fact 'docker'. Nothing is published while nothing changes.
 *
 * With the engine away the last known instances stay listed as 'unknown': they may well still run.
 */
import type { InstanceEnd, InstanceFact, InstancesFact } from '../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, DesiredView, PluginContext } from '../api.ts';
import type { DockerConfig } from './config.ts';
import type { Containers } from './containers.ts';
import { Descriptions } from './descriptions.ts';
import type { Engine, EngineEvent } from './engine.ts';
import { reasonOf } from './errors.ts';
import type { SeenContainer } from './readiness.ts';
import type { Gates } from './gates.ts';
import { instanceFacts, instancesMax } from './instance-facts.ts';
import { isOurs, label } from './labels.ts';
import type { Network } from './network.ts';
import type { LastEnds } from './last-ends.ts';
import type { Past } from './past.ts';
import { besideOf } from './places.ts';
import { describedBy } from './reloads.ts';
import { SeenContainers } from './seen-containers.ts';
import type { Volumes } from './volumes.ts';
import { WatchedHealth } from './watched-health.ts';

/**
 * A change is published after this for each container that is being worked on. Every fact makes all hosts look at their names and
 * rules again: with ten containers starting, one for each step of each would cost them more than the starts.
 */
const publishDelayMs = 20;
const publishDelayMsMax = 500;
/** After the first look, running instances are asked once before their health is published, but not longer than this. */
const settleMsMax = 1_500;
/** Others go by what the last daemon of this host said until an engine that is busy has told what runs, or this is over. */
const firstLookMsMax = 10_000;

export class Observer {
  readonly #engine: Engine;
  readonly #context: PluginContext;
  readonly #config: DockerConfig;
  readonly #network: Network;
  readonly #containers: Containers;
  readonly #gates: Gates;
  readonly #volumes: Volumes;
  readonly #lastEnds: LastEnds;
  readonly #past: Past;
  readonly #seen: SeenContainers;
  readonly #health: WatchedHealth;
  readonly #descriptions = new Descriptions();
  #view: DesiredView | null = null;
  #fact: InstancesFact = { engine: { state: 'absent' }, instances: [] };
  #published = '';
  #publishTimer: NodeJS.Timeout | null = null;
  #lookTimer: NodeJS.Timeout | null = null;
  #looking: Promise<void> | null = null;
  #lookAgain = false;
  #firstChangeMs: number | null = null;
  /** When the first look was done. */
  #lookedMs: number | null = null;
  #isStopped = false;
  /** Called after each full look with the engine there. */
  readonly #onLook: () => Promise<void>;

  constructor(parts: {
    engine: Engine;
    context: PluginContext;
    config: DockerConfig;
    network: Network;
    containers: Containers;
    gates: Gates;
    volumes: Volumes;
    onLook: () => Promise<void>;
    lastEnds: LastEnds;
    past: Past;
  }) {
    this.#engine = parts.engine;
    this.#context = parts.context;
    this.#config = parts.config;
    this.#network = parts.network;
    this.#containers = parts.containers;
    this.#gates = parts.gates;
    this.#volumes = parts.volumes;
    this.#onLook = parts.onLook;
    this.#seen = new SeenContainers(parts);
    const onChange = (): void => this.changed();
    const descriptions = this.#descriptions;
    this.#health = new WatchedHealth({ ...parts, seen: this.#seen, descriptions, onChange });
    this.#lastEnds = parts.lastEnds;
    this.#past = parts.past;
  }

  fact(): InstancesFact {
    return this.#fact;
  }

  /** Of an instance, by its right name. */
  containerOf(instance: string): SeenContainer | null {
    const name = this.#desired(instance)?.containerName;
    for (const seen of this.#seen.all()) if (seen.name === name) return seen;
    return null;
  }

  isRunning(containerId: string): boolean {
    return this.#seen.get(containerId)?.isRunning === true;
  }

  /** False: the container has not passed its check yet, as this host tells others. */
  isKnownWell(containerId: string): boolean {
    const probe = this.#health.prober.of(containerId);
    return this.isRunning(containerId) && (probe === null || probe.health === 'healthy');
  }

  /** By id or name; null: not one of ours. */
  labelsOf(container: string): SeenContainer['labels'] | null {
    for (const seen of this.#seen.all())
      if (seen.name === container || seen.id.startsWith(container)) return seen.labels;
    return null;
  }

  /** Gates have opened or closed: what is behind a closed one is not asked for its health. */
  gatesChanged(): void {
    for (const { id, labels } of this.#seen.all())
      if (this.#seen.isGateClosed(labels)) this.#lastEnds.gateIsClosed(id);
    this.#health.watch((instance) => this.#desired(instance));
    this.changed();
  }

  /** Instances that have a container of ours. */
  instances(): string[] {
    return this.#seen.all().map(({ labels }) => labels[label.instance] ?? '');
  }

  setView(view: DesiredView): void {
    this.#view = view;
    this.#descriptions.follow(view.instances);
    this.#health.watch((instance) => this.#desired(instance));
    this.changed();
  }

  /** Looks at everything now, and again at every interval. */
  start(): void {
    void this.look();
    this.#lookTimer = setInterval(() => void this.look(), this.#config.lookIntervalMs);
    this.#lookTimer.unref();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    if (this.#lookTimer !== null) clearInterval(this.#lookTimer);
    if (this.#publishTimer !== null) clearTimeout(this.#publishTimer);
    this.#seen.stop();
    this.#health.stop();
    await this.#looking;
  }

  /** Something may have changed: publish soon. */
  changed(): void {
    if (this.#isStopped || this.#publishTimer !== null) return;
    this.#publishTimer = setTimeout(() => {
      this.#publishTimer = null;
      this.#publish();
    }, publishDelay(this.#containers.busyCount));
  }

  /** An event of a container of ours. */
  onEvent(event: EngineEvent): void {
    if (!isOurs(event.labels, this.#context.self)) return;
    if (event.action === 'destroy') {
      // A clean-up such as `docker system prune` takes networks that nothing uses as well.
      this.#network.doubt();
      this.#seen.delete(event.id);
      this.#health.watch((instance) => this.#desired(instance));
      this.changed();
      this.#wantReconcile(event.labels['name'] ?? '', 'a container was removed');
      return;
    }
    if (!relevant.some((action) => event.action.startsWith(action))) return;
    this.#lastEnds.onEvent(event, {
      isBusy: this.#containers.isBusy(event.labels['name'] ?? ''),
      isGateClosed: this.#seen.isGateClosed(event.labels),
      memoryBytes: this.#desired(event.labels[label.instance] ?? '')?.resources.memoryBytes,
      startedMs: this.#seen.get(event.id)?.startedMs,
    });
    if (besideOf(event.labels['name'] ?? '') === null) this.#past.onEvent(event);
    const isListed = event.labels[label.lease] !== undefined;
    const isRunning = outcomeOf[event.action];
    void this.#seen
      .inspect(event.id, { listed: '', isListed, isRunning })
      .then(() => (event.action === unhealthy && isListed ? this.#seen.askWhy(event) : undefined))
      .then(() => this.#afterEvent(event.id));
  }

  /** Events may have been lost: nothing remembered is trusted. */
  relist(): void {
    this.#seen.doubt();
    void this.look();
  }

  /** Full look; calls during one make it look once more afterwards. Never rejects. */
  look(): Promise<void> {
    if (this.#looking !== null) {
      this.#lookAgain = true;
      return this.#looking;
    }
    this.#looking = this.#lookOnce()
      .catch((error: unknown) =>
        this.#context.log.debug('docker.look-failed', { reason: reasonOf(error) }),
      )
      .finally(() => {
        this.#looking = null;
        if (!this.#lookAgain || this.#isStopped) return;
        this.#lookAgain = false;
        void this.look();
      });
    return this.#looking;
  }

  async #lookOnce(): Promise<void> {
    if (this.#engine.state !== 'ok') return this.changed();
    const { self } = this.#context;
    const filters = {
      label: [`${label.cluster}=${self.clusterId}`, `${label.host}=${self.hostId}`],
    };
    const list = await this.#engine.call('list containers', (signal) =>
      this.#engine.docker.listContainers({ all: true, filters, abortSignal: signal }),
    );
    const all = list.filter(({ Labels }) => isOurs(Labels, self));
    const ours = all.slice(0, instancesMax);
    if (all.length > ours.length)
      this.#context.log.warn('docker.too-many-instances', { count: all.length, max: instancesMax });
    const ids = new Set(ours.map(({ Id }) => Id));
    for (const { id } of this.#seen.all()) if (!ids.has(id)) this.#seen.delete(id);
    this.#lastEnds.keepOnly(ids);
    await Promise.all(
      ours.map(async (info) => {
        const { Id, State, Status, Names, Labels } = info;
        if (Labels[label.lease] !== undefined) return this.#seen.take(info);
        const listed = `${State} ${healthIn(Status)} ${Names.join(' ')}`;
        if (this.#seen.get(Id)?.listed !== listed)
          await this.#seen.inspect(Id, { listed, isListed: false, isRunning: undefined });
      }),
    );
    this.#lookedMs ??= this.#context.clock.monotonicMs();
    this.#health.watch((instance) => this.#desired(instance));
    this.changed();
    await this.#onLook();
  }

  #afterEvent(id: string): void {
    const seen = this.#seen.get(id);
    this.#health.watch((instance) => this.#desired(instance));
    this.changed();
    const instance = seen?.labels[label.instance] ?? '';
    if (seen?.state === 'running' && this.#containers.inPlace.isUnwatched(instance))
      this.#context.requestReconcile(`${seen.name} is to be watched`);
    if (seen === undefined || seen.state === 'running' || seen.isLooping) return;
    this.#wantReconcile(seen.name, `${seen.name} is ${seen.state}`);
  }

  #wantReconcile(container: string, reason: string): void {
    if (!this.#isStopped && !this.#containers.isBusy(container))
      this.#context.requestReconcile(reason);
  }

  #desired(instance: string): DesiredInstance | undefined {
    return this.#view?.instances.find((desired) => desired.instance === instance);
  }

  #publish(): void {
    // Before the first view nobody knows ports, and before the first probe nobody knows health.
    if (this.#view === null) return;
    if (this.#published === '' && !this.#isReadyToSpeak()) return this.changed();
    const volumes = this.#volumes.facts();
    this.#fact = {
      engine: this.#engineFact(),
      instances: this.#instances(this.#view),
      ...(volumes === null ? {} : { volumes }),
    };
    const text = JSON.stringify(this.#fact);
    if (text === this.#published) return;
    this.#published = text;
    this.#containers.exclusive.factChanged();
    this.#context.publish({ ...this.#fact, atMs: this.#context.clock.wallMs() });
  }

  /** The first fact after a start waits, within bounds, for what would change it at once: the first look and health. */
  #isReadyToSpeak(): boolean {
    const nowMs = this.#context.clock.monotonicMs();
    this.#firstChangeMs ??= nowMs;
    if (this.#lookedMs !== null)
      return this.#health.prober.isSettled() || nowMs - this.#lookedMs >= settleMsMax;
    return nowMs - this.#firstChangeMs >= (this.#engine.isAway ? settleMsMax : firstLookMsMax);
  }

  #engineFact(): InstancesFact['engine'] {
    const { state, reason, version } = this.#engine;
    return {
      state,
      ...(version === null ? {} : { version: version.version }),
      ...(state === 'ok' || reason === '' ? {} : { reason }),
    };
  }

  /** The end of a job is read from its storage, which is up to date only on the host that holds the lease. */
  #endOf(instance: DesiredInstance, view: DesiredView): InstanceEnd | null {
    const lease = instance.exclusive?.lease;
    const isHere = lease === undefined || this.#gates.stateOf(lease) === 'open';
    return isHere ? this.#containers.turns.endOf(instance, view) : null;
  }

  #instances(view: DesiredView): InstanceFact[] {
    return instanceFacts({
      view,
      seen: this.#seen
        .all()
        .map((seen) =>
          seen.joins === null ? seen : { ...seen, address: this.#seen.addressOf(seen) },
        ),
      engineFault: this.#engine.state === 'ok' ? null : this.#engine.reason,
      situationOf: (instance) => this.#containers.situations.of(instance),
      isBusy: (container) => this.#containers.isBusy(container),
      isStarting: (instance) => this.#containers.arrivals.isStarting(instance),
      isOnTrial: (instance) => this.#containers.inPlace.isStarting(instance),
      isLeaving: (instance) =>
        this.#containers.inPlace.isLeaving(instance) ||
        this.#containers.departures.isLeaving(instance),
      probeOf: (containerId) => this.#health.prober.of(containerId),
      descriptionOf: (labels) => this.#descriptions.of(labels),
      hasOtherFiles: (desired) => this.#containers.given.isDue(desired),
      revisionOfFiles: (labels) =>
        this.#containers.given.takenBy(describedBy({ labels }))?.revision,
      refusalOf: (instance) => this.#containers.tries.refusalOf(instance),
      idlePortOf: (instance) => this.#health.listeners.faultOf(instance),
      lastEndOf: (containerId) => this.#lastEnds.of(containerId),
      endOf: (instance) => this.#endOf(instance, view),
      endsOf: (containerId) => this.#lastEnds.count(containerId),
      addressOf: (instance) => this.#network.addressOf(this.#containers.places.of(instance)),
      imageOf: (id) =>
        this.#fact.instances.find(({ containerId }) => containerId === id)?.image ?? null,
    });
  }
}

/** Milliseconds; a single container, such as one that takes over, is told of at once. */
export function publishDelay(busyCount: number): number {
  return Math.min(publishDelayMsMax, publishDelayMs * Math.max(1, busyCount));
}

/** Beginnings of the actions after which a container may be in another state. */
const relevant = [
  'create',
  'start',
  'die',
  'stop',
  'kill',
  'oom',
  'pause',
  'unpause',
  'restart',
  'rename',
  'health_status',
] as const;
const unhealthy = 'health_status: unhealthy';
/** Whether it runs after an event. */
const outcomeOf: Readonly<Record<string, boolean>> = { start: true, die: false, stop: false };

/** 'Up 3 minutes (healthy)': the time passes, the word in brackets counts. */
function healthIn(status: string): string {
  return /\((healthy|unhealthy|health: starting|Paused)\)/.exec(status)?.[1] ?? '';
}

/**
 * The simulated container engine of one host. It starts the desired containers after a short delay, unless the scenario
 * overrides a service's behavior. Like a real engine, it keeps running when the daemon restarts.
 */
import type { InstanceFact, InstancesFact } from '../../crdt/facts/instances-fact.ts';
import type { DesiredInstance } from '../../plugins/api.ts';
import type { Engine, EngineOptions } from '../sim/sim-engine.ts';
import type { Program } from './output.ts';
import type { PageVault } from './vault.ts';

/** Overrides how a service behaves after its container starts. */
export interface Behavior {
  /** Returns the status to report instead of 'running'. `forMs` is the age of the container. */
  say?(container: { readonly sinceMs: number; readonly forMs: number }): Partial<InstanceFact>;
  /** The exit code to report for an exclusive service that failed to start on this host. */
  readonly exitCode?: number;
  /** Set if the container does not stop when asked to. */
  readonly isStubborn?: true;
  /** The lines that the container writes to its log. */
  readonly log?: readonly string[];
  /** Set if the container is in a crash loop. */
  readonly again?: NonNullable<Program['again']>;
  /**
   * Makes the instance's replacement never become ready during a rollout. 'slow' keeps it starting forever, and
   * `refuses` makes it fail with that reason.
   */
  readonly successor?: 'slow' | { readonly refuses: string };
}

/** Behavior overrides, keyed by instance name or by service name. The instance name takes precedence. */
export type Behaviors = ReadonlyMap<string, Behavior>;

interface Container {
  readonly id: string;
  readonly address: string;
  wanted: DesiredInstance;
  state: 'created' | 'running' | 'exited';
  sinceMs: number;
  /** The spec that will replace this container, or null if no replacement is pending. */
  next: { readonly spec: string; isBegun: boolean } | null;
  refused?: NonNullable<InstanceFact['refused']>;
}

export class PageEngine implements Engine {
  readonly #options: EngineOptions;
  readonly #behaviors: Behaviors;
  readonly #vault: PageVault;
  /** Returns this host's wall-clock time. */
  readonly #wallMs: () => number;
  readonly #containers = new Map<string, Container>();
  listener: (() => void) | null = null;
  #isOn = true;
  #made = 0;
  #reported = '';
  #reportedAtMs = 0;

  constructor(
    options: EngineOptions,
    world: { readonly behaviors: Behaviors; readonly vault: PageVault; wallMs(): number },
  ) {
    this.#options = options;
    this.#behaviors = world.behaviors;
    this.#vault = world.vault;
    this.#wallMs = () => world.wallMs();
  }

  running(): readonly string[] {
    if (!this.#isOn) return [];
    return [...this.#containers].flatMap(([name, { state }]) => (state === 'running' ? name : []));
  }

  names(): readonly string[] {
    return [...this.#containers.keys()];
  }

  start(name: string, wanted: DesiredInstance): void {
    const known = this.#containers.get(name);
    const isOther = known !== undefined && known.wanted.spec !== wanted.spec;
    if (isOther && known.state === 'running' && wanted.replacement !== undefined && mayRun(wanted))
      return this.#replace(name, known, wanted);
    if (isOther) this.remove(name);
    const container = this.#containers.get(name) ?? this.#make(name, wanted);
    container.wanted = wanted;
    container.next = null;
    if (mayRun(wanted)) this.#runSoon(name, container);
    else if (container.state === 'running') this.#setState(name, container, 'exited');
  }

  remove(name: string): void {
    const container = this.#containers.get(name);
    if (container === undefined || this.#behaviorOf(container).isStubborn === true) return;
    this.#containers.delete(name);
    if (container.state === 'running') this.#notify(name, false);
  }

  powerOff(): void {
    for (const name of this.running()) this.#notify(name, false);
    this.#isOn = false;
  }

  powerOn(): void {
    this.#isOn = true;
  }

  /** Returns the container ID of an instance, or '' if it has no container on this host. */
  containerOf(instance: string): string {
    return this.#containers.get(instance)?.id ?? '';
  }

  /** Returns the simulated process of a container, or null if the container does not exist. */
  programOf(containerId: string): Program | null {
    const found = [...this.#containers.values()].find(({ id }) => id === containerId);
    if (found === undefined) return null;
    const { log: lines = plainLog, again } = this.#behaviorOf(found);
    return { sinceMs: found.sinceMs, lines, ...(again === undefined ? {} : { again }) };
  }

  fact(): InstancesFact {
    const instances = [...this.#containers.values()].map((one) => this.#factOf(one));
    const reported = JSON.stringify(instances);
    if (reported !== this.#reported) {
      this.#reported = reported;
      this.#reportedAtMs = this.#wallMs();
    }
    return { engine: { state: 'ok', version: '20.10.24' }, instances, atMs: this.#reportedAtMs };
  }

  #factOf(container: Container): InstanceFact {
    const { wanted, id, address, state, sinceMs, next, refused } = container;
    const { service, serviceId, slot, instance, image, spec, revision } = wanted;
    const forMs = this.#wallMs() - sinceMs;
    const isUp = state === 'running';
    const behavior = this.#behaviorOf(container);
    const missingSecrets = isUp ? [] : this.#vault.missing(wanted.secrets);
    return {
      service,
      serviceId,
      slot,
      instance,
      containerId: id,
      address,
      state,
      health: isUp && wanted.health !== undefined ? 'healthy' : 'none',
      image,
      spec,
      ports: wanted.ports.map(({ name, container: port, host = null }) => ({
        name,
        container: port,
        host,
        number: null,
      })),
      lease: wanted.exclusive?.lease ?? null,
      sinceMs,
      restarts: 0,
      ...(revision === undefined ? {} : { revision }),
      ...(next === null ? {} : { isDue: true }),
      ...(refused === undefined ? {} : { refused }),
      ...(missingSecrets.length === 0 ? {} : { state: 'waiting', containerId: '', missingSecrets }),
      ...(isUp ? behavior.say?.({ sinceMs, forMs }) : endOf(behavior, sinceMs)),
    };
  }

  #behaviorOf({ wanted: { instance, service } }: Container): Behavior {
    return this.#behaviors.get(instance) ?? this.#behaviors.get(service) ?? {};
  }

  #make(name: string, wanted: DesiredInstance): Container {
    const number = ++this.#made;
    const id = `${this.#options.host}-${number}-${name}`;
    const address = `172.20.${number >> 8}.${number & 255}`;
    const made: Container = {
      id,
      address,
      wanted,
      state: 'created',
      sinceMs: Math.round(this.#wallMs()),
      next: null,
    };
    this.#containers.set(name, made);
    return made;
  }

  /**
   * Replaces a container. The old one keeps running until the new one is ready, regardless of the service's update
   * order.
   */
  #replace(name: string, old: Container, wanted: DesiredInstance): void {
    const { successor } = this.#behaviorOf(old);
    if (old.next?.spec !== wanted.spec) old.next = { spec: wanted.spec, isBegun: false };
    const { next } = old;
    if (next.isBegun || wanted.replacement?.mayBegin !== true || successor === 'slow') return;
    next.isBegun = true;
    this.#options.scheduler.after(this.#options.random.between(400, 1_200), () => {
      if (!this.#isOn || this.#containers.get(name) !== old || old.next !== next) return;
      if (successor === undefined) {
        this.#setState(name, old, 'exited');
        this.#setState(name, this.#make(name, wanted), 'running');
      } else {
        old.refused = { revision: wanted.revision ?? '', reason: successor.refuses };
        this.listener?.();
      }
    });
  }

  #runSoon(name: string, container: Container): void {
    if (container.state === 'running') return;
    this.#options.scheduler.after(this.#options.random.between(100, 800), () => {
      const isThere = this.#isOn && this.#containers.get(name) === container;
      if (!isThere || container.state === 'running' || !mayRun(container.wanted)) return;
      if (this.#vault.missing(container.wanted.secrets).length > 0) this.#runSoon(name, container);
      else this.#setState(name, container, 'running');
    });
  }

  #setState(name: string, container: Container, state: Container['state']): void {
    container.state = state;
    container.sinceMs = Math.round(this.#wallMs());
    this.#notify(name, state === 'running');
    this.listener?.();
  }

  #notify(instance: string, isRunning: boolean): void {
    const { host, scheduler } = this.#options;
    this.#options.onChange({ atMs: scheduler.nowMs, host, instance, isRunning });
  }
}

/** Whether an instance may run on this host. An exclusive service runs only on the host that holds its lease. */
function mayRun({ isEnabled, exclusive }: DesiredInstance): boolean {
  return isEnabled && (exclusive === undefined || exclusive.epoch !== null);
}

const plainLog = ['listening on 0.0.0.0:8080', 'GET / 200 3 ms', 'GET /style.css 200 1 ms'];

function endOf({ exitCode }: Behavior, atMs: number): Pick<InstanceFact, 'lastEnd'> {
  return exitCode === undefined
    ? {}
    : { lastEnd: { atMs, exitCode, text: `exit code ${exitCode}` } };
}

/**
 * Simulates a host's container engine together with the Docker plugin. Containers outlive the daemon and restart after
 * a power loss, as with the `unless-stopped` restart policy. Decisions are made only while a daemon is running, and
 * starting a container takes time.
 *
 * Containers are replaced as `Replacement` in `plugins/api.ts` describes: either start-first or stop-first.
 */
import type { ObjectId } from '../../crdt/ids.ts';
import type { InstanceFact, InstancesFact } from '../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, Replacement } from '../../plugins/api.ts';
import { imageBehavior } from './sim-image.ts';
import type { SimRandom } from './sim-random.ts';
import type { Scheduler } from './scheduler.ts';

interface Container {
  readonly of: DesiredInstance;
  readonly number: number;
  state: 'created' | 'running';
  /** Whether the container passes its health check. */
  isWell: boolean;
  /** Whether the container has failed and will not become ready again on its own. */
  hasFailed: boolean;
  /** Counts starts and stops, so that events scheduled by an earlier start are ignored. */
  starts: number;
  sinceMs: number;
}

/** The phase of replacing an outdated instance (see `#reconcile`). */
type ReplacementPhase = 'beside' | 'leaving' | 'trial';

type RejectedRevision = NonNullable<InstanceFact['refused']>;

interface Slot {
  wanted: DesiredInstance;
  /** The container that receives traffic. */
  main: Container;
  /**
   * The new container while it is monitored (start-first), or the stopped previous container while the new one is on
   * trial (stop-first).
   */
  other: Container | null;
  work: ReplacementPhase | null;
  workSinceMs: number;
  refused: RejectedRevision | null;
  /** Whether the instance was ready before its replacement started. */
  hasServed: boolean;
  /** Whether the instance was ready and is now unavailable because it is being replaced. */
  isMissing: boolean;
}

export interface EngineChange {
  readonly atMs: number;
  readonly host: number;
  /** The instance name, as '<service>-<slot>'. */
  readonly instance: string;
  readonly isRunning: boolean;
}

/** The actual state of an instance, regardless of what its host has reported. */
export interface ActualInstance {
  readonly instance: string;
  readonly serviceId: ObjectId;
  readonly slot: string;
  /** The revision that receives traffic. */
  readonly revision: string;
  readonly isServing: boolean;
  /** Whether the instance was ready and is now unavailable because it is being replaced. */
  readonly isMissing: boolean;
  /** A revision that was tried on this host and did not become ready. */
  readonly refused: string | null;
  /** The revisions of all running containers of the instance. */
  readonly running: readonly { readonly revision: string; readonly isWell: boolean }[];
}

/** The container engine interface that a simulated host uses. */
export interface Engine {
  /** The running daemon's callback for container starts and exits. */
  listener: (() => void) | null;
  /** Returns the names of the running containers. */
  running(): readonly string[];
  /** Returns the names of all containers. */
  names(): readonly string[];
  /** Called in every reconciliation for each desired instance, including those that already exist. */
  start(name: string, wanted: DesiredInstance): void;
  remove(name: string): void;
  powerOff(): void;
  powerOn(): void;
  fact(): InstancesFact;
}

export interface EngineOptions {
  readonly host: number;
  readonly scheduler: Scheduler;
  readonly random: SimRandom;
  onChange(change: EngineChange): void;
  /** Called whenever the actual state of any instance changes. */
  readonly onTruth?: () => void;
  /** Multiplier for the container start time. Defaults to 1. */
  readonly slowness?: number;
}

/**
 * An instance that has been ready for less than this may be replaced as if it were not ready, because its daemon has
 * not noticed yet.
 */
const noticedMs = 100;

/** Replacement settings for instances that specify none. */
const atOnce: Replacement = {
  mayBegin: true,
  isNewFirst: false,
  healthTimeoutMs: 120_000,
  watchMs: 0,
  drainMs: 0,
};

export class SimEngine implements Engine {
  readonly #options: EngineOptions;
  readonly #scheduler: Scheduler;
  readonly #random: SimRandom;
  readonly #slots = new Map<string, Slot>();
  #containers = 0;
  #truth: readonly ActualInstance[] | null = null;
  #boots = 0;
  isOn = true;
  listener: (() => void) | null = null;

  constructor(options: EngineOptions) {
    this.#options = options;
    this.#scheduler = options.scheduler;
    this.#random = options.random;
  }

  running(): readonly string[] {
    if (!this.isOn) return [];
    return [...this.#slots].filter(([, place]) => isRunning(place)).map(([name]) => name);
  }

  names(): readonly string[] {
    return [...this.#slots.keys()];
  }

  start(name: string, wanted: DesiredInstance): void {
    const place = this.#slots.get(name);
    if (place !== undefined) {
      place.wanted = wanted;
      this.#reconcile(name);
      return;
    }
    const main = this.#make(wanted);
    this.#slots.set(name, {
      wanted,
      main,
      other: null,
      work: null,
      workSinceMs: 0,
      refused: null,
      hasServed: false,
      isMissing: false,
    });
    this.#runSoon(name, main);
  }

  remove(name: string): void {
    const place = this.#slots.get(name);
    if (place === undefined) return;
    this.#change(name, () => void this.#slots.delete(name));
  }

  /** Restarts the process in an instance's container. It passes its health check after `forMs`. */
  warmUp(name: string, forMs: number): void {
    const main = this.#slots.get(name)?.main;
    if (main === undefined) throw new Error(`no instance ${name}`);
    const start = ++main.starts;
    const set = (isWell: boolean): void => {
      if (main.starts !== start) return;
      this.#change(name, () => Object.assign(main, { isWell, sinceMs: this.#scheduler.nowMs }));
      this.listener?.();
    };
    set(false);
    this.#inThisBoot(forMs, () => set(true));
  }

  powerOff(): void {
    if (!this.isOn) return;
    const before = this.running();
    this.#boots++;
    this.isOn = false;
    for (const place of this.#slots.values()) {
      // Without the replacement, the instance would have been ready until this power loss.
      if (place.work === 'leaving') place.isMissing = false;
      const { main, other } = place;
      for (const container of [main, ...(other === null ? [] : [other])]) {
        container.state = 'created';
        container.isWell = false;
      }
    }
    for (const name of before) this.#notify(name, false);
    this.#truthChanged();
  }

  /** Called when a daemon starts. After a power loss, also restarts the containers. */
  powerOn(): void {
    for (const place of this.#slots.values()) {
      if (place.work === 'leaving') place.work = null;
      place.workSinceMs = this.#scheduler.nowMs;
      if (place.main.isWell) place.isMissing = false;
    }
    this.#truthChanged();
    if (this.isOn) return;
    this.isOn = true;
    for (const [name, { main, other, work }] of this.#slots) {
      this.#runSoon(name, main);
      if (other !== null && work === 'beside') this.#runSoon(name, other);
    }
  }

  fact(): InstancesFact {
    const instances = [...this.#slots].map(([instance, place]): InstanceFact => {
      const { main, wanted, work, refused } = place;
      const { service, serviceId, slot, image, spec, revision } = main.of;
      return {
        service,
        serviceId,
        slot,
        instance,
        containerId: `${this.#options.host}-${instance}-${main.number}`,
        address: null,
        state: main.state,
        health: main.isWell ? 'healthy' : main.hasFailed ? 'unhealthy' : 'starting',
        image,
        spec,
        ports: [],
        sinceMs: Math.round(main.sinceMs),
        restarts: 0,
        ...(spec === wanted.spec ? {} : { isDue: true }),
        ...(revision === undefined ? {} : { revision }),
        ...(work === 'leaving' ? { isLeaving: true } : {}),
        ...(refused === null ? {} : { refused }),
      };
    });
    return { engine: { state: 'ok' }, instances };
  }

  truth(): readonly ActualInstance[] {
    this.#truth ??= this.#trueInstances();
    return this.#truth;
  }

  #truthChanged(): void {
    this.#truth = null;
    this.#options.onTruth?.();
  }

  #trueInstances(): readonly ActualInstance[] {
    return [...this.#slots].map(([instance, { main, other, work, isMissing, refused }]) => ({
      instance,
      serviceId: main.of.serviceId,
      slot: main.of.slot,
      revision: main.of.revision ?? '',
      isServing: main.isWell && work !== 'leaving',
      isMissing,
      refused: refused?.revision ?? null,
      running: [main, ...(other === null ? [] : [other])].flatMap(({ of, state, isWell }) =>
        state === 'running' ? [{ revision: of.revision ?? '', isWell }] : [],
      ),
    }));
  }

  /** Advances an instance toward its newest spec, and schedules another check for the next timeout. */
  #reconcile(name: string): void {
    const place = this.#slots.get(name);
    if (place === undefined || this.listener === null || !this.isOn) return;
    const before = JSON.stringify([place.main.number, place.work, place.refused]);
    this.#change(name, () => {
      if (place.work === null) this.#begin(name, place);
      else if (place.work === 'beside') this.#watchNext(name, place);
      else if (place.work === 'trial') this.#watchTrial(name, place);
    });
    if (before === JSON.stringify([place.main.number, place.work, place.refused])) return;
    this.listener();
    this.#reconcile(name);
  }

  #begin(name: string, place: Slot): void {
    const { main, wanted, refused } = place;
    if (main.of.spec === wanted.spec) return;
    const { mayBegin, isNewFirst } = wanted.replacement ?? atOnce;
    const isBarred = refused !== null && refused.revision === wanted.revision;
    if (isBarred || (!mayBegin && main.state === 'running')) return;
    if (main.state === 'running' && isNewFirst && main.isWell) {
      place.other = this.#make(wanted);
      this.#work(place, 'beside');
      this.#runSoon(name, place.other);
      return;
    }
    this.#work(place, 'leaving');
    place.hasServed = main.isWell;
    place.isMissing ||= main.isWell && this.#scheduler.nowMs - main.sinceMs >= noticedMs;
    const leaveMs = main.isWell ? this.#random.between(50, 2_000) : 0;
    this.#later(leaveMs, () => this.#stopFirst(name, place));
  }

  /** Stops the old container after its connections have drained or the drain has timed out. */
  #stopFirst(name: string, place: Slot): void {
    if (this.#slots.get(name) !== place || place.work !== 'leaving') return;
    const { wanted, main } = place;
    const { mayBegin } = wanted.replacement ?? atOnce;
    this.#change(name, () => {
      if (main.of.spec === wanted.spec || !mayBegin) {
        place.work = null;
        if (main.isWell) place.isMissing = false;
        return;
      }
      [main.state, main.isWell] = ['created', false];
      main.starts++;
      place.other = main;
      this.#try(name, place);
    });
    this.listener?.();
  }

  /** Creates the new container and keeps the previous one for rollback. */
  #try(name: string, place: Slot): void {
    place.main = this.#make(place.wanted);
    this.#work(place, 'trial');
    this.#runSoon(name, place.main);
  }

  /**
   * In a start-first update, promotes the new container once it has been ready for the monitoring period, or discards
   * it if it fails.
   */
  #watchNext(name: string, place: Slot): void {
    const { wanted, other } = place;
    if (other === null || other.of.spec !== wanted.spec) {
      [place.other, place.work] = [null, null];
      return;
    }
    if (this.#isRefused(name, place, other)) {
      place.refused = rejectRevision(other);
      [place.other, place.work] = [null, null];
    } else if (other.isWell && this.#isOver(name, other.sinceMs, wanted.replacement?.watchMs)) {
      [place.main, place.other, place.work] = [other, null, null];
    }
  }

  /**
   * In a stop-first update, monitors the new container, which receives all traffic, and restores the previous one if it
   * fails.
   */
  #watchTrial(name: string, place: Slot): void {
    const { wanted, main, other } = place;
    if (main.of.spec !== wanted.spec) {
      const isPrevious = other?.of.spec === wanted.spec && place.hasServed;
      if (other !== null && isPrevious) this.#return(name, place, other);
      else if (main.isWell) place.work = null;
      else this.#try(name, place);
    } else if (this.#isRefused(name, place, main)) {
      place.refused = rejectRevision(main);
      if (other !== null) this.#return(name, place, other);
    } else if (main.isWell && this.#isOver(name, main.sinceMs, wanted.replacement?.watchMs)) {
      [place.other, place.work] = [null, null];
    }
  }

  #return(name: string, place: Slot, previous: Container): void {
    [place.main, place.other, place.work] = [previous, null, null];
    this.#runSoon(name, previous);
  }

  #isRefused(name: string, place: Slot, container: Container): boolean {
    if (container.hasFailed) return true;
    const { healthTimeoutMs = atOnce.healthTimeoutMs } = place.wanted.replacement ?? {};
    return !container.isWell && this.#isOver(name, place.workSinceMs, healthTimeoutMs);
  }

  /** Returns whether the period has elapsed. If not, schedules a check of the instance for when it has. */
  #isOver(name: string, sinceMs: number, forMs = 0): boolean {
    const leftMs = sinceMs + forMs - this.#scheduler.nowMs;
    if (leftMs <= 0.001) return true;
    this.#later(leftMs, () => this.#reconcile(name));
    return false;
  }

  #work(place: Slot, work: ReplacementPhase): void {
    place.work = work;
    place.workSinceMs = this.#scheduler.nowMs;
  }

  #make(of: DesiredInstance): Container {
    const number = ++this.#containers;
    const sinceMs = this.#scheduler.nowMs;
    return { of, number, state: 'created', isWell: false, hasFailed: false, starts: 0, sinceMs };
  }

  #runSoon(name: string, container: Container): void {
    const { slowness = 1 } = this.#options;
    const quality = imageBehavior(container.of.image);
    const start = ++container.starts;
    const set = (afterMs: number, how: Partial<Container>): void =>
      this.#inThisBoot(afterMs, () => {
        const place = this.#slots.get(name);
        if (place?.main !== container && place?.other !== container) return;
        if (container.starts !== start) return;
        const wasWell = container.isWell;
        this.#change(name, () => {
          Object.assign(container, how, { sinceMs: this.#scheduler.nowMs });
          if (place.main !== container) return;
          if (container.isWell) place.isMissing = false;
          else if (wasWell && place.work === 'trial') place.isMissing = place.hasServed;
        });
        this.listener?.();
        this.#reconcile(name);
      });
    const startMs = this.#random.between(100, 800) * slowness;
    set(startMs, { state: 'running', isWell: quality === 'good' || quality === 'turns' });
    if (quality === 'exits') set(startMs * 2, { hasFailed: true });
    if (quality === 'turns')
      set(startMs + this.#random.between(50, 900), { isWell: false, hasFailed: true });
  }

  /** Schedules work of the Docker plugin, which is canceled if the daemon stops. */
  #later(afterMs: number, act: () => void): void {
    const { listener } = this;
    this.#inThisBoot(afterMs, () => {
      if (this.listener === listener && listener !== null) act();
    });
  }

  #inThisBoot(afterMs: number, act: () => void): void {
    const boot = this.#boots;
    this.#scheduler.after(afterMs, () => {
      if (boot === this.#boots) act();
    });
  }

  #change(name: string, act: () => void): void {
    const wasRunning = isRunning(this.#slots.get(name));
    act();
    const isNow = isRunning(this.#slots.get(name));
    if (wasRunning !== isNow) this.#notify(name, isNow);
    this.#truthChanged();
  }

  #notify(instance: string, isNow: boolean): void {
    const { host } = this.#options;
    this.#options.onChange({ atMs: this.#scheduler.nowMs, host, instance, isRunning: isNow });
  }
}

function isRunning(place: Slot | undefined): boolean {
  return place?.main.state === 'running' || place?.other?.state === 'running';
}

function rejectRevision({ of: { revision = '' } }: Container): RejectedRevision {
  return { revision, reason: 'it did not become ready' };
}

/**
 * The container engine of one simulated host, with the plugin that works on it. Containers outlive the daemon, and after a power cut
 * come back as restart policy `unless-stopped` has it; decisions are only made while a daemon runs. Starting takes a while.
 *
 * Replacements go as `Replacement` in `plugins/api.ts` says: a second container beside the old one, or the old one first.
 */
import type { ObjectId } from '../../crdt/ids.ts';
import type { InstanceFact, InstancesFact } from '../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, Replacement } from '../../plugins/api.ts';
import { qualityOf } from './sim-image.ts';
import type { SimRandom } from './sim-random.ts';
import type { Scheduler } from './scheduler.ts';

interface Container {
  readonly of: DesiredInstance;
  readonly number: number;
  state: 'created' | 'running';
  /** The program passes its check. */
  isWell: boolean;
  /** The program will not serve any more by itself. */
  hasFailed: boolean;
  /** Counts starts and stops: what was to follow from the one before does not happen. */
  starts: number;
  sinceMs: number;
}

/** The way in which an instance that does not fit is replaced: see `#look`. */
type Work = 'beside' | 'leaving' | 'trial';

type Refusal = NonNullable<InstanceFact['refused']>;

interface Place {
  wanted: DesiredInstance;
  /** The container that gets the traffic. */
  main: Container;
  /** The next one, while it is watched; or the former one, stopped, while the new one is on trial. */
  other: Container | null;
  work: Work | null;
  workSinceMs: number;
  refused: Refusal | null;
  /** Before its replacement began. */
  hasServed: boolean;
  /** The instance served, and does not because it is replaced. */
  isMissing: boolean;
}

export interface EngineChange {
  readonly atMs: number;
  readonly host: number;
  /** '<service>-<slot>'. */
  readonly instance: string;
  readonly isRunning: boolean;
}

/** An instance as it truly is, whatever its host has said of it. */
export interface TrueInstance {
  readonly instance: string;
  readonly serviceId: ObjectId;
  readonly slot: string;
  /** Revision that gets the traffic. */
  readonly revision: string;
  readonly isServing: boolean;
  /** The instance served, and does not because it is replaced. */
  readonly isMissing: boolean;
  /** Revision that was tried here and did not serve. */
  readonly refused: string | null;
  /** Revisions of all containers that run. */
  readonly running: readonly { readonly revision: string; readonly isWell: boolean }[];
}

/** Needs of a simulated host of its engine. */
export interface Engine {
  /** The daemon of this life; told when something started or died. */
  listener: (() => void) | null;
  /** Names of what runs now. */
  running(): readonly string[];
  /** Names of all containers. */
  names(): readonly string[];
  /** Called at every look for all that is wanted, also for what is there. */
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
  /** Anything about an instance is otherwise than before. */
  readonly onTruth?: () => void;
  /** Everything takes so many times as long. Absent: 1. */
  readonly slowness?: number;
}

/** An instance that has served for less may be replaced as one that does not: its daemon has not seen it yet. */
const noticedMs = 100;

/** Of instances that do not say how they are replaced. */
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
  readonly #places = new Map<string, Place>();
  #containers = 0;
  #truth: readonly TrueInstance[] | null = null;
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
    return [...this.#places].filter(([, place]) => isRunning(place)).map(([name]) => name);
  }

  names(): readonly string[] {
    return [...this.#places.keys()];
  }

  start(name: string, wanted: DesiredInstance): void {
    const place = this.#places.get(name);
    if (place !== undefined) {
      place.wanted = wanted;
      this.#look(name);
      return;
    }
    const main = this.#make(wanted);
    this.#places.set(name, {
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
    const place = this.#places.get(name);
    if (place === undefined) return;
    this.#change(name, () => void this.#places.delete(name));
  }

  /** The program of an instance begins again in its container, and passes its check after `forMs`. */
  warmUp(name: string, forMs: number): void {
    const main = this.#places.get(name)?.main;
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
    for (const place of this.#places.values()) {
      // The instance would have served until now.
      if (place.work === 'leaving') place.isMissing = false;
      const { main, other } = place;
      for (const container of [main, ...(other === null ? [] : [other])]) {
        container.state = 'created';
        container.isWell = false;
      }
    }
    for (const name of before) this.#tell(name, false);
    this.#truthChanged();
  }

  /** A daemon begins, after a power cut on a host that has just been switched on. */
  powerOn(): void {
    for (const place of this.#places.values()) {
      if (place.work === 'leaving') place.work = null;
      place.workSinceMs = this.#scheduler.nowMs;
      if (place.main.isWell) place.isMissing = false;
    }
    this.#truthChanged();
    if (this.isOn) return;
    this.isOn = true;
    for (const [name, { main, other, work }] of this.#places) {
      this.#runSoon(name, main);
      if (other !== null && work === 'beside') this.#runSoon(name, other);
    }
  }

  fact(): InstancesFact {
    const instances = [...this.#places].map(([instance, place]): InstanceFact => {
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

  truth(): readonly TrueInstance[] {
    this.#truth ??= this.#trueInstances();
    return this.#truth;
  }

  #truthChanged(): void {
    this.#truth = null;
    this.#options.onTruth?.();
  }

  #trueInstances(): readonly TrueInstance[] {
    return [...this.#places].map(([instance, { main, other, work, isMissing, refused }]) => ({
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

  /** Goes on with an instance as its newest description says, and asks to be called again when a time is over. */
  #look(name: string): void {
    const place = this.#places.get(name);
    if (place === undefined || this.listener === null || !this.isOn) return;
    const before = JSON.stringify([place.main.number, place.work, place.refused]);
    this.#change(name, () => {
      if (place.work === null) this.#begin(name, place);
      else if (place.work === 'beside') this.#watchNext(name, place);
      else if (place.work === 'trial') this.#watchTrial(name, place);
    });
    if (before === JSON.stringify([place.main.number, place.work, place.refused])) return;
    this.listener();
    this.#look(name);
  }

  #begin(name: string, place: Place): void {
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

  /** The old one has no connections left, or no time. */
  #stopFirst(name: string, place: Place): void {
    if (this.#places.get(name) !== place || place.work !== 'leaving') return;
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

  /** Makes the container anew, with the former one kept beside it. */
  #try(name: string, place: Place): void {
    place.main = this.#make(place.wanted);
    this.#work(place, 'trial');
    this.#runSoon(name, place.main);
  }

  /** New first: the next one serves for as long as it is to be watched, or is given up. */
  #watchNext(name: string, place: Place): void {
    const { wanted, other } = place;
    if (other === null || other.of.spec !== wanted.spec) {
      [place.other, place.work] = [null, null];
      return;
    }
    if (this.#isRefused(name, place, other)) {
      place.refused = refusalOf(other);
      [place.other, place.work] = [null, null];
    } else if (other.isWell && this.#isOver(name, other.sinceMs, wanted.replacement?.watchMs)) {
      [place.main, place.other, place.work] = [other, null, null];
    }
  }

  /** Old first: the new one has all the traffic, and gives way to the former one when it does not serve. */
  #watchTrial(name: string, place: Place): void {
    const { wanted, main, other } = place;
    if (main.of.spec !== wanted.spec) {
      const isFormer = other?.of.spec === wanted.spec && place.hasServed;
      if (other !== null && isFormer) this.#return(name, place, other);
      else if (main.isWell) place.work = null;
      else this.#try(name, place);
    } else if (this.#isRefused(name, place, main)) {
      place.refused = refusalOf(main);
      if (other !== null) this.#return(name, place, other);
    } else if (main.isWell && this.#isOver(name, main.sinceMs, wanted.replacement?.watchMs)) {
      [place.other, place.work] = [null, null];
    }
  }

  #return(name: string, place: Place, former: Container): void {
    [place.main, place.other, place.work] = [former, null, null];
    this.#runSoon(name, former);
  }

  #isRefused(name: string, place: Place, container: Container): boolean {
    if (container.hasFailed) return true;
    const { healthTimeoutMs } = place.wanted.replacement ?? atOnce;
    return !container.isWell && this.#isOver(name, place.workSinceMs, healthTimeoutMs);
  }

  /** Else the instance is looked at again when it is. */
  #isOver(name: string, sinceMs: number, forMs = 0): boolean {
    const leftMs = sinceMs + forMs - this.#scheduler.nowMs;
    if (leftMs <= 0.001) return true;
    this.#later(leftMs, () => this.#look(name));
    return false;
  }

  #work(place: Place, work: Work): void {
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
    const quality = qualityOf(container.of.image);
    const start = ++container.starts;
    const set = (afterMs: number, how: Partial<Container>): void =>
      this.#inThisBoot(afterMs, () => {
        const place = this.#places.get(name);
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
        this.#look(name);
      });
    const startMs = this.#random.between(100, 800) * slowness;
    set(startMs, { state: 'running', isWell: quality === 'good' || quality === 'turns' });
    if (quality === 'exits') set(startMs * 2, { hasFailed: true });
    if (quality === 'turns')
      set(startMs + this.#random.between(50, 900), { isWell: false, hasFailed: true });
  }

  /** Work of the plugin: it ends with its daemon. */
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
    const wasRunning = isRunning(this.#places.get(name));
    act();
    const isNow = isRunning(this.#places.get(name));
    if (wasRunning !== isNow) this.#tell(name, isNow);
    this.#truthChanged();
  }

  #tell(instance: string, isNow: boolean): void {
    const { host } = this.#options;
    this.#options.onChange({ atMs: this.#scheduler.nowMs, host, instance, isRunning: isNow });
  }
}

function isRunning(place: Place | undefined): boolean {
  return place?.main.state === 'running' || place?.other?.state === 'running';
}

function refusalOf({ of: { revision = '' } }: Container): Refusal {
  return { revision, reason: 'it does not serve' };
}

/**
 * Decides whose turn it is to start. Containers wait for others of their project before they run for the first time; one whose
 * program has ended for good is not started again. At a takeover or a boot everything else starts at once, and what is too early tries again.
 *
 * A job that runs only once (`restart: never`, or others wait for it to be done) is known by its work, wherever that was done: it
 * runs again when its service changes, and not for a boot or on another host.
 */
import { uptime } from 'node:os';
import { join } from 'node:path';
import type { InstanceEnd, InstanceFact } from '../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, DesiredView, PluginContext } from '../api.ts';
import type { Observed } from './diff.ts';
import { readJson, writeFileAtomic } from './files.ts';
import { keepPastJob, pastJobs, travellingStorage } from './past-jobs.ts';
import type { PastJob } from './past-jobs.ts';

type View = Pick<DesiredView, 'instances' | 'storage'>;

/** Under which lease it ran, or since which boot, and from which description. */
interface Run {
  readonly spec: string;
  readonly run: string;
}

/** Absent: of a job that may run again, or of an earlier release. */
type Past = Run & Partial<PastJob>;

export class Turns {
  readonly #context: PluginContext;
  readonly #path: string;
  readonly #factOf: (instance: string) => InstanceFact | null;
  /** Ended for good, by instance. Kept on disk: a daemon that is started anew must not run a job again. */
  readonly #over: Map<string, Past>;
  #writing = Promise.resolve();
  /** Ends with an error in this run, by instance: when each was. */
  readonly #errors = new Map<string, Run & { readonly atMs: Set<number> }>();

  constructor(parts: {
    context: PluginContext;
    factOf: (instance: string) => InstanceFact | null;
  }) {
    this.#context = parts.context;
    this.#factOf = parts.factOf;
    this.#path = join(parts.context.stateDir, 'ended.json');
    const known = readJson(this.#path);
    this.#over = new Map(Object.entries((known ?? {}) as Record<string, Past>));
  }

  /** Reason why an instance waits, for people; null: none. `container`: its own; null: there is none yet. */
  waitsFor(
    instance: DesiredInstance,
    container: Pick<Observed, 'state'> | null,
    view: Pick<DesiredView, 'instances'>,
  ): string | null {
    if (container !== null && container.state !== 'created') return null;
    for (const [service, progress] of Object.entries(instance.waitFor ?? {})) {
      const others = view.instances.filter((one) => one.service === service && one.isEnabled);
      if (others.some((one) => !isSoFar(this.#factOf(one.instance), one, progress)))
        return progress === 'started' ? service : `${service} to be ${progress}`;
    }
    return null;
  }

  /**
   * Has its program ended for good? `run`: of the lease that it was started under; null: it has not run under that one. Undefined:
   * it has ended, and how is not known yet.
   */
  isOver(instance: DesiredInstance, run: string | null, view: View): boolean | undefined {
    const { whenEnded, spec } = instance;
    if (whenEnded === undefined) return false;
    if (this.endOf(instance, view) !== null) return true;
    const end = this.#factOf(instance.instance)?.lastEnd;
    if (run !== null && this.hasEndedIn(run, instance)) {
      // An earlier release did not say which work it was.
      if (end !== undefined) this.#remember(instance, { spec, run }, { end, view });
      return true;
    }
    if (run === null) return false;
    if (end === undefined) return undefined;
    const isOver =
      whenEnded === 'never' ||
      end.exitCode === 0 ||
      this.#errorsOf(instance, { spec, run }, end.atMs) > errorsMaxOf(whenEnded);
    if (isOver) this.#remember(instance, { spec, run }, { end, view });
    return isOver;
  }

  /** How a job has ended that is not to run again, here or where its project was before. Null: it is to run. */
  endOf(instance: DesiredInstance, view: View): InstanceEnd | null {
    const { instance: name, work, endedElsewhere } = instance;
    if (work === undefined || !isOnce(instance, view)) return null;
    const storage = travellingStorage(instance, view);
    const past = storage === null ? this.#over.get(name) : pastJobs(storage)[name];
    if (past?.work === work && past.end !== undefined) return past.end;
    if (storage !== null || endedElsewhere === undefined) return null;
    // The other host tells of it no more once its container is gone.
    this.#remember(
      instance,
      { spec: instance.spec, run: 'elsewhere' },
      { end: endedElsewhere, view },
    );
    return endedElsewhere;
  }

  /** Is it known to have ended for good under this lease, or since this boot? */
  hasEndedIn(run: string, { instance, spec }: DesiredInstance): boolean {
    const known = this.#over.get(instance);
    return known?.spec === spec && known.run === run;
  }

  /** Is it known to have ended for good, as it is described now? */
  hasEnded(instance: DesiredInstance, view: View): boolean {
    const isKnown = this.#over.get(instance.instance)?.spec === instance.spec;
    return isKnown || this.endOf(instance, view) !== null;
  }

  /** The project has moved before a job that the instance waits for has ended even once: the instance has never run either, and waits on. */
  isBeforeItsJobs(instance: DesiredInstance, view: View): boolean {
    const storage = travellingStorage(instance, view);
    const jobs = Object.entries(instance.waitFor ?? {}).filter(
      ([, progress]) => progress === 'done',
    );
    if (storage === null || jobs.length === 0) return false;
    const past = pastJobs(storage);
    return view.instances.some(
      (one) =>
        one.isEnabled && jobs.some(([name]) => name === one.service) && !(one.instance in past),
    );
  }

  /** The same for one that needs no lease: it ended since the host was booted. */
  isOverHere(
    instance: DesiredInstance,
    container: Pick<Observed, 'state'> | null,
    view: View,
  ): boolean {
    if (this.endOf(instance, view) !== null) return true;
    if (container?.state !== 'exited') return false;
    const bootedMs = this.#context.clock.wallMs() - uptime() * 1_000;
    const end = this.#factOf(instance.instance)?.lastEnd;
    const isOfThisBoot = end !== undefined && end.atMs > bootedMs;
    return this.isOver(instance, isOfThisBoot ? 'boot' : null, view) === true;
  }

  #errorsOf(instance: DesiredInstance, run: Run, atMs: number): number {
    const known = this.#errors.get(instance.instance);
    const isSame = known?.spec === run.spec && known.run === run.run;
    const errors = isSame ? known : { ...run, atMs: new Set<number>() };
    this.#errors.set(instance.instance, errors);
    return errors.atMs.add(atMs).size;
  }

  #remember(instance: DesiredInstance, run: Run, now: { end: InstanceEnd; view: View }): void {
    const { instance: name, work, whenEnded } = instance;
    const { end, view } = now;
    const isFinal = end.exitCode === 0 || whenEnded === 'never';
    const job = work !== undefined && isFinal && isOnce(instance, view) ? { work, end } : null;
    const before = this.#over.get(name);
    this.#over.set(name, { ...run, ...job });
    const storage = job === null ? null : travellingStorage(instance, view);
    if (storage !== null && job !== null) {
      const instances = new Set(view.instances.map((one) => one.instance));
      this.#write(() => keepPastJob(storage, { instance: name, job }, instances));
    }
    if (before?.spec === run.spec && before.run === run.run && before.work === job?.work) return;
    this.#write(() => writeFileAtomic(this.#path, JSON.stringify(Object.fromEntries(this.#over))));
  }

  /** All that was to be kept is, or could not be. */
  written(): Promise<void> {
    return this.#writing;
  }

  /** One after the other, so that the newest is what stays. */
  #write(write: () => Promise<void>): void {
    this.#writing = this.#writing
      .then(write)
      .catch((error: unknown) =>
        this.#context.log.warn('docker.end-not-kept', { error: String(error) }),
      );
  }
}

/** By what its file says, or because others were started on the word that it is done. */
function isOnce({ service, whenEnded }: DesiredInstance, { instances }: View): boolean {
  if (whenEnded === undefined) return false;
  return whenEnded === 'never' || instances.some(({ waitFor }) => waitFor?.[service] === 'done');
}

/** One that was waited for as healthy may be a job that is done already. */
function isSoFar(
  fact: InstanceFact | null,
  { spec }: Pick<DesiredInstance, 'spec'>,
  progress: string,
): boolean {
  // The container that the fact describes may be on its way out: a former migration says nothing of the one that is to come.
  if (fact?.spec !== spec) return false;
  const isDone = fact.state === 'exited' && fact.lastEnd?.exitCode === 0;
  if (progress === 'done') return isDone;
  if (fact.state !== 'running') return isDone;
  return progress === 'started' || fact.health === 'healthy' || fact.health === 'none';
}

/** 'on-error:3' is started again three times. */
function errorsMaxOf(whenEnded: string): number {
  const [, times] = whenEnded.split(':');
  return times === undefined ? Number.POSITIVE_INFINITY : Number(times);
}

/**
 * Decides when containers may start. Before its first run, a container waits for its dependencies in the project, and
 * one that has finished permanently is not restarted. After a failover or a boot, everything else starts at once and
 * retries if it was too early, except for run-once jobs and containers whose restart policy limits their retries.
 *
 * A run-once job (`restart: never`, or one that others wait on to finish) is identified by the hash of its
 * configuration, on whichever host it ran. It runs again when its service changes, but not after a boot or on another
 * host.
 */
import { uptime } from 'node:os';
import {
  hasReached,
  type InstanceExit,
  type InstanceFact,
} from '../../../crdt/facts/instances-fact.ts';
import {
  type DesiredInstance,
  type DesiredView,
  type PluginContext,
  PluginError,
  type ItemFailure,
} from '../../api.ts';
import type { Observed } from './diff.ts';
import {
  saveJobResult,
  readJobResults,
  replicatedStoragePath,
  jobShape,
  refuseJobs,
} from '../status/job-results.ts';
import { WriteQueue } from '../queues.ts';
import type { Reason } from '../../../crdt/reason.ts';
import type { WaitCode } from '../../../crdt/facts/instance-reason.ts';
import { joinedServices } from '../../../crdt/containers/shared-namespaces.ts';
import { z } from 'zod';
import { defineState, StateFile } from '../../../daemon/system/state.ts';
import type { Parsed } from '../../../crdt/shapes.ts';

type Container = Pick<Observed, 'state'>;
export type View = Pick<DesiredView, 'instances' | 'storage'>;

/**
 * Identifies a run of a container by its configuration hash, and by the lease acquisition (epoch) or host boot during
 * which it ran.
 */
interface Run {
  readonly spec: string;
  readonly run: string;
}

/** A finished run. The job fields are missing for a job that may run again, and in records of earlier releases. */
const finishedShape = z.object({ spec: z.string(), run: z.string(), ...jobShape.partial().shape });

type FinishedRun = Parsed<typeof finishedShape>;

/** The instances that have finished permanently, so that a restarted daemon does not run a job again. */
const finishedState = defineState({
  name: 'ended.json',
  shape: z.record(z.string(), finishedShape),
  empty: {},
  ifDamaged: refuseJobs,
});

export class StartOrder {
  readonly #context: PluginContext;
  readonly #file: StateFile<typeof finishedState.empty>;
  readonly #factOf: (instance: string) => InstanceFact | null;
  /** The runs that this process has seen finish, which may not be in the file yet. */
  readonly #finished = new Map<string, FinishedRun>();
  readonly #writes: WriteQueue;
  /**
   * The times at which each instance has exited with an error since its lease was acquired or, without a lease, since
   * the host booted.
   */
  readonly #errors = new Map<string, Run & { readonly atMs: Set<number> }>();

  constructor(parts: {
    context: PluginContext;
    factOf: (instance: string) => InstanceFact | null;
  }) {
    this.#context = parts.context;
    this.#factOf = parts.factOf;
    this.#file = new StateFile(finishedState, parts.context);
    this.#writes = new WriteQueue(parts.context.log, 'docker.end-not-kept');
  }

  #finishedRun(instance: string): FinishedRun | undefined {
    return this.#finished.get(instance) ?? tryRead(() => this.#file.now).value?.[instance];
  }

  /** Returns why it is unknown whether a run-once job has already run. The job then waits, and nothing else is affected. */
  #damageOf(instance: DesiredInstance, view: View): unknown {
    if (!isOnce(instance) || instance.work === undefined || instance.run !== undefined) return null;
    const storage = replicatedStoragePath(instance, view);
    return tryRead(() => (storage === null ? this.#file.now : readJobResults(storage))).error;
  }

  failures(view: View): ItemFailure[] {
    return view.instances.flatMap((one) => {
      const error = one.exclusive?.epoch === null ? null : this.#damageOf(one, view);
      if (!(error instanceof PluginError)) return [];
      const { code, message, details } = error;
      return { item: one.instance, code, message, details, isTransient: false };
    });
  }

  /**
   * Returns what an instance is waiting for, or null if nothing. `container` is the instance's container, or null if it
   * has none yet.
   */
  waitsFor(
    instance: DesiredInstance,
    container: Container | null,
    view: View,
  ): Reason<'dependency'> | null {
    if (this.#damageOf(instance, view) !== null) return damageWait;
    if (container !== null && container.state !== 'created') return null;
    for (const [service, condition] of Object.entries(instance.waitFor ?? {})) {
      if (enabledOf(service, view).some((one) => !this.#hasReached(one, condition)))
        return dependencyWait(service, condition);
    }
    const { awaited } = instance;
    return awaited === undefined ? null : dependencyWait(awaited.service, awaited.condition);
  }

  /** Returns why an existing container is not started although this host may run it, or null if it awaits nothing. */
  whyWaiting(instance: DesiredInstance, container: Container, view: View): Reason<WaitCode> | null {
    const { exclusive, settings, run } = instance;
    if (run?.mayStart === false) return null;
    const host = exclusive?.heldBackBy;
    if (host !== undefined)
      return {
        code: 'host',
        text: `is waiting for its old container on ${host} to stop`,
        details: { host },
      };
    const joined = joinedServices(settings);
    const stopped = view.instances.find(
      (one) => joined.includes(one.service) && this.#factOf(one.instance)?.state !== 'running',
    );
    if (stopped !== undefined) return dependencyWait(stopped.service);
    return (
      this.waitsFor(instance, container, view) ??
      (exclusive === undefined ? null : this.awaitedToResume(instance, view))
    );
  }

  /**
   * Returns what a run-once job, or an instance with limited retries, must wait for: its direct and indirect dependencies have
   * to start again under the current lease. Their containers may still show the result of an earlier run.
   */
  awaitedToResume(instance: DesiredInstance, view: View): Reason<'dependency'> | null {
    if (this.#damageOf(instance, view) !== null) return damageWait;
    const { whenEnded = '' } = instance;
    if (!isOnce(instance) && errorsMaxOf(whenEnded) === Number.POSITIVE_INFINITY) return null;
    const isReady = (other: DesiredInstance, condition: string): boolean =>
      this.hasEnded(other, view) ||
      (this.#factOf(other.instance)?.state === 'running' && this.#hasReached(other, condition));
    const dependents = new Set([instance]);
    for (const { waitFor = {} } of dependents)
      for (const [service, condition] of Object.entries(waitFor))
        for (const other of enabledOf(service, view)) {
          if (!isReady(other, condition)) return dependencyWait(service, condition);
          dependents.add(other);
        }
    return null;
  }

  #hasReached({ instance, spec }: DesiredInstance, condition: string): boolean {
    const fact = this.#factOf(instance);
    // Ignore a dependency's container if it is outdated. For example, the previous version's migration having finished
    // does not mean that the new one has run.
    return fact?.spec === spec && hasReached(fact, condition);
  }

  /**
   * Whether an instance has finished and must not be restarted, or undefined if it has exited and the result is not
   * known yet. `run` identifies the lease acquisition (epoch) during which it was started, and is null if it has not
   * run since the lease was last acquired.
   */
  isOver(instance: DesiredInstance, run: string | null, view: View): boolean | undefined {
    const { whenEnded, spec } = instance;
    if (whenEnded === undefined) return false;
    if (this.endOf(instance, view) !== null) return true;
    const end = this.#factOf(instance.instance)?.lastEnd;
    if (run !== null && this.hasEndedIn(run, instance)) {
      // Record the finished run again, because records from earlier releases lack the job's configuration hash.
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

  /**
   * Returns the result of a run-once job, from this host or the project's previous host. Null if the job still has to
   * run.
   */
  endOf(instance: DesiredInstance, view: View): InstanceExit | null {
    const { instance: name, work, endedElsewhere } = instance;
    if (work === undefined || !isOnce(instance)) return null;
    const storage = replicatedStoragePath(instance, view);
    const past =
      storage === null
        ? this.#finishedRun(name)
        : tryRead(() => readJobResults(storage)).value?.[name];
    if (past?.work === work && past.end !== undefined) return past.end;
    if (storage !== null || endedElsewhere === undefined) return null;
    // Save the job result that another host reported, because that host stops reporting it once it has removed the
    // job's container.
    const run = { spec: instance.spec, run: 'elsewhere' };
    this.#remember(instance, run, { end: endedElsewhere, view });
    return endedElsewhere;
  }

  /**
   * Whether the instance is known to have finished permanently since its lease was acquired or, without a lease, since the
   * host booted.
   */
  hasEndedIn(run: string, { instance, spec }: DesiredInstance): boolean {
    const known = this.#finishedRun(instance);
    return known?.spec === spec && known.run === run;
  }

  /**
   * Call this when the containers of a lease have stopped. Their storage may now be replaced with older data, so only
   * the results in it can say which jobs have run.
   */
  async forgetStoredJobs(instances: readonly DesiredInstance[], view: View): Promise<void> {
    const jobs = instances.filter(
      (one) =>
        replicatedStoragePath(one, view) !== null &&
        this.#finishedRun(one.instance)?.work !== undefined,
    );
    if (jobs.length === 0) return;
    await this.written();
    for (const { instance } of jobs) this.#finished.set(instance, { spec: '', run: '' });
    await this.#writes.add(() => this.#file.save(Object.fromEntries(this.#finished)));
  }

  /** Whether the instance is known to have finished permanently with its current configuration. */
  hasEnded(instance: DesiredInstance, view: View): boolean {
    const isKnown = this.#finishedRun(instance.instance)?.spec === instance.spec;
    return isKnown || this.endOf(instance, view) !== null;
  }

  /**
   * Whether this instance depends on a job that has never finished on any host, according to the results in the
   * project's storage. If so, the instance must wait for the job even after a failover.
   */
  isBeforeItsJobs(instance: DesiredInstance, view: View): boolean {
    const storage = replicatedStoragePath(instance, view);
    const { waitFor = {} } = instance;
    const jobs = Object.keys(waitFor).filter((name) => waitFor[name] === 'done');
    if (storage === null || jobs.length === 0) return false;
    const past = tryRead(() => readJobResults(storage)).value ?? {};
    return jobs.some((job) => enabledOf(job, view).some((one) => !(one.instance in past)));
  }

  /** Like `isOver`, for an instance without a lease: whether it has finished permanently since the host booted. */
  isOverHere(instance: DesiredInstance, container: Container | null, view: View): boolean {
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

  #remember(instance: DesiredInstance, run: Run, now: { end: InstanceExit; view: View }): void {
    const { instance: name, work, whenEnded } = instance;
    const { end, view } = now;
    const isFinal = end.exitCode === 0 || whenEnded === 'never';
    const job = work !== undefined && isFinal && isOnce(instance) ? { work, end } : null;
    const before = this.#finishedRun(name);
    this.#finished.set(name, { ...run, ...job });
    const storage = job === null ? null : replicatedStoragePath(instance, view);
    if (storage !== null && job !== null) {
      const instances = new Set(view.instances.map((one) => one.instance));
      void this.#writes.add(() => saveJobResult(storage, { instance: name, job }, instances));
    }
    if (before?.spec === run.spec && before.run === run.run && before.work === job?.work) return;
    void this.#writes.add(() => this.#file.save(Object.fromEntries(this.#finished)));
  }

  /** Resolves when all queued writes have finished or failed. */
  written(): Promise<void> {
    return this.#writes.written;
  }
}

const damageWait = {
  code: 'dependency',
  text: 'is waiting for a damaged file to be repaired',
} as const;

function enabledOf(service: string, { instances }: View): readonly DesiredInstance[] {
  return instances.filter((one) => one.service === service && one.isEnabled);
}

function tryRead<T>(read: () => T): { value?: T; error: unknown } {
  try {
    return { value: read(), error: null };
  } catch (error) {
    return { error };
  }
}

/** Whether a job runs only once, either by its restart policy or because other services wait for it to finish. */
function isOnce({ whenEnded, isAwaited }: DesiredInstance): boolean {
  return whenEnded === 'never' || (whenEnded !== undefined && isAwaited === true);
}

export function secretWait(missing: readonly string[]): Reason<'secret'> {
  return { code: 'secret', text: `is waiting for secrets: ${missing.join(', ')}` };
}

export function dependencyWait(service: string, condition = 'started'): Reason<'dependency'> {
  const what = condition === 'started' ? service : `${service} to be ${condition}`;
  return { code: 'dependency', text: `is waiting for ${what}`, details: { service } };
}

/** Returns the restart limit of a policy. For example, 'on-error:3' restarts three times. */
function errorsMaxOf(whenEnded: string): number {
  const [, times] = whenEnded.split(':');
  return times === undefined ? Number.POSITIVE_INFINITY : Number(times);
}

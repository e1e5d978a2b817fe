/**
 * Runs this host's jobs, which are services with a `run` setting.
 *
 * Two leases guarantee that runs never overlap and that each starts at most once. First, only the host that holds the
 * job's service lease runs the container, in a cgroup that is frozen if the lease is lost. Second, before starting a
 * run, that host acquires the lease `job/…` and asks for an epoch (the lease's ever-increasing sequence number) derived
 * from the run's scheduled time. An epoch is never granted twice, so only the host that gets exactly this epoch starts
 * the run, even if other hosts never learn of it. See the ADR on jobs in `daemon/docs/adr/`.
 */
import { join } from 'node:path';
import { type InstanceFact, instancesTopic } from '../../../crdt/facts/instances-fact.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { asClusterError } from '../../base/errors.ts';
import type { WithLease } from '../hold.ts';
import { epochsPerTick, jobLeaseOf } from '../periodic-tasks.ts';
import type { Epoch, LeaseName } from '../../lease/model.ts';
import type { NodeApi } from '../../node-api.ts';
import { leaseNameOfService } from '../../plan/leases/leases.ts';
import type { DesiredJobRun, StatePlace } from '../../../plugins/api.ts';
import type { ContainerRuntime } from '../../../plugins/container-runtime.ts';
import { timestampFromMs } from '../../base/timestamps.ts';
import { reportedInstances } from '../../plan/reported.ts';
import type { Clock, Log } from '../../base/ports.ts';
import { LatestFile } from '../../store/latest-file.ts';
import { zoneOffset } from '../../base/time-zones.ts';
import { countSkipped, dueRun, lateMsMax, type Due } from './due-run.ts';
import { outcomeOf, type RunSituation } from './run-outcome.ts';
import {
  hasFailed,
  isManual,
  knownRuns,
  merged,
  runsFact,
  runsTopic,
  runInProgress,
  tickOf,
  outputTailLinesMax,
  readOutputTail,
  type RunRecord,
  runsState,
} from './runs.ts';
import { readState } from '../../system/state.ts';
import { Timers } from '../../../plugins/timers.ts';
import { memoized } from '../../../crdt/memoized.ts';

export interface JobRunnerOptions extends StatePlace {
  readonly node: Pick<
    NodeApi,
    'committedPlan' | 'emit' | 'env' | 'fact' | 'facts' | 'publishFact' | 'self'
  > & {
    /** Triggers a recomputation of what should run on this host. */
    leasesChanged(): void;
  };
  readonly withLease: WithLease;
  /** Returns the leases under which this host may start containers. */
  readonly held: () => ReadonlyMap<LeaseName, Epoch>;
  /** Whether the lease is about to move to another host, which would interrupt a job run that starts now. */
  readonly isLeaving: (lease: LeaseName) => boolean;
  /** Returns the container runtime, or null if the container engine has not been detected yet. */
  readonly runtime: () => Pick<ContainerRuntime, 'pastLines'> | null;
  readonly clock: Clock;
  readonly log: Log;
}

const pollMs = 1_000;
/** The retry delay when there is no quorum or another host is competing for the same run. */
const retryMs = 5_000;
/**
 * How long a host that has taken over a job waits before it marks the previous host's run as lost. The result of that
 * run may arrive slightly after the lease does.
 */
const resultGraceMs = 3_000;

const jobsOf = memoized(({ services }: PlanInputs) =>
  services.filter(({ run }) => run !== undefined),
);

export class JobRunner {
  readonly #options: JobRunnerOptions;
  readonly #file: LatestFile;
  /** The run history of each job that this host has run, including runs reported by other hosts. */
  readonly #history: Map<ObjectId, readonly RunRecord[]>;
  readonly #next = new Map<ObjectId, Due & { readonly key: string }>();
  /** When to next count the skipped runs of each job. */
  readonly #nextSkip = new Map<ObjectId, { readonly key: string; readonly nextMs: number }>();
  readonly #retryAtMs = new Map<ObjectId, number>();
  readonly #trying = new Set<ObjectId>();
  /**
   * For each job that this host has taken over, when it first saw that the previous host's run is still recorded as
   * running.
   */
  readonly #orphanedMs = new Map<ObjectId, number>();
  readonly #timers: Timers;

  constructor(options: JobRunnerOptions) {
    this.#options = options;
    this.#timers = new Timers(options.clock);
    this.#file = new LatestFile(join(options.stateDir, runsState.name));
    const { jobs } = readState(runsState, options);
    this.#history = new Map(jobs.map(({ service, runs }) => [service, runs]));
  }

  start(): void {
    if (this.#history.size > 0) this.#publish();
    this.#timers.every(pollMs, () => this.look());
  }

  /** Stops scheduling runs. Runs in progress keep running. */
  stop(): void {
    this.#timers.stop();
  }

  /** Returns, for each job, its latest run on this host and whether that run's container may start. */
  turns(): ReadonlyMap<ObjectId, DesiredJobRun> {
    const { host } = this.#options.node.self;
    const turns = new Map<ObjectId, DesiredJobRun>();
    for (const [service, runs] of this.#history) {
      const own = runs.find((run) => run.host === host && run.state !== 'lost');
      if (own) turns.set(service, { number: own.number, mayStart: own.state === 'running' });
    }
    return turns;
  }

  isBusy(lease: LeaseName): boolean {
    return this.#jobsUnder(lease).some(
      (job) => this.#running(job) !== null || this.#trying.has(job.id),
    );
  }

  /**
   * Records that the job runs that depend on a lease are about to be stopped. `why` is appended to the message 'Trellis
   * stopped the run: '.
   */
  endRuns(lease: LeaseName, why: string): void {
    for (const job of this.#jobsUnder(lease)) {
      const run = this.#running(job);
      if (run !== null) this.#follow(job, run, { isHeld: true, endedBy: why });
    }
  }

  #jobsUnder(lease: LeaseName): readonly Service[] {
    const inputs = this.#options.node.committedPlan()?.inputs;
    if (inputs === undefined) return [];
    return jobsOf(inputs).filter(({ id }) => leaseNameOfService(id, inputs) === lease);
  }

  /** Checks all jobs once. The timer calls this periodically. */
  look(): void {
    const { node, held, isLeaving } = this.#options;
    const inputs = node.committedPlan()?.inputs;
    if (inputs === undefined) return;
    const jobs = jobsOf(inputs);
    this.#forgetAllBut(jobs);
    if (jobs.length === 0) return;
    const leases = held();
    const reported = knownRuns(node);
    for (const job of jobs) {
      const lease = leaseNameOfService(job.id, inputs);
      const isHeld = lease !== null && leases.has(lease);
      const running = this.#running(job);
      const runs = reported.get(job.id) ?? [];
      if (running !== null) {
        this.#follow(job, running, { isHeld });
        this.#acceptLoss(job, runs);
        if (isHeld) this.#countSkipped(job);
      } else if (isHeld) {
        this.#closeOrphan(job, runs);
        if (job.isEnabled && !isLeaving(lease)) this.#startIfDue(job, runs);
      } else this.#orphanedMs.delete(job.id);
    }
  }

  #forgetAllBut(jobs: readonly Service[]): void {
    const ids = new Set(jobs.map(({ id }) => id));
    const gone = [...this.#history.keys()].filter((id) => !ids.has(id));
    for (const id of gone) this.#history.delete(id);
    if (gone.length > 0) this.#publish();
  }

  #running({ id }: Service): RunRecord | null {
    const { host } = this.#options.node.self;
    const runs = this.#history.get(id) ?? [];
    return runs.find((run) => run.state === 'running' && run.host === host) ?? null;
  }

  // ---- Starting runs ----

  #startIfDue(job: Service, reported: readonly RunRecord[]): void {
    const { clock } = this.#options;
    const { id } = job;
    if (this.#trying.has(id) || clock.monotonicMs() < (this.#retryAtMs.get(id) ?? 0)) return;
    const runs = merged(this.#history.get(id) ?? [], reported).map((run) =>
      this.#markLostIfRemote(run),
    );
    const due = this.#due(job, runs);
    if (due.number === null) return;
    this.#trying.add(id);
    void this.#claimRun(job, due.number, runs).finally(() => this.#trying.delete(id));
  }

  /**
   * Marks another host's unfinished run as lost. This host holds the lease now, so the previous holder cannot still be
   * running the job.
   */
  #markLostIfRemote(run: RunRecord): RunRecord {
    if (run.state !== 'running' || run.host === this.#options.node.self.host) return run;
    const why = 'its host lost the lease and never reported a result';
    return { ...run, state: 'lost', endedMs: this.#options.clock.wallMs(), why };
  }

  #due(job: Service, runs: readonly RunRecord[]): Due {
    const wallMs = this.#options.clock.wallMs();
    const key = [job.run, job.timeZone, job.runSince, job.runAsked, runs[0]?.number].join();
    const known = this.#next.get(job.id);
    const isAsBefore = known?.key === key && known.number === null;
    if (isAsBefore && (known.nextMs === null || wallMs < known.nextMs)) return known;
    const due = dueRun(job, runs, wallMs, zoneOffset);
    this.#next.set(job.id, { ...due, key });
    return due;
  }

  /** Tries to claim and start a run. Never throws. */
  async #claimRun(job: Service, number: number, runs: readonly RunRecord[]): Promise<void> {
    const { node, withLease, clock, log } = this.#options;
    const { id, name } = job;
    const epochMin = tickOf(number) * epochsPerTick;
    const lease = jobLeaseOf(node.env, isManual(number) ? `${id}-asked` : id);
    const signal = this.#timers.stopped;
    try {
      const epoch = await withLease(lease, { title: `job ${name}`, epochMin, signal }, (hold) =>
        Promise.resolve(hold.epoch),
      );
      const isOurs = epoch === epochMin;
      log.info(isOurs ? 'job-run.begun' : 'job-run.begun-elsewhere', { name, number, epoch });
      const startedMs = clock.wallMs();
      const run = { number, host: node.self.host, startedMs };
      const why = describeClaimedRun(name, epoch, startedMs);
      this.#record(
        id,
        isOurs ? { ...run, state: 'running' } : { ...run, state: 'lost', endedMs: startedMs, why },
        runs,
      );
    } catch (error) {
      log.debug('job-run.not-begun', { name, number, failure: asClusterError(error).code });
      this.#retryAtMs.set(id, clock.monotonicMs() + retryMs);
    }
  }

  #countSkipped(job: Service): void {
    const running = this.#running(job);
    if (running === null) return;
    const wallMs = this.#options.clock.wallMs();
    const key = [job.run, job.timeZone, job.runSince, running.number].join();
    const known = this.#nextSkip.get(job.id);
    if (known?.key === key && wallMs <= known.nextMs) return;
    const { run, nextMs } = countSkipped(job, running, wallMs, zoneOffset);
    this.#nextSkip.set(job.id, { key, nextMs });
    if (run === running) return;
    this.#options.log.warn('job-run.skipped', { name: job.name, skipped: run.skipped });
    this.#record(job.id, run, []);
  }

  // ---- Finishing runs ----

  #follow(job: Service, run: RunRecord, lease: Pick<RunSituation, 'isHeld' | 'endedBy'>): void {
    const instance = this.#instanceOf(job);
    const wallMs = this.#options.clock.wallMs();
    const end = outcomeOf(run, instance, { ...lease, isEnabled: job.isEnabled, wallMs });
    if (end === null) return;
    this.#record(job.id, end, []);
    if (!hasFailed(end)) return;
    this.#reportFailure(job, end);
    if (instance?.run === run.number) void this.#keepOutput(job, end, instance);
  }

  /**
   * Marks a run that another host left unfinished as lost. This host now holds the job's lease, so that run cannot
   * still be in progress.
   */
  #closeOrphan(job: Service, reported: readonly RunRecord[]): void {
    const orphan = runInProgress(merged(this.#history.get(job.id) ?? [], reported));
    const nowMs = this.#options.clock.monotonicMs();
    const sinceMs = this.#orphanedMs.get(job.id) ?? nowMs;
    this.#orphanedMs.delete(job.id);
    if (orphan === null || orphan.host === this.#options.node.self.host) return;
    if (nowMs - sinceMs < resultGraceMs) {
      this.#orphanedMs.set(job.id, sinceMs);
      return;
    }
    const end = this.#markLostIfRemote(orphan);
    this.#record(job.id, end, reported);
    this.#reportFailure(job, end);
  }

  /**
   * If another host has marked this host's run as lost, records it as lost here too. Otherwise the run's container
   * would start again when this host regains the job's lease.
   */
  #acceptLoss(job: Service, reported: readonly RunRecord[]): void {
    const own = this.#running(job);
    const lost = reported.find(
      ({ number, host, state }) => number === own?.number && host === own.host && state === 'lost',
    );
    if (lost === undefined) return;
    const instance = this.#instanceOf(job);
    const mayTell = instance?.run === lost.number && ['running', 'exited'].includes(instance.state);
    if (!mayTell) this.#record(job.id, lost, []);
  }

  /** Adds the last output lines to a failed run's record. Never throws, because the record is useful without them. */
  async #keepOutput(job: Service, end: RunRecord, instance: InstanceFact): Promise<void> {
    const { runtime, log } = this.#options;
    const signal = this.#timers.stopped;
    const span = {
      after: timestampFromMs(end.startedMs),
      before: null,
      tail: outputTailLinesMax,
      signal,
    };
    try {
      const output = readOutputTail((await runtime()?.pastLines(instance, span)) ?? []);
      if (output.length > 0 && !signal.aborted) this.#record(job.id, { ...end, output }, []);
    } catch (error) {
      log.debug('job-run.no-output', { name: job.name, failure: asClusterError(error).code });
    }
  }

  #reportFailure(job: Service, end: RunRecord): void {
    this.#options.node.emit({
      kind: 'job.failed',
      severity: 'warn',
      text: `job ${job.name} failed: ${end.why ?? 'unknown reason'}`,
      details: { service: job.name },
    });
  }

  #instanceOf({ id }: Service): InstanceFact | null {
    const { node } = this.#options;
    const all = reportedInstances(node.fact(instancesTopic, node.self.node)?.value);
    return all.find(({ serviceId }) => serviceId === id) ?? null;
  }

  #record(id: ObjectId, run: RunRecord, reported: readonly RunRecord[]): void {
    this.#history.set(id, merged([run], this.#history.get(id) ?? [], reported));
    this.#publish();
    this.#options.node.leasesChanged();
  }

  #publish(): void {
    const { node, log } = this.#options;
    const fact = runsFact(this.#history);
    this.#file.keep(JSON.stringify(fact), log);
    node.publishFact(runsTopic, fact);
  }
}

function describeClaimedRun(name: string, epoch: Epoch, wallMs: number): string {
  const begunMs = Math.floor(epoch / epochsPerTick) * 1_000;
  if (begunMs <= wallMs + lateMsMax)
    return `another host may have started this run without reporting it; to make sure that it runs, use \`trellis job run ${name}\``;
  const until = new Date(begunMs).toISOString().slice(0, 16);
  return `runs are skipped until ${until}, because a host's clock was ahead or the voters were replaced by force; to resume earlier, remove the service and apply it again`;
}

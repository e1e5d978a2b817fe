/**
 * Schedules periodic jobs so that each scheduled run happens at most once, on one host of the environment.
 *
 * Runs are numbered by their tick, which is the wall-clock time divided by the job's interval. To run tick t, a host
 * acquires the job's lease and requests the epoch (the lease's ever-increasing counter) `t * epochsPerTick`. A majority
 * of voters stores that epoch on disk before granting the lease, and never grants an epoch twice. Getting exactly this
 * epoch therefore means that no host has started tick t or a later one, and that none will start tick t afterward.
 * Getting a higher epoch means that another host was first. The stored epoch survives partitions, full restarts and the
 * replacement of all voters.
 *
 * A host whose clock is ahead starts future ticks. The other hosts then continue from the highest tick started, one
 * tick per interval on their monotonic clocks.
 *
 * If a host dies during a run, the run is not repeated, and the next host to run the job reports that. Runs missed for
 * lack of a quorum or because all hosts were down are not made up. Hosts also publish their latest runs, but only to
 * avoid needless attempts and to inform users.
 */
import { compareText } from '../../crdt/codec.ts';
import { hash32 } from '../../crdt/hash32.ts';
import type { HostId, NodeId } from '../../crdt/ids.ts';
import { asClusterError, invariant } from '../base/errors.ts';
import type { Hold, WithLease } from './hold.ts';
import { leaseLimits, type LeaseName } from '../lease/model.ts';
import type { NodeApi } from '../node-api.ts';
import type { Clock, Log } from '../base/ports.ts';
import { z } from 'zod';
import { type Parsed, listOf } from '../../crdt/shapes.ts';
import { defineFact } from '../../crdt/facts/topic.ts';
import { Timers } from '../../plugins/timers.ts';

export interface Job {
  /** The job's id, which names its lease and must match [a-z0-9-]{1,40}. */
  readonly id: string;
  /** The interval between runs, at least 1,000 ms. */
  readonly everyMs: number;
  /**
   * Runs the job. It must return soon after its signal aborts, which happens after `everyMs` at the latest. A rejection
   * is reported as an event.
   */
  run(run: JobRun): Promise<void>;
}

export interface JobRun extends Pick<Hold, 'epoch' | 'signal' | 'assertHeld'> {
  readonly tick: number;
}

export interface JobSchedulerOptions {
  readonly node: Pick<NodeApi, 'env' | 'self' | 'hosts' | 'facts' | 'publishFact' | 'emit'>;
  readonly withLease: WithLease;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * The number of lease epochs reserved for each scheduled run (tick). Only the first of them starts the run; the rest
 * leave room for renewals and failed attempts. A failed attempt that one voter has stored cannot be told apart from a
 * run, so the run is then skipped.
 */
export const epochsPerTick = 256;
export const jobLimits = Object.freeze({
  jobsMax: 32,
  everyMsMin: 1_000,
  lookMs: 500,
  /**
   * Hosts try to run a due job in a fixed order, each this much later than the previous one, so that usually only one
   * host tries.
   */
  rankStepMs: 1_000,
  rankShareMax: 0.5,
  /** The retry delay when another host holds the lease or there is no quorum. */
  retryMs: 5_000,
});

/** `state` is 'started', 'done' or 'failed'. */
const jobRecord = z.object({ id: z.string(), tick: z.int(), epoch: z.int(), state: z.string() });
type JobRecord = Parsed<typeof jobRecord>;

/** A host's latest run of each job. */
export const jobsTopic = defineFact(
  'jobs',
  z.object({ v: z.literal(1), runs: listOf(jobRecord, jobLimits.jobsMax) }),
);

interface Entry {
  readonly job: Job;
  /** The number of the latest scheduled run (tick) that any host is known to have started, or -1 if there is none. */
  begun: number;
  /** The monotonic time at which this host learned that the run in `begun` had started. */
  begunAtMs: number;
  /** The number of the next scheduled run (tick), and the time at which it became due. */
  due: { readonly tick: number; readonly sinceMs: number } | null;
  retryAtMs: number;
  isRunning: boolean;
}

/** A job run as reported by the host that ran it. */
interface KnownRun extends JobRecord {
  readonly owner: NodeId;
}

export class JobScheduler {
  readonly #options: JobSchedulerOptions;
  readonly #entries: Entry[] = [];
  readonly #runs = new Map<string, JobRecord>();
  readonly #ending = new AbortController();
  readonly #timers: Timers;

  constructor(options: JobSchedulerOptions) {
    this.#options = options;
    this.#timers = new Timers(options.clock);
  }

  register(job: Job): void {
    invariant(
      /^[a-z0-9-]{1,40}$/.test(job.id),
      'a job ID must consist of 1 to 40 lowercase letters, digits and hyphens',
    );
    invariant(
      job.everyMs >= jobLimits.everyMsMin,
      "a job's interval must not be shorter than the minimum",
    );
    invariant(
      this.#entries.length < jobLimits.jobsMax,
      'the number of registered jobs must not exceed the limit',
    );
    invariant(
      !this.#entries.some((entry) => entry.job.id === job.id),
      'a job must not be registered twice',
    );
    this.#entries.push({
      job,
      begun: -1,
      begunAtMs: Number.NEGATIVE_INFINITY,
      due: null,
      retryAtMs: Number.NEGATIVE_INFINITY,
      isRunning: false,
    });
  }

  start(): void {
    this.#timers.every(jobLimits.lookMs, () => this.look());
  }

  stop(): void {
    this.#timers.stop();
    this.#ending.abort(new Error('the daemon is stopping'));
  }

  /** Starts any jobs that are due. Called by the timer. */
  look(): void {
    if (this.#entries.length === 0) return;
    const known = knownRuns(this.#options.node);
    for (const entry of this.#entries) this.#checkJob(entry, known);
  }

  #checkJob(entry: Entry, known: readonly KnownRun[]): void {
    const { clock } = this.#options;
    const nowMs = clock.monotonicMs();
    // Another host may publish a wrong run number, so ignore numbers far in the future unless acquiring the job's lease
    // has confirmed them.
    const trustedTickMax = Math.max(this.#wallTick(entry.job), entry.begun) + 1;
    for (const { id, tick } of known)
      if (id === entry.job.id && tick <= trustedTickMax) this.#begun(entry, tick);
    if (entry.isRunning || nowMs < entry.retryAtMs) return;
    const tick = this.#dueTick(entry, nowMs);
    if (tick === null) return;
    if (entry.due?.tick !== tick) entry.due = { tick, sinceMs: nowMs };
    if (nowMs - entry.due.sinceMs < this.#rankDelayMs(entry.job)) return;
    void this.#try(entry, tick);
  }

  /**
   * Returns the number of the run that is due by the wall clock, or null. If that run or a later one has already
   * started, the next is due one interval after this host learned of that start.
   */
  #dueTick({ job, begun, begunAtMs }: Entry, nowMs: number): number | null {
    const tick = this.#wallTick(job);
    if (tick > begun) return tick;
    return nowMs - begunAtMs >= job.everyMs ? begun + 1 : null;
  }

  #wallTick({ everyMs }: Job): number {
    return Math.floor(this.#options.clock.wallMs() / everyMs);
  }

  #rankDelayMs({ id, everyMs }: Job): number {
    const { node } = this.#options;
    const keyOf = (host: HostId): number => hash32(`${id}/${host}`);
    const order = node
      .hosts()
      .filter((host) => host.liveness === 'alive')
      .map((host) => host.id)
      .toSorted((a, b) => keyOf(a) - keyOf(b) || compareText(a, b));
    const rank = Math.max(0, order.indexOf(node.self.host));
    return Math.min(rank * jobLimits.rankStepMs, everyMs * jobLimits.rankShareMax);
  }

  #begun(entry: Entry, tick: number): void {
    if (tick <= entry.begun) return;
    entry.begun = tick;
    entry.begunAtMs = this.#options.clock.monotonicMs();
  }

  /** Tries to acquire the job's lease and perform the given scheduled run. Never rejects. */
  async #try(entry: Entry, tick: number): Promise<void> {
    const { node, withLease, clock, log } = this.#options;
    const { id, everyMs } = entry.job;
    const epochMin = tick * epochsPerTick;
    entry.isRunning = true;
    try {
      invariant(
        epochMin <= leaseLimits.counterMax,
        "the lease epoch computed from a job's run number must not exceed the maximum",
      );
      await withLease(
        jobLeaseOf(node.env, id),
        { title: `job ${id}`, epochMin, signal: this.#ending.signal },
        (hold) => this.#held(entry, tick, hold),
      );
    } catch (error) {
      const { code } = asClusterError(error);
      log.debug('job.not-run', { id, tick, failure: code });
    } finally {
      entry.isRunning = false;
      if (entry.begun < tick)
        entry.retryAtMs = clock.monotonicMs() + Math.min(jobLimits.retryMs, everyMs);
    }
  }

  async #held(entry: Entry, tick: number, hold: Hold): Promise<void> {
    const { id, everyMs } = entry.job;
    const { node } = this.#options;
    const runs = knownRuns(node).filter((run) => run.id === id);
    const [before] = runs.toSorted((a, b) => b.tick - a.tick);
    // The latest run started is either this one or a later one, which a host whose clock is ahead may have started.
    const begun = Math.max(tick, Math.floor((hold.epoch - 1) / epochsPerTick));
    this.#begun(entry, begun);
    if (hold.epoch !== tick * epochsPerTick) {
      this.#options.log.info('job.begun-elsewhere', { id, tick, begun, epoch: hold.epoch });
      return;
    }
    this.#record({ id, tick, epoch: hold.epoch, state: 'started' });
    this.#options.log.info('job.begun', { id, tick, epoch: hold.epoch });
    if (before !== undefined && before.tick < tick) this.#reportSkipped(before, tick);
    // Abort a run that is still going when the next one is due.
    const limit = new AbortController();
    const timer = this.#options.clock.setTimer(everyMs, () =>
      limit.abort(new Error(`job ${id} took longer than ${everyMs} ms`)),
    );
    const signal = AbortSignal.any([hold.signal, limit.signal]);
    const { epoch } = hold;
    try {
      await entry.job.run({ tick, epoch, signal, assertHeld: () => hold.assertHeld() });
      hold.assertHeld();
      this.#record({ id, tick, epoch, state: 'done' });
    } catch (error) {
      this.#record({ id, tick, epoch, state: 'failed' });
      const { code, message } = asClusterError(error);
      const why = code === 'LEASE_LOST' ? 'its lease was lost before it finished' : message;
      const text = `job ${id} failed in scheduled run ${tick} and will not be retried: ${why}`;
      node.emit({ kind: 'job.failed', severity: 'warn', text, details: { id, tick } });
      throw error;
    } finally {
      timer.cancel();
    }
  }

  #record(run: JobRecord): void {
    this.#runs.set(run.id, run);
    this.#options.node.publishFact(jobsTopic, { v: 1, runs: [...this.#runs.values()] });
  }

  #reportSkipped(before: KnownRun, tick: number): void {
    const { node } = this.#options;
    const { id } = before;
    const host = node.hosts().find((one) => one.node === before.owner);
    // The previous run is still reported as started, so it never finished: its host would have published the result
    // before releasing the lease.
    if (before.state === 'started') {
      const where = host?.name ?? 'a host';
      const text = `job ${id}: ${where} started scheduled run ${before.tick} but never reported finishing it; that run will not be repeated`;
      node.emit({
        kind: 'job.skipped',
        severity: 'warn',
        text,
        details: { id, tick: before.tick },
      });
    }
    const count = tick - before.tick - 1;
    if (count <= 0) return;
    const text = `job ${id}: ${count} scheduled runs before run ${tick} were missed or not reported; they will not be run later`;
    node.emit({ kind: 'job.skipped', severity: 'info', text, details: { id, tick, count } });
  }
}

export function jobLeaseOf(env: string, id: string): LeaseName {
  return `job/${env}/${id}`;
}

function knownRuns(node: Pick<NodeApi, 'facts'>): readonly KnownRun[] {
  return node
    .facts(jobsTopic)
    .flatMap(({ owner, value }) => value.runs.map((run) => ({ ...run, owner })));
}

/**
 * Finds what the kernel does to running containers without ending them, which the engine does not report. The problems
 * are only reported: a restart would lose the application's state, and another host would impose the same limits.
 */
import type { KernelProblem } from '../../../crdt/facts/instances-fact.ts';
import { firstOf } from '../../../crdt/listed.ts';
import { shellQuote } from '../../../crdt/text.ts';
import type { PluginContext } from '../../api.ts';
import { CgroupPaths } from '../../../daemon/system/cgroup-paths.ts';
import { type CgroupSample, readSample } from './cgroup-sample.ts';

const pollMs = 10_000;
/** The reads are synchronous, so the containers of a large host are checked in batches. */
const [batchMax, batchPauseMs] = [20, 50];
/** A problem that keeps a container from serving must last this long. `docker update` freezes a container briefly. */
const confirmMs = 1_000;
/** How long a killed process or a refused fork is reported. */
const eventMs = 5 * 60_000;
/** Throttling counts after this many consecutive polls, because most programs are busy while they start. */
const slowPollsMin = 3;
const throttledShareMin = 0.5;
/** At the memory limit, this rate of page faults that read the disk means that the program's own code is evicted. */
const majorFaultsPerSecondMin = 100;

interface Run {
  readonly startedMs: number;
  last: (CgroupSample & { readonly atMs: number }) | null;
  /** The mounts that have been writable in this run. */
  readonly writable: Set<string>;
  slowPolls: number;
  refusedForkMs: number;
  oomKillMs: number;
  problem: KernelProblem | null;
}

type Options = Pick<PluginContext, 'clock' | 'timers'> & {
  onChange(): void;
  readonly cgroupDir?: string;
  readonly procDir?: string;
};

export class KernelProblems {
  readonly #options: Options;
  readonly #paths: CgroupPaths;
  readonly #runs = new Map<string, Run>();
  #stopPolling: (() => void) | null = null;

  constructor(options: Options) {
    this.#options = options;
    this.#paths = new CgroupPaths(options.cgroupDir);
  }

  /** Sets the complete list of running containers, with the start time of each. */
  watch(running: ReadonlyMap<string, number>): void {
    const { timers } = this.#options;
    for (const [id, { startedMs }] of this.#runs)
      if (running.get(id) !== startedMs) this.#runs.delete(id);
    for (const [id, startedMs] of running) {
      if (this.#runs.has(id)) continue;
      const never = { refusedForkMs: -Infinity, oomKillMs: -Infinity, slowPolls: 0 };
      this.#runs.set(id, { startedMs, last: null, writable: new Set(), problem: null, ...never });
      timers.once(() => this.#check(id));
    }
    if (this.#runs.size === 0) this.#stopPolling = this.#stopPolling?.() ?? null;
    else this.#stopPolling ??= timers.loop(pollMs, () => this.#checkAll());
  }

  /** Call this for the engine's `oom` event. If the main process was killed, the run ends and is forgotten. */
  noteOomKill(id: string): void {
    const run = this.#runs.get(id);
    if (run === undefined) return;
    run.oomKillMs = this.#options.clock.monotonicMs();
    run.problem ??= oomKill;
  }

  of(id: string): KernelProblem | null {
    return this.#runs.get(id)?.problem ?? null;
  }

  async #checkAll(): Promise<void> {
    const { timers } = this.#options;
    const checks = [...this.#runs.keys()].map(async (id, index) => {
      if (index >= batchMax) await timers.pause(Math.floor(index / batchMax) * batchPauseMs);
      await this.#check(id);
    });
    await Promise.all(checks);
  }

  async #check(id: string): Promise<void> {
    const { clock, timers, procDir = '/proc' } = this.#options;
    const run = this.#runs.get(id);
    const cgroup = await this.#paths.find(id);
    if (run === undefined) return;
    let sample = cgroup && readSample(cgroup, procDir);
    if (sample && blockingProblem(sample, run) !== null && run.problem?.isBlocking !== true) {
      await timers.pause(confirmMs, timers.stopped);
      sample = readSample(cgroup!, procDir);
    }
    const nowMs = clock.monotonicMs();
    const limit = sample && limitProblem(sample, run, nowMs);
    const problem =
      (sample && blockingProblem(sample, run)) ??
      (nowMs - run.oomKillMs < eventMs ? oomKill : limit);
    if (JSON.stringify(problem) === JSON.stringify(run.problem)) return;
    run.problem = problem;
    this.#options.onChange();
  }
}

const isBlocking = true;
const oomKill: KernelProblem = {
  code: 'memory',
  text: 'the kernel recently killed one of its processes (out of memory)',
};

function blockingProblem(sample: CgroupSample, { writable }: Run): KernelProblem | null {
  const { frozen, pidsMax } = sample;
  if (frozen !== null) {
    const command = `echo ${frozen.thawed} > ${shellQuote(frozen.file)}`;
    return { code: 'frozen', text: 'another program has frozen its cgroup', command, isBlocking };
  }
  if (sample.isMainStopped) return { ...stoppedProblem(sample, 'its main process'), isBlocking };
  const readOnly = [...writable].filter((path) => sample.mounts.get(path) === false);
  if (readOnly.length > 0) {
    const text = `its file system at ${firstOf(readOnly)} has become read-only`;
    return { code: 'read-only', text, isBlocking };
  }
  if (!sample.isAtPidsMax || sample.refusedForks === 0) return null;
  const text = `it cannot start processes or threads, because it is at its limit of ${pidsMax}`;
  return { code: 'pids', text, isBlocking };
}

function stoppedProblem({ stopped }: CgroupSample, subject: string): KernelProblem {
  const text = `${subject} is stopped by a signal such as SIGSTOP`;
  return { code: 'stopped', text, command: `kill -CONT ${stopped.join(' ')}` };
}

/** Records the sample in `run`, and returns a problem with which the container may still serve. */
function limitProblem(sample: CgroupSample, run: Run, nowMs: number): KernelProblem | null {
  const last = run.last ?? { ...sample, atMs: -Infinity };
  run.last = { ...sample, atMs: nowMs };
  for (const [path, isWritable] of sample.mounts) if (isWritable) run.writable.add(path);
  if (sample.refusedForks > last.refusedForks) run.refusedForkMs = nowMs;
  const elapsedMs = nowMs - last.atMs;
  const isThrashing =
    sample.memoryLimitHits > last.memoryLimitHits &&
    sample.majorFaults - last.majorFaults > (majorFaultsPerSecondMin * elapsedMs) / 1_000;
  const isThrottled = sample.throttledMs - last.throttledMs > throttledShareMin * elapsedMs;
  run.slowPolls = isThrashing || isThrottled ? run.slowPolls + 1 : 0;
  if (sample.stopped.length > 0) return stoppedProblem(sample, 'at least one of its processes');
  if (sample.isAtPidsMax || nowMs - run.refusedForkMs < eventMs)
    return { code: 'pids', text: `it has reached its limit of ${sample.pidsMax} processes` };
  if (run.slowPolls < slowPollsMin) return null;
  return isThrashing
    ? { code: 'memory', text: 'it keeps reading memory back from disk, because it is at its limit' }
    : { code: 'cpu', text: 'its CPU limit throttles it most of the time' };
}

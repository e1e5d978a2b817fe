/**
 * Runs jobs side by side. End-to-end tests mostly wait, but some compute for minutes, so no fixed number suits them: a few jobs always
 * run, and more are started only while CPU time is left over.
 */
import os from 'node:os';
import { measureFor } from '../await.ts';

export interface Limits {
  /** This many jobs run whatever the load is. */
  readonly min: number;
  readonly max: number;
  /** Jobs that keep the CPUs busy starve each other's deadlines, so only this many of them run at once. */
  readonly heavyMax: number;
  /** Watches the machine for a while, and says whether it has CPU time for another job. */
  readonly hasCapacity: () => Promise<boolean>;
}

/** Long enough to include the start-up of the job that was added last. */
const sampleMs = 4_000;
/** The rest is kept for bursts, so that tests with deadlines are not starved. */
const busyShareMax = 0.7;

export const machineLimits: Limits = {
  min: 3,
  max: Math.min(12, 2 + 2 * os.availableParallelism()),
  heavyMax: Math.max(1, Math.floor(os.availableParallelism() / 2)),
  async hasCapacity() {
    const before = cpuTimes();
    await measureFor(sampleMs);
    const after = cpuTimes();
    return 1 - (after.idle - before.idle) / (after.total - before.total) < busyShareMax;
  },
};

function cpuTimes(): { idle: number; total: number } {
  const all = os.cpus().map(({ times }) => times);
  return {
    idle: all.reduce((sum, { idle }) => sum + idle, 0),
    total: all.flatMap(Object.values<number>).reduce((sum, ms) => sum + ms, 0),
  };
}

/** Starts the jobs in the given order, except that a heavy job waits for its turn. Returns their results in the given order. */
export async function runAll<Job extends { readonly isHeavy: boolean }, Result>(
  jobs: readonly Job[],
  run: (job: Job) => Promise<Result>,
  { min, max, heavyMax, hasCapacity }: Limits,
): Promise<Result[]> {
  const results = new Map<Job, Promise<Result>>();
  const running = new Map<Job, Promise<boolean>>();
  while (results.size < jobs.length) {
    const hasHeavyRoom = [...running.keys()].filter((job) => job.isHeavy).length < heavyMax;
    const next = jobs.find((job) => !results.has(job) && (hasHeavyRoom || !job.isHeavy));
    if (next === undefined || running.size >= min) {
      const spare = next !== undefined && running.size < max ? [hasCapacity()] : [];
      if (!(await Promise.race([...running.values(), ...spare])) || next === undefined) continue;
    }
    const result = run(next);
    const ended = result.then(() => {
      running.delete(next);
      return false;
    });
    running.set(next, ended);
    results.set(next, result);
  }
  return Promise.all(jobs.flatMap((job) => results.get(job) ?? []));
}

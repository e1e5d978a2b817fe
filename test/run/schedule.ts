/**
 * Runs test jobs in parallel. Most end-to-end tests mainly wait, but some use the CPU for minutes, so no fixed limit
 * works well. A few jobs always run, and more are started only while there is spare CPU time.
 */
import os from 'node:os';
import { measureFor } from '../await.ts';

export interface Limits {
  /** Jobs up to this total weight run regardless of the load. */
  readonly min: number;
  readonly max: number;
  /** Samples CPU usage for a while, and returns whether there is capacity for another job. */
  readonly hasCapacity: () => Promise<boolean>;
}

/** The sampling period, which is long enough to cover the startup of the most recently added job. */
const sampleMs = 4_000;
/**
 * The CPU usage above which no job is added. The rest is reserved for bursts, so that tests with deadlines are not
 * starved.
 */
const busyShareMax = 0.7;

export const machineLimits: Limits = {
  min: Math.max(3, os.availableParallelism()),
  max: Math.min(12, 2 + 2 * os.availableParallelism()),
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

/** Starts the jobs in the given order, and returns their results in that order. */
export async function runAll<Job extends { readonly weight: number }, Result>(
  jobs: readonly Job[],
  run: (job: Job) => Promise<Result>,
  { min, max, hasCapacity }: Limits,
): Promise<Result[]> {
  const results: Promise<Result>[] = [];
  const running = new Map<Promise<boolean>, number>();
  const weightWith = (job: Job): number =>
    [...running.values()].reduce((sum, weight) => sum + weight, job.weight);
  for (const job of jobs) {
    while (running.size > 0 && weightWith(job) > min) {
      const spare = job.weight === 1 && weightWith(job) <= max ? [hasCapacity()] : [];
      if (await Promise.race([...running.keys(), ...spare])) break;
    }
    const result = run(job);
    const ended = result.then(() => {
      running.delete(ended);
      return false;
    });
    running.set(ended, job.weight);
    results.push(result);
  }
  return Promise.all(results);
}

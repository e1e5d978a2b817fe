/**
 * Runs jobs side by side. End-to-end tests mostly wait, but some compute for minutes, so no fixed number suits them: a few jobs always
 * run, and more are started only while CPU time is left over.
 */
import os from 'node:os';
import { measureFor } from '../await.ts';

export interface Limits {
  /** Jobs of this total weight run whatever the load is. */
  readonly min: number;
  readonly max: number;
  /** Watches the machine for a while, and says whether it has CPU time for another job. */
  readonly hasCapacity: () => Promise<boolean>;
}

/** Long enough to include the start-up of the job that was added last. */
const sampleMs = 4_000;
/** The rest is kept for bursts, so that tests with deadlines are not starved. */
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

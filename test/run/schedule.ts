/**
 * Runs test jobs with a fixed, low concurrency, and repeats failed files. The limits do not follow the CPU usage,
 * because clusters are mostly idle but lose their leases when several of them are busy at the same moment.
 */
import { jobOf, type Job } from './plan.ts';
import { hasPassed, type Result } from './results.ts';

const jobsMax = 3;
const heavyJobsMax = 2;
/** With more failed files than this, the code is broken rather than flaky, and repeating them would only take time. */
export const retriesMax = 10;

function canRunTogether(jobs: readonly Job[]): boolean {
  if (jobs.some(({ load }) => load === 'guests')) return jobs.length === 1;
  const heavy = jobs.filter(({ load }) => load === 'heavy');
  // Conformance tests mostly wait, so they leave room for another job unless a cluster needs it.
  const hasRoom = heavy.length === 0 && jobs.some(({ projects }) => projects[0] === 'conformance');
  const counted = jobs.filter(({ load }) => load !== 'background');
  return counted.length <= jobsMax + Number(hasRoom) && heavy.length <= heavyJobsMax;
}

/** Runs all jobs. Whenever one ends, it starts the first waiting jobs that fit. */
export async function runAll(
  jobs: readonly Job[],
  run: (job: Job) => Promise<Result[]>,
): Promise<Result[]> {
  const results: Result[] = [];
  const waiting = new Set(jobs);
  const running = new Map<Job, Promise<void>>();
  const finish = async (job: Job): Promise<void> => {
    results.push(...(await run(job)));
    running.delete(job);
  };
  while (waiting.size + running.size > 0) {
    for (const job of waiting) {
      if (!canRunTogether([...running.keys(), job])) continue;
      waiting.delete(job);
      running.set(job, finish(job));
    }
    await Promise.race(running.values());
  }
  return results;
}

/** Runs each failed file once more, alone, and returns the results with those of the second attempts. */
export async function retryFailed(
  results: readonly Result[],
  run: (job: Job, firstFailures: readonly string[]) => Promise<Result[]>,
): Promise<Result[]> {
  const failed = results.filter((result) => !hasPassed(result));
  if (failed.length > retriesMax) return [...results];
  const final = results.filter(hasPassed);
  for (const { files, failures } of failed) final.push(...(await run(jobOf(files), failures)));
  return final;
}

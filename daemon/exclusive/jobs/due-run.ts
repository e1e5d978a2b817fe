/**
 * Pure functions that determine which run of a job is due.
 *
 * A run may start late by up to an hour or half the job's interval, whichever is less. If several runs were missed,
 * only the latest one is started late. Manually requested runs have priority.
 */
import { runOnce } from '../../../crdt/kinds/run.ts';
import type { Service } from '../../../crdt/objects.ts';
import { readSchedule } from '../../../crdt/schedule/schedule.ts';
import { nextTime } from '../../plan/schedule/schedule-times.ts';
import { isManual, runNumber, tickOf, type RunRecord } from './runs.ts';
import type { ZoneOffset } from '../../base/time-zones.ts';

export const lateMsMax = 3_600_000;
const secondMs = 1_000;

export interface Due {
  /** The number of the run that is due, or null if none is. */
  readonly number: number | null;
  /** The wall clock time at which to check again, or null to wait until something changes. */
  readonly nextMs: number | null;
}

type Job = Pick<Service, 'run' | 'timeZone' | 'runSince' | 'runAsked'>;

/** Determines which run of a job is due. `runs` lists the runs known to have started on any host. */
export function dueRun(
  job: Job,
  runs: readonly RunRecord[],
  wallMs: number,
  offsetOf: ZoneOffset,
): Due {
  const askedS = job.runAsked ?? 0;
  const lastAskedS = lastOf(runs, true);
  const isStillWanted = wallMs - askedS * secondMs <= lateMsMax;
  if (askedS > lastAskedS && isStillWanted)
    return { number: runNumber(askedS, true), nextMs: null };
  // Ignore runs dated far in the future, so that a host with a wrong clock cannot block the schedule. This is safe
  // because the job's lease still prevents a run from starting twice.
  const heardS = lastOf(
    runs.filter(({ number }) => tickOf(number) * secondMs <= wallMs + lateMsMax),
    false,
  );
  const sinceS = job.runSince ?? 0;
  if (job.run === runOnce)
    return { number: sinceS > heardS ? runNumber(sinceS, false) : null, nextMs: null };
  const afterMs = Math.max(sinceS * secondMs, heardS * secondMs, wallMs - lateMsMax - 1);
  let missedMs: number | null = null;
  let nextMs = nextRunMs(job, afterMs, offsetOf);
  while (nextMs !== null && nextMs <= wallMs) {
    missedMs = nextMs;
    nextMs = nextRunMs(job, nextMs, offsetOf);
  }
  const isDue = missedMs !== null && wallMs <= latestStartMs(missedMs, nextMs);
  return { number: isDue ? runNumber(missedMs! / secondMs, false) : null, nextMs };
}

function latestStartMs(dueMs: number, nextMs: number | null): number {
  return dueMs + Math.min(lateMsMax, ((nextMs ?? Infinity) - dueMs) / 2);
}

/**
 * The maximum number of skipped runs counted per call. A daemon that was stopped for days catches up over several
 * calls.
 */
const skipsPerCallMax = 100;

/**
 * Counts the scheduled runs that were skipped because `run` is still in progress. Returns `run` with the updated count
 * (the same object if nothing changed), and the time at which to count again.
 */
export function countSkipped(
  job: Job,
  run: RunRecord,
  wallMs: number,
  offsetOf: ZoneOffset,
): { readonly run: RunRecord; readonly nextMs: number } {
  const beganMs = isManual(run.number) ? run.startedMs : tickOf(run.number) * secondMs;
  const afterMs = Math.max(run.lastSkippedMs ?? beganMs, (job.runSince ?? 0) * secondMs);
  let counted = run;
  let dueMs = nextRunMs(job, afterMs, offsetOf);
  for (let skips = 0; dueMs !== null && skips < skipsPerCallMax; skips++) {
    const followingMs = nextRunMs(job, dueMs, offsetOf);
    const nextMs = latestStartMs(dueMs, followingMs);
    if (wallMs <= nextMs) return { run: counted, nextMs };
    counted = { ...counted, skipped: (counted.skipped ?? 0) + 1, lastSkippedMs: dueMs };
    dueMs = followingMs;
  }
  return { run: counted, nextMs: dueMs ?? Infinity };
}

/** Returns a job's next scheduled time, or null if it has no schedule or the schedule never matches. */
export function nextRunMs(job: Job, afterMs: number, offsetOf: ZoneOffset): number | null {
  if (job.run === undefined || job.run === runOnce) return null;
  const read = readSchedule(job.run);
  if ('fault' in read) return null;
  const { timeZone = 'UTC' } = job;
  return nextTime(read.schedule, afterMs, (atMs) => offsetOf(timeZone, atMs) ?? 0);
}

function lastOf(runs: readonly RunRecord[], isOfOperator: boolean): number {
  const own = runs.filter(({ number }) => isManual(number) === isOfOperator);
  return Math.max(0, ...own.map(({ number }) => tickOf(number)));
}

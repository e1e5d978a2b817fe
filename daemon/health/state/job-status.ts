/**
 * Derives a job's status from its last run on any host, for `status`, alerts and `--wait`. The state of its containers
 * is not enough, because they are idle between runs and know nothing about runs on other hosts.
 */
import { runOnce } from '../../../crdt/kinds/run.ts';
import type { Service } from '../../../crdt/objects.ts';
import { failuresIn, runNumber, runInProgress, type RunRecord } from '../../exclusive/jobs/runs.ts';
import type { ServiceRow } from '../../answers/service.ts';
import type { ServiceStatus } from '../services/service-status.ts';
import type { Evaluation } from '../services/conditions.ts';
import { formatSkipped } from '../../answers/skipped-runs.ts';

/** The normal conditions of a job's containers during and between runs. */
const ofRuns: readonly Evaluation['state'][] = [
  'done',
  'running',
  'standby',
  'starting',
  'failing',
];

type Job = Pick<Service, 'name' | 'run' | 'runSince'>;
type Verdict = Pick<Evaluation, 'state' | 'code' | 'cause' | 'todo' | 'isLasting' | 'isOfPast'>;

const fine: Verdict = { state: 'done', cause: null, todo: null, isLasting: false };

/** Returns the job's status based on its runs. `runs` is sorted newest first, and `hosts` maps host IDs to names. */
export function jobStatus(
  job: Job,
  status: ServiceStatus,
  {
    runs,
    hosts,
  }: { readonly runs: readonly RunRecord[]; readonly hosts: ReadonlyMap<string, string> },
): ServiceStatus {
  const { row, judged } = status;
  // If the job's container cannot be created, report that now and do not wait for the next run to fail.
  const isRefused = judged.cannotStart === true;
  if (!row.enabled || !ofRuns.includes(judged.state) || isRefused) return status;
  const verdict = verdictOn(job, runs, hosts);
  const { state: condition, cause, todo } = verdict;
  const isFine = condition === 'done' || condition === 'running';
  // Derive the running and healthy counts from the last run's result, because the container is idle between runs
  // whether or not they succeed.
  const count = isFine || runInProgress(runs) !== null ? row.desired : 0;
  const counts = { running: count, healthy: count };
  return {
    ...status,
    row: { ...row, ...counts, condition, cause, todo },
    judged: { host: judged.host, ...verdict },
    steadyMs: isFine ? Number.POSITIVE_INFINITY : 0,
  };
}

function verdictOn(
  { name, run, runSince = 0 }: Job,
  runs: readonly RunRecord[],
  hosts: ReadonlyMap<string, string>,
): Verdict {
  const isOnce = run === runOnce;
  const wanted = runs.find(({ number }) => number === runNumber(runSince, false));
  if (isOnce && (wanted === undefined || wanted.state === 'running')) {
    const cause = `${name} has not ${wanted === undefined ? 'started' : 'finished'} yet`;
    return { ...fine, state: 'starting', code: 'start', cause };
  }
  // For a one-time job, ignore failures from before its latest deployment.
  const [last] = failuresIn(
    isOnce ? runs.filter(({ number }) => number >= (wanted?.number ?? 0)) : runs,
  );
  const overrun = overrunOf(name, runs, hosts);
  if (last === undefined) return { ...withoutFailure(name, runs), ...overrun };
  return {
    state: 'failing',
    code: 'exit',
    cause: `${name} failed on ${hosts.get(last.host) ?? 'a host'}: ${last.why ?? 'the reason is unknown'}`,
    todo: `check \`trellis logs ${name}\`, then run it again with \`trellis job run ${name}\``,
    isLasting: true,
    ...(isOnce ? {} : { isOfPast: true }),
    ...overrun,
  };
}

/** Describes a run that is so long that scheduled runs were skipped, or returns null if there is none. */
function overrunOf(
  name: string,
  runs: readonly RunRecord[],
  hosts: ReadonlyMap<string, string>,
): Pick<Verdict, 'cause' | 'todo'> | null {
  const run = runInProgress(runs);
  if (run?.skipped === undefined) return null;
  const since = `${new Date(run.startedMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
  return {
    cause: `job ${name} has been running on ${hosts.get(run.host) ?? 'a host'} since ${since}: ${formatSkipped(run.skipped)}`,
    todo: `check \`trellis logs ${name}\`; if the job hangs, run \`trellis service stop ${name} --wait\`, then \`trellis service start ${name}\``,
  };
}

function withoutFailure(name: string, runs: readonly RunRecord[]): Verdict {
  if (runInProgress(runs) !== null) return { ...fine, state: 'running' };
  const [last] = runs;
  if (last === undefined) return { ...fine, cause: `${name} has not run yet` };
  return last.state === 'stopped'
    ? { ...fine, cause: `an operator stopped the last run of ${name}` }
    : fine;
}

/** Whether a job has neither failed nor succeeded, because it has not run yet or its last run was stopped. */
export function isWithoutResult({
  condition,
  cause,
}: Pick<ServiceRow, 'condition' | 'cause'>): boolean {
  return condition === 'done' && cause !== null;
}

/**
 * Returns a job's status without the failures of earlier runs, so that they do not fail a command that is waiting for a
 * new deployment.
 */
export function withoutPastRuns(status: ServiceStatus): ServiceStatus {
  const { row, judged } = status;
  if (judged.isOfPast !== true) return status;
  const { desired } = row;
  return {
    ...status,
    row: { ...row, running: desired, healthy: desired, condition: 'done', cause: null, todo: null },
    judged: { host: judged.host, ...fine },
    steadyMs: Number.POSITIVE_INFINITY,
  };
}

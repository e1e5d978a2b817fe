/**
 * A job as `status`, alerts and waiting commands see it: by its last run, wherever that was. Its containers rest most of the time, and say
 * nothing of runs on other hosts. Pure.
 */
import { runOnce } from '../../../crdt/kinds/run.ts';
import type { Service } from '../../../crdt/objects.ts';
import { failuresIn, runNumber, runUnderWay } from '../../jobs/runs.ts';
import type { RunRecord } from '../../jobs/runs.ts';
import type { ServiceRow } from '../services/service-answers.ts';
import type { ServiceStanding } from '../services/service-standing.ts';
import type { Judgement } from '../services/work-state.ts';
import { formatSkipped } from './skipped-runs.ts';

/** Conditions that its containers have between runs and after them. */
const ofRuns: readonly Judgement['state'][] = ['done', 'running', 'standby', 'starting', 'failing'];

type Job = Pick<Service, 'name' | 'run' | 'runSince'>;
type Verdict = Pick<Judgement, 'state' | 'cause' | 'todo' | 'isLasting' | 'isOfPast'>;

const fine: Verdict = { state: 'done', cause: null, todo: null, isLasting: false };

/** `runs`: newest first. `hosts`: names by id. */
export function jobStanding(
  job: Job,
  standing: ServiceStanding,
  {
    runs,
    hosts,
  }: { readonly runs: readonly RunRecord[]; readonly hosts: ReadonlyMap<string, string> },
): ServiceStanding {
  const { row, judged } = standing;
  // A container that cannot be made is told of before the next run needs it.
  const isRefused = judged.cause?.includes(' cannot ') === true;
  if (!row.enabled || !ofRuns.includes(judged.state) || isRefused) return standing;
  const verdict = verdictOn(job, runs, hosts);
  const { state: condition, cause, todo } = verdict;
  const isFine = condition === 'done' || condition === 'running';
  // A container that rests says nothing of the last run, which may have been on another host.
  const count = isFine || runUnderWay(runs) !== null ? row.desired : 0;
  const counts = { running: count, healthy: count };
  return {
    ...standing,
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
    const cause = `${name} has not ${wanted === undefined ? 'begun' : 'ended'} yet`;
    return { ...fine, state: 'starting', cause };
  }
  // Failures of a job that runs once belong to the change that they were for.
  const [last] = failuresIn(
    isOnce ? runs.filter(({ number }) => number >= (wanted?.number ?? 0)) : runs,
  );
  const overrun = overrunOf(name, runs, hosts);
  if (last === undefined) return { ...withoutFailure(name, runs), ...overrun };
  return {
    state: 'failing',
    cause: `${name} has failed on ${hosts.get(last.host) ?? 'a host'}: ${last.why ?? 'nobody knows why'}`,
    todo: `look at \`trellis logs ${name}\`, then run it again with \`trellis job run ${name}\``,
    isLasting: true,
    ...(isOnce ? {} : { isOfPast: true }),
    ...overrun,
  };
}

/** Null: no run is in progress, or it has not blocked a scheduled one. */
function overrunOf(
  name: string,
  runs: readonly RunRecord[],
  hosts: ReadonlyMap<string, string>,
): Pick<Verdict, 'cause' | 'todo'> | null {
  const run = runUnderWay(runs);
  if (run?.skipped === undefined) return null;
  const since = `${new Date(run.startedMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
  return {
    cause: `job ${name} has been running on ${hosts.get(run.host) ?? 'a host'} since ${since}: ${formatSkipped(run.skipped)}`,
    todo: `check \`trellis logs ${name}\`; if the job hangs, run \`trellis service stop ${name} --wait\`, then \`trellis service start ${name}\``,
  };
}

function withoutFailure(name: string, runs: readonly RunRecord[]): Verdict {
  if (runUnderWay(runs) !== null) return { ...fine, state: 'running' };
  const [last] = runs;
  if (last === undefined) return { ...fine, cause: `${name} has not run yet` };
  return last.state === 'stopped'
    ? { ...fine, cause: `an operator stopped the last run of ${name}` }
    : fine;
}

/** A job that lacks nothing and has no success to show: it has not run yet, or its last run was stopped. */
export function isWithoutResult({
  condition,
  cause,
}: Pick<ServiceRow, 'condition' | 'cause'>): boolean {
  return condition === 'done' && cause !== null;
}

/** For whoever waits for a change: a run before it says nothing of what comes now. */
export function withoutPastRuns(standing: ServiceStanding): ServiceStanding {
  const { row, judged } = standing;
  if (judged.isOfPast !== true) return standing;
  const { desired } = row;
  return {
    ...standing,
    row: { ...row, running: desired, healthy: desired, condition: 'done', cause: null, todo: null },
    judged: { host: judged.host, ...fine },
    steadyMs: Number.POSITIVE_INFINITY,
  };
}

/** The operations behind the `trellis job` commands, which list, start and wait for scheduled jobs. */
import type { Service } from '../../../crdt/objects.ts';
import { refuse } from '../../base/errors.ts';
import { runNumber } from '../../exclusive/jobs/runs.ts';
import type { NodeApi } from '../../node-api.ts';
import { handle } from '../handle.ts';
import { memberOf, nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { editAndPlan } from '../planning/planning.ts';
import { findService } from '../services/named-service.ts';
import { pollUntil } from '../until.ts';
import type { JobHistory, RunRow } from '../../answers/job.ts';
import { withoutRuns, jobsOf, waitingMessage } from './job-rows.ts';
import { jobCommands } from '../../commands/core/jobs.ts';
import { notFound } from '../../base/only-match.ts';

export const jobOperations: readonly Operation[] = [
  handle(jobCommands['job ls'], (context, given) =>
    jobsOf(memberOf(context, given), context.clock.wallMs()).map(withoutRuns),
  ),
  handle(jobCommands['job history'], (context, given) => {
    const node = memberOf(context, given);
    const job = findJob(node, given.job);
    return historyOf(node, job, context.clock.wallMs());
  }),
  handle(jobCommands['job run'], async (context, given) => {
    const node = nodeOf(context, given);
    const job = findJob(node, given.job);
    if (!job.isEnabled)
      refuse(
        `job ${job.name} is stopped`,
        `start it first with \`trellis service start ${job.name}\``,
      );
    const askedS = Math.max(Math.floor(context.clock.wallMs() / 1_000), (job.runAsked ?? 0) + 1);
    const put = { object: job.id, pointer: '/runAsked', value: askedS };
    const options = { wait: false, timeoutMs: given.timeoutMs };
    await editAndPlan(context, options, { message: `run ${job.name}`, puts: [put] });
    const number = runNumber(askedS, true);
    context.progress(waitingMessage(historyOf(node, job, context.clock.wallMs()), number));
    return await untilRun(context, job, { ...given, number });
  }),
  handle(jobCommands['job wait'], (context, given) =>
    untilRun(context, findJob(memberOf(context, given), given.job), { ...given, isOver: true }),
  ),
];

/** Looks up a job by name. Throws NOT_FOUND if it does not exist, and CONFLICT if it is an ordinary service. */
function findJob(node: NodeApi, name: string): Service {
  const service = findService(node, name);
  if (service.run !== undefined) return service;
  refuse(
    `${name} is a long-running service, not a job`,
    'set `run: once` or a schedule in its file, or list the jobs with `trellis job ls`',
  );
}

function historyOf(node: NodeApi, { name, id }: Service, wallMs: number): JobHistory {
  const job = jobsOf(node, wallMs).find((one) => one.name === name);
  if (job === undefined) throw notFound('job', id);
  return job;
}

/** Waits until a run has started or, with `isOver`, until it has finished. Throws TIMED_OUT. */
function untilRun(
  context: OperationContext,
  job: Service,
  wanted: { readonly number: number; readonly timeoutMs: number; readonly isOver?: true },
): Promise<RunRow> {
  const { number, timeoutMs, isOver = false } = wanted;
  const node = nodeOf(context);
  return pollUntil<RunRow>(context, {
    timeoutMs,
    check: () => {
      const { runs } = historyOf(node, job, context.clock.wallMs());
      const run = runs.find((one) => one.number === number);
      return run === undefined || (isOver && run.state === 'running') ? null : run;
    },
    timedOut: () => ({
      what: `waiting for job ${job.name} to ${isOver ? 'finish' : 'start'}`,
      todo: `the job continues in the background; check \`trellis job history ${job.name}\``,
    }),
  });
}

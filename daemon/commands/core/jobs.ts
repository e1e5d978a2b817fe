/** Commands for managing jobs, which are services that run once or on a schedule. */
import type { JobHistory, JobRow, RunRow } from '../../answers/job.ts';
import { command, section, typed } from '../command.ts';
import {
  readOnlyAccess,
  timeoutFlag,
  waitTimeLimitMs,
  editsConfiguration,
  followFlag,
} from '../flags.ts';
import { jobHistory, jobLs } from '../views/jobs.ts';

const jobArg = { name: 'JOB', param: 'job', complete: 'service', min: 1, max: 63 } as const;

export const jobCommands = section('services', {
  'job ls': command({
    summary: 'List jobs with their next run and last result',
    about: 'A job is a service whose `run` field is `once` or a schedule. Times are in UTC.',
    ...readOnlyAccess,
    examples: ['trellis job ls'],
    answer: typed<readonly JobRow[]>(),
    view: jobLs,
  }),
  'job run': command({
    summary: 'Run a job now, in addition to its schedule',
    about:
      "The job starts on one host, like a scheduled run. With --follow, the command prints the job's output and exits with the job's exit code.",
    ...editsConfiguration,
    positionals: [jobArg],
    flags: [
      { ...followFlag("Stream the job's output until it exits"), only: 'cli' },
      { ...timeoutFlag, summary: 'Maximum time to wait' },
    ],
    examples: ['trellis job run backup', 'trellis job run backup --follow'],
    answer: typed<RunRow>(),
    handler: 'job-run',
  }),
  'job history': command({
    summary: 'Show the last ten runs of a job',
    about: 'Run `trellis logs JOB` to see the output of the most recent run.',
    ...readOnlyAccess,
    positionals: [jobArg],
    examples: ['trellis job history backup'],
    answer: typed<JobHistory>(),
    view: jobHistory,
  }),
  'job wait': command({
    summary: 'Wait until a job run finishes',
    ...readOnlyAccess,
    timeLimitMs: waitTimeLimitMs,
    positionals: [jobArg, { name: 'NUMBER', param: 'number', kind: 'integer', min: 0 }],
    flags: [timeoutFlag],
    answer: typed<RunRow>(),
  }),
});

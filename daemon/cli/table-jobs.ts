/** Commands for managing jobs, which are services that run once or on a schedule. */
import type { Command } from './spec.ts';

const jobPositional = { name: 'JOB', param: 'job', complete: 'service' } as const;

export const jobCommands: readonly Command[] = [
  {
    words: ['job', 'ls'],
    section: 'services',
    summary: 'list jobs with their next run and the last result',
    about: 'A job is a service with `run` in its file: `once`, or a schedule. Times are in UTC.',
    examples: ['trellis job ls'],
    call: 'job/ls',
    view: 'jobLs',
  },
  {
    words: ['job', 'run'],
    section: 'services',
    summary: 'run a job now, beside its schedule',
    about:
      'One host begins it, as at its times. With --follow its output is shown, and the exit code is that of the job.',
    positionals: [jobPositional],
    flags: [
      {
        name: 'follow',
        short: 'f',
        kind: 'boolean',
        summary: 'show its output until it has ended',
      },
      {
        name: 'timeout',
        kind: 'duration',
        value: 'TIME',
        param: 'timeoutMs',
        summary: 'give up waiting after this time',
      },
    ],
    examples: ['trellis job run backup', 'trellis job run backup --follow'],
    call: 'job/run',
    handler: () => import('./handlers/job-run.ts'),
  },
  {
    words: ['job', 'history'],
    section: 'services',
    summary: 'the last ten runs of a job',
    about: '`trellis logs JOB` has the output of the last one.',
    positionals: [jobPositional],
    examples: ['trellis job history backup'],
    call: 'job/history',
    view: 'jobHistory',
  },
];

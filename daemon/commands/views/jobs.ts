/** Formats the output of the `job` commands. */
import type { JobHistory, JobRow, RunRow } from '../../answers/job.ts';
import { formatSkipped } from '../../answers/skipped-runs.ts';
import { pairs, when, listView, recordTable } from '../layout.ts';
import { plainText } from '../plain-text.ts';
import type { Style, ViewContext } from '../terminal.ts';

const noJobs =
  'no jobs; to make a service a job, set its `run` field: see `trellis help file services.run`';

export const jobLs = listView<JobRow>(noJobs, (row, style) => ({
  JOB: row.name,
  ROLE: row.role,
  SCHEDULE: scheduleText(row),
  'NEXT RUN': nextText(row),
  'LAST RUN': row.last === null ? '-' : when(row.last.started),
  RESULT: row.last === null ? '-' : resultText(row.last, style),
}));

export function jobHistory(job: JobHistory, { style }: ViewContext): string {
  const text = pairs(jobPairs(job, style), style);
  if (job.runs.length === 0) return `${text}\nthe job has not run yet`;
  const runs = job.runs.map((run) => ({
    STARTED: when(run.started),
    HOST: run.host,
    DURATION: formatRunDuration(run),
    RESULT: resultText(run, style),
    'SCHEDULED FOR': run.isAsked ? 'manual run' : when(run.due),
  }));
  return `${text}\n${recordTable(runs, style)}${formatLastOutput(job.runs)}`;
}

/** Returns a job's schedule and run times as key-value rows. `trellis service show` uses them too. */
export function jobPairs(job: JobRow, style: Style): readonly (readonly [string, string])[] {
  return [
    ['schedule', scheduleText(job)],
    ['next run', nextText(job)],
    [
      'last run',
      job.last === null
        ? 'none yet'
        : `${when(job.last.started)} on ${job.last.host}: ${resultText(job.last, style)}`,
    ],
  ];
}

function formatLastOutput(runs: readonly RunRow[]): string {
  const run = runs.find(({ output }) => output !== undefined);
  if (run?.output === undefined) return '';
  const lines = run.output.map((line) => `  ${plainText(line)}`);
  return ['', `last output of the run started at ${when(run.started)}:`, ...lines].join('\n');
}

function scheduleText({ run, timeZone }: JobRow): string {
  return timeZone === 'UTC' ? run : `${run} (${timeZone})`;
}

function nextText({ next, enabled }: JobRow): string {
  return enabled ? (next === null ? '-' : when(next)) : 'stopped';
}

export function resultText(run: RunRow, style: Style): string {
  const outcome = outcomeText(run, style);
  return run.skipped === undefined
    ? outcome
    : `${outcome}; ${style.warn(formatSkipped(run.skipped))}`;
}

function outcomeText({ state, exitCode, why }: RunRow, style: Style): string {
  if (state === 'running') return 'running';
  if (state === 'done') return style.good('done');
  if (state === 'stopped') return 'stopped by an operator';
  return style.bad(why ?? (exitCode === null ? state : `exit code ${exitCode}`));
}

function formatRunDuration({ durationMs }: RunRow): string {
  const seconds = Math.round(durationMs / 1_000);
  if (seconds < 120) return `${seconds} s`;
  const minutes = Math.round(seconds / 60);
  return minutes < 120 ? `${minutes} min` : `${Math.round(minutes / 60)} h`;
}

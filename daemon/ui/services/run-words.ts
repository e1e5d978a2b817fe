/** Runs of jobs in words, as `trellis job history` says them. */
import type { JobRow, RunRow } from '../../operations/jobs/job-answers.ts';
import type { Tone } from '../parts/tone.ts';

const tones: Readonly<Record<RunRow['state'], Tone>> = {
  running: 'busy',
  done: 'ok',
  failed: 'bad',
  stopped: 'idle',
  lost: 'unknown',
};

export function toneOfRun({ state }: Pick<RunRow, 'state'>): Tone {
  // A later release of the host may have words that this page does not know.
  return tones[state] ?? 'unknown';
}

export function resultOf({ state, why, exitCode }: Pick<RunRow, 'state' | 'why' | 'exitCode'>) {
  if (state === 'running' || state === 'done') return state;
  return why ?? (exitCode === null ? state : `exit code ${exitCode}`);
}

/** 'once for each change', '0 3 * * * (Europe/Berlin)'. */
export function scheduleOf({ run, timeZone }: Pick<JobRow, 'run' | 'timeZone'>): string {
  if (run === 'once') return 'once for each change';
  return `${run} (${timeZone})`;
}

/** Formats job runs for display, like `trellis job history`. */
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
  // A newer host may report states that this web UI does not know.
  return tones[state] ?? 'unknown';
}

export function resultOf({ state, why, exitCode }: Pick<RunRow, 'state' | 'why' | 'exitCode'>) {
  if (state === 'running' || state === 'done') return state;
  return why ?? (exitCode === null ? state : `exit code ${exitCode}`);
}

/** Formats a job's schedule, such as 'once per deployment' or '0 3 * * * (Europe/Berlin)'. */
export function scheduleOf({ run, timeZone }: Pick<JobRow, 'run' | 'timeZone'>): string {
  if (run === 'once') return 'once per deployment';
  return `${run} (${timeZone})`;
}

/** Formats job runs for display, like `trellis job history`. */
import type { JobRow, RunRow } from '../../answers/job.ts';
import { capitalize } from '../parts/format.ts';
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

/** Explains why a run did not complete. Returns '' if it succeeded or is still running. */
export function runDetails({
  state,
  why,
  exitCode,
}: Pick<RunRow, 'state' | 'why' | 'exitCode'>): string {
  if (state === 'running' || state === 'done') return '';
  return capitalize(why ?? (exitCode === null ? '' : `exit code ${exitCode}`));
}

/** Formats a job's schedule, such as 'once per deployment' or '0 3 * * * (Europe/Berlin)'. */
export function scheduleOf({ run, timeZone }: Pick<JobRow, 'run' | 'timeZone'>): string {
  if (run === 'once') return 'once per deployment';
  return `${run} (${timeZone})`;
}

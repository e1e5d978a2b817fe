/**
 * Finds a job's output, which is on the host where the run happened and not necessarily on the job's current host. Once
 * that host has removed the container, only the lines saved in a failed run's record remain.
 */
import type { RunRecord } from '../../exclusive/jobs/runs.ts';
import type { StreamIo } from '../operation.ts';
import type { FailedLog } from '../../answers/wire.ts';
import type { LogSource } from './follow-logs.ts';
import { sendLine, type LineOptions } from './log-lines.ts';

export interface SelectedRun {
  readonly run: RunRecord;
  /**
   * The number of later runs on the same host. That host identifies the run by this number, counting back from 0 for
   * its latest run.
   */
  readonly attempt: number;
}

/**
 * Selects a job run by counting back `attempt` runs from the latest one. `runs` is sorted newest first. Returns null if
 * there is no such run.
 */
export function selectRun(runs: readonly RunRecord[], attempt = 0): SelectedRun | null {
  // Ignore skipped runs, which have no output. They are recorded as 'lost', with the same start and end time.
  const begun = runs.filter(
    ({ state, startedMs, endedMs }) => state !== 'lost' || endedMs !== startedMs,
  );
  const run = begun[attempt];
  if (run === undefined) return null;
  return { run, attempt: begun.slice(0, attempt).filter(({ host }) => host === run.host).length };
}

/** Whether the instance's current container is the one in which the run happened. */
export function holdsRun({ host, fact }: LogSource, run: RunRecord): boolean {
  return host.id === run.host && fact.run === run.number && fact.state !== 'created';
}

/** Filters out standby instances of exclusive services, which have not run and so have no output. */
export function withoutStandbys(places: readonly LogSource[]): readonly LogSource[] {
  const tried = places.filter(
    ({ fact }) => typeof fact.lease !== 'string' || !['created', 'waiting'].includes(fact.state),
  );
  return tried.length === 0 ? places : tried;
}

export async function sendSavedOutput(
  { output = [] }: RunRecord,
  to: {
    readonly host: string;
    readonly instance: string;
    readonly isHostSilent: boolean;
    readonly options: LineOptions;
    readonly io: StreamIo;
  },
): Promise<FailedLog> {
  const { host, instance, options, io } = to;
  const lines = output.slice(Math.max(0, output.length - (options.tail ?? output.length)));
  for (const line of lines) await sendLine({ host, fact: { instance }, options, io }, line);
  const whereabouts = to.isHostSilent
    ? `is on ${host}, which is not responding`
    : `is no longer available on ${host}`;
  const kept = lines.length === 0 ? '' : '; only the last lines were saved';
  return { instance, host, reason: `the output of that run ${whereabouts}${kept}`, isGone: true };
}

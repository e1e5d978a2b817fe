/**
 * Output of a job: it is where the run was, and not where the job stands by now. Once that host has given the container up, the lines in
 * the record of a failed run are all that is left.
 */
import type { RunRecord } from '../../jobs/runs.ts';
import type { StreamIo } from '../operation.ts';
import type { FailedLog } from '../wire.ts';
import type { LogPlace } from './follow-logs.ts';
import { sendLine } from './log-lines.ts';
import type { LineOptions } from './log-lines.ts';

export interface MeantRun {
  readonly run: RunRecord;
  /** Runs that its host has begun since: the number of the try there. */
  readonly attempt: number;
}

/** `runs`: newest first. Null: no such run is known. */
export function runMeant(runs: readonly RunRecord[], attempt = 0): MeantRun | null {
  // A run that was left out is recorded as lost in the moment of its start, and has written nothing.
  const begun = runs.filter(
    ({ state, startedMs, endedMs }) => state !== 'lost' || endedMs !== startedMs,
  );
  const run = begun[attempt];
  if (run === undefined) return null;
  return { run, attempt: begun.slice(0, attempt).filter(({ host }) => host === run.host).length };
}

/** The container in this place is the one in which the run was. */
export function holdsRun({ host, fact }: LogPlace, run: RunRecord): boolean {
  return host.id === run.host && fact.run === run.number && fact.state !== 'created';
}

/** Exclusive work that stands by has no tries to ask for. */
export function withoutStandbys(places: readonly LogPlace[]): readonly LogPlace[] {
  const tried = places.filter(
    ({ fact }) => typeof fact.lease !== 'string' || !['created', 'waiting'].includes(fact.state),
  );
  return tried.length === 0 ? places : tried;
}

/** Sends the lines that the record has, and returns what to say of the rest. */
export async function sendKept(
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
  const fate = to.isHostSilent
    ? `is on ${host}, which does not answer`
    : `was on ${host} and is gone`;
  const kept = lines.length === 0 ? '' : '; only its last lines were kept';
  return { instance, host, reason: `the output of that run ${fate}${kept}`, isGone: true };
}

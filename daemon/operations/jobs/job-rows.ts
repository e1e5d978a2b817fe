/** Builds the job rows of API responses, with past runs and the next scheduled time. */
import { compareText } from '../../../crdt/codec.ts';
import type { Service } from '../../../crdt/objects.ts';
import { hostNames } from '../../member/host-names.ts';
import { dueRun, nextRunMs } from '../../exclusive/jobs/due-run.ts';
import { isManual, knownRuns, tickOf, type RunRecord } from '../../exclusive/jobs/runs.ts';
import type { NodeApi } from '../../node-api.ts';
import { zoneOffset } from '../../base/time-zones.ts';
import type { JobHistory, JobRow, RunRow } from '../../answers/job.ts';
import { isoTime } from '../../base/format-time.ts';

export function jobsOf(node: NodeApi, wallMs: number): readonly JobHistory[] {
  const known = knownRuns(node);
  const names = hostNames(node);
  return [...node.envView().services.values()]
    .filter(({ run }) => run !== undefined)
    .map((job) => jobOf(job, known.get(job.id) ?? [], { names, wallMs }))
    .toSorted((a, b) => compareText(a.name, b.name));
}

export function withoutRuns({ runs: _runs, ...row }: JobHistory): JobRow {
  return row;
}

export function waitingMessage(
  { name, runs }: Pick<JobHistory, 'name' | 'runs'>,
  number: number,
): string {
  const other = runs.find((run) => run.state === 'running' && run.number !== number);
  return other === undefined
    ? `waiting for a host to start ${name}`
    : `${name} is already running on ${other.host}; the new run waits up to an hour for it to finish`;
}

interface Around {
  readonly names: ReadonlyMap<string, string>;
  readonly wallMs: number;
}

function jobOf(job: Service, records: readonly RunRecord[], around: Around): JobHistory {
  const { name, role, isEnabled, run = '', timeZone = 'UTC' } = job;
  const runs = records.map((record) => rowOf(record, around));
  const nextMs = isEnabled ? nextStartMs(job, records, around.wallMs) : null;
  return {
    name,
    role,
    enabled: isEnabled,
    run,
    timeZone,
    next: nextMs === null ? null : isoTime(nextMs),
    last: runs[0] ?? null,
    runs,
  };
}

function nextStartMs(job: Service, records: readonly RunRecord[], wallMs: number): number | null {
  const { number } = dueRun(job, records, wallMs, zoneOffset);
  return number === null ? nextRunMs(job, wallMs, zoneOffset) : tickOf(number) * 1_000;
}

function rowOf(record: RunRecord, { names, wallMs }: Around): RunRow {
  const { number, host, state, startedMs, endedMs = null, exitCode = null, why = null } = record;
  return {
    number,
    due: isoTime(tickOf(number) * 1_000),
    isAsked: isManual(number),
    host: names.get(host) ?? host.slice(0, 12),
    state,
    started: isoTime(startedMs),
    ended: endedMs === null ? null : isoTime(endedMs),
    exitCode,
    durationMs: Math.max(0, (endedMs ?? wallMs) - startedMs),
    why,
    ...(record.output === undefined ? {} : { output: record.output.map(({ text }) => text) }),
    ...(record.skipped === undefined ? {} : { skipped: record.skipped }),
  };
}

/**
 * The job run history that hosts share with each other. A host that takes over a job also adopts its known history, so
 * the history survives the loss of the host that recorded it.
 */
import { fieldsOf } from '../../../crdt/facts/fact-fields.ts';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { OutputLine } from '../../../plugins/container-runtime.ts';
import type { NodeApi } from '../../node-api.ts';
import { z } from 'zod';
import { defineFact, type FactOf } from '../../../crdt/facts/topic.ts';
import { type Parsed, listOf, optional, textAs, numberOrZero } from '../../../crdt/shapes.ts';
import { defineState } from '../../system/state.ts';

export const runsMax = 10;
/** The maximum number of runs that one host publishes across all jobs, which keeps its published status small. */
const allRunsMax = 1_000;
const whyCharsMax = 300;
const allOutputCharsMax = 60_000;

const runShape = z.object({
  /** Identifies the run. See `runNumber`. */
  number: z.int(),
  host: textAs<HostId>(),
  /**
   * The run's state. `stopped` means that an operator stopped the service, which is not a failure. `lost` means that it
   * is unknown whether the run finished, or even started.
   */
  state: z.enum(['running', 'done', 'failed', 'stopped', 'lost']).catch('lost'),
  /** When the run started. Like all times in this record, it is from the host's wall clock. */
  startedMs: numberOrZero,
  /** When the run finished. Omitted while it is running. */
  endedMs: optional(z.number()),
  /** The exit code. Omitted while the run is in progress, or if there is no exit code. */
  exitCode: optional(z.number()),
  /** A human-readable reason why the run did not succeed. Omitted if it succeeded or is still running. */
  why: optional(z.string().transform((why) => why.slice(0, whyCharsMax))),
  /** The last output lines of a failed run, which remain after its container is removed. Omitted if none were kept. */
  output: optional(z.array(z.unknown()).transform(readOutputTail)),
  /** The number of scheduled runs that were skipped because this one was still running. Omitted if there were none. */
  skipped: optional(z.number()),
  /** When the last skipped run was due. */
  lastSkippedMs: optional(z.number()),
});
const jobShape = z.object({ service: textAs<ObjectId>(), runs: listOf(runShape, runsMax) });

export const runsTopic = defineFact(
  'runs',
  z.object({ v: z.literal(1), jobs: listOf(jobShape, allRunsMax) }),
);

/** Lease epochs keep a run from being repeated, even without this file. */
export const runsState = defineState({
  name: 'job-runs.json',
  shape: z.object({ v: z.literal(1), jobs: z.array(jobShape.extend({ runs: z.array(runShape) })) }),
  empty: { v: 1, jobs: [] },
  ifDamaged: { report: 'the results of earlier job runs on this host may be missing' },
});

export type RunRecord = Parsed<typeof runShape>;
export type KnownRuns = ReadonlyMap<ObjectId, readonly RunRecord[]>;

/**
 * Builds a run number from the second at which the run is due and whether it was requested manually. A scheduled and a
 * manual run may fall on the same second.
 */
export function runNumber(tick: number, isManual: boolean): number {
  return tick * 2 + (isManual ? 1 : 0);
}

export function tickOf(number: number): number {
  return Math.floor(number / 2);
}

export function isManual(number: number): boolean {
  return number % 2 === 1;
}

/**
 * Merges run histories, newest first and without duplicates. The result reported by the host that ran the job takes
 * precedence over what other hosts assumed.
 */
export function merged(...lists: readonly (readonly RunRecord[])[]): readonly RunRecord[] {
  const runs = new Map<number, RunRecord>();
  for (const run of lists.flat()) {
    const known = runs.get(run.number);
    if (known === undefined || weightOf(run) > weightOf(known)) runs.set(run.number, run);
  }
  return [...runs.values()].toSorted((a, b) => b.number - a.number).slice(0, runsMax);
}

function weightOf({ state, output }: RunRecord): number {
  if (state === 'running') return 0;
  return state === 'lost' ? 1 : output === undefined ? 2 : 3;
}

export function hasFailed({ state }: Pick<RunRecord, 'state'>): boolean {
  return state === 'failed' || state === 'lost';
}

/**
 * Returns the failed runs since the last success, newest first. Running and stopped runs count as neither success nor
 * failure.
 */
export function failuresIn(runs: readonly RunRecord[]): readonly RunRecord[] {
  const success = runs.findIndex(({ state }) => state === 'done');
  return (success < 0 ? runs : runs.slice(0, success)).filter(hasFailed);
}

export function runInProgress(runs: readonly RunRecord[] = []): RunRecord | null {
  return runs.find(({ state }) => state === 'running') ?? null;
}

/** Returns each job's run history, merged from the reports of all hosts. */
export function knownRuns(node: Pick<NodeApi, 'facts'>): KnownRuns {
  const all = new Map<ObjectId, readonly RunRecord[]>();
  for (const { value } of node.facts(runsTopic))
    for (const { service, runs } of value.jobs)
      all.set(service, merged(all.get(service) ?? [], runs));
  return all;
}

/**
 * Builds the run history that this host publishes. If there are too many runs, the oldest are dropped, and only the
 * newest runs keep their output.
 */
export function runsFact(all: KnownRuns): FactOf<typeof runsTopic> {
  const each = Math.max(1, Math.min(runsMax, Math.floor(allRunsMax / Math.max(1, all.size))));
  const jobs = [...all].slice(0, allRunsMax);
  const whole = new Set(
    jobs
      .flatMap(([, runs]) => runs.find(({ output }) => output !== undefined) ?? [])
      .toSorted((a, b) => b.startedMs - a.startedMs)
      .slice(0, Math.floor(allOutputCharsMax / outputTailCharsMax)),
  );
  const published = (run: RunRecord): RunRecord => (whole.has(run) ? run : withoutOutput(run));
  return {
    v: 1,
    jobs: jobs.map(([service, runs]) => ({ service, runs: runs.slice(0, each).map(published) })),
  };
}

function withoutOutput({ output: _output, ...run }: RunRecord): RunRecord {
  return run;
}

// A failed run's output is truncated so that its record is small enough to replicate to every host.
export const outputTailLinesMax = 10;
const lineCharsMax = 200;
const timestampCharsMax = 40;
const outputTailCharsMax = outputTailLinesMax * (lineCharsMax + timestampCharsMax);

/** Validates and truncates output lines from the container engine or from the status that another host published. */
export function readOutputTail(lines: readonly unknown[]): readonly OutputLine[] {
  return lines.slice(-outputTailLinesMax).flatMap((line): OutputLine[] => {
    const { at, stream, text } = fieldsOf(line);
    if (typeof at !== 'string' || typeof text !== 'string') return [];
    return [
      {
        at: at.slice(0, timestampCharsMax),
        stream: stream === 'stderr' ? 'stderr' : 'stdout',
        text: text.length > lineCharsMax ? `${text.slice(0, lineCharsMax - 1)}…` : text,
      },
    ];
  });
}
